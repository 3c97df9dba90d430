/**
 * The write-ahead log and the outgoing messages of a replica. It uses group commit, and sends a message only after the
 * records that it depends on are durable.
 */
import { assert } from '../base/assert.ts';
import {
  bool,
  bytes,
  type FieldSerializer,
  list,
  record,
  SerializableState,
  serializeNested,
  varint,
} from '../consensus/codecs.ts';
import type { LogRecord, RecoveredState, WriteSequenceNumber } from '../consensus/replica.ts';
import type { DiskOperation, DiskResult, Network, World } from '../world/world.ts';
import type { EntryGroup } from './entry-reader.ts';
import type { LogRules } from './format.ts';
import { Log, type LogEnd, type LogOptions } from './log.ts';
import { logRecordCodec } from './records.ts';

/** Recovery advice for damage that affects only the log of the registers (the leaderless store). */
export const REPLACE_JOURNAL_ADVICE =
  'Stop the member, keep a copy of the log\'s directory ("registers" in the data directory), and check the disk. Then delete ' +
  'that directory and start the member. It fetches the data from the other members. A single member has none to ' +
  'ask: create a new cluster from a backup with "polder snapshot restore".';

export type RecoveryOptions = Pick<LogOptions, 'marksSuspect' | 'getEntryGroup'>;

export interface JournalOptions extends RecoveryOptions, Pick<LogOptions, 'onTruncate'> {
  readonly world: World;
  readonly segmentBytes?: number;
  /** The predicates that log recovery relies on. Only tests replace them, to inject bugs. */
  readonly rules?: LogRules;
  /** Called with the log's recovered contents. Nothing may be appended before this call. */
  readonly onOpen: (recovered: RecoveredState) => void;
  /** Called when all records up to this write sequence number are durable. */
  readonly onDurable: (writeSeq: WriteSequenceNumber) => void;
}

/** The fixed term written into every entry. Terms matter only to Raft and Paxos. */
const TERM = 1;

interface HeldFrame {
  readonly to: number;
  readonly frame: Uint8Array;
  /** The write sequence number that must be durable before the frame is sent. */
  readonly requiredSeq: WriteSequenceNumber;
}

const HELD_FRAME_CODEC = record<HeldFrame>({ to: varint, frame: bytes, requiredSeq: varint });

/**
 * Holds each outgoing message until the records that it depends on are durable. Its owner calls `release` after each
 * sync.
 */
export class FramesAwaitingSync extends SerializableState {
  readonly #network: Network;
  #heldFrames: HeldFrame[] = [];

  constructor(network: Network) {
    super();
    this.#network = network;
  }

  send(to: number, frame: Uint8Array, requiredSeq: WriteSequenceNumber, durableSeq: WriteSequenceNumber): void {
    if (requiredSeq > durableSeq) this.#heldFrames.push({ to, frame, requiredSeq });
    else this.#network.send(to, frame);
  }

  release(durableSeq: WriteSequenceNumber): void {
    const held = this.#heldFrames;
    if (held.length === 0) return;
    this.#heldFrames = held.filter(({ requiredSeq }) => requiredSeq > durableSeq);
    for (const { to, frame, requiredSeq } of held) if (requiredSeq <= durableSeq) this.#network.send(to, frame);
  }

  drop(): void {
    this.#heldFrames = [];
  }

  serializeFields(field: FieldSerializer): void {
    this.#heldFrames = field(list(HELD_FRAME_CODEC), this.#heldFrames);
  }
}

/**
 * The owner calls `open` first, appends nothing before `onOpen`, and calls `write` at the end of each iteration of
 * its event loop. While a batch of records is being synced, `write` does nothing and the next batch keeps growing.
 */
export class Journal extends SerializableState {
  readonly #options: JournalOptions;
  readonly #log: Log;
  #nextToken = 1;
  #lastIndex = 0;
  #durableSeq: WriteSequenceNumber = 0;
  #nextBatch: { records: LogRecord[]; writeSeq: WriteSequenceNumber } = { records: [], writeSeq: 0 };
  #hasBatchInFlight = false;
  /** Once the in-flight batch is durable, the log is compacted up to and including this index. */
  #compactionIndex = 0;
  readonly #frames: FramesAwaitingSync;

