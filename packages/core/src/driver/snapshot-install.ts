/**
 * Receives a snapshot from the leader, loads it, and replaces the state with it. `SnapshotLoader` also loads the
 * member's own snapshot at startup. A token is the ID that matches a disk operation with its result.
 */
import { assert } from '../base/assert.ts';
import { EMPTY_BYTES } from '../base/bytes.ts';
import { crc32c } from '../base/crc32c.ts';
import { PolderError } from '../base/error.ts';
import {
  type FieldSerializer,
  list,
  objectCodec,
  oneOf,
  orNull,
  record,
  SerializableState,
  string,
  u32,
  varint,
  varintOr,
} from '../consensus/codecs.ts';
import type { SnapshotStage } from '../consensus/state-machine.ts';
import type { DiskOperation, DiskResult } from '../world/world.ts';
import {
  SnapshotDecoder,
  type SnapshotId,
  type SnapshotSink,
  type StoredSnapshot,
  snapshotFile,
  snapshotNameCodec,
  storedSnapshotCodec,
} from './snapshot-file.ts';

export const INCOMING_FILE = 'snapshot.arriving';
/** Maximum number of chunk writes in progress, which bounds memory use. A leader's send window is smaller than this. */
const MAX_PENDING_APPENDS = 16;

/** The rules for storing snapshots. Tests replace one rule at a time to inject bugs. */
export interface SnapshotRules {
  /** Whether a chunk follows the stored part without a gap. */
  readonly fits: (offset: number, sizeBytes: number) => boolean;
  /** Whether a chunk belongs to the snapshot that is arriving. */
  readonly continues: (arriving: SnapshotId, chunk: SnapshotId) => boolean;
  /** Whether a received snapshot's file is synced before the snapshot is recorded in the log. */
  readonly syncsArrived: () => boolean;
  /** Whether the directory is synced after the rename, before the snapshot is recorded in the log. */
  readonly syncsName: () => boolean;
}

export const SNAPSHOT_RULES: SnapshotRules = {
  fits: (offset, sizeBytes) => offset === sizeBytes,
  continues: (arriving, chunk) => arriving.index === chunk.index && arriving.term === chunk.term,
  syncsArrived: () => true,
  syncsName: () => true,
};

export interface Chunk {
  readonly index: number;
  readonly term: number;
  readonly offset: number;
  readonly data: Uint8Array;
  readonly done: boolean;
}

interface IncomingSnapshot extends SnapshotId {
  /** Bytes submitted to the disk, and bytes written. */
  submittedBytes: number;
  writtenBytes: number;
  /** Size of the whole snapshot. 0 until the last chunk has arrived. */
  sizeBytes: number;
  /** Offset of the latest chunk that arrived more than once. */
  duplicateOffset: number;
  pendingAppends: { readonly token: number; readonly end: number }[];
}

const incomingSnapshotCodec = record<IncomingSnapshot>({
  index: varint,
  term: varint,
  submittedBytes: varint,
  writtenBytes: varint,
  sizeBytes: varint,
  duplicateOffset: varint,
  pendingAppends: list(record({ token: varint, end: varint })),
});

/** How much of the snapshot is stored. */
export interface ReceiveProgress extends SnapshotId {
  readonly nextOffset: number;
  /** Whether the snapshot is complete. */
  readonly whole: boolean;
}

/** Tells the leader that nothing is stored, so that it starts again. */
export function emptyProgress({ index, term }: SnapshotId): ReceiveProgress {
  return { index, term, nextOffset: 0, whole: false };
}

/**
 * Writes a peer's chunks to a file in order and acknowledges each of them, while the current state stays in use. Once
 * the snapshot is complete, no other snapshot is accepted until `drop` is called.
 */
export class IncomingSnapshotWriter extends SerializableState {
  readonly #submit: (operation: DiskOperation) => number;
  readonly #rules: SnapshotRules;
  #incoming: IncomingSnapshot | null = null;

  constructor(submit: (operation: DiskOperation) => number, rules: SnapshotRules) {
    super();
    this.#submit = submit;
    this.#rules = rules;
  }

