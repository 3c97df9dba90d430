/**
 * A member's disk: a directory of files, including the write-ahead log. Each operation is submitted with a token, which
 * later identifies its result. Operations on the same file run in order.
 */

import { dirname, join, resolve } from 'node:path';
import {
  assert,
  type Disk,
  type DiskOperation,
  type DiskResult,
  INCOMING_FILE,
  isShortage,
  PART_FILE,
  PolderError,
} from '@polder/core/internal';
import { isError } from '../../base/errors.ts';
import { classifyError, fatalSystemError, retryRead, toStoreFailure } from '../../base/system-errors.ts';
import { DirectoryLock, LOCK_FILE } from './directory-lock.ts';
import { type DirectoryLoss, DirectoryWatch } from './directory-watch.ts';
import { type FileSystem, type OpenFile, realFileSystem, restrictPermissions } from './file-system.ts';
import { RoomChecker } from './free-space.ts';
import {
  IDENTITY_FILE,
  IDENTITY_TEMP_FILE,
  type Identity,
  type Owner,
  readOrCreateIdentity,
  writeIdentity,
} from './identity.ts';
import { type DiskShortage, type ShortageObservers, ShortageRetrier } from './shortage-retrier.ts';
import { syncDirectory } from './sync-directory.ts';

type IdentityUpdate = Pick<
  Identity,
  'number' | 'recovered' | 'readOnlyCluster' | 'lostSegment' | 'logEnd' | 'unusable' | 'successor'
>;

const MAX_OPEN_FILES = 64;
const MAX_READ_BYTES = 256 * 1024 * 1024;
/** Partial snapshots. Waiting for space would keep the disk full, so their writes fail, and the driver deletes them. */
const PARTIAL_SNAPSHOT_FILES = [PART_FILE, INCOMING_FILE];
/** Other temporary files that a crash may leave behind. */
const LEFTOVER_PATTERN = /^((identity\.json|alarms\.json|access)\.new|store-\d+-\d+\.defrag(-lock)?)$/;
const FILE_NAME_PATTERN = /^[A-Za-z0-9_][A-Za-z0-9_.-]{0,199}$/;
const RESERVED_FILES: ReadonlySet<string> = new Set([LOCK_FILE, IDENTITY_FILE, IDENTITY_TEMP_FILE]);
const isReservedName = (name: string): boolean => RESERVED_FILES.has(name) || name.startsWith('lock-');

export interface FileDiskOptions extends Owner {
  readonly fileSystem?: FileSystem;
}

export interface WaitOptions extends ShortageObservers {
  /**
   * Whether the state is in a store, so that this member writes snapshots only for its peers. Those must not use the
   * disk's reserve. Other snapshots may, because they let the log shrink.
   */
  readonly hasStore?: boolean;
}

interface Handle {
  readonly file: OpenFile;
  /**
   * Whether bytes were written since the last sync. A dirty descriptor must stay open, because the kernel reports a
   * failed writeback only through that descriptor.
   */
  isDirty: boolean;
  /** The length of the file, counting only the writes that succeeded. */
  sizeBytes: number;
  /** Whether a write has failed. It may have stored some of its bytes, which must go before the write is repeated. */
  mayHaveFragment: boolean;
  /** Set only for partial snapshots. */
  room?: RoomChecker;
}

/** An append into which later syncs can be coalesced. */
interface CoalescableAppend {
  readonly syncTokens: number[];
  readonly isWritten: boolean;
  /** The result of the coalesced sync, or null if it has not started. */
  syncResult: Promise<DiskResult> | null;
}

/** Operations that must finish first. */
type Predecessors = readonly (Promise<void> | undefined)[];

type Append = Extract<DiskOperation, { type: 'append' }>;
type Sync = Extract<DiskOperation, { type: 'sync' }>;
type Failure = Extract<DiskResult, { type: 'error' }>;

const NO_OVERWRITE =
  'This fileSystem has no method overwrite, so a restart after a failed sync can damage the log. Add that of realFileSystem.';