  constructor(options: JournalOptions) {
    super();
    const { segmentBytes, rules, marksSuspect = false, getEntryGroup } = options;
    this.#options = options;
    this.#frames = new FramesAwaitingSync(options.world.network);
    this.#log = new Log({
      submit: (operation) => this.#submit(operation),
      reusesMemory: options.world.disk.releasesBytes === true,
      onTruncate: options.onTruncate,
      marksSuspect,
      getEntryGroup,
      advice: REPLACE_JOURNAL_ADVICE,
      ...(segmentBytes === undefined ? {} : { segmentBytes }),
      ...(rules === undefined ? {} : { rules }),
    });
  }

  open(): void {
    this.#log.open();
  }

  get logEnd(): LogEnd {
    return this.#log;
  }

  /** The size of the recovered commands that `readEntries` has yet to read. */
  get unreadBytes(): number {
    return this.#log.storedEntries?.unreadBytes ?? 0;
  }

  /** Reads a group of recovered entries, as `Log.readEntries` describes. The journal is `busy` while the disk reads. */
  readEntries(group: EntryGroup, visit: (command: Uint8Array) => boolean): boolean {
    return this.#log.readEntries(group, visit);
  }

  get isSuspect(): boolean {
    return this.#log.isSuspect;
  }

  /** Sets or clears the marker. Returns false while the disk still lacks a marker that is due. */
  updateSuspectMarker(isSuspect: boolean): boolean {
    const log = this.#log;
    if (!log.isChangingMarker && isSuspect !== log.isSuspect) {
      if (isSuspect) log.setSuspectMarker();
      else log.clearSuspectMarker();
    }
    return !isSuspect || !log.isChangingMarker;
  }

  /** The highest write sequence number whose records are durable. */
  get persisted(): WriteSequenceNumber {
    return this.#durableSeq;
  }

  /** Whether a batch is in flight, from `write` until just before `onDurable`. New records go into the next batch. */
  get busy(): boolean {
    return this.#log.busy || this.#hasBatchInFlight;
  }

  /** Index of the last entry that has been handed to the log. */
  get written(): number {
    return this.#lastIndex - this.#nextBatch.records.filter(({ type }) => type === 'entry').length;
  }

  /** Size of the records queued for the next batch. */
  get waitingBytes(): number {
    return this.#nextBatch.records.reduce((bytes, record) => bytes + sizeOf(record), 0);
  }

  append(command: Uint8Array, writeSeq: WriteSequenceNumber = this.#nextBatch.writeSeq): void {
    this.#nextBatch.records.push({
      type: 'entry',
      entry: { term: TERM, index: ++this.#lastIndex, origin: null, command },
    });
    this.#nextBatch.writeSeq = writeSeq;
  }

  /**
   * Permanently binds a member ID to the ID of that member's data directory. The binding becomes durable with the next
   * entry.
   */
  bind(member: number, directoryId: number): void {
    this.#nextBatch.records.push({ type: 'directory', member, directory: directoryId });
  }

  /** Compacts the log through `index`. The later records must contain a checkpoint of the state at that index. */
  compactThrough(index: number): void {
    this.#nextBatch.records.push({ type: 'snapshot', index, term: TERM, file: '' });
  }

  /** Compacts everything before the last record, which must contain the whole state. */
  compactBeforeLast(): void {
    if (this.#lastIndex > 1) this.compactThrough(this.#lastIndex - 1);
  }

  /** Sends a frame as soon as all records up to write sequence number `requiredSeq` are durable. */
  send(to: number, frame: Uint8Array, requiredSeq: WriteSequenceNumber): void {
    this.#frames.send(to, frame, requiredSeq, this.#durableSeq);
  }

  /** Drops all held frames. */
  dropFrames(): void {
    this.#frames.drop();
  }

  write(): void {
    if (this.busy || this.#nextBatch.records.length === 0) return;
    this.#hasBatchInFlight = true;
    const { records, writeSeq } = this.#nextBatch;
    this.#nextBatch = { records: [], writeSeq };
    for (const record of records) if (record.type === 'snapshot') this.#compactionIndex = record.index;
    this.#log.write(records, writeSeq);
  }

  /** Handles the result of a disk operation. If the log has failed, throws the log's error. */
  onDisk(token: number, result: DiskResult): void {
    const wasOpen = this.#log.state === 'open';
    if (!this.#log.onDisk(token, result)) return;
    if (this.#log.failure !== null) throw this.#log.failure;
    if (!wasOpen) return this.#onRecoveryProgress();
    if (!this.#hasBatchInFlight || this.#log.busy) return;
    this.#hasBatchInFlight = false;
    this.#durableSeq = this.#log.persisted;
    this.#frames.release(this.#durableSeq);
    if (this.#compactionIndex > 0) this.#log.compact(this.#compactionIndex);
    this.#options.onDurable(this.#durableSeq);
  }

  #onRecoveryProgress(): void {
    const { recovered, storedEntries, state } = this.#log;
    if (state !== 'open') return;
    assert(recovered !== null, 'an open log has recovered its contents');
    const { snapshotIndex, entries } = recovered;
    this.#lastIndex = Math.max(snapshotIndex + entries.length, storedEntries?.lastIndex ?? 0);
    this.#log.releaseRecovered();
    // A crash may have happened before all obsolete segments were removed.
    if (snapshotIndex > 0) this.#log.compact(snapshotIndex);
    this.#options.onOpen(recovered);
  }

  #submit(operation: DiskOperation): number {
    const token = this.#nextToken++;
    this.#options.world.disk.submit(token, operation);
    return token;
  }

  /** Whether the underlying log is busy with disk I/O. Unlike `busy`, this becomes false if the log fails. */
  get isWriting(): boolean {
    return this.#log.busy;
  }

  serializeFields(field: FieldSerializer): void {
    serializeNested(field, this.#log);
    this.#nextToken = field(varint, this.#nextToken);
    this.#lastIndex = field(varint, this.#lastIndex);
    this.#durableSeq = field(varint, this.#durableSeq);
    this.#nextBatch.writeSeq = field(varint, this.#nextBatch.writeSeq);
    this.#compactionIndex = field(varint, this.#compactionIndex);
    this.#nextBatch.records = field(list(logRecordCodec), this.#nextBatch.records);
    this.#hasBatchInFlight = field(bool, this.#hasBatchInFlight);
    serializeNested(field, this.#frames);
  }
}

function sizeOf(record: LogRecord): number {
  return record.type === 'entry' ? record.entry.command.length : 0;
}
