/** Writes this member's own snapshots to files, and reads the files for peers. */
import { assert } from '../base/assert.ts';
import { EMPTY_BYTES } from '../base/bytes.ts';
import { crc32c } from '../base/crc32c.ts';
import {
  type Archive,
  Archived,
  converted,
  list,
  map,
  mapBy,
  oneOf,
  orNull,
  record,
  u32,
  varint,
} from '../consensus/codecs.ts';
import type { Codec, ReplicaEvent } from '../consensus/replica.ts';
import type { SnapshotSource } from '../consensus/state-machine.ts';
import type { DiskOperation, DiskResult } from '../world/world.ts';
import {
  checkPiece,
  SnapshotEncoder,
  type SnapshotName,
  STORED_SNAPSHOT,
  type StoredSnapshot,
  snapshotFile,
} from './snapshot-file.ts';
import type { SnapshotRules } from './snapshot-install.ts';

export const PART_FILE = 'snapshot.part';
/** Maximum bytes between two syncs. One big sync at the end would delay the log's syncs. */
const UNSYNCED_BYTES_MAX = 8 * 1024 * 1024;
/** `make` creates the file, and `empty` truncates it. */
const STEPS = ['make', 'empty', 'append', 'sync', 'lastSync', 'rename', 'syncDirectory'] as const;

interface Job {
  readonly encoder: SnapshotEncoder;
  step: (typeof STEPS)[number];
  token: number;
  sizeBytes: number;
  unsyncedBytes: number;
  readonly checksums: number[];
}

const JOB = record<Job>({
  encoder: { encode: (writer, encoder) => encoder.save(writer), decode: (reader) => SnapshotEncoder.load(reader) },
  step: oneOf(STEPS),
  token: varint,
  sizeBytes: varint,
  unsyncedBytes: varint,
  checksums: list(u32),
});

/**
 * Writes this member's own snapshot in pieces, while the member keeps running:
 *
 *   create the file ──► truncate ──► append … (sync) … append ──► sync ──► rename ──► syncDirectory ──► written
 *
 * A crash at any point leaves either the old snapshot or the new one. After `begin`, call `onDisk` whenever `ownsToken` is true.
 * The last call returns the snapshot.
 */
export class SnapshotWriter extends Archived {
  readonly #submit: (operation: DiskOperation) => number;
  readonly #pieceBytes: number;
  readonly #rules: SnapshotRules;
  #job: Job | null = null;

  constructor(submit: (operation: DiskOperation) => number, pieceBytes: number, rules: SnapshotRules) {
    super();
    this.#submit = submit;
    this.#pieceBytes = pieceBytes;
    this.#rules = rules;
  }

  get isBusy(): boolean {
    return this.#job !== null;
  }