export class FileDisk implements Disk {
  /** The disk keeps no reference to appended bytes after the append completes, so the caller may reuse them. */
  readonly releasesBytes = true;
  readonly directory: string;
  identity: Identity;
  readonly #fileSystem: FileSystem;
  readonly #lock: DirectoryLock;
  readonly #directoryFile: OpenFile;
  readonly #handles = new Map<string, Handle>();
  /** For each file, a promise that resolves when its last queued operation is done. It never rejects. */
  readonly #queueTails = new Map<string, Promise<void>>();
  /**
   * For each file, the append that a sync can be coalesced with. It must be the file's last operation, and must have
   * been submitted in this tick.
   */
  readonly #coalescableAppends = new Map<string, CoalescableAppend>();
  /**
   * Files whose write or sync failed. Their content is unknown, so they are never written again (zoo rule R24).
   */
  readonly #failedFiles = new Map<string, Failure>();
  #onResult: ((token: number, result: DiskResult) => void) | null = null;
  readonly #closeController = new AbortController();
  readonly #directoryWatch: DirectoryWatch;
  /**
   * Set when the directory or a log segment was deleted, moved or replaced. From then on every operation fails, because
   * written data would not survive a restart.
   */
  #lossError: PolderError | null = null;
  #lossListener: (error: PolderError) => void = () => {};
  /** Null during startup, when a shortage is fatal. */
  #retrier: ShortageRetrier | null = null;
  #waitOptions: WaitOptions = {};
  #isClosed = false;

  private constructor(
    directory: string,
    identity: Identity,
    fileSystem: FileSystem,
    lock: DirectoryLock,
    directoryFile: OpenFile,
  ) {
    this.directory = directory;
    this.identity = identity;
    this.#fileSystem = fileSystem;
    this.#lock = lock;
    this.#directoryFile = directoryFile;
    this.#directoryWatch = new DirectoryWatch(directory, fileSystem, (loss) => this.#handleLoss(loss));
  }

  /**
   * Opens a data directory: creates it if needed, locks it, and reads or creates its identity. Throws
   * `ReadOnlyDirectory`, `NotADirectory`, `DirectoryLocked`, `WrongDirectory`, `WrongConsensus`, `WrongState`,
   * `CorruptIdentity`, `CorruptLog`, `UnknownFormat`, `DiskFull` or `DiskError`.
   */
  static async open(path: string, options: FileDiskOptions): Promise<FileDisk> {
    const fileSystem = options.fileSystem ?? realFileSystem;
    const directory = resolve(path);
    let lock: DirectoryLock | null = null;
    try {
      const firstCreated = await fileSystem.mkdir(directory);
      if (firstCreated !== undefined) await syncParents(firstCreated, directory, fileSystem);
      lock = await DirectoryLock.acquire(directory, fileSystem);
      await restrictPermissions(directory);
      const identity = await readOrCreateIdentity(directory, options, fileSystem);
      // Leftovers go first, because the log needs space to open.
      for (const name of await fileSystem.readdir(directory))
        if (PARTIAL_SNAPSHOT_FILES.includes(name) || LEFTOVER_PATTERN.test(name))
          await fileSystem.unlink(join(directory, name));
      const directoryFile = await fileSystem.open(directory, 'directory');
      return new FileDisk(directory, identity, fileSystem, lock, directoryFile);
    } catch (error) {
      await lock?.release();
      throw toOpenError(directory, error);
    }
  }

  /** Records the member's id, unless the directory already has one. */
  recordMemberId(memberId: number): void {
    if (this.identity.number === undefined) this.updateIdentity({ number: memberId });
  }

  /** Updates the identity file in the background. If that fails, the next start tries again. */
  updateIdentity(update: IdentityUpdate): void {
    void this.updateIdentityDurably(update);
  }

