/**
 * The snapshot files of one member. Peers receive the newest snapshot.
 *
 *   local   source ──► writer ──► renamed durably ──► recorded in the log ──► adopt
 *   peer's  chunks ──► file ──► complete ──► install: sync ──► loader, into a stage ──► renamed ──► recorded ──► adopt
 *   startup loader, into a stage ──► loadedAtStartup
 *
 * A stage (`SnapshotStage`) is a staging area that holds the loaded state until it replaces the current state.
 *
 * Files are written and loaded in *pieces*, and sent over the network in *chunks*. Memory holds only one piece being
 * written, one piece being loaded, the chunks that a leader has in flight, and the chunks being read for peers.
 */

import { assert, defined } from '../base/assert.ts';
import { EMPTY_BYTES } from '../base/bytes.ts';
import { PolderError } from '../base/error.ts';
import { classifySystemError } from '../base/system-errors.ts';
import { type FieldSerializer, SerializableState, serializeNested, varint } from '../consensus/codecs.ts';
import type { RecoveredState } from '../consensus/replica.ts';
import type { SnapshotSource, SnapshotStage } from '../consensus/state-machine.ts';
import type { DiskOperation, DiskResult } from '../world/world.ts';
import { type ChunkRequest, type LoadedChunk, SnapshotChunkReader, SnapshotWriter } from './own-snapshots.ts';
import {
  corruptSnapshotError,
  diskError,
  type SnapshotId,
  type SnapshotSink,
  type StoredSnapshot,
  snapshotFile,
  storedSnapshotCodec,
} from './snapshot-file.ts';
import {
  type Chunk,
  INCOMING_FILE,
  IncomingSnapshotWriter,
  type ReceiveProgress,
  SnapshotInstaller,
  SnapshotLoader,
  type SnapshotRules,
} from './snapshot-install.ts';

/** `own` for a snapshot of this member's state, `peer` for one from the leader that will be installed. */
export type SnapshotOrigin = 'own' | 'peer';

export interface SnapshotsOptions {
  readonly submit: (operation: DiskOperation) => number;
  readonly createStage: () => SnapshotStage;
  /**
   * Receives a peer's snapshot if the state is in a durable store. Null for an in-memory state, which uses a
   * `SnapshotStage`.
   */
  readonly sink: SnapshotSink | null;
  /** Bytes per disk operation when a snapshot file is written or loaded. */
  readonly pieceBytes: number;
  /** The safety checks for storing snapshots. Tests replace them to inject bugs. */
  readonly rules: SnapshotRules;
}

export interface OpenSnapshot {
  /** The snapshot's ID: its log index and term. */
  readonly name: SnapshotId;
  readonly source: SnapshotSource;
}

export type SnapshotProgress =
  | { readonly type: 'working' }
  /** At startup: the snapshot recorded in the log has been loaded. */
  | { readonly type: 'loadedAtStartup' }
  /** This member's own snapshot is durable, but not yet recorded in the log. */
  | { readonly type: 'written'; readonly snapshot: SnapshotId }
  /** The disk has no room for a snapshot. The caller must abandon it. */
  | { readonly type: 'noSpace'; readonly origin: SnapshotOrigin; readonly message: string }
  /** A chunk has been read from disk, and can be sent to a peer. */
  | { readonly type: 'chunk'; readonly chunk: LoadedChunk }
  /** A chunk of a peer's snapshot has been written to disk. */
  | { readonly type: 'stored'; readonly stored: ReceiveProgress }
  /** A peer's snapshot has been fully loaded into the staging area or the sink. */
  | { readonly type: 'arrived'; readonly snapshot: SnapshotId }
  /**
   * A peer's snapshot cannot be used. `warning` is empty if the same snapshot was rejected before, because the sender
   * retries immediately and would otherwise cause a flood of warnings.
   */
  | { readonly type: 'rejected'; readonly snapshot: SnapshotId; readonly warning: string };

const WORKING: SnapshotProgress = { type: 'working' };
const DAMAGED_SNAPSHOT_FILE = 'damaged-snapshot';
const LEFTOVER_PATTERN = /^snapshot[-.]/;

/**
 * Manages a member's snapshot files. The driver passes each disk result to `onDisk` and acts on the returned progress.
 * After `written` or `arrived`, it records the snapshot in the log. Once that record is durable it calls `adopt`, and
 * then `finishInstall` if the snapshot replaces the state.
 */
