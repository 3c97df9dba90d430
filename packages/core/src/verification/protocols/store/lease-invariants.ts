/**
 * Checks lease safety against the simulation's true time, which no member knows: a lease lasts at least its TTL,
 * counted from when its holder sent the last grant or keep-alive that was answered.
 */
import { type Archive, Archived, varint } from '../../../consensus/codecs.ts';
import type { KvRequest, KvResult, Lease } from '../../../kv/index.ts';
import { jsonMap, jsonSet } from '../../simulation/json-codecs.ts';
import type { RunContext } from '../../simulation/protocol.ts';
import { HELD_LEASE } from './held-lease.ts';

/** How much a leader's clock may gain, as a fraction. The simulated faults make clocks gain less (zoo rule R10). */
const DRIFT = 0.001;

interface Promised {
  /** The earliest time at which the lease may expire, as promised to its holder; 0 before the first answer. */
  untilUs: number;
  /** When the lease expired; 0 while it has not. */
  ranOutUs: number;
  /** Whether the holder has asked to revoke the lease. */
  isGivenUp: boolean;
}

export class LeaseSafety extends Archived {
  readonly #context: RunContext;
  /** Keyed by lease ID, in decimal. */
  #promised = new Map<string, Promised>();
  /** IDs of the leases that exist in the replicated state. */
  #living = new Set<string>();
  #keptAlive = 0;

  constructor(context: RunContext) {
    super();
    this.#context = context;
  }

  get nowUs(): number {
    return this.#context.nowUs();
  }

  get living(): number {
    return this.#living.size;
  }

  get ranOut(): number {
    return [...this.#promised.values()].filter(({ ranOutUs }) => ranOutUs > 0).length;
  }

  get keptAlive(): number {
    return this.#keptAlive;
  }

  onAsked(request: KvRequest): void {
    if (request.type === 'leaseRevoke') this.#of(request.id).isGivenUp = true;
  }

  /** Called when the holder receives the answer to the request that it sent at `askedUs`. */
  onAnswered(result: KvResult, askedUs: number): void {
    if (result.type === 'error') return;
    const { response } = result;
    if (response.type !== 'leaseGrant' && response.type !== 'leaseGet') return;
    const { id, ttlSeconds } = response.lease;
    if (response.type === 'leaseGet') this.#keptAlive++;
    const promised = this.#of(id);
    promised.untilUs = Math.max(promised.untilUs, askedUs + ttlSeconds * 1_000_000 * (1 - DRIFT));
    this.#check(id, promised);
  }

  /** Called for every entry that any member applies. */
  onApplied(result: KvResult): void {
    if (result.type === 'error') return;
    const { response } = result;
    if (response.type === 'leaseGrant' && response.lease.id === HELD_LEASE) return;
    if (response.type === 'leaseGrant' && !this.#promised.has(String(response.lease.id))) {
      this.#of(response.lease.id);
      this.#living.add(String(response.lease.id));
    }
    if (response.type === 'leaseRevoke' && this.#living.delete(String(response.lease.id)))
      this.#onEnded(response.lease);
  }

  archive(field: Archive): void {
    this.#promised = field(jsonMap(), this.#promised);
    this.#living = field(jsonSet(), this.#living);
    this.#keptAlive = field(varint, this.#keptAlive);
  }

  #onEnded({ id }: Lease): void {
    const promised = this.#of(id);
    if (promised.isGivenUp) return;
    promised.ranOutUs = this.nowUs;
    this.#check(id, promised);
  }

  #check(id: bigint, { untilUs, ranOutUs }: Promised): void {
    if (ranOutUs === 0 || ranOutUs >= untilUs) return;
    const earlyMs = Math.ceil((untilUs - ranOutUs) / 1_000);
    this.#context.violated('Lease', `lease ${id} ran out ${earlyMs} ms before the time that its holder was promised`);
  }

  #of(id: bigint): Promised {
    const found = this.#promised.get(String(id));
    if (found !== undefined) return found;
    const promised = { untilUs: 0, ranOutUs: 0, isGivenUp: false };
    this.#promised.set(String(id), promised);
    return promised;
  }
}