  /** The incoming snapshot if it is complete, otherwise null. */
  get completeSnapshot(): SnapshotId | null {
    const incoming = this.#incoming;
    return incoming !== null && incoming.sizeBytes > 0 && incoming.writtenBytes === incoming.sizeBytes
      ? incoming
      : null;
  }

  get isBusy(): boolean {
    return this.#incoming !== null;
  }

  ownsToken(token: number): boolean {
    return this.#incoming?.pendingAppends.some((append) => append.token === token) === true;
  }

  /**
   * Writes a chunk and returns the reply. Returns null if no reply is needed, or if the reply must wait for the disk.
   * An out-of-order chunk is dropped, and the reply gives the offset to resume from.
   */
  store(chunk: Chunk): ReceiveProgress | null {
    const { index, term, offset, data, done } = chunk;
    if (this.completeSnapshot !== null) return null;
    const isSameSnapshot = this.#incoming !== null && this.#rules.continues(this.#incoming, chunk);
    if (!isSameSnapshot && offset > 0) return { index, term, nextOffset: 0, whole: false };
    const incoming = isSameSnapshot && this.#incoming !== null ? this.#incoming : this.#begin(index, term);
    const isNextChunk = this.#rules.fits(offset, incoming.submittedBytes) && incoming.sizeBytes === 0;
    if (!isNextChunk && offset < incoming.submittedBytes && !this.#shouldAckDuplicate(incoming, offset)) return null;
    if (!isNextChunk || incoming.pendingAppends.length >= MAX_PENDING_APPENDS) {
      return { index, term, nextOffset: incoming.writtenBytes, whole: false };
    }
    const token = this.#submit({ type: 'append', file: INCOMING_FILE, bytes: data });
    incoming.submittedBytes += data.length;
    if (done) incoming.sizeBytes = incoming.submittedBytes;
    incoming.pendingAppends.push({ token, end: incoming.submittedBytes });
    return null;
  }

  /**
   * Whether to acknowledge a duplicate chunk. The leader treats a duplicate ack as a gap and retransmits its window, so
   * acknowledging every duplicate would cause more duplicates until the transfer ends (Sorcerer's Apprentice syndrome,
   * RFC 1123 §4.2.3.1). An ack is therefore sent only if the leader has rewound to an earlier offset, and no pending
   * write is about to produce an ack anyway.
   */
  #shouldAckDuplicate(incoming: IncomingSnapshot, offset: number): boolean {
    const hasRewound = offset <= incoming.duplicateOffset;
    incoming.duplicateOffset = offset;
    return hasRewound && incoming.pendingAppends.length === 0;
  }

  #begin(index: number, term: number): IncomingSnapshot {
    this.#submit({ type: 'append', file: INCOMING_FILE, bytes: EMPTY_BYTES });
    this.#submit({ type: 'truncate', file: INCOMING_FILE, length: 0 });
    this.#incoming = {
      index,
      term,
      submittedBytes: 0,
      writtenBytes: 0,
      sizeBytes: 0,
      duplicateOffset: 0,
      pendingAppends: [],
    };
    return this.#incoming;
  }

  /** Returns null if the token belongs to another component. */
  onDisk(token: number): ReceiveProgress | null {
    const incoming = this.#incoming;
    const append = incoming?.pendingAppends.find((each) => each.token === token);
    if (incoming === null || append === undefined) return null;
    incoming.pendingAppends = incoming.pendingAppends.filter((each) => each !== append);
    incoming.writtenBytes = append.end;
    const { index, term } = incoming;
    return { index, term, nextOffset: append.end, whole: this.completeSnapshot !== null };
  }

  /** Discards the incoming snapshot. The next transfer starts at offset 0. */
  drop(): void {
    this.#incoming = null;
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#incoming = field(orNull(incomingSnapshotCodec), this.#incoming);
  }
}

interface LoadJob {
  readonly name: SnapshotId;
  readonly file: string;
  readonly decoder: SnapshotDecoder;
  /** Token of the read in progress. 0 while the loader waits for its sink. */
  token: number;
  /** Size of the file, or -1 if it is not known yet. */
  sizeBytes: number;
  offset: number;
  readonly checksums: number[];
}