export class Snapshots extends SerializableState {
  readonly #submit: (operation: DiskOperation) => number;
  readonly #options: SnapshotsOptions;
  readonly #writer: SnapshotWriter;
  readonly #loader: SnapshotLoader;
  readonly #incoming: IncomingSnapshotWriter;
  readonly #installer: SnapshotInstaller;
  readonly #chunkReader: SnapshotChunkReader;
  #newest: StoredSnapshot | null = null;
  /** This member's own snapshot, while it is durable but not recorded in the log yet. */
  #unrecordedSnapshot: StoredSnapshot | null = null;
  #listToken = 0;
  /** Index of the last unusable snapshot from a peer, to avoid repeated warnings. */
  #rejectedIndex = 0;

  constructor(options: SnapshotsOptions) {
    super();
    const { submit, pieceBytes, rules } = options;
    this.#submit = submit;
    this.#options = options;
    this.#writer = new SnapshotWriter(submit, pieceBytes, rules);
    this.#loader = new SnapshotLoader(submit, pieceBytes, () => options.sink ?? this.#installer.stage);
    this.#incoming = new IncomingSnapshotWriter(submit, rules);
    this.#installer = new SnapshotInstaller(submit, rules, options.createStage);
    this.#chunkReader = new SnapshotChunkReader(submit);
  }

  get newestSizeBytes(): number {
    return this.#newest?.sizeBytes ?? 0;
  }

  /** Index of the newest snapshot, or 0 if there is none. */
  get newestIndex(): number {
    return this.#newest?.index ?? 0;
  }

  /** Whether a local snapshot is being written, or a peer's snapshot is being installed. */
  get isBusy(): boolean {
    return this.#writer.isBusy || this.#incoming.completeSnapshot !== null;
  }

  get isWriting(): boolean {
    return this.#writer.isBusy;
  }

  // ── startup ──────────────────────────────────────────────────────────────────────────────────────────

  /** Loads the snapshot that the log refers to. Throws `WrongStorage`. */
  loadAtStartup({ snapshotIndex: index, snapshotTerm: term, snapshotFile: recordedFile }: RecoveredState): void {
    if (recordedFile !== snapshotFile(index)) {
      const message = `The log names ${recordedFile}, which belongs to a member that keeps its data on disk. Start it with storage "lmdb".`;
      throw new PolderError('WrongStorage', message);
    }
    this.#loader.begin({ index, term }, recordedFile, this.#installer.openStage());
  }

  /**
   * Cancels all work on the damaged state. If a snapshot failed to load, `file` is its name. That file is renamed, not
   * deleted.
   */
  onDamage(file: string | null): void {
    this.#writer.cancel();
    if (file === null) return;
    this.#loader.cancel();
    this.#installer.drop();
    this.#submit({ type: 'rename', file, to: DAMAGED_SNAPSHOT_FILE });
  }

  /** Deletes files that earlier incarnations of this member left behind. */
  removeLeftovers(): void {
    this.#listToken = this.#submit({ type: 'list' });
  }

  #onListed(names: readonly string[]): void {
    this.#listToken = 0;
    // A peer's snapshot may have any index, and its files must stay, so cleanup waits until the next start.
    if (this.#incoming.isBusy) return;
    const currentFile = this.#newest === null ? '' : snapshotFile(this.#newest.index);
    const isWriting = this.#writer.isBusy || this.#unrecordedSnapshot !== null;
    for (const file of names) {
      // The files of a snapshot that is being written sort after the current one.
      if (isWriting && file > currentFile) continue;
      if (LEFTOVER_PATTERN.test(file) && file !== currentFile) this.#submit({ type: 'remove', file });
    }
  }

  // ── local snapshots ────────────────────────────────────────────────────────────────────────────────────────────

  write({ name, source }: OpenSnapshot): void {
    this.#writer.begin(name, source);
  }

  cancelWrite(): void {
    this.#writer.cancel();
  }

  /**
   * Makes this the newest snapshot and deletes the previous one. Call it once the log has recorded the snapshot, or
   * immediately if the file exists only for peers.
   */
  adopt({ index }: SnapshotId, origin: SnapshotOrigin): void {
    const snapshot = origin === 'own' ? this.#unrecordedSnapshot : this.#installer.loadedSnapshot;
    assert(snapshot?.index === index, 'only a durable snapshot is adopted');
    if (origin === 'own') this.#unrecordedSnapshot = null;
    this.#replaceNewest(snapshot);
  }