  /** Like `updateIdentity`, but resolves with whether the update is durable. */
  updateIdentityDurably(update: IdentityUpdate): Promise<boolean> {
    if (this.#lossError !== null || this.#isClosed) return Promise.resolve(false);
    const identity = { ...this.identity, ...update };
    this.identity = identity;
    const previousWrite = this.#queueTails.get(IDENTITY_FILE) ?? Promise.resolve();
    const writeResult = previousWrite
      .then(async () => {
        // If another directory has taken this path, the write would overwrite that directory's identity.
        if (!(await this.#directoryWatch.isSameDirectory())) return false;
        await this.#retry(() => writeIdentity(this.directory, identity, this.#fileSystem));
        return true;
      })
      .catch((cause: unknown) => {
        const error = fatalSystemError(`Cannot update ${this.#path(IDENTITY_FILE)}`, cause);
        if (classifyError(cause) === 'failedSync') this.#handleLoss({ error });
        else this.#waitOptions.logger?.warn({ code: error.code }, error.message);
        return false;
      });
    // Track the write, so that `close` waits for it.
    this.#queueTails.set(
      IDENTITY_FILE,
      writeResult.then(() => undefined),
    );
    return writeResult;
  }

  /** Sets the listener that gets `DirectoryLost` when the directory or a log segment was deleted, moved or replaced. */
  onLost(report: (error: PolderError) => void): void {
    this.#lossListener = report;
  }

  #handleLoss({ error, segment }: DirectoryLoss): void {
    if (segment !== undefined) this.updateIdentity({ lostSegment: segment });
    this.#lossError = error;
    this.#lossListener(error);
  }

  /**
   * Sets the result callback, which is never called from within `submit`. Must be set once, before the first operation.
   */
  onComplete(deliver: (token: number, result: DiskResult) => void): void {
    assert(this.#onResult === null, 'completions have one receiver');
    this.#onResult = deliver;
  }

  /**
   * Makes operations wait for space, descriptors or memory. An append resumes after the bytes already written, so
   * a full disk acts like a slow disk. The result is delivered only when the append is complete. A crash before then
   * leaves an incomplete record at the end of the log, like any other crash.
   */
  waitWhenFull(options: WaitOptions = {}): void {
    this.#waitOptions = options;
    this.#retrier = new ShortageRetrier(this.#closeController.signal, options);
  }

  /** What an operation is waiting for, or null. */
  get shortage(): DiskShortage | null {
    return this.#retrier?.shortage ?? null;
  }

  submit(token: number, operation: DiskOperation): void {
    assert(!this.#isClosed, 'the disk is open');
    assert(this.#onResult !== null, 'completions have a receiver');
    const names = affectedFiles(operation);
    for (const name of names) assert(FILE_NAME_PATTERN.test(name) && !isReservedName(name), 'files have plain names');
    if (operation.type === 'sync' && operation.rewrite === undefined && this.#coalesceSync(token, operation.file))
      return;
    for (const name of names) this.#coalescableAppends.delete(name);
    // An operation on the whole directory waits for all earlier ones.
    const predecessors: Predecessors[number][] =
      names.length === 0 ? [...this.#queueTails.values()] : names.map((name) => this.#queueTails.get(name));
    predecessors.push(this.#directoryWatch.checkAfterBackoff());
    const tail =
      operation.type === 'append'
        ? this.#appendAfter(predecessors, token, operation)
        : this.#runAfter(predecessors, token, operation);
    const keys = names.length === 0 ? [''] : names;
    for (const key of keys) this.#queueTails.set(key, tail);
    // Remove the entry from `#queueTails`, unless a later operation has replaced it. An exception from the result
    // callback is not caught, and becomes an unhandled rejection.
    void tail.finally(() => {
      for (const key of keys) if (this.#queueTails.get(key) === tail) this.#queueTails.delete(key);
    });
  }

  /**
   * Coalesces a sync with the preceding append, so that both results are delivered together. Returns false if there is
   * no such append.
   */
  #coalesceSync(token: number, file: string): boolean {
    const coalescable = this.#coalescableAppends.get(file);
    if (coalescable === undefined) return false;
    coalescable.syncTokens.push(token);
    if (coalescable.isWritten) coalescable.syncResult ??= this.#tryRun({ type: 'sync', file });
    return true;
  }

  /**
   * Writes immediately if the file is open and idle, so that the fsync can start while the member does other work.
   * Returns the number of bytes written. After a shortage, `#append` tries again. Any other error fails the file.
   */
  #writeNow(predecessors: Predecessors, operation: Append): number {
    const { file, bytes } = operation;
    const handle = this.#handles.get(file);
    const isIdle =
      predecessors.every((each) => each === undefined) && !this.#failedFiles.has(file) && this.#lossError === null;
    if (!isIdle || handle?.file.writeNow === undefined || PARTIAL_SNAPSHOT_FILES.includes(file)) return 0;
    handle.isDirty = true;
    try {
      const writtenBytes = handle.file.writeNow(bytes);
      handle.sizeBytes += writtenBytes;
      return writtenBytes;
    } catch (error) {
      if (isShortage(classifyError(error))) handle.mayHaveFragment = true;
      else this.#failedFiles.set(file, asFailure(operation, error));
      return 0;
    }
  }

  /** Waits for current operations without delivering their results, and releases the directory. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#closeController.abort();
    this.#directoryWatch.stop();
    await Promise.allSettled(this.#queueTails.values());
    for (const { file } of this.#handles.values()) await file.close();
    this.#handles.clear();
    await this.#directoryFile.close();
    await this.#lock.release();
  }

  async #runAfter(predecessors: Predecessors, token: number, operation: DiskOperation): Promise<void> {
    await Promise.all(predecessors);
    this.#complete(token, await this.#tryRun(operation));
  }

  async #appendAfter(predecessors: Predecessors, token: number, operation: Append): Promise<void> {
    const { file, bytes } = operation;
    const writtenBytes = this.#writeNow(predecessors, operation);
    // An empty append must still create the file.
    const isWritten = writtenBytes > 0 && writtenBytes === bytes.length;
    const coalescable: CoalescableAppend = { syncTokens: [], isWritten, syncResult: null };
    this.#coalescableAppends.set(file, coalescable);
    await Promise.all(predecessors);
    if (this.#coalescableAppends.get(file) === coalescable) this.#coalescableAppends.delete(file);
    const rest = { ...operation, bytes: bytes.subarray(writtenBytes) };
    const result: DiskResult = isWritten ? { type: 'done' } : await this.#tryRun(rest);
    if (coalescable.syncTokens.length === 0) return this.#complete(token, result);
    const syncResult = await (coalescable.syncResult ?? this.#tryRun({ type: 'sync', file }));
    this.#complete(token, result);
    for (const each of coalescable.syncTokens) this.#complete(each, syncResult);
  }

  #complete(token: number, result: DiskResult): void {
    if (!this.#isClosed) this.#onResult?.(token, result);
  }

  async #tryRun(operation: DiskOperation): Promise<DiskResult> {
    const failure = this.#findEarlierFailure(operation);
    if (failure !== undefined) return failure;
    try {
      return await this.#run(operation);
    } catch (error) {
      const newFailure = asFailure(operation, error);
      if (classifyError(error) === 'damage')
        this.#waitOptions.logger?.warn({ code: newFailure.code }, newFailure.message);
      if (operation.type === 'append' || operation.type === 'sync' || operation.type === 'truncate') {
        if (newFailure.code !== 'ENOENT') this.#failedFiles.set(operation.file, newFailure);
      } else if (operation.type === 'syncDirectory') this.#failedFiles.set('', newFailure);
      return newFailure;
    }
  }

  #findEarlierFailure(operation: DiskOperation): Failure | undefined {
    if (this.#lossError !== null)
      return { type: 'error', code: this.#lossError.code, message: this.#lossError.message };
    if (operation.type === 'syncDirectory') return this.#failedFiles.get('');
    if (operation.type === 'append' || operation.type === 'sync' || operation.type === 'truncate') {
      return this.#failedFiles.get(operation.file);
    }
    return operation.type === 'rename' ? this.#failedFiles.get(operation.file) : undefined;
  }

  async #run(operation: DiskOperation): Promise<DiskResult> {
    switch (operation.type) {
      case 'append':
        return this.#append(operation.file, operation.bytes);
      case 'sync':
        return this.#sync(operation);
      case 'syncDirectory':
        await this.#directoryFile.sync();
        return { type: 'done' };
      case 'read':
        return this.#read(operation.file, operation.offset, operation.length);
      case 'size':
        return { type: 'size', sizeBytes: (await (await this.#open(operation.file, 'existing')).file.stat()).size };
      case 'truncate': {
        const handle = await this.#open(operation.file, 'existing');
        handle.isDirty = true;
        await this.#retry(() => handle.file.truncate(operation.length));
        handle.sizeBytes = operation.length;
        return { type: 'done' };
      }
      case 'rename':
        return this.#rename(operation.file, operation.to);
      case 'remove':
        this.#directoryWatch.untrack(operation.file);
        await this.#closeHandle(operation.file);
        await this.#retry(() => this.#fileSystem.unlink(this.#path(operation.file)));
        this.#failedFiles.delete(operation.file);
        return { type: 'done' };
      case 'list': {
        const names = await this.#retry(() => this.#fileSystem.readdir(this.directory));
        return { type: 'names', names: names.filter((name) => !isReservedName(name)).sort() };
      }
    }
  }

  async #append(name: string, bytes: Uint8Array): Promise<DiskResult> {
    const handle = await this.#open(name, 'append');
    const isPartialSnapshot = PARTIAL_SNAPSHOT_FILES.includes(name);
    if (isPartialSnapshot && bytes.length > 0) {
      handle.room ??= new RoomChecker(this.directory, name === PART_FILE && this.#waitOptions.hasStore === true);
      await handle.room.check(bytes.length);
    }
    handle.isDirty = true;
    let offset = 0;
    while (offset < bytes.length) {
      const bytesWritten = await this.#retry(() => writeAtEnd(handle, bytes, offset), !isPartialSnapshot);
      if (bytesWritten === 0) throw new PolderError('EIO', 'the write made no progress');
      offset += bytesWritten;
    }
    return { type: 'done' };
  }

  #retry<Value>(operation: () => Promise<Value>, waitsForSpace = true): Promise<Value> {
    return this.#retrier?.run(operation, waitsForSpace) ?? operation();
  }

  async #sync({ file: name, rewrite }: Sync): Promise<DiskResult> {
    const handle = this.#handles.get(name) ?? (await this.#open(name, 'existing'));
    if (rewrite !== undefined) {
      if (this.#fileSystem.overwrite === undefined) process.emitWarning(NO_OVERWRITE, { code: 'NoOverwrite' });
      await this.#retry(async () => this.#fileSystem.overwrite?.(this.#path(name), rewrite.bytes, rewrite.offset));
    }
    await handle.file.datasync();
    handle.isDirty = false;
    return { type: 'done' };
  }

  /** Reads a range of a file. Returns fewer bytes than requested at the end of the file. */
  async #read(name: string, offset: number, length: number): Promise<DiskResult> {
    assert(length >= 0 && length <= MAX_READ_BYTES, 'a read is bounded');
    const { file } = await this.#open(name, 'existing');
    const bytes = new Uint8Array(length);
    let totalBytesRead = 0;
    while (totalBytesRead < length) {
      const read = () => file.read(bytes, totalBytesRead, length - totalBytesRead, offset + totalBytesRead);
      const { bytesRead } = await this.#retry(() => retryRead(read));
      if (bytesRead === 0) break;
      totalBytesRead += bytesRead;
    }
    return { type: 'bytes', bytes: totalBytesRead === length ? bytes : bytes.slice(0, totalBytesRead) };
  }

  async #rename(from: string, to: string): Promise<DiskResult> {
    for (const name of [from, to]) this.#directoryWatch.untrack(name);
    await this.#closeHandle(to);
    await this.#retry(() => this.#fileSystem.rename(this.#path(from), this.#path(to)));
    this.#failedFiles.delete(to);
    this.#directoryWatch.track(to);
    const handle = this.#handles.get(from);
    if (handle !== undefined) {
      this.#handles.delete(from);
      this.#handles.set(to, handle);
    }
    return { type: 'done' };
  }

  async #open(name: string, mode: 'append' | 'existing'): Promise<Handle> {
    const cached = this.#handles.get(name);
    if (cached !== undefined) {
      this.#handles.delete(name); // Reinsert, to keep the map in LRU order.
      this.#handles.set(name, cached);
      return cached;
    }
    const handle = await this.#retry(() => openHandle(this.#fileSystem, this.#path(name), mode));
    assert(!this.#handles.has(name), 'operations on one file are serialized');
    this.#handles.set(name, handle);
    this.#directoryWatch.track(name);
    await this.#evictIdleHandle(name);
    return handle;
  }

  async #evictIdleHandle(excludedName: string): Promise<void> {
    if (this.#handles.size <= MAX_OPEN_FILES) return;
    for (const [name, handle] of this.#handles) {
      // Keep descriptors that have unsynced writes or may be used by an operation in progress.
      if (name === excludedName || handle.isDirty || this.#queueTails.has(name)) continue;
      await this.#closeHandle(name);
      return;
    }
  }

  async #closeHandle(name: string): Promise<void> {
    const handle = this.#handles.get(name);
    this.#handles.delete(name);
    if (handle !== undefined) await handle.file.close();
  }

  #path(name: string): string {
    return join(this.directory, name);
  }
}

async function openHandle(fileSystem: FileSystem, path: string, mode: 'append' | 'existing'): Promise<Handle> {
  const file = await fileSystem.open(path, mode);
  try {
    return { file, isDirty: false, sizeBytes: (await file.stat()).size, mayHaveFragment: false };
  } catch (error) {
    await file.close();
    throw error;
  }
}

/** Writes some of the bytes from `offset` on, and returns their number. A failed call may be repeated. */
async function writeAtEnd(handle: Handle, bytes: Uint8Array, offset: number): Promise<number> {
  const { file, sizeBytes } = handle;
  if (handle.mayHaveFragment && (await file.stat()).size > sizeBytes) await file.truncate(sizeBytes);
  handle.mayHaveFragment = true;
  const { bytesWritten } = await file.write(bytes, offset, bytes.length - offset);
  handle.mayHaveFragment = false;
  handle.sizeBytes += bytesWritten;
  return bytesWritten;
}

function affectedFiles(operation: DiskOperation): readonly string[] {
  switch (operation.type) {
    case 'append':
    case 'sync':
    case 'read':
    case 'size':
    case 'truncate':
    case 'remove':
      return [operation.file];
    case 'rename':
      return [operation.file, operation.to];
    case 'syncDirectory':
    case 'list':
      return [];
  }
}

/** Syncs the parents of a new directory. Otherwise the directory could disappear after a loss of power. */
async function syncParents(firstCreated: string, directory: string, fileSystem: FileSystem): Promise<void> {
  for (let path = directory; ; path = dirname(path)) {
    await syncDirectory(dirname(path), fileSystem);
    if (path === firstCreated || path === dirname(path)) return;
  }
}

function asFailure(operation: DiskOperation, error: unknown): Failure {
  if (!isError(error) || !('code' in error)) throw error;
  const file = 'file' in operation ? ` of ${operation.file}` : '';
  const code = classifyError(error) === 'noSpace' ? toStoreFailure(error).code : String(error.code);
  return { type: 'error', code, message: `${operation.type}${file} failed: ${error.message}` };
}

export function toOpenError(directory: string, error: unknown): unknown {
  if (error instanceof PolderError || !isError(error) || !('code' in error)) return error;
  const cause = error;
  if (classifyError(cause) === 'noSpace')
    return new PolderError('DiskFull', `The disk of ${directory} is full. Free some space, or choose another disk.`, {
      cause,
    });
  switch (error.code) {
    case 'EACCES':
    case 'EPERM':
    case 'EROFS':
      return new PolderError(
        'ReadOnlyDirectory',
        `Cannot write to ${directory} (${error.code}). Make it writable for this user, or choose another data directory.`,
        { cause },
      );
    case 'ENOTDIR':
    case 'EEXIST':
      return new PolderError('NotADirectory', `${directory} is not a directory. Choose another data directory.`, {
        cause,
      });
    default:
      return fatalSystemError(`Cannot open ${directory}`, cause);
  }
}
