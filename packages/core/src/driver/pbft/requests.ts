/**
 * Batches the requests of this member's callers, and submits each batch (a `CommandBatch`) through a pool of PBFT
 * clients (`consensus/pbft/client.ts`). A pool is needed because each client can have only one batch in flight.
 */
import {
  bool,
  bytes,
  type FieldSerializer,
  list,
  map,
  orNull,
  record,
  SerializableState,
  serializeNested,
  varint,
} from '../../consensus/codecs.ts';
import { CongestionWindow, type DelaySample, NEGLIGIBLE_BYTES } from '../../consensus/congestion-window.ts';
import { PbftClient, type PbftClientOptions } from '../../consensus/pbft/index.ts';
import { getCommitReserve } from '../../consensus/proposal-window.ts';
import type { Rejection } from '../../consensus/replica.ts';
import type { Timing } from '../../consensus/timing.ts';
import { type BatchedCommand, COMMANDS_MAX, encodeCommandBatch } from './executor.ts';

export const CLIENT_POOL_SIZE = 16;
const PENDING_MAX = 8_192;
/** Maximum size of a batch. A single larger command is sent in a batch of its own. */
const MAX_BATCH_BYTES = 256 * 1_024;
/** Number of client timestamps reserved for each incarnation. */
const TIMESTAMPS_PER_INCARNATION = 2 ** 30;

interface PendingRequest {
  readonly id: number;
  readonly deadlineUs: number;
  /** Null for a read. */
  readonly command: Uint8Array | null;
  wasSent: boolean;
}

interface SentBatch extends DelaySample {
  readonly batchId: number;
  readonly commandIds: readonly number[];
  readonly readIds: readonly number[];
}

/** A batch for which f + 1 members returned the same receipt (applied index and digest of the results). */
export interface ConfirmedBatch extends SentBatch {
  readonly receipt: Uint8Array;
}

const pendingRequestCodec = record<PendingRequest>({
  id: varint,
  deadlineUs: varint,
  command: orNull(bytes),
  wasSent: bool,
});
const SENT_BATCH_FIELDS = {
  batchId: varint,
  commandIds: list(varint),
  readIds: list(varint),
  sentAtUs: varint,
  bytes: varint,
  flightBytes: varint,
  otherBytes: varint,
};
export const confirmedBatchCodec = record<ConfirmedBatch>({ ...SENT_BATCH_FIELDS, receipt: bytes });

export interface RequestBatcherOptions
  extends Pick<PbftClientOptions, 'members' | 'signer' | 'retryTimeoutUs' | 'send'> {
  /** Returns the client ID for an index in this member's pool. */
  readonly getClientId: (poolIndex: number) => number;
  /** Returns the cluster id to propose with a term, or 0. */
  readonly drawClusterId: () => number;
  readonly timing: Timing;
  readonly reject: (id: number, reason: Rejection, isRead: boolean) => void;
}

/**
 * The driver must call `begin` first, after it has read the log. In each event loop iteration, it delivers replies,
 * calls `tick` and `takeConfirmed`, and calls `settle` for each request that it answers.
 */
export class RequestBatcher extends SerializableState {
  readonly #options: RequestBatcherOptions;
  #incarnation = 0;
  #clients: PbftClient[] = [];
  /** Each client's batch in flight. */
  #batchesInFlight: (SentBatch | null)[] = [];
  /** Requests without an outcome, oldest first. */
  #pending = new Map<number, PendingRequest>();
  /** Pending requests that are not in a batch yet. */
  #unsent: PendingRequest[] = [];
  #highestId = 0;
  #batchCount = 0;
  /** The argument of `requestTerm` that the next batch will carry, or 0. */
  #termToRequest = 0;
  /** The most recently requested term. */
  #lastRequestedTerm = 0;
  /** Whether a batch is due even if it is empty. */
  #isProbeDue = false;
  #confirmedBatches: ConfirmedBatch[] = [];
  readonly #windowContext: { nowUs: number; readonly syncUs: number; readonly timing: Timing };
  /** A client never gives up its batch, so everything in flight has to commit before the cluster recovers. */
  readonly #window: CongestionWindow;

  constructor(options: RequestBatcherOptions) {
    super();
    this.#options = options;
    this.#windowContext = { nowUs: 0, syncUs: 0, timing: options.timing };
    this.#window = new CongestionWindow(this.#windowContext, CLIENT_POOL_SIZE * MAX_BATCH_BYTES, () => 1 / 2);
  }