export type LoadProgress =
  | { readonly type: 'working' }
  | { readonly type: 'loaded'; readonly snapshot: StoredSnapshot }
  | { readonly type: 'malformed'; readonly name: SnapshotId; readonly reason: string };

const WORKING: LoadProgress = { type: 'working' };

/** Loads a snapshot file: queries its size, reads it in chunks, verifies it, and writes the body to a sink. */
export class SnapshotLoader extends SerializableState {
  readonly #submit: (operation: DiskOperation) => number;
  readonly #chunkBytes: number;
  readonly #getSink: () => SnapshotSink;
  #job: LoadJob | null = null;

  /** `getSink` is used when a saved loader is restored. It must return the sink of the load in progress. */
  constructor(submit: (operation: DiskOperation) => number, chunkBytes: number, getSink: () => SnapshotSink) {
    super();
    this.#submit = submit;
    this.#chunkBytes = chunkBytes;
    this.#getSink = getSink;
  }

  get isBusy(): boolean {
    return this.#job !== null;
  }

  /** Whether the loader is paused until `resume`. */
  get isPaused(): boolean {
    return this.#job?.token === 0;
  }

  ownsToken(token: number): boolean {
    return this.#job?.token === token;
  }

  /** Returns the snapshot that is being loaded if the token is this loader's, otherwise null. */
  findSnapshotByToken(token: number): SnapshotId | null {
    return this.#job?.token === token ? this.#job.name : null;
  }

