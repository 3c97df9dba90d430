/** Encodes clients' requests, interprets the responses, and reports lease grants to the invariants. */
import { ByteWriter, text } from '../../../base/bytes.ts';
import { type FieldSerializer, map, record, SerializableState, varint } from '../../../consensus/codecs.ts';
import { encodeKvRequest } from '../../../kv/codec.ts';
import type { Lessor } from '../../../kv/lease/lessor.ts';
import type { KvRequest, KvResponse } from '../../../kv/request.ts';
import type { ClientResponse, Environment, Json } from '../../simulation/protocol.ts';
import type { LeaseSafety } from './lease-invariants.ts';
import type { StoreOutcome, StoreRequest } from './types.ts';

/** Converts the outcome of a proposal (`applied`) or a read (`answer`). The completion `info` means indeterminate. */
export function toClientResponse(outcome: StoreOutcome): ClientResponse {
  if (outcome.type === 'rejected') {
    return { completion: outcome.reason === 'Unknown' ? 'info' : 'fail', value: outcome.reason };
  }
  const result = outcome.type === 'applied' ? outcome.result : outcome.answer;
  if (result.type === 'error') return { completion: 'fail', value: result.code };
  return { completion: 'ok', value: simplifyResponse(result.response) };
}

/** A simplified response, for use by workloads. `mod` is the key's mod revision. */
export interface SimpleKvResponse {
  readonly [name: string]: Json;
  readonly kvs: readonly { readonly key: string; readonly value: string; readonly mod: number }[];
  readonly succeeded: boolean;
}

function simplifyResponse(response: KvResponse): SimpleKvResponse {
  switch (response.type) {
    case 'range':
      return {
        kvs: response.kvs.map((kv) => ({ key: text(kv.key), value: text(kv.value), mod: kv.modRevision })),
        succeeded: true,
      };
    case 'txn': {
      const innerResponses = response.responses.map((inner) => simplifyResponse(inner));
      return { kvs: innerResponses.flatMap((inner) => inner.kvs), succeeded: response.succeeded };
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

/** Returns the outcome of a request that was in flight when its member crashed. */
export function outcomeAfterCrash(request: Uint8Array): StoreOutcome {
  const isRead = request[0] === 1;
  return { type: 'rejected', reason: isRead ? 'NotApplied' : 'Unknown' };
}

interface PendingRequest {
  /** The simulation's ID of the request. */
  readonly id: number;
  readonly requestedAtUs: number;
}

const PENDING_REQUEST = record<PendingRequest>({ id: varint, requestedAtUs: varint });

export interface StoreRequestsOptions {
  readonly environment: Environment<StoreOutcome>;
  readonly leaseSafety: LeaseSafety;
  readonly lessor: Lessor;
  /** For injected bugs: changes the outcomes that clients receive. */
  readonly mutateOutcome?: (outcome: StoreOutcome) => StoreOutcome;
}

export class StoreRequests extends SerializableState {
  readonly #options: StoreRequestsOptions;
  /** Pending requests, by the request ID that the driver assigned. Proposals and reads share one ID sequence. */
  #pendingRequests = new Map<number, PendingRequest>();

  constructor(options: StoreRequestsOptions) {
    super();
    this.#options = options;
  }

  /** Registers a request. `send` passes the request to the driver, and returns the ID that the driver assigns. */
  submit(id: number, request: KvRequest, send: () => number): void {
    const { leaseSafety } = this.#options;
    leaseSafety.onRequest(request);
    this.#pendingRequests.set(send(), { id, requestedAtUs: leaseSafety.nowUs });
  }

  respond(driverRequestId: number, outcome: StoreOutcome): void {
    const { environment, leaseSafety, mutateOutcome = (original) => original } = this.#options;
    const pending = this.#pendingRequests.get(driverRequestId);
    // The client may already have been told that the outcome is unknown.
    if (pending === undefined) return;
    this.#pendingRequests.delete(driverRequestId);
    const clientOutcome = mutateOutcome(this.#renewIfKeepAlive(outcome));
    if (clientOutcome.type === 'applied') leaseSafety.onResponse(clientOutcome.result, pending.requestedAtUs);
    if (clientOutcome.type === 'answer') leaseSafety.onResponse(clientOutcome.answer, pending.requestedAtUs);
    environment.answer(pending.id, clientOutcome);
  }

  /**
   * Treats a lease read as a keep-alive. As on a real member, a keep-alive consists of a linearizable read followed by
   * a renewal at the lessor.
   */
  #renewIfKeepAlive(outcome: StoreOutcome): StoreOutcome {
    if (outcome.type !== 'answer' || outcome.answer.type === 'error') return outcome;
    const { response } = outcome.answer;
    if (response.type !== 'leaseGet') return outcome;
    const { environment, lessor } = this.#options;
    const nowUs = environment.world.clock.monotonicUs();
    return lessor.renew(nowUs, response.lease.id) ? outcome : { type: 'rejected', reason: 'NotApplied' };
  }

  serializeFields(field: FieldSerializer): void {
    this.#pendingRequests = field(map(varint, PENDING_REQUEST), this.#pendingRequests);
  }
}