  begin(incarnation: number): void {
    this.#incarnation = incarnation;
    this.#clients = Array.from({ length: CLIENT_POOL_SIZE }, (_, poolIndex) => this.#newClient(poolIndex));
    this.#batchesInFlight = this.#clients.map(() => null);
  }

  add(nowUs: number, id: number, command: Uint8Array | null): void {
    this.#highestId = id;
    if (this.#pending.size >= PENDING_MAX) return this.#options.reject(id, 'Overloaded', command === null);
    const pending = { id, command, deadlineUs: nowUs + this.#options.timing.proposalTimeoutUs, wasSent: false };
    this.#pending.set(id, pending);
    this.#unsent.push(pending);
  }

  /**
   * Requests a new term, in which this member will propose the time-triggered commands, such as lease expiries. A term
   * is a counter in the replicated state, not a PBFT view (see executor.ts). Each term is requested only once.
   */
  requestTerm(term: number): void {
    if (term > this.#lastRequestedTerm) this.#termToRequest = term;
  }

  /** Sends an empty batch, unless another batch is in flight. */
  probe(): void {
    this.#isProbeDue = this.#clients.every((client) => client.isIdle);
  }

  /** Removes the request. Returns whether it was still pending. */
  settle(id: number): boolean {
    return this.#pending.delete(id);
  }

  /** Returns the batches that were confirmed since the last call. */
  takeConfirmed(nowUs: number): readonly ConfirmedBatch[] {
    const confirmed = this.#confirmedBatches;
    this.#confirmedBatches = [];
    this.#windowContext.nowUs = nowUs;
    for (const batch of confirmed) this.#window.onAcknowledged(batch);
    return confirmed;
  }

  onReply(...[reply]: Parameters<PbftClient['onReply']>): void {
    const poolIndex = this.#clients.findIndex((_, i) => this.#options.getClientId(i) === reply.client);
    this.#clients[poolIndex]?.onReply(reply);
  }

  /** Passes this member's current view to the clients. */
  setView(view: number): void {
    for (const client of this.#clients) client.adoptView(view);
  }

  tick(nowUs: number): void {
    this.#windowContext.nowUs = nowUs;
    for (const client of this.#clients) client.onTick(nowUs);
    if (this.#isWindowFull) this.#shedLoad(nowUs);
    this.expire(nowUs);
    for (const [i, client] of this.#clients.entries()) {
      if (!this.#hasWork) return;
      if (!client.isIdle) continue;
      const { operation, ...sentBatch } = this.#buildNextBatch();
      this.#batchesInFlight[i] = sentBatch;
      client.submit(nowUs, operation);
    }
  }

  /** Rejects the requests that have waited too long for the window, while their outcome is still known. */
  #shedLoad(nowUs: number): void {
    // A request crosses two queues, like a follower's proposal: to the primary, and from it.
    const delayUs = 2 * this.#window.targetDelayUs;
    const minDeadlineUs = nowUs + getCommitReserve(this.#options.timing.proposalTimeoutUs, delayUs);
    for (const { id, deadlineUs, command } of this.#unsent) {
      if (deadlineUs > minDeadlineUs) break;
      if (this.settle(id)) this.#options.reject(id, 'Overloaded', command === null);
    }
  }

  /** Rejects the requests whose deadline is at or before `untilUs`. */
  expire(untilUs: number): void {
    for (const { id, deadlineUs, wasSent, command } of this.#pending.values()) {
      if (deadlineUs > untilUs) break;
      this.#pending.delete(id);
      this.#options.reject(id, wasSent && command !== null ? 'Unknown' : 'NoLeader', command === null);
    }
    this.#unsent = this.#unsent.filter(({ id }) => this.#pending.has(id));
  }

  /** Whether there is something to send and an idle client to send it. */
  get canSend(): boolean {
    return this.#hasWork && this.#clients.some((client) => client.isIdle);
  }

  get #hasWork(): boolean {
    const hasRequests = this.#unsent.length > 0 && !this.#isWindowFull;
    return hasRequests || this.#termToRequest > 0 || this.#isProbeDue;
  }

  get #isWindowFull(): boolean {
    return this.#flightBytes >= this.#window.bytes;
  }

  get #flightBytes(): number {
    return this.#batchesInFlight.reduce((sum, batch) => sum + (batch?.bytes ?? 0), 0);
  }

  /** When the next iteration is due, if no input arrives first. */
  get deadlineUs(): number {
    let deadlineUs = Number.POSITIVE_INFINITY;
    for (const client of this.#clients) deadlineUs = Math.min(deadlineUs, client.deadlineUs);
    for (const oldest of this.#pending.values()) return Math.min(deadlineUs, oldest.deadlineUs);
    return deadlineUs;
  }

  #buildNextBatch(): SentBatch & { readonly operation: Uint8Array } {
    const commands: BatchedCommand[] = [];
    const readIds: number[] = [];
    let bytes = 0;
    let takenCount = 0;
    const maxBytes = Math.min(MAX_BATCH_BYTES, this.#window.bytes - this.#flightBytes);
    for (const pending of this.#unsent) {
      const { id: sequence, command } = pending;
      const isFull = commands.length === COMMANDS_MAX || (bytes > 0 && bytes + (command?.length ?? 0) > maxBytes);
      if (isFull) break;
      takenCount++;
      pending.wasSent = true;
      if (command === null) readIds.push(sequence);
      else commands.push({ sequence, command });
      bytes += command?.length ?? 0;
    }
    this.#unsent = this.#unsent.slice(takenCount);
    const batchId = ++this.#batchCount;
    const requestedTerm = this.#termToRequest;
    this.#termToRequest = 0;
    this.#isProbeDue = false;
    this.#lastRequestedTerm = Math.max(this.#lastRequestedTerm, requestedTerm);
    const acknowledgedThrough = this.#acknowledgedThrough;
    const operation = encodeCommandBatch({
      boot: this.#incarnation,
      id: batchId,
      acknowledgedThrough,
      requestedTerm,
      commands,
      clusterId: requestedTerm === 0 ? 0 : this.#options.drawClusterId(),
    });
    // The other members' requests are unknown here. Only a small batch that is this member's only one shows the distance.
    const otherBytes =
      this.#unsent.length > 0 || this.#flightBytes > 0 || bytes > NEGLIGIBLE_BYTES ? MAX_BATCH_BYTES : 0;
    const sample = { sentAtUs: this.#windowContext.nowUs, bytes, flightBytes: this.#flightBytes + bytes, otherBytes };
    return { ...sample, batchId, commandIds: commands.map(({ sequence }) => sequence), readIds, operation };
  }

  /** The request ID up to which all requests have a final outcome. */
  get #acknowledgedThrough(): number {
    for (const id of this.#pending.keys()) return id - 1;
    return this.#highestId;
  }

  #newClient(poolIndex: number): PbftClient {
    const { members, signer, retryTimeoutUs, send, getClientId } = this.#options;
    return new PbftClient({
      client: getClientId(poolIndex),
      members,
      signer,
      retryTimeoutUs,
      send,
      firstTimestamp: this.#incarnation * TIMESTAMPS_PER_INCARNATION,
      onResult: (receipt) => {
        const batch = this.#batchesInFlight[poolIndex];
        this.#batchesInFlight[poolIndex] = null;
        if (batch !== null && batch !== undefined) this.#confirmedBatches.push({ ...batch, receipt });
      },
    });
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    const incarnation = field(varint, this.#incarnation);
    if (incarnation !== this.#incarnation) this.begin(incarnation);
    this.#batchesInFlight = field(list(orNull(record<SentBatch>(SENT_BATCH_FIELDS))), this.#batchesInFlight);
    this.#pending = field(map(varint, pendingRequestCodec), this.#pending);
    this.#unsent = [...this.#pending.values()].filter(({ wasSent }) => !wasSent);
    this.#highestId = field(varint, this.#highestId);
    this.#batchCount = field(varint, this.#batchCount);
    this.#termToRequest = field(varint, this.#termToRequest);
    this.#lastRequestedTerm = field(varint, this.#lastRequestedTerm);
    this.#isProbeDue = field(bool, this.#isProbeDue);
    this.#confirmedBatches = field(list(confirmedBatchCodec), this.#confirmedBatches);
    this.#window.serializeFields(field);
    for (const client of this.#clients) serializeNested(field, client);
  }
}
