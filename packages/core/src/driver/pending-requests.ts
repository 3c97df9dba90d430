import { assert } from '../base/assert.ts';
import { type FieldSerializer, list, map, record, set, varint } from '../consensus/codecs.ts';
import type { Codec, Rejection } from '../consensus/replica.ts';
import type { ClientPort } from './options.ts';

const MAX_READS = 65_536;

/** A read that can be answered once `index` is applied. */
interface ReadyRead {
  readonly id: number;
  readonly index: number;
}

const readyReadCodec = record<ReadyRead>({ id: varint, index: varint });

/** Tracks pending reads and membership changes. Pending proposals are tracked by the replica instead. */
export class PendingRequests<Result, Query, Answer> {
  readonly #clients: ClientPort<Result, Answer>;
  #readyReads: ReadyRead[] = [];
  #queries = new Map<number, Query | null>();
  #membershipChangeIds = new Set<number>();

  constructor(clients: ClientPort<Result, Answer>) {
    this.#clients = clients;
  }

  /** A null query is a read barrier: the client is only notified (`onCurrent`) once the state is up to date. */
  addRead(id: number, query: Query | null): void {
    this.#queries.set(id, query);
  }

  get hasTooManyReads(): boolean {
    return this.#queries.size > MAX_READS;
  }

  addMembershipChange(id: number): void {
    this.#membershipChangeIds.add(id);
  }

  onReadReady(id: number, index: number): void {
    this.#readyReads.push({ id, index });
  }

  onMembershipChanged(id: number, index: number): void {
    this.#membershipChangeIds.delete(id);
    this.#clients.onChanged(id, { type: 'changed', index });
  }

  reject(id: number, reason: Rejection): void {
    if (this.#membershipChangeIds.delete(id)) this.#clients.onChanged(id, { type: 'rejected', reason });
    else if (this.#queries.delete(id)) this.#clients.onRead(id, { type: 'rejected', reason });
    else this.#clients.onProposed(id, { type: 'rejected', reason });
  }

  /** Serves the reads whose index is at most `appliedIndex`. If a query throws, its read stays pending. */
  answerReads(appliedIndex: number, term: number, machine: { query(query: Query): Answer }): void {
    if (this.#readyReads.length === 0) return;
    this.#readyReads = this.#readyReads.filter(({ id, index }) => {
      const query = this.#queries.get(id);
      if (query === undefined || index > appliedIndex) return query !== undefined;
      if (query === null) this.#clients.onCurrent?.(id);
      else this.#clients.onRead(id, { type: 'answer', index: appliedIndex, term, answer: machine.query(query) });
      this.#queries.delete(id);
      return false;
    });
  }

  /**
   * Rejects the reads that are waiting for their read index to be applied. Called while this member cannot apply
   * entries.
   */
  rejectReadyReads(): void {
    for (const { id } of this.#readyReads.splice(0)) if (this.#queries.has(id)) this.reject(id, 'NoLeader');
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer, queryCodec: Codec<Query>): void {
    this.#readyReads = field(list(readyReadCodec), this.#readyReads);
    this.#membershipChangeIds = field(set(varint), this.#membershipChangeIds);
    assert(![...this.#queries.values()].includes(null), 'a driver cannot be saved while a read(null) is pending');
    this.#queries = field(map(varint, queryCodec as Codec<Query | null>), this.#queries);
  }
}
