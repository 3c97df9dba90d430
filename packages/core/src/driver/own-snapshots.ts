/** Writes this member's own snapshots to files, and reads the files for peers. */
import { assert } from '../base/assert.ts';
import { EMPTY_BYTES } from '../base/bytes.ts';
import { crc32c } from '../base/crc32c.ts';
import {
  convertingCodec,
  type FieldSerializer,
  list,
  map,
  mapBy,
  oneOf,
  orNull,
  record,
  SerializableState,
  u32,
  varint,
} from '../consensus/codecs.ts';
import type { Codec, ReplicaEvent } from '../consensus/replica.ts';
import type { SnapshotSource } from '../consensus/state-machine.ts';
import type { DiskOperation, DiskResult } from '../world/world.ts';
import {
  checkPiece,
  corruptSnapshotError,
  SnapshotEncoder,
  type SnapshotId,
  type StoredSnapshot,
  snapshotFile,
  storedSnapshotCodec,
} from './snapshot-file.ts';
import type { SnapshotRules } from './snapshot-install.ts';

/** The temporary file that holds a partially written snapshot. */
export const PART_FILE = 'snapshot.part';
/** Maximum bytes between two syncs. One big sync at the end would delay the log's syncs. */
const UNSYNCED_BYTES_MAX = 8 * 1024 * 1024;
const STEPS = ['create', 'truncate', 'append', 'sync', 'lastSync', 'rename', 'syncDirectory'] as const;

interface WriteJob {
  readonly encoder: SnapshotEncoder;
  step: (typeof STEPS)[number];
  /** The ID of the disk operation in progress. */
  token: number;
  sizeBytes: number;
  unsyncedBytes: number;
  readonly checksums: number[];
}

const writeJobCodec = record<WriteJob>({
  encoder: { encode: (writer, encoder) => encoder.save(writer), decode: (reader) => SnapshotEncoder.load(reader) },
  step: oneOf(STEPS),
  token: varint,
  sizeBytes: varint,
  unsyncedBytes: varint,
  checksums: list(u32),
});

/**
 * Writes this member's own snapshot in chunks, while the member keeps running:
 *
 *   create the file ──► truncate ──► append … (sync) … append ──► sync ──► rename ──► syncDirectory ──► written
 *
 * A crash at any point leaves either the old snapshot or the new one. After `begin`, call `onDisk` for each completed
 * disk operation whose token passes `ownsToken`. The last call returns the snapshot.
 */
export class SnapshotWriter extends SerializableState {
  readonly #submit: (operation: DiskOperation) => number;
  readonly #chunkBytes: number;
  readonly #rules: SnapshotRules;
  #job: WriteJob | null = null;

  constructor(submit: (operation: DiskOperation) => number, chunkBytes: number, rules: SnapshotRules) {
    super();
    this.#submit = submit;
    this.#chunkBytes = chunkBytes;
    this.#rules = rules;
  }

  get isBusy(): boolean {
    return this.#job !== null;
  }

