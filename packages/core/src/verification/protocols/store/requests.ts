/** Encodes clients' requests, interprets the responses, and reports lease grants to the invariants. */
import { ByteWriter, text } from '../../../base/bytes.ts';
import { type Archive, Archived, map, record, varint } from '../../../consensus/codecs.ts';
import { encodeKvRequest, type KvRequest, type KvResponse, type Lessor } from '../../../kv/index.ts';
import type { Answer, Environment, Json } from '../../simulation/protocol.ts';
import type { LeaseSafety } from './lease-invariants.ts';
import type { StoreOutcome, StoreRequest } from './types.ts';

export function answerOf(outcome: StoreOutcome): Answer {
  if (outcome.type === 'rejected') {
    return { completion: outcome.reason === 'Unknown' ? 'info' : 'fail', value: outcome.reason };
  }
  const result = outcome.type === 'applied' ? outcome.result : outcome.answer;
  if (result.type === 'error') return { completion: 'fail', value: result.code };
  return { completion: 'ok', value: valueOf(result.response) };
}

/** A response in the form in which workloads read it. */
export interface KvAnswer {
  readonly [name: string]: Json;
  readonly kvs: readonly { readonly key: string; readonly value: string; readonly mod: number }[];
  readonly succeeded: boolean;
}

function valueOf(response: KvResponse): KvAnswer {
  switch (response.type) {
    case 'range':
      return {
        kvs: response.kvs.map((kv) => ({ key: text(kv.key), value: text(kv.value), mod: kv.modRevision })),
        succeeded: true,
      };
    case 'txn': {
      const ranges = response.responses.map((inner) => valueOf(inner));
      return { kvs: ranges.flatMap((range) => range.kvs), succeeded: response.succeeded };
    }
    default:
      return { kvs: [], succeeded: true };
  }
}

export function encodeStoreRequest({ kind, request }: StoreRequest): Uint8Array {
  const writer = new ByteWriter();
  writer.bool(kind === 'read');
  writer.bytes(encodeKvRequest(request));
  return writer.finish();
}

/** Returns the outcome for a client whose member died while the client waited. */
export function lost(request: Uint8Array): StoreOutcome {
  const isRead = request[0] === 1;
  return { type: 'rejected', reason: isRead ? 'NotApplied' : 'Unknown' };
}

interface Asked {
  /** The simulation's ID of the request. */
  readonly id: number;
  readonly atUs: number;
}

const ASKED = record<Asked>({ id: varint, atUs: varint });

export interface StoreRequestsOptions {
  readonly environment: Environment<StoreOutcome>;
  readonly promises: LeaseSafety;
  readonly lessor: Lessor;
  /** For the zoo: changes the outcomes that clients receive. */
  readonly outcome?: (outcome: StoreOutcome) => StoreOutcome;
}

export class StoreRequests extends Archived {
  readonly #options: StoreRequestsOptions;
  /** By the driver's ID. Proposals and reads are counted together. */
  #asked = new Map<number, Asked>();

  constructor(options: StoreRequestsOptions) {
    super();
    this.#options = options;
  }

  /** Sends the request to the driver, which returns its own ID for it. */
  ask(id: number, request: KvRequest, send: () => number): void {
    const { promises } = this.#options;
    promises.onAsked(request);
    this.#asked.set(send(), { id, atUs: promises.nowUs });
  }

  answer(driverId: number, outcome: StoreOutcome): void {
    const { environment, promises, outcome: changed = (same) => same } = this.#options;
    const asked = this.#asked.get(driverId);
    // A proposal whose outcome was reported as unknown may still be applied.
    if (asked === undefined) return;
    this.#asked.delete(driverId);
    const answer = changed(this.#keptAlive(outcome));
    if (answer.type === 'applied') promises.onAnswered(answer.result, asked.atUs);
    if (answer.type === 'answer') promises.onAnswered(answer.answer, asked.atUs);
    environment.answer(asked.id, answer);
  }

  /**
   * A client that reads a lease wants to keep it alive. As on a real member, this takes a linearizable read and then
   * the consent of the lessor.
   */
  #keptAlive(outcome: StoreOutcome): StoreOutcome {
    if (outcome.type !== 'answer' || outcome.answer.type === 'error') return outcome;
    const { response } = outcome.answer;
    if (response.type !== 'leaseGet') return outcome;
    const { environment, lessor } = this.#options;
    const nowUs = environment.world.clock.monotonicUs();
    return lessor.renew(nowUs, response.lease.id) ? outcome : { type: 'rejected', reason: 'NotApplied' };
  }

  archive(field: Archive): void {
    this.#asked = field(map(varint, ASKED), this.#asked);
  }
}