  #replaceNewest(snapshot: StoredSnapshot | null): void {
    const previous = this.#newest;
    this.#newest = snapshot;
    if (previous !== null && previous.index !== snapshot?.index) this.#remove(this.#chunkReader.retire(previous));
  }

  #remove(snapshots: readonly SnapshotId[]): void {
    for (const { index } of snapshots) this.#submit({ type: 'remove', file: snapshotFile(index) });
  }

  // ── serving peers ─────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Reads a chunk for a peer. A member with a durable store normally has no snapshot file, so it writes one first. An
   * existing file is reused if its index is at least `logBase`, the index just before the log's first entry.
   */
  read(request: ChunkRequest, logBase: number, openSnapshot: () => OpenSnapshot): void {
    const isUsable = !this.#hasDurableStore || (this.#newest !== null && this.#newest.index >= logBase);
    if (request.index > 0 || isUsable) return this.#chunkReader.read(request, this.#newest);
    this.#chunkReader.waitForNewest(request);
    if (!this.isBusy) this.write(openSnapshot());
  }

  /** Whether snapshot files exist only for peers, because the log refers to a durable store instead. */
  get #hasDurableStore(): boolean {
    return this.#options.sink !== null;
  }

  serveWaitingPeers(): void {
    this.#chunkReader.serveWaitingPeers(this.#newest);
    this.#removeUnusedCopy();
  }

  closePeerReads(peer: number): void {
    this.#remove(this.#chunkReader.close(peer));
    this.#removeUnusedCopy();
  }

  #removeUnusedCopy(): void {
    if (this.#hasDurableStore && this.#newest !== null && !this.#chunkReader.isInUse(this.#newest.index))
      this.#replaceNewest(null);
  }

  // ── snapshots from the leader ──────────────────────────────────────────────────────────────────────────────────────────────

  /** Stores a chunk from the leader. Returns the reply, or null if the reply must wait for the disk. */
  storeChunk(chunk: Chunk): ReceiveProgress | null {
    return this.#incoming.store(chunk);
  }

  /** Installs the complete snapshot. A local snapshot in progress is older, so it is cancelled. */
  install(): void {
    assert(this.#incoming.completeSnapshot !== null, 'only a complete snapshot is installed');
    this.#writer.cancel();
    if (!this.#hasDurableStore) this.#installer.begin();
  }

  /** Passes the snapshot's next bytes to the sink. */
  fillSink(): void {
    const { sink } = this.#options;
    const name = this.#incoming.completeSnapshot;
    assert(sink !== null && name !== null, 'only a complete snapshot is passed to the sink');
    if (this.#loader.isBusy) this.#loader.resume();
    else this.#loader.begin(name, INCOMING_FILE, sink);
  }

  get isLoaderPaused(): boolean {
    return this.#loader.isPaused;
  }

  /** Replaces the current state with the snapshot, which is now recorded in the log. */
  finishInstall(): void {
    this.#installer.finish();
    this.dropIncoming();
    if (this.#hasDurableStore) this.#submit({ type: 'remove', file: INCOMING_FILE });
  }

  /** Whether a peer's snapshot is replacing an in-memory state. */
  get isInstalling(): boolean {
    return this.#installer.isBusy;
  }

  /** The peer's snapshot, once it is ready to be recorded in the log. */
  get receivedSnapshot(): SnapshotId | null {
    return this.#installer.renamedSnapshot;
  }

  /** Discards an incoming snapshot that could not be used, and frees its space. */
  removeIncoming(): void {
    this.dropIncoming();
    this.#submit({ type: 'remove', file: INCOMING_FILE });
  }

  /** Discards the incoming snapshot. */
  dropIncoming(): void {
    this.#incoming.drop();
    this.#loader.cancel();
  }

  // ── the disk ──────────────────────────────────────────────────────────────────────────────────────────────

  /** Returns null if the token belongs to another component. Throws `DiskError` and `CorruptSnapshot`. */
  onDisk(token: number, result: DiskResult): SnapshotProgress | null {
    const startupSnapshot = this.#incoming.completeSnapshot === null ? this.#loader.findSnapshotByToken(token) : null;
    if (startupSnapshot !== null && result.type === 'error' && result.code === 'ENOENT')
      throw corruptSnapshotError(startupSnapshot.index);
    if (result.type === 'error') {
      const errorClass = classifySystemError(result.code, 'write');
      // Unreadable data is handled like a truncated file.
      if (errorClass === 'damage') return this.#routeDiskResult(token, { type: 'bytes', bytes: EMPTY_BYTES });
      const isOwn = this.#writer.ownsWrite(token);
      if (errorClass === 'noSpace' && (isOwn || this.#incoming.ownsToken(token)))
        return { type: 'noSpace', origin: isOwn ? 'own' : 'peer', message: result.message };
    }
    const progress = this.#routeDiskResult(token, result);
    if (progress !== null && result.type === 'error') throw diskError(result.code, result.message);
    return progress;
  }

  #routeDiskResult(token: number, result: DiskResult): SnapshotProgress | null {
    // The caller throws on errors, so the components below need not handle them.
    if (result.type === 'error') return this.#ownsToken(token) ? WORKING : null;
    if (token === this.#listToken && result.type === 'names') {
      this.#onListed(result.names);
      return WORKING;
    }
    if (this.#writer.ownsToken(token)) return this.#onWritten(this.#writer.onDisk());
    if (this.#installer.ownsToken(token)) return this.#onInstallerResult();
    if (this.#loader.ownsToken(token)) return this.#onLoaderResult(result);
    const chunk = this.#chunkReader.onDisk(token, result);
    if (chunk !== null) return { type: 'chunk', chunk };
    const stored = this.#incoming.onDisk(token);
    return stored === null ? null : { type: 'stored', stored };
  }

  #ownsToken(token: number): boolean {
    const parts = [this.#writer, this.#installer, this.#loader, this.#chunkReader, this.#incoming];
    return token === this.#listToken || parts.some((part) => part.ownsToken(token));
  }

  #onWritten(snapshot: StoredSnapshot | null): SnapshotProgress {
    if (snapshot === null) return WORKING;
    this.#unrecordedSnapshot = snapshot;
    return { type: 'written', snapshot };
  }

  #onInstallerResult(): SnapshotProgress {
    const name = defined(this.#incoming.completeSnapshot ?? undefined, 'only a complete snapshot is installed');
    switch (this.#installer.onDisk(name)) {
      case 'working':
        return WORKING;
      case 'synced':
        this.#loader.begin(name, INCOMING_FILE, this.#installer.openStage());
        return WORKING;
      case 'renameDurable':
        return { type: 'arrived', snapshot: name };
    }
  }

  #onLoaderResult(result: DiskResult): SnapshotProgress {
    const progress = this.#loader.onDisk(result);
    switch (progress.type) {
      case 'working':
        return WORKING;
      case 'malformed':
        if (this.#incoming.completeSnapshot === null) throw corruptSnapshotError(progress.name.index);
        this.#installer.drop();
        this.#incoming.drop();
        return {
          type: 'rejected',
          snapshot: progress.name,
          warning: this.#buildWarning(progress.name, progress.reason),
        };
      case 'loaded':
        return this.#onLoaded(progress.snapshot);
    }
  }

  #buildWarning({ index }: SnapshotId, reason: string): string {
    const isRepeated = this.#rejectedIndex === index;
    this.#rejectedIndex = index;
    return isRepeated
      ? ''
      : `This member needs a snapshot and stays behind until it gets one that it can use: ${reason}`;
  }

  #onLoaded(snapshot: StoredSnapshot): SnapshotProgress {
    if (this.#incoming.completeSnapshot === null) {
      this.#installer.finish();
      this.#newest = snapshot;
      return { type: 'loadedAtStartup' };
    }
    if (this.#hasDurableStore) return { type: 'arrived', snapshot };
    this.#installer.onLoaded(snapshot);
    return WORKING;
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#newest = field(storedSnapshotCodec, this.#newest);
    this.#unrecordedSnapshot = field(storedSnapshotCodec, this.#unrecordedSnapshot);
    this.#listToken = field(varint, this.#listToken);
    for (const part of [this.#writer, this.#incoming, this.#installer, this.#loader, this.#chunkReader])
      serializeNested(field, part);
  }
}