  begin(name: SnapshotId, file: string, sink: SnapshotSink): void {
    assert(this.#job === null, 'one snapshot is loaded at a time');
    const token = this.#submit({ type: 'size', file });
    const decoder = new SnapshotDecoder(sink);
    this.#job = { name, file, decoder, token, sizeBytes: -1, offset: 0, checksums: [] };
  }

  /** Handles the result of the last disk operation. */
  onDisk(result: DiskResult): LoadProgress {
    const job = this.#job;
    assert(job !== null, 'a snapshot is being loaded');
    if (result.type === 'size') job.sizeBytes = result.sizeBytes;
    if (result.type !== 'bytes') return this.#read(job);
    try {
      return this.#onChunkRead(job, result.bytes);
    } catch (error) {
      // Here, `CorruptStore` means damage in the staging area, not in the live state. The staging area is discarded,
      // and the transfer restarts.
      if (!(error instanceof PolderError) || !['MalformedBytes', 'CorruptStore'].includes(error.code)) throw error;
      this.#job = null;
      return { type: 'malformed', name: job.name, reason: error.message };
    }
  }

  /** Stops loading. The result of a read in progress is ignored. */
  cancel(): void {
    this.#job = null;
  }

  /** Continues after a pause. */
  resume(): void {
    assert(this.#job !== null && this.isPaused, 'only a paused loader is resumed');
    this.#read(this.#job);
  }

  #onChunkRead(job: LoadJob, bytes: Uint8Array): LoadProgress {
    job.decoder.write(bytes);
    job.checksums.push(crc32c(bytes));
    job.offset += bytes.length;
    const { name, sizeBytes, checksums } = job;
    if (bytes.length > 0 && job.offset < sizeBytes) {
      if (job.decoder.sink.pauses !== true) return this.#read(job);
      job.token = 0;
      return WORKING;
    }
    job.decoder.end();
    const decodedId = job.decoder.name;
    const isExpected = decodedId?.index === name.index && decodedId.term === name.term && job.offset === sizeBytes;
    if (!isExpected) throw new PolderError('MalformedBytes', 'the snapshot in the file does not match the file’s name');
    this.#job = null;
    return { type: 'loaded', snapshot: { ...name, sizeBytes, checksums, chunkBytes: this.#chunkBytes } };
  }

  #read(job: LoadJob): LoadProgress {
    const { file, offset } = job;
    job.token = this.#submit({ type: 'read', file, offset, length: this.#chunkBytes });
    return WORKING;
  }

  serializeFields(field: FieldSerializer): void {
    const decoder = objectCodec(() => new SnapshotDecoder(this.#getSink()));
    const job = record<LoadJob>({
      name: snapshotNameCodec,
      file: string,
      decoder,
      token: varint,
      sizeBytes: varintOr(-1),
      offset: varint,
      checksums: list(u32),
    });
    this.#job = field(orNull(job), this.#job);
  }
}

const STEPS = ['idle', 'sync', 'load', 'rename', 'syncDirectory', 'renameDurable'] as const;
/** A no-op disk operation, used in place of a step that a test omits. */
const NO_OP: DiskOperation = { type: 'list' };

/**
 * Replaces an in-memory state with a peer's snapshot. The snapshot is synced and verified before it is recorded in the
 * log. Until then the old state stays in use:
 *
 *   sync ──► load into a staging area ──► rename ──► syncDirectory ──► (recorded in the log) ──► finish
 */
export class SnapshotInstaller extends SerializableState {
  readonly #submit: (operation: DiskOperation) => number;
  readonly #rules: SnapshotRules;
  readonly #newStage: () => SnapshotStage;
  #step: (typeof STEPS)[number] = 'idle';
  #token = 0;
  #stage: SnapshotStage | null = null;
  #loadedSnapshot: StoredSnapshot | null = null;

  constructor(submit: (operation: DiskOperation) => number, rules: SnapshotRules, newStage: () => SnapshotStage) {
    super();
    this.#submit = submit;
    this.#rules = rules;
    this.#newStage = newStage;
  }

  get stage(): SnapshotStage {
    assert(this.#stage !== null, 'a staging area is open');
    return this.#stage;
  }

  get loadedSnapshot(): StoredSnapshot | null {
    return this.#loadedSnapshot;
  }

  get isBusy(): boolean {
    return this.#step !== 'idle';
  }

  /** The snapshot once its rename is durable, otherwise null. */
  get renamedSnapshot(): SnapshotId | null {
    return this.#step === 'renameDurable' ? this.#loadedSnapshot : null;
  }

  ownsToken(token: number): boolean {
    return this.#token === token && this.isBusy;
  }

  /** Creates a staging area for the snapshot. `finish` later installs its contents as the current state. */
  openStage(): SnapshotStage {
    this.#stage = this.#newStage();
    return this.#stage;
  }

  begin(): void {
    this.#runStep('sync', this.#rules.syncsArrived() ? { type: 'sync', file: INCOMING_FILE } : NO_OP);
  }

  onDisk(name: SnapshotId): 'working' | 'synced' | 'renameDurable' {
    if (this.#step === 'sync') {
      this.#step = 'load';
      this.#token = 0;
      return 'synced';
    }
    if (this.#step === 'rename') {
      this.#runStep('syncDirectory', this.#rules.syncsName() ? { type: 'syncDirectory' } : NO_OP);
      return 'working';
    }
    assert(
      this.#step === 'syncDirectory' && this.#loadedSnapshot?.index === name.index,
      'the directory sync after the rename has completed',
    );
    this.#step = 'renameDurable';
    return 'renameDurable';
  }

  onLoaded(snapshot: StoredSnapshot): void {
    this.#loadedSnapshot = snapshot;
    this.#runStep('rename', { type: 'rename', file: INCOMING_FILE, to: snapshotFile(snapshot.index) });
  }

  finish(): void {
    this.#stage?.install();
    this.#reset();
  }

  drop(): void {
    this.#stage?.discard();
    this.#reset();
  }

  #reset(): void {
    this.#stage = null;
    this.#loadedSnapshot = null;
    this.#step = 'idle';
    this.#token = 0;
  }

  #runStep(step: (typeof STEPS)[number], operation: DiskOperation): void {
    this.#step = step;
    this.#token = this.#submit(operation);
  }

  serializeFields(field: FieldSerializer): void {
    this.#step = field(oneOf(STEPS), this.#step);
    this.#token = field(varint, this.#token);
    this.#loadedSnapshot = field(storedSnapshotCodec, this.#loadedSnapshot);
    this.#stage = field(orNull(objectCodec(this.#newStage)), this.#stage);
  }
}
