import { type FieldSerializer, map, record, SerializableState, varint, varintOr } from '../codecs.ts';
import { OPERATION_BYTES_MAX, signedCodec } from './codec.ts';
import type { Request } from './message.ts';

interface PendingRequest {
  readonly request: Request;
  /** When the request arrived, or when its timer was last restarted. */
  waitingSinceUs: number;
  /** The latest view in which the request was proposed, or -1. */
  proposedInView: number;
  /** When this member learned of that proposal. */
  proposedAtUs: number;
}

const pendingRequestCodec = record<PendingRequest>({
  request: signedCodec('request'),
  waitingSinceUs: varint,
  proposedInView: varintOr(-1),
  proposedAtUs: varint,
});

/** Size at which a batch is full. The last request may push the batch past this size. */
const BATCH_TARGET_BYTES = 512 * 1_024;
/** Maximum size of a batch. It fits into one frame together with its commit certificate. */
export const BATCH_BYTES_MAX = BATCH_TARGET_BYTES + OPERATION_BYTES_MAX;

/** Requests that this member has received but not yet executed, oldest first. There is at most one per client. */
export class PendingRequests extends SerializableState {
  #requests = new Map<number, PendingRequest>();

  get count(): number {
    return this.#requests.size;
  }

  clients(): number[] {
    return [...this.#requests.keys()];
  }

  /** When the oldest request arrived, or Infinity if there is none. */
  get oldestArrivalUs(): number {
    for (const { waitingSinceUs } of this.#requests.values()) return waitingSinceUs;
    return Number.POSITIVE_INFINITY;
  }

  /** Adds a request. Returns false if it is already pending, or if its client has a later request pending. */
  add(request: Request, nowUs: number, proposedInView = -1): boolean {
    const existing = this.#requests.get(request.client);
    if (existing !== undefined && existing.request.timestamp >= request.timestamp) {
      if (existing.request.timestamp === request.timestamp && existing.proposedInView < proposedInView) {
        existing.proposedInView = proposedInView;
        existing.proposedAtUs = nowUs;
      }
      return false;
    }
    this.#requests.delete(request.client);
    this.#requests.set(request.client, { request, waitingSinceUs: nowUs, proposedInView, proposedAtUs: nowUs });
    return true;
  }

  /** Removes the client's pending request if its timestamp is at most `timestamp`. Returns that request, or null. */
  removeExecuted(client: number, timestamp: number): Readonly<PendingRequest> | null {
    const pending = this.#requests.get(client);
    if (pending === undefined || pending.request.timestamp > timestamp) return null;
    this.#requests.delete(client);
    return pending;
  }

  /** Returns the next batch to propose. A request is proposed at most once per view. */
  takeBatch(view: number, maxRequests: number): Request[] {
    const batch: Request[] = [];
    let bytes = 0;
    for (const pending of this.#requests.values()) {
      if (batch.length === maxRequests || bytes > BATCH_TARGET_BYTES) break;
      if (pending.proposedInView === view) continue;
      pending.proposedInView = view;
      bytes += pending.request.operation.length;
      batch.push(pending.request);
    }
    return batch;
  }

  /** The requests that, as far as this member knows, nobody has proposed in this view. */
  unproposedRequests(view: number): Request[] {
    return [...this.#requests.values()]
      .filter(({ proposedInView }) => proposedInView !== view)
      .map(({ request }) => request);
  }

  /** Restarts the timers of all requests, so that a new primary gets a full timeout. */
  restartTimers(nowUs: number): void {
    for (const pending of this.#requests.values()) pending.waitingSinceUs = nowUs;
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#requests = field(map(varint, pendingRequestCodec), this.#requests);
  }
}