  begin(name: SnapshotName, source: SnapshotSource): void {
    assert(this.#job === null, 'one snapshot is written at a time');
    const token = this.#submit({ type: 'append', file: PART_FILE, bytes: EMPTY_BYTES });
    const encoder = new SnapshotEncoder(name, source);
    this.#job = { encoder, step: 'make', token, sizeBytes: 0, unsyncedBytes: 0, checksums: [] };
  }

  /** Abandons the snapshot. Does nothing once the rename has begun, because the snapshot is then nearly finished. */
  cancel(): void {
    if (this.#job === null || this.#job.step === 'rename' || this.#job.step === 'syncDirectory') return;
    this.#job.encoder.close();
    this.#job = null;
  }

  owns(token: number): boolean {
    return this.#job?.token === token;
  }

  /**
   * Runs the next step after a disk operation completes. Returns the snapshot once it is complete, and null until then.
   */
  onDisk(): StoredSnapshot | null {
    const job = this.#job;
    assert(job !== null, 'a snapshot is being written');
    const { name } = job.encoder;
    switch (job.step) {
      case 'make':
        return this.#runStep(job, 'empty', { type: 'truncate', file: PART_FILE, length: 0 });
      case 'empty':
      case 'sync':
        return this.#append(job);
      case 'append':
        if (job.unsyncedBytes < UNSYNCED_BYTES_MAX) return this.#append(job);
        job.unsyncedBytes = 0;
        return this.#runStep(job, 'sync', { type: 'sync', file: PART_FILE });
      case 'lastSync':
        return this.#runStep(job, 'rename', { type: 'rename', file: PART_FILE, to: snapshotFile(name.index) });
      case 'rename':
        return this.#runStep(job, 'syncDirectory', { type: this.#rules.syncsName() ? 'syncDirectory' : 'list' });
      case 'syncDirectory':
        this.#job = null;
        return { ...name, sizeBytes: job.sizeBytes, checksums: job.checksums, pieceBytes: this.#pieceBytes };
    }
  }

  #append(job: Job): null {
    // An empty write yields to the driver, so that other work can run between two slices of the preparation.
    if (!job.encoder.prepare())
      return this.#runStep(job, 'append', { type: 'append', file: PART_FILE, bytes: EMPTY_BYTES });
    const bytes = job.encoder.read(this.#pieceBytes);
    if (bytes.length === 0) {
      job.encoder.close();
      return this.#runStep(job, 'lastSync', { type: 'sync', file: PART_FILE });
    }
    job.sizeBytes += bytes.length;
    job.unsyncedBytes += bytes.length;
    job.checksums.push(crc32c(bytes));
    return this.#runStep(job, 'append', { type: 'append', file: PART_FILE, bytes });
  }

  #runStep(job: Job, step: Job['step'], operation: DiskOperation): null {
    job.step = step;
    job.token = this.#submit(operation);
    return null;
  }

  archive(field: Archive): void {
    this.#job = field(orNull(JOB), this.#job);
  }
}

export interface ChunkRequest {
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
  readonly snapshot: StoredSnapshot;
}

/** Reuses the nullable snapshot codec, although the snapshots here are never null. */
const SNAPSHOT = STORED_SNAPSHOT as Codec<StoredSnapshot>;
const PENDING_READ = record<PendingRead>({ token: varint, to: varint, offset: varint, snapshot: SNAPSHOT });
/** The index is not stored, because a waiting peer always waits for the newest snapshot (index 0). */
const WAITING_REQUEST = converted<ChunkRequest, Omit<ChunkRequest, 'index'>>(
  record({ to: varint, offset: varint, lengthMax: varint }),
  (request) => request,
  (request) => ({ ...request, index: 0 }),
);

/**
 * Reads snapshot chunks for peers. A snapshot is retained, even after it is superseded, until `close` has been called
 * for every peer that reads it.
 */
export class SnapshotReads extends Archived {
  readonly #submit: (operation: DiskOperation) => number;
  #reads: PendingRead[] = [];
  /** For each peer, the snapshot that it reads. */
  #snapshotByPeer = new Map<number, StoredSnapshot>();
  /** For each peer that waits for the newest snapshot, the chunk that it needs. */
  #waiting = new Map<number, ChunkRequest>();
  /** Superseded snapshots that peers are still reading. */
  #retired: StoredSnapshot[] = [];

  constructor(submit: (operation: DiskOperation) => number) {
    super();
    this.#submit = submit;
  }

  owns(token: number): boolean {
    return this.#reads.some((read) => read.token === token);
  }

  isInUse(index: number): boolean {
    for (const snapshot of this.#snapshotByPeer.values()) if (snapshot.index === index) return true;
    return this.#reads.some(({ snapshot }) => snapshot.index === index);
  }

  waitForNewest(request: ChunkRequest): void {
    this.#waiting.set(request.to, request);
  }

  /** Starts reading a chunk. Does nothing if the snapshot does not exist. */
  read({ to, index, offset, lengthMax }: ChunkRequest, newest: StoredSnapshot | null): void {
    if (index === 0 && newest !== null) this.#snapshotByPeer.set(to, newest);
    const snapshot = this.#snapshotByPeer.get(to);
    if (snapshot === undefined || (index > 0 && snapshot.index !== index)) return;
    const length = Math.min(lengthMax, snapshot.sizeBytes - offset);
    if (length <= 0) return;
    const token = this.#submit({ type: 'read', file: snapshotFile(snapshot.index), offset, length });
    this.#reads.push({ token, to, offset, snapshot });
  }

  serveWaiting(newest: StoredSnapshot | null): void {
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const request of waiting) this.read(request, newest);
  }

  /** Returns null if the token belongs to another component. Throws `CorruptSnapshot`. */
  onDisk(token: number, result: DiskResult): LoadedChunk | null {
    const read = this.#reads.find((each) => each.token === token);
    if (read === undefined) return null;
    assert(result.type === 'bytes', 'a read returns bytes');
    this.#reads = this.#reads.filter((each) => each !== read);
    const { to, offset, snapshot } = read;
    checkPiece(snapshot, offset, result.bytes);
    const { index, term, sizeBytes } = snapshot;
    return { to, index, term, offset, data: result.bytes, sizeBytes };
  }

  /** Marks a snapshot as superseded. Returns the snapshots that may now be deleted. */
  retire(snapshot: StoredSnapshot): readonly StoredSnapshot[] {
    this.#retired.push(snapshot);
    return this.#takeUnused();
  }

  close(peer: number): readonly StoredSnapshot[] {
    this.#snapshotByPeer.delete(peer);
    this.#waiting.delete(peer);
    return this.#takeUnused();
  }

  #takeUnused(): readonly StoredSnapshot[] {
    const unused = this.#retired.filter(({ index }) => !this.isInUse(index));
    this.#retired = this.#retired.filter((snapshot) => !unused.includes(snapshot));
    return unused;
  }

  archive(field: Archive): void {
    this.#reads = field(list(PENDING_READ), this.#reads);
    this.#snapshotByPeer = field(map(varint, SNAPSHOT), this.#snapshotByPeer);
    this.#waiting = field(
      mapBy(({ to }) => to, WAITING_REQUEST),
      this.#waiting,
    );
    this.#retired = field(list(SNAPSHOT), this.#retired);
  }
}
