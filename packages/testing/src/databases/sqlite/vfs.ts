/**
 * SQLite's VFS (https://sqlite.org/vfs.html) on top of the simulator: files, locks, WAL shared memory, time and random
 * numbers. It syncs wherever SQLite's Unix VFS does. All processes on one simulated machine share a `Vfs`, so they see
 * each other's locks.
 */
import { constants } from 'node:fs';
import { posix } from 'node:path';
import type { Kernel } from '../../node/files/kernel.ts';
import { NotSimulated } from '../../node/not-simulated.ts';
import type { Host } from '../../runtime/host.ts';
import { Engine } from './engine.ts';

const [OK, BUSY, NOT_FOUND, FULL, CANNOT_OPEN] = [0, 5, 12, 13, 14];
const IO_ERROR = { generic: 10, read: 266, shortRead: 522, write: 778, sync: 1_034, truncate: 1_546, delete: 2_570 };
const DELETE_NOT_FOUND = 5_898;
const OPEN = { readWrite: 0x2, create: 0x4, database: 0x100, anyJournal: 0x800 | 0x4000 | 0x80000 };
const [SHARED, RESERVED, PENDING, EXCLUSIVE] = [1, 2, 3, 4];
const MEMORY_LOCK = { unlock: 1, shared: 4 };
const CONTROL_PRAGMA = 14;
/** Tells SQLite that a write never damages neighbouring bytes, even on power loss. */
const POWERSAFE_OVERWRITE = 0x1000;
const MAX_PATH_BYTES = 512;
/** The offset of the file format version in the database header. Version 2 means WAL mode. */
const FORMAT_OFFSET = 18;
const UNIX_EPOCH_JULIAN_MS = 210_866_760_000_000n;

/** A process or thread that uses SQLite. */
export interface SqliteProcess {
  readonly host: Host;
  readonly kernel: Kernel;
}

/** The connection whose call SQLite is currently executing. */
export interface Caller {
  readonly owner: SqliteProcess;
  /**
   * Called before each disk operation, with a description such as `sync shop.db-wal`. Throws if the simulator crashes
   * the process at this point.
   */
  beforeDiskOperation(description: string): void;
  /** Called when the header of a database has been read or written. */
  onHeaderAccess(path: string, isWal: boolean): void;
  onPragma(name: string, value: string | null): void;
}

interface File {
  readonly owner: SqliteProcess;
  readonly path: string;
  readonly fd: number;
  readonly isDatabase: boolean;
  /** Whether the next sync must also sync the parent directory, to make a new journal's directory entry durable. */
  needsDirectorySync: boolean;
  lockLevel: number;
  /**
   * The addresses of the shared-memory regions, or null if not mapped. All open files with the same path share the
   * array.
   */
  regions: number[] | null;
  /** Bitmasks of the shared and exclusive locks held on shared memory. */
  shared: number;
  exclusive: number;
}

/** A VFS callback: its WebAssembly signature, the result code if it throws, and its implementation. */
type Method =
  readonly [signature: string, errorCode: number, implementation: (...args: never[]) => number | void] | null;

export class Vfs {
  readonly engine = new Engine();
  /** Must be set before each call into SQLite. */
  caller: Caller | null = null;
  /** An exception that could not propagate through SQLite. The caller rethrows it afterwards. */
  pendingException: { readonly error: unknown } | null = null;
  /** The open files, by the address of their `sqlite3_file`. */
  readonly #files = new Map<number, File>();
  readonly #ioMethodsAddress: number;
  /** The process that held the conflicting lock when a lock request was last denied. */
  #blockingProcess: SqliteProcess | null = null;
  #temporaryFileCount = 0;

