import { assert } from '../base/assert.ts';
import { type FieldSerializer, SerializableState, varint, varintOr } from './codecs.ts';
import type { Effect, LogRecord, Outbox, Rejection, WriteSequenceNumber } from './replica.ts';
import type { Timing } from './timing.ts';

/** The state that all parts of one replica share: its member ID, the time, the commit index, and the outbox. */
export class ReplicaContext<Message> extends SerializableState {
  readonly member: number;
  readonly timing: Timing;
  readonly #outbox: Outbox<Message>;
  #nowUs = 0;
  /** The incarnation number: how many times this member has started. */
  boot = 0;
  /** The highest index that this member knows to be committed. */
  commitIndex = 0;
  /** What the peer that has last acknowledged entries needs for that without a queue. */
  ackBaseDelayUs = 0;
  #lastWriteSeq: WriteSequenceNumber = 0;
  /** When the current write to the log began, or null if all records are durable. */
  #syncStartUs: number | null = null;
  #lastSyncUs = 0;

  constructor(member: number, timing: Timing, outbox: Outbox<Message>) {
    super();
    this.member = member;
    this.timing = timing;
    this.#outbox = outbox;
  }

  get nowUs(): number {
    return this.#nowUs;
  }

  set nowUs(nowUs: number) {
    assert(nowUs >= this.#nowUs, 'time never goes back');
    this.#nowUs = nowUs;
  }

  get lastWriteSeq(): WriteSequenceNumber {
    return this.#lastWriteSeq;
  }

  /** How long this member's latest write to the log took, or the current one if that has taken longer. */
  get syncUs(): number {
    return Math.max(this.#lastSyncUs, this.#currentSyncUs);
  }

  get #currentSyncUs(): number {
    return this.#nowUs - (this.#syncStartUs ?? this.#nowUs);
  }

  emit(effect: Effect<Message>): void {
    this.#outbox.put(effect);
  }

  /**
   * Appends a record to the write-ahead log. Returns its write sequence number. Passing that number to `send` as
   * `barrier` holds the message back until the record is durable.
   */
  persist(record: LogRecord): WriteSequenceNumber {
    this.#lastWriteSeq++;
    this.#syncStartUs ??= this.#nowUs;
    this.emit({ type: 'persist', mark: this.#lastWriteSeq, record });
    return this.#lastWriteSeq;
  }

  onPersisted(writeSeq: WriteSequenceNumber): void {
    assert(writeSeq <= this.#lastWriteSeq, 'only requested writes are persisted');
    this.#lastSyncUs = this.#currentSyncUs;
    this.#syncStartUs = writeSeq < this.#lastWriteSeq ? this.#nowUs : null;
  }

  send(to: number, message: Message, barrier: WriteSequenceNumber = 0): void {
    this.emit({ type: 'send', to, message, after: barrier });
  }

  /**
   * Sends a message once all records written so far are durable. Required for messages that reveal this member's state.
   */
  sendOnceDurable(to: number, message: Message): void {
    this.send(to, message, this.#lastWriteSeq);
  }

  reject(id: number, reason: Rejection): void {
    this.emit({ type: 'rejected', id, reason });
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#nowUs = field(varint, this.#nowUs);
    this.boot = field(varint, this.boot);
    this.commitIndex = field(varint, this.commitIndex);
    this.ackBaseDelayUs = field(varint, this.ackBaseDelayUs);
    this.#lastWriteSeq = field(varint, this.#lastWriteSeq);
    this.#syncStartUs = field(varintOr(null), this.#syncStartUs);
    this.#lastSyncUs = field(varint, this.#lastSyncUs);
  }
}
