/**
 * Batches the requests of this member's callers, and submits each batch (a `CommandBatch`) through a pool of PBFT clients
 * (`consensus/pbft/client.ts`). Each client can have only one request in flight.
 */
import {
  type Archive,
  Archived,
  archivePart,
  bool,
  bytes,
  list,
  map,
  orNull,
  record,
  varint,
} from '../../consensus/codecs.ts';
import { PbftClient, type PbftClientOptions } from '../../consensus/pbft/index.ts';
import type { Rejection } from '../../consensus/replica.ts';
import { COMMANDS_MAX, encodeOrder, type OrderedCommand } from './executor.ts';

export const CLIENT_POOL_SIZE = 16;
const PENDING_MAX = 8_192;
/** Maximum size of a batch. A single larger command is sent in a batch of its own. */
const ORDER_BYTES = 256 * 1_024;
/** Number of client timestamps reserved for each incarnation. */
const TIMESTAMPS_PER_BOOT = 2 ** 30;

interface PendingRequest {
  readonly id: number;
  readonly deadlineUs: number;
  /** Null for a read. */
  readonly command: Uint8Array | null;
  sent: boolean;
}

interface SentOrder {
  readonly order: number;
  readonly commands: readonly number[];
  readonly reads: readonly number[];
}

/** A batch for which f + 1 members returned the same receipt (applied index and digest of the results). */
export interface AnsweredOrder extends SentOrder {
  readonly receipt: Uint8Array;
}

const PENDING = record<PendingRequest>({ id: varint, deadlineUs: varint, command: orNull(bytes), sent: bool });
const SENT_ORDER_FIELDS = { order: varint, commands: list(varint), reads: list(varint) };
export const ANSWERED_ORDER = record<AnsweredOrder>({ ...SENT_ORDER_FIELDS, receipt: bytes });

export interface RequestsOptions extends Pick<PbftClientOptions, 'members' | 'seals' | 'retryUs' | 'send'> {
  /** Returns the client ID for an index in this member's pool. */
  readonly numberOf: (client: number) => number;
  readonly timeoutUs: number;
  readonly reject: (id: number, reason: Rejection, isRead: boolean) => void;
}

/**
 * Call `begin` first, once the log is read. In each iteration the driver passes on replies, calls `tick` and
 * `takeConfirmed`, and calls `settle` for each request that it answers.
 */
export class Requests extends Archived {
  readonly #options: RequestsOptions;
  #boot = 0;
  #clients: PbftClient[] = [];
  /** Each client's batch in flight. */
  #ordersInFlight: (SentOrder | null)[] = [];
  /** Requests without an outcome, oldest first. */
  #pending = new Map<number, PendingRequest>();
  /** Pending requests that are not in a batch yet. */
  #unsent: PendingRequest[] = [];
  #highestId = 0;
  #orderCount = 0;
  /** The term to ask for in the next batch, or 0. */
  #termToRequest = 0;
  /** The most recently requested term. */
  #requestedTerm = 0;
  /** Whether a batch is due even if it is empty. */
  #isProbeDue = false;
  #answered: AnsweredOrder[] = [];

  constructor(options: RequestsOptions) {
    super();
    this.#options = options;
  }

  begin(boot: number): void {
    this.#boot = boot;
    this.#clients = Array.from({ length: CLIENT_POOL_SIZE }, (_, client) => this.#newClient(client));
    this.#ordersInFlight = this.#clients.map(() => null);
  }