  constructor() {
    const { engine } = this;
    this.#ioMethodsAddress = this.#allocateStruct([2], this.#createIoMethods());
    const vfs = this.#allocateStruct(
      [2, 4, MAX_PATH_BYTES, 0, engine.copyToMemory('simulated'), 0],
      this.#createVfsMethods(),
    );
    engine.call('vfs_register', vfs, 1);
  }

  /** Releases the locks of a dead process. Its unfinished transactions stay in the files, as after a real crash. */
  releaseLocks(owner: SqliteProcess): void {
    for (const [address, file] of this.#files) if (file.owner === owner) this.#files.delete(address);
  }

  get #caller(): Caller {
    return this.caller as Caller;
  }

  /** The methods of `sqlite3_vfs`, in struct order. */
  #createVfsMethods(): readonly Method[] {
    const { engine } = this;
    const readString = (address: number): string => engine.readString(address) ?? '';
    const open = (_: number, name: number, address: number, flags: number, outFlags: number): void => {
      this.#writeInt32(address, 0);
      this.#files.set(address, this.#open(engine.readString(name), flags));
      this.#writeInt32(address, this.#ioMethodsAddress);
      if (outFlags !== 0) this.#writeInt32(outFlags, flags);
    };
    const access = (_: number, name: number, _flags: number, out: number): void => {
      const { kernel } = this.#caller.owner;
      this.#writeInt32(
        out,
        Number(kernel.find(readString(name)) !== null && kernel.stat(readString(name), 'stat').size > 0),
      );
    };
    const fullPath = (_: number, name: number, capacity: number, out: number): number => {
      const path = Buffer.from(`${this.#caller.owner.kernel.resolve(readString(name))}\0`);
      if (path.length <= capacity) engine.bytes.set(path, out);
      return path.length <= capacity ? OK : CANNOT_OPEN;
    };
    const random = (_: number, length: number, out: number): number => {
      for (let i = 0; i < length; i++) engine.bytes[out + i] = this.#caller.owner.host.draw(256);
      return length;
    };
    const now = (_: number, out: number): void => {
      engine.bytes.writeBigInt64LE(UNIX_EPOCH_JULIAN_MS + BigInt(Math.floor(this.#caller.owner.host.wallMs())), out);
    };
    return [
      ['iiiiii', CANNOT_OPEN, open],
      [
        'iiii',
        IO_ERROR.delete,
        (_: number, name: number, syncDirectory: number) => this.#delete(readString(name), syncDirectory !== 0),
      ],
      ['iiiii', IO_ERROR.generic, access],
      ['iiiii', CANNOT_OPEN, fullPath],
      ...[null, null, null, null],
      ['iiii', 0, random],
      ['iii', 0, () => this.#sleep()],
      ...[null, null],
      ['iii', IO_ERROR.generic, now],
    ];
  }

  /** The methods of `sqlite3_io_methods`, in struct order. */
  #createIoMethods(): readonly Method[] {
    const fileMethod = (
      signature: string,
      errorCode: number,
      implementation: (file: File, ...args: never[]) => number | void,
    ): Method => [
      signature,
      errorCode,
      (address: number, ...args) => {
        const file = this.#files.get(address);
        return file === undefined ? errorCode : implementation(file, ...args);
      },
    ];
    const close = (address: number): void => {
      const file = this.#files.get(address);
      this.#files.delete(address);
      file?.owner.kernel.close(file.fd);
    };
    const size = ({ owner, fd }: File, out: number): void => {
      this.engine.bytes.writeBigInt64LE(BigInt(owner.kernel.stat(fd, 'fstat').size), out);
    };
    const isReserved = (file: File, out: number): void =>
      this.#writeInt32(out, Number([file, ...this.#otherHandles(file)].some(({ lockLevel }) => lockLevel >= RESERVED)));
    return [
      ['ii', IO_ERROR.generic, close],
      fileMethod('iiiij', IO_ERROR.read, this.#read.bind(this)),
      fileMethod('iiiij', IO_ERROR.write, this.#write.bind(this)),
      fileMethod('iij', IO_ERROR.truncate, ({ owner, fd, path }, length: bigint) => {
        this.#beforeDiskOperation('truncate', path);
        owner.kernel.truncate(fd, Number(length));
      }),
      fileMethod('iii', IO_ERROR.sync, this.#sync.bind(this)),
      fileMethod('iii', IO_ERROR.generic, size),
      fileMethod('iii', IO_ERROR.generic, this.#lock.bind(this)),
      fileMethod(
        'iii',
        IO_ERROR.generic,
        (file, level: number) => void (file.lockLevel = Math.min(file.lockLevel, level)),
      ),
      fileMethod('iii', IO_ERROR.generic, isReserved),
      fileMethod('iiii', IO_ERROR.generic, (_, operation: number, argument: number) =>
        this.#handleFileControl(operation, argument),
      ),
      ['ii', 0, () => 4_096],
      ['ii', 0, () => POWERSAFE_OVERWRITE],
      fileMethod('iiiiii', IO_ERROR.generic, this.#mapSharedMemory.bind(this)),
      fileMethod('iiiii', IO_ERROR.generic, this.#lockSharedMemory.bind(this)),
      ['vi', 0, () => {}],
      fileMethod('iii', IO_ERROR.generic, this.#unmapSharedMemory.bind(this)),
    ];
  }

  /** Allocates a C struct of these integers followed by pointers to these methods, and returns its address. */
  #allocateStruct(numbers: readonly number[], methods: readonly Method[]): number {
    const fields = [...numbers, ...methods.map((method) => (method === null ? 0 : this.#createMethodPointer(method)))];
    // Later versions of the structures have up to three more fields.
    const address = this.engine.allocate(4 * (fields.length + 3));
    for (const [i, field] of fields.entries()) this.#writeInt32(address + 4 * i, field);
    return address;
  }

  #createMethodPointer([signature, resultCode, implementation]: NonNullable<Method>): number {
    return this.engine.createFunctionPointer(signature, (...args) => {
      try {
        return implementation(...args) ?? OK;
      } catch (error) {
        const { syscall, code: errnoCode } = error as NodeJS.ErrnoException;
        if (syscall === undefined) this.pendingException ??= { error };
        return errnoCode === 'ENOSPC' && resultCode === IO_ERROR.write ? FULL : resultCode;
      }
    });
  }

  #writeInt32(address: number, value: number): void {
    this.engine.bytes.writeInt32LE(value, address);
  }

  #beforeDiskOperation(action: string, path: string): void {
    this.#caller.beforeDiskOperation(`${action} ${posix.basename(path)}`);
  }

  // ── Files ───────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Opens a file, or a temporary file if `name` is null. */
  #open(name: string | null, flags: number): File {
    const { owner } = this.#caller;
    const path = name ?? `/tmp/etilqs_${++this.#temporaryFileCount}`;
    const shouldCreate = (flags & OPEN.create) !== 0;
    const access = (flags & OPEN.readWrite) === 0 ? constants.O_RDONLY : constants.O_RDWR;
    const fd = owner.kernel.open(path, access | (shouldCreate ? constants.O_CREAT : 0), 0o644);
    if (name === null) owner.kernel.unlink(path);
    const [isDatabase, needsDirectorySync] = [
      (flags & OPEN.database) !== 0,
      shouldCreate && (flags & OPEN.anyJournal) !== 0,
    ];
    return { owner, path, fd, isDatabase, needsDirectorySync, lockLevel: 0, regions: null, shared: 0, exclusive: 0 };
  }

  #read(file: File, address: number, length: number, offset: bigint): number {
    const bytes = file.owner.kernel.read(file.fd, length, Number(offset));
    this.engine.bytes.fill(0, address + bytes.length, address + length).set(bytes, address);
    this.#reportHeaderAccess(file, bytes, offset);
    return bytes.length < length ? IO_ERROR.shortRead : OK;
  }

  #write(file: File, address: number, length: number, offset: bigint): void {
    const bytes = this.engine.bytes.subarray(address, address + length);
    this.#beforeDiskOperation('write to', file.path);
    file.owner.kernel.write(file.fd, bytes, Number(offset));
    this.#reportHeaderAccess(file, bytes, offset);
  }

  #reportHeaderAccess({ isDatabase, path }: File, bytes: Uint8Array, offset: bigint): void {
    if (isDatabase && offset === 0n) this.#caller.onHeaderAccess(path, bytes[FORMAT_OFFSET] === 2);
  }

  #sync(file: File): void {
    this.#beforeDiskOperation('sync', file.path);
    file.owner.kernel.sync(file.fd);
    if (file.needsDirectorySync) this.#syncDirectoryOf(file.path);
    file.needsDirectorySync = false;
  }

  #delete(path: string, syncsDirectory: boolean): number {
    const { kernel } = this.#caller.owner;
    if (kernel.find(path) === null) return DELETE_NOT_FOUND;
    this.#beforeDiskOperation('remove', path);
    kernel.unlink(path);
    if (syncsDirectory) this.#syncDirectoryOf(path);
    return OK;
  }

  #syncDirectoryOf(path: string): void {
    const { kernel } = this.#caller.owner;
    this.#beforeDiskOperation('sync the directory of', path);
    const fd = kernel.open(posix.dirname(path), constants.O_RDONLY);
    try {
      kernel.sync(fd);
    } finally {
      kernel.close(fd);
    }
  }

  #handleFileControl(operation: number, argument: number): number {
    if (operation !== CONTROL_PRAGMA) return NOT_FOUND;
    const [name, value] = [4, 8].map((offset) =>
      this.engine.readString(this.engine.bytes.readInt32LE(argument + offset)),
    );
    this.#caller.onPragma(String(name).toLowerCase(), value ?? null);
    return NOT_FOUND;
  }

  // ── Locks and shared memory ─────────────────────────────────────────────────────────────────────────────────────

  #otherHandles(file: File): File[] {
    return [...this.#files.values()].filter((other) => other !== file && other.path === file.path);
  }

  #isHeldByOther(file: File, conflicts: (other: File) => boolean): boolean {
    this.#blockingProcess = this.#otherHandles(file).find(conflicts)?.owner ?? null;
    return this.#blockingProcess !== null;
  }

  #lock(file: File, level: number): number {
    if (file.lockLevel >= level) return OK;
    if (this.#isHeldByOther(file, ({ lockLevel }) => lockLevel >= (level === SHARED ? PENDING : RESERVED))) return BUSY;
    // A writer that is waiting for readers blocks new readers.
    if (level === EXCLUSIVE && file.lockLevel === RESERVED) file.lockLevel = PENDING;
    if (level === EXCLUSIVE && this.#isHeldByOther(file, ({ lockLevel }) => lockLevel >= SHARED)) return BUSY;
    file.lockLevel = level;
    return OK;
  }

  /**
   * Implements `xSleep`, which SQLite calls while it waits for a lock. Returns immediately if another connection of the
   * calling thread holds the lock, because waiting could not help. Throws if another process or thread holds it.
   */
  #sleep(): void {
    if (this.#blockingProcess === null || this.#blockingProcess === this.#caller.owner) return;
    throw new NotSimulated(
      'Waiting for a lock of SQLite that another process or thread holds',
      'the holder cannot run during a synchronous call',
    );
  }

  #mapSharedMemory(file: File, region: number, bytes: number, extend: number, out: number): void {
    file.regions ??= this.#otherHandles(file).find(({ regions }) => regions !== null)?.regions ?? [];
    while (extend !== 0 && file.regions.length <= region) file.regions.push(this.engine.allocate(bytes));
    this.#writeInt32(out, file.regions[region] ?? 0);
  }

  #unmapSharedMemory(file: File): void {
    const isLast = this.#otherHandles(file).every(({ regions }) => regions === null);
    if (isLast) for (const address of file.regions ?? []) this.engine.call('free', address);
    Object.assign(file, { regions: null, shared: 0, exclusive: 0 });
  }

  #lockSharedMemory(file: File, first: number, count: number, flags: number): number {
    const mask = ((1 << count) - 1) << first;
    if ((flags & MEMORY_LOCK.unlock) !== 0) {
      file.shared &= ~mask;
      file.exclusive &= ~mask;
      return OK;
    }
    const isShared = (flags & MEMORY_LOCK.shared) !== 0;
    if (this.#isHeldByOther(file, ({ shared, exclusive }) => ((exclusive | (isShared ? 0 : shared)) & mask) !== 0))
      return BUSY;
    file[isShared ? 'shared' : 'exclusive'] |= mask;
    return OK;
  }
}