  begin(id: SnapshotId, source: SnapshotSource): void {
    assert(this.#job === null, 'one snapshot is written at a time');
    const token = this.#submit({ type: 'append', file: PART_FILE, bytes: EMPTY_BYTES });
    const encoder = new SnapshotEncoder(id, source);
    this.#job = { encoder, step: 'create', token, sizeBytes: 0, unsyncedBytes: 0, checksums: [] };
  }

  /** Abandons the snapshot. Does nothing once the rename has begun, because the snapshot is then nearly finished. */
  cancel(): void {
    if (this.#job === null || this.#job.step === 'rename' || this.#job.step === 'syncDirectory') return;
    this.#job.encoder.close();
    this.#job = null;
    this.#submit({ type: 'remove', file: PART_FILE });
  }

  /** Whether the token belongs to an operation that writes the file, rather than syncing or renaming it. */
  ownsWrite(token: number): boolean {
    return this.#job?.token === token && ['create', 'truncate', 'append'].includes(this.#job.step);
  }

  ownsToken(token: number): boolean {
    return this.#job?.token === token;
  }

  /**
   * Runs the next step after a disk operation completes. Returns the snapshot once it is complete, and null until then.
   */
  onDisk(): StoredSnapshot | null {
    const job = this.#job;
    assert(job !== null, 'a snapshot is being written');
    const { name: id } = job.encoder;
    switch (job.step) {
      case 'create':
        return this.#runStep(job, 'truncate', { type: 'truncate', file: PART_FILE, length: 0 });
      case 'truncate':
      case 'sync':
        return this.#append(job);
      case 'append':
        if (job.unsyncedBytes < UNSYNCED_BYTES_MAX) return this.#append(job);
        job.unsyncedBytes = 0;
        return this.#runStep(job, 'sync', { type: 'sync', file: PART_FILE });
      case 'lastSync':
        return this.#runStep(job, 'rename', { type: 'rename', file: PART_FILE, to: snapshotFile(id.index) });
      case 'rename':
        // A test can inject a bug that skips the directory sync. `list` then serves as a no-op.
        return this.#runStep(job, 'syncDirectory', { type: this.#rules.syncsName() ? 'syncDirectory' : 'list' });
      case 'syncDirectory':
        this.#job = null;
        return { ...id, sizeBytes: job.sizeBytes, checksums: job.checksums, chunkBytes: this.#chunkBytes };
    }
  }

  #append(job: WriteJob): null {
    // The encoder prepares its data in slices. An empty write yields to the driver, so that other work can run between
    // slices.
    if (!job.encoder.prepare())
      return this.#runStep(job, 'append', { type: 'append', file: PART_FILE, bytes: EMPTY_BYTES });
    const bytes = job.encoder.read(this.#chunkBytes);
    if (bytes.length === 0) {
      job.encoder.close();
      return this.#runStep(job, 'lastSync', { type: 'sync', file: PART_FILE });
    }
    job.sizeBytes += bytes.length;
    job.unsyncedBytes += bytes.length;
    job.checksums.push(crc32c(bytes));
    return this.#runStep(job, 'append', { type: 'append', file: PART_FILE, bytes });
  }

  #runStep(job: WriteJob, step: WriteJob['step'], operation: DiskOperation): null {
    job.step = step;
    job.token = this.#submit(operation);
    return null;
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#job = field(orNull(writeJobCodec), this.#job);
  }
}

export interface ChunkRequest {
  /** The ID of the peer that the chunk is for. */
  readonly to: number;
  /** The snapshot's index, or 0 for the newest one. */
  readonly index: number;
  readonly offset: number;
  readonly lengthMax: number;
}

/** A chunk that has been read from disk, as it is passed to the replica. */
export type LoadedChunk = Omit<Extract<ReplicaEvent<never>, { type: 'snapshotRead' }>, 'type'>;

interface PendingRead {
  readonly token: number;
  readonly to: number;
  readonly offset: number;
  readonly length: number;
  readonly snapshot: StoredSnapshot;
}

/** Reuses the nullable snapshot codec, although the snapshots here are never null. */
const snapshotCodec = storedSnapshotCodec as Codec<StoredSnapshot>;
const pendingReadCodec = record<PendingRead>({
  token: varint,
  to: varint,
  offset: varint,
  length: varint,
  snapshot: snapshotCodec,
});
/** The index is not stored, because a waiting peer always waits for the newest snapshot (index 0). */
const waitingRequestCodec = convertingCodec<ChunkRequest, Omit<ChunkRequest, 'index'>>(
  record({ to: varint, offset: varint, lengthMax: varint }),
  (request) => request,
  (request) => ({ ...request, index: 0 }),
);

/**
 * Reads snapshot chunks for peers. A snapshot is retained, even after it is superseded, until `close` has been called
 * for every peer that reads it.
 */
export class SnapshotChunkReader extends SerializableState {
  readonly #submit: (operation: DiskOperation) => number;
  #pendingReads: PendingRead[] = [];
  /** For each peer, the snapshot that it reads. */
  #snapshotByPeer = new Map<number, StoredSnapshot>();
  /** The chunk requests that are waiting for the newest snapshot, by peer. */
  #waitingByPeer = new Map<number, ChunkRequest>();
  /** Superseded snapshots that peers are still reading. */
  #retiredSnapshots: StoredSnapshot[] = [];

  constructor(submit: (operation: DiskOperation) => number) {
    super();
    this.#submit = submit;
  }

  ownsToken(token: number): boolean {
    return this.#pendingReads.some((read) => read.token === token);
  }

  isInUse(index: number): boolean {
    for (const snapshot of this.#snapshotByPeer.values()) if (snapshot.index === index) return true;
    return this.#pendingReads.some(({ snapshot }) => snapshot.index === index);
  }

  waitForNewest(request: ChunkRequest): void {
    this.#waitingByPeer.set(request.to, request);
  }

  /** Starts reading a chunk. Does nothing if the snapshot does not exist. */
  read({ to, index, offset, lengthMax }: ChunkRequest, newest: StoredSnapshot | null): void {
    if (index === 0 && newest !== null) this.#snapshotByPeer.set(to, newest);
    const snapshot = this.#snapshotByPeer.get(to);
    if (snapshot === undefined || (index > 0 && snapshot.index !== index)) return;
    const length = Math.min(lengthMax, snapshot.sizeBytes - offset);
    if (length <= 0) return;
    // Only whole pieces can be compared with their checksums.
    const { chunkBytes, sizeBytes } = snapshot;
    const start = offset - (offset % chunkBytes);
    const end = Math.min(sizeBytes, Math.ceil((offset + length) / chunkBytes) * chunkBytes);
    const token = this.#submit({
      type: 'read',
      file: snapshotFile(snapshot.index),
      offset: start,
      length: end - start,
    });
    this.#pendingReads.push({ token, to, offset, length, snapshot });
  }

  serveWaitingPeers(newest: StoredSnapshot | null): void {
    const waiting = [...this.#waitingByPeer.values()];
    this.#waitingByPeer.clear();
    for (const request of waiting) this.read(request, newest);
  }

  /** Returns null if the token belongs to another component. Throws `CorruptSnapshot`. */
  onDisk(token: number, result: DiskResult): LoadedChunk | null {
    const read = this.#pendingReads.find((each) => each.token === token);
    if (read === undefined) return null;
    assert(result.type === 'bytes', 'a read returns bytes');
    this.#pendingReads = this.#pendingReads.filter((each) => each !== read);
    const { to, offset, length, snapshot } = read;
    const skippedBytes = offset % snapshot.chunkBytes;
    checkPiece(snapshot, offset - skippedBytes, result.bytes);
    if (result.bytes.length < skippedBytes + length) throw corruptSnapshotError(snapshot.index);
    const { index, term, sizeBytes } = snapshot;
    return { to, index, term, offset, data: result.bytes.subarray(skippedBytes, skippedBytes + length), sizeBytes };
  }

  /** Marks a snapshot as superseded. Returns the snapshots that may now be deleted. */
  retire(snapshot: StoredSnapshot): readonly StoredSnapshot[] {
    this.#retiredSnapshots.push(snapshot);
    return this.#takeUnused();
  }

  /** Ends a peer's transfer. Returns the snapshots that may now be deleted. */
  close(peer: number): readonly StoredSnapshot[] {
    this.#snapshotByPeer.delete(peer);
    this.#waitingByPeer.delete(peer);
    return this.#takeUnused();
  }

  #takeUnused(): readonly StoredSnapshot[] {
    const unused = this.#retiredSnapshots.filter(({ index }) => !this.isInUse(index));
    this.#retiredSnapshots = this.#retiredSnapshots.filter((snapshot) => !unused.includes(snapshot));
    return unused;
  }

  serializeFields(field: FieldSerializer): void {
    this.#pendingReads = field(list(pendingReadCodec), this.#pendingReads);
    this.#snapshotByPeer = field(map(varint, snapshotCodec), this.#snapshotByPeer);
    this.#waitingByPeer = field(
      mapBy(({ to }) => to, waitingRequestCodec),
      this.#waitingByPeer,
    );
    this.#retiredSnapshots = field(list(snapshotCodec), this.#retiredSnapshots);
  }
}
