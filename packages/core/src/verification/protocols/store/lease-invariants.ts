/**
 * Checks lease safety against the simulation's true time, which no member knows. A lease must last at least its TTL.
 * The TTL counts from the send time of the last acknowledged grant or keep-alive.
 */
import { type FieldSerializer, SerializableState, varint } from '../../../consensus/codecs.ts';
import type { Lease } from '../../../kv/lease/lease.ts';
import type { KvRequest, KvResult } from '../../../kv/request.ts';
import { jsonMap, jsonSet } from '../../simulation/json-codecs.ts';
import type { RunContext } from '../../simulation/protocol.ts';
import { HELD_LEASE_ID } from './held-lease.ts';

/** Maximum clock drift of a leader, as a fraction. Simulated faults stay below it (rule R10 in zoo/README.md). */
const MAX_DRIFT = 0.001;

interface LeaseRecord {
  /** The earliest time at which the lease may expire, as promised to its holder; 0 before the first response. */
  guaranteedUntilUs: number;
  /** When the lease expired, or 0 if it has not. */
  expiredAtUs: number;
  /** Whether the holder has asked to revoke the lease. */
  isRevokeRequested: boolean;
}

export class LeaseSafety extends SerializableState {
  readonly #context: RunContext;
  /** Keyed by lease ID, in decimal. */
  #records = new Map<string, LeaseRecord>();
  /** IDs of the leases that exist in the replicated state. */
  #liveLeases = new Set<string>();
  #keepAliveCount = 0;

  constructor(context: RunContext) {
    super();
    this.#context = context;
  }

  get nowUs(): number {
    return this.#context.nowUs();
  }

  get liveCount(): number {
    return this.#liveLeases.size;
  }

  get expiredCount(): number {
    return [...this.#records.values()].filter(({ expiredAtUs }) => expiredAtUs > 0).length;
  }

  get keepAliveCount(): number {
    return this.#keepAliveCount;
  }

  onRequest(request: KvRequest): void {
    if (request.type === 'leaseRevoke') this.#getOrCreateRecord(request.id).isRevokeRequested = true;
  }

  /** Called when the holder receives the response to the request that it sent at `requestedUs`. */
  onResponse(result: KvResult, requestedUs: number): void {
    if (result.type === 'error') return;
    const { response } = result;
    if (response.type !== 'leaseGrant' && response.type !== 'leaseGet') return;
    const { id, ttlSeconds } = response.lease;
    // `leaseGet` is the response to a keep-alive.
    if (response.type === 'leaseGet') this.#keepAliveCount++;
    const record = this.#getOrCreateRecord(id);
    record.guaranteedUntilUs = Math.max(
      record.guaranteedUntilUs,
      requestedUs + ttlSeconds * 1_000_000 * (1 - MAX_DRIFT),
    );
    this.#checkExpiry(id, record);
  }

  /** Called for every entry that any member applies. */
  onApplied(result: KvResult): void {
    if (result.type === 'error') return;
    const { response } = result;
    // This lease is renewed throughout the run, and held-lease.ts checks it separately.
    if (response.type === 'leaseGrant' && response.lease.id === HELD_LEASE_ID) return;
    if (response.type === 'leaseGrant' && !this.#records.has(String(response.lease.id))) {
      this.#getOrCreateRecord(response.lease.id);
      this.#liveLeases.add(String(response.lease.id));
    }
    if (response.type === 'leaseRevoke' && this.#liveLeases.delete(String(response.lease.id)))
      this.#onEnded(response.lease);
  }

  serializeFields(field: FieldSerializer): void {
    this.#records = field(jsonMap(), this.#records);
    this.#liveLeases = field(jsonSet(), this.#liveLeases);
    this.#keepAliveCount = field(varint, this.#keepAliveCount);
  }

  #onEnded({ id }: Lease): void {
    const record = this.#getOrCreateRecord(id);
    if (record.isRevokeRequested) return;
    record.expiredAtUs = this.nowUs;
    this.#checkExpiry(id, record);
  }

  #checkExpiry(id: bigint, { guaranteedUntilUs, expiredAtUs }: LeaseRecord): void {
    if (expiredAtUs === 0 || expiredAtUs >= guaranteedUntilUs) return;
    const earlyMs = Math.ceil((guaranteedUntilUs - expiredAtUs) / 1_000);
    this.#context.violated('Lease', `lease ${id} expired ${earlyMs} ms earlier than promised to its holder`);
  }

  #getOrCreateRecord(id: bigint): LeaseRecord {
    const existing = this.#records.get(String(id));
    if (existing !== undefined) return existing;
    const record = { guaranteedUntilUs: 0, expiredAtUs: 0, isRevokeRequested: false };
    this.#records.set(String(id), record);
    return record;
  }
}