  add(nowUs: number, id: number, command: Uint8Array | null): void {
    this.#highestId = id;
    if (this.#pending.size >= PENDING_MAX) return this.#options.reject(id, 'Overloaded', command === null);
    const pending = { id, command, deadlineUs: nowUs + this.#options.timeoutUs, sent: false };
    this.#pending.set(id, pending);
    this.#unsent.push(pending);
  }

  /** Requests a new term with this member as the timekeeper, at most once per term. */
  beginTerm(term: number): void {
    if (term > this.#requestedTerm) this.#termToRequest = term;
  }

  /** Sends an empty batch, unless another batch is in flight. */
  probe(): void {
    this.#isProbeDue = this.#clients.every((client) => client.idle);
  }

  /** Removes the request. Returns whether it was still pending. */
  settle(id: number): boolean {
    return this.#pending.delete(id);
  }

  /** Returns the batches that were confirmed since the last call. */
  takeAnswered(): readonly AnsweredOrder[] {
    const answered = this.#answered;
    this.#answered = [];
    return answered;
  }

  onReply(...[reply]: Parameters<PbftClient['onReply']>): void {
    const client = this.#clients.findIndex((_, i) => this.#options.numberOf(i) === reply.client);
    this.#clients[client]?.onReply(reply);
  }

  /** Passes this member's current view to the clients. */
  setView(view: number): void {
    for (const client of this.#clients) client.follow(view);
  }

  turn(nowUs: number): void {
    for (const client of this.#clients) client.onTick(nowUs);
    this.expire(nowUs);
    for (const [i, client] of this.#clients.entries()) {
      if (!this.#hasWork) return;
      if (!client.idle) continue;
      const { operation, ...sent } = this.#nextOrder();
      this.#ordersInFlight[i] = sent;
      client.ask(nowUs, operation);
    }
  }

  /** Rejects the requests with a deadline up to `untilUs`. */
  expire(untilUs: number): void {
    for (const { id, deadlineUs, sent, command } of this.#pending.values()) {
      if (deadlineUs > untilUs) break;
      this.#pending.delete(id);
      this.#options.reject(id, sent && command !== null ? 'Unknown' : 'NoLeader', command === null);
    }
    this.#unsent = this.#unsent.filter(({ id }) => this.#pending.has(id));
  }

  /** Whether there is something to send and an idle client to send it. */
  get canSend(): boolean {
    return this.#hasWork && this.#clients.some((client) => client.idle);
  }

  get #hasWork(): boolean {
    return this.#unsent.length > 0 || this.#termToRequest > 0 || this.#isProbeDue;
  }

  /** When the next iteration is due, if no input arrives first. */
  get deadlineUs(): number {
    let deadlineUs = Number.POSITIVE_INFINITY;
    for (const client of this.#clients) deadlineUs = Math.min(deadlineUs, client.deadlineUs);
    for (const oldest of this.#pending.values()) return Math.min(deadlineUs, oldest.deadlineUs);
    return deadlineUs;
  }

  #nextOrder(): SentOrder & { readonly operation: Uint8Array } {
    const commands: OrderedCommand[] = [];
    const reads: number[] = [];
    let bytes = 0;
    let takenCount = 0;
    for (const pending of this.#unsent) {
      const { id: sequence, command } = pending;
      const isFull = commands.length === COMMANDS_MAX || (bytes > 0 && bytes + (command?.length ?? 0) > ORDER_BYTES);
      if (isFull) break;
      takenCount++;
      pending.sent = true;
      if (command === null) reads.push(sequence);
      else commands.push({ sequence, command });
      bytes += command?.length ?? 0;
    }
    this.#unsent = this.#unsent.slice(takenCount);
    const order = ++this.#orderCount;
    const begins = this.#termToRequest;
    this.#termToRequest = 0;
    this.#isProbeDue = false;
    this.#requestedTerm = Math.max(this.#requestedTerm, begins);
    const acknowledgedThrough = this.#acknowledgedThrough;
    const operation = encodeOrder({ boot: this.#boot, id: order, acknowledgedThrough, begins, commands });
    return { order, commands: commands.map(({ sequence }) => sequence), reads, operation };
  }

  /** The request ID up to which all requests have a final outcome. */
  get #acknowledgedThrough(): number {
    for (const id of this.#pending.keys()) return id - 1;
    return this.#highestId;
  }

  #newClient(client: number): PbftClient {
    const { members, seals, retryUs, send, numberOf } = this.#options;
    return new PbftClient({
      client: numberOf(client),
      members,
      seals,
      retryUs,
      send,
      firstTimestamp: this.#boot * TIMESTAMPS_PER_BOOT,
      onResult: (receipt) => {
        const sent = this.#ordersInFlight[client];
        this.#ordersInFlight[client] = null;
        if (sent !== null && sent !== undefined) this.#answered.push({ ...sent, receipt });
      },
    });
  }

  archive(field: Archive): void {
    const boot = field(varint, this.#boot);
    if (boot !== this.#boot) this.begin(boot);
    this.#ordersInFlight = field(list(orNull(record<SentOrder>(SENT_ORDER_FIELDS))), this.#ordersInFlight);
    this.#pending = field(map(varint, PENDING), this.#pending);
    this.#unsent = [...this.#pending.values()].filter(({ sent }) => !sent);
    this.#highestId = field(varint, this.#highestId);
    this.#orderCount = field(varint, this.#orderCount);
    this.#termToRequest = field(varint, this.#termToRequest);
    this.#requestedTerm = field(varint, this.#requestedTerm);
    this.#isProbeDue = field(bool, this.#isProbeDue);
    this.#answered = field(list(ANSWERED_ORDER), this.#answered);
    for (const client of this.#clients) archivePart(field, client);
  }
}
