import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { crc32c, type DiskOperation, type DiskResult, utf8 } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { FileDisk } from './file-disk.ts';
import { type FileSystem, type OpenFile, realFileSystem } from './file-system.ts';
import { readIdentity } from './identity.ts';
import { acquireSocketLock } from './socket-lock.ts';

const OWNER = { cluster: 'test', member: 'a' };

let root = '';
const disks: FileDisk[] = [];
const children: ChildProcess[] = [];

beforeEach(() => {
  root = temporaryDirectory();
});

afterEach(async () => {
  for (const child of children.splice(0)) child.kill('SIGKILL');
  for (const disk of disks.splice(0)) await disk.close();
});

async function openDisk(path = join(root, 'data'), fileSystem?: FileSystem): Promise<FileDisk> {
  const disk = await FileDisk.open(path, fileSystem === undefined ? OWNER : { ...OWNER, fileSystem });
  disks.push(disk);
  return disk;
}

/** Submits all operations without waiting, and resolves with [token, result] pairs in completion order. */
function run(disk: FileDisk, operations: readonly DiskOperation[]): Promise<[number, DiskResult][]> {
  return new Promise((resolve) => {
    const results: [number, DiskResult][] = [];
    let isSubmitting = true;
    disk.onComplete((token, result) => {
      expect(isSubmitting).toBe(false); // results are never delivered from inside submit
      results.push([token, result]);
      if (results.length === operations.length) resolve(results);
    });
    operations.forEach((operation, token) => {
      disk.submit(token, operation);
    });
    isSubmitting = false;
  });
}

const append = (file: string, bytes: string): DiskOperation => ({ type: 'append', file, bytes: utf8(bytes) });

test('operations on one file are executed and reported in the order of submission', async () => {
  const results = await run(await openDisk(), [
    append('log', 'hello '),
    append('log', 'world'),
    { type: 'sync', file: 'log' },
    { type: 'size', file: 'log' },
    { type: 'read', file: 'log', offset: 6, length: 100 },
    { type: 'truncate', file: 'log', length: 5 },
    append('log', '!'),
    { type: 'rename', file: 'log', to: 'log2' },
    { type: 'syncDirectory' },
    { type: 'read', file: 'log2', offset: 0, length: 6 },
  ]);
  expect(results.map(([token]) => token).slice(0, 8)).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
  const byToken = new Map(results);
  expect(byToken.get(3)).toEqual({ type: 'size', sizeBytes: 11 });
  expect(byToken.get(4)).toEqual({ type: 'bytes', bytes: utf8('world') });
  expect(byToken.get(8)).toEqual({ type: 'done' });
  expect(byToken.get(9)).toEqual({ type: 'bytes', bytes: utf8('hello!') });
});

test('a sync overwrites its range in place, and later appends still go to the end (L13)', async () => {
  const results = await run(await openDisk(), [
    append('log', 'hello world'),
    // Other bytes than the file has make the write visible.
    { type: 'sync', file: 'log', rewrite: { offset: 6, bytes: utf8('WORLD') } },
    append('log', '!'),
    { type: 'read', file: 'log', offset: 0, length: 100 },
  ]);
  expect(new Map(results).get(3)).toEqual({ type: 'bytes', bytes: utf8('hello WORLD!') });
});

test('a disk that takes only a few bytes per write gets the whole identity', async () => {
  const open: FileSystem['open'] = async (path, mode) => {
    const file = await realFileSystem.open(path, mode);
    const { write } = file;
    file.write = (bytes, offset, length) => write.call(file, bytes, offset, Math.min(length, 7));
    return file;
  };
  const first = await openDisk(undefined, { ...realFileSystem, open });
  await first.close();
  expect((await openDisk()).identity.directory).toBe(first.identity.directory);
});

test('a list operation reflects all earlier operations, and hides the lock and identity files', async () => {
  const results = await run(await openDisk(), [
    append('b', ''),
    append('a', 'x'),
    append('c', ''),
    { type: 'remove', file: 'c' },
    { type: 'list' },
  ]);
  expect(new Map(results).get(4)).toEqual({ type: 'names', names: ['a', 'b'] });
});

test('reading a missing file fails', async () => {
  const disk = await openDisk();
  const results = await run(disk, [
    { type: 'read', file: 'none', offset: 0, length: 1 },
    { type: 'sync', file: 'none' },
    { type: 'remove', file: 'none' },
  ]);
  expect(results.map(([, result]) => result)).toEqual(
    Array(3).fill({ type: 'error', code: 'ENOENT', message: expect.stringContaining('none') }),
  );
  expect(existsSync(join(disk.directory, 'none'))).toBe(false);
});

test('paths outside the directory, and the names of the lock and identity files, are rejected', async () => {
  const disk = await openDisk();
  disk.onComplete(() => {});
  for (const file of ['../x', '/etc/passwd', '', '.', 'a/b', 'lock', 'identity.json']) {
    expect(() => disk.submit(1, append(file, 'x'))).toThrow('plain names');
  }
});

/** Records all calls to the real file system. Syncs can be delayed or made to fail. */
class RecordingFileSystem implements FileSystem {
  readonly locksFiles = realFileSystem.locksFiles;
  readonly events: string[] = [];
  syncError: Error | null = null;
  /** Number of log writes that succeed before the disk is full. */
  writesUntilFull = Number.POSITIVE_INFINITY;
  onFull: () => void = () => {};
  onSynced: () => void = () => {};
  syncGate: Promise<void> = Promise.resolve();
  /** Maximum bytes written by one `writeNow` call. If this is 0, opened files have no `writeNow` method. */
  maxWriteNowBytes = 0;

  async open(path: string, mode: Parameters<FileSystem['open']>[1]): Promise<OpenFile> {
    const file = await realFileSystem.open(path, mode);
    const name = path.slice(path.lastIndexOf('/') + 1);
    const writeNow = (bytes: Uint8Array): number => {
      const written = file.writeNow?.(bytes.subarray(0, this.maxWriteNowBytes)) ?? 0;
      this.events.push(`writeNow ${name}`);
      return written;
    };
    return {
      ...(this.maxWriteNowBytes === 0 ? {} : { writeNow }),
      write: async (bytes, offset, length) => {
        if (name === 'log' && this.writesUntilFull-- <= 0) {
          this.onFull();
          throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
        }
        // Write at most 3 bytes at a time, to simulate short writes.
        const written = await file.write(bytes, offset, Math.min(length, name === 'log' ? 3 : length));
        this.events.push(`written ${name}`);
        return written;
      },
      read: (bytes, offset, length, position) => file.read(bytes, offset, length, position),
      datasync: async () => {
        this.events.push(`sync begins ${name}`);
        await this.syncGate;
        if (this.syncError !== null) throw this.syncError;
        await file.datasync();
        this.events.push(`sync ends ${name}`);
        this.onSynced();
      },
      sync: async () => {
        await file.sync();
        this.events.push(`directory synced ${name}`);
      },
      stat: () => file.stat(),
      truncate: (length) => file.truncate(length),
      close: () => file.close(),
    };
  }
  mkdir = realFileSystem.mkdir;
  rename = realFileSystem.rename;
  unlink = realFileSystem.unlink;
  readdir = realFileSystem.readdir;
  readFile = realFileSystem.readFile;
  stat = realFileSystem.stat;
}

test('a sync waits for an fdatasync that began after all earlier writes had finished (R2, R24)', async () => {
  const fileSystem = new RecordingFileSystem();
  const disk = await openDisk(undefined, fileSystem);
  fileSystem.events.splice(0);
  let release = (): void => {};
  fileSystem.syncGate = new Promise((resolve) => {
    release = resolve;
  });
  let resolveDone = (): void => {};
  const done = new Promise<void>((resolve) => {
    resolveDone = resolve;
  });
  disk.onComplete((token, result) => {
    fileSystem.events.push(`completed ${token} ${result.type}`);
    if (token === 3) release(); // an operation on another file, submitted after the blocked sync
    if (token === 2) resolveDone();
  });
  disk.submit(1, append('log', 'sixish'));
  disk.submit(2, { type: 'sync', file: 'log' });
  disk.submit(3, append('other', 'x'));
  await done;
  expect(fileSystem.events.filter((event) => !event.includes('other') && !event.includes('3'))).toEqual([
    'written log',
    'written log',
    'sync begins log',
    'sync ends log',
    'completed 1 done',
    'completed 2 done',
  ]);
  expect(fileSystem.events.indexOf('completed 3 done')).toBeLessThan(fileSystem.events.indexOf('sync ends log'));
});

test('if the file is already open, submit() starts an append and its fdatasync immediately', async () => {
  const fileSystem = new RecordingFileSystem();
  fileSystem.maxWriteNowBytes = 100;
  const disk = await openDisk(undefined, fileSystem);
  let onResult = (): void => {};
  disk.onComplete((token) => token === 2 && onResult());
  for (const text of ['hello', ' world']) {
    const done = new Promise<void>((resolve) => {
      onResult = resolve;
    });
    fileSystem.events.splice(0);
    disk.submit(1, append('log', text));
    disk.submit(2, { type: 'sync', file: 'log' });
    if (text === ' world') expect(fileSystem.events).toEqual(['writeNow log', 'sync begins log']);
    await done;
    await new Promise(setImmediate); // A real driver also waits at least this long between ticks.
  }
  expect(readFileSync(join(disk.directory, 'log'), 'utf8')).toBe('hello world');
});

test('a partially written append is completed before its sync', async () => {
  const fileSystem = new RecordingFileSystem();
  fileSystem.maxWriteNowBytes = 4;
  const disk = await openDisk(undefined, fileSystem);
  const results = await run(disk, [append('log', 'x')]);
  expect(results).toEqual([[0, { type: 'done' }]]);
  await new Promise(setImmediate);
  fileSystem.events.splice(0);
  const synced = new Promise<void>((resolve) => {
    fileSystem.onSynced = resolve;
  });
  disk.submit(1, append('log', 'hello w'));
  disk.submit(2, { type: 'sync', file: 'log' });
  await synced;
  expect(fileSystem.events).toEqual(['writeNow log', 'written log', 'sync begins log', 'sync ends log']);
  expect(readFileSync(join(disk.directory, 'log'), 'utf8')).toBe('xhello w');
});

test('a failed sync is reported, and the file is never synced again (R24)', async () => {
  const fileSystem = new RecordingFileSystem();
  const disk = await openDisk(undefined, fileSystem);
  fileSystem.syncError = Object.assign(new Error('i/o error'), { code: 'EIO' });
  const operations: DiskOperation[] = [append('log', 'x'), { type: 'sync', file: 'log' }];
  operations.push({ type: 'sync', file: 'log' }, append('log', 'y'));
  fileSystem.events.splice(0);
  const results = await run(disk, operations);
  const failure = { type: 'error', code: 'EIO', message: 'sync of log failed: i/o error' };
  expect(results).toEqual([
    [0, { type: 'done' }],
    [1, failure],
    [2, failure],
    [3, failure],
  ]);
  expect(fileSystem.events).toEqual(['written log', 'sync begins log']);
});

/** A file system on which one write of the text `second` stores half of its bytes, and then fails. */
function failingHalfway(method: 'writeNow' | 'write', code: string): FileSystem {
  let hasFailed = false;
  const failOnce = (path: string, bytes: Uint8Array): void => {
    if (hasFailed || Buffer.from(bytes).toString() !== 'second') return;
    hasFailed = true;
    appendFileSync(path, 'sec');
    throw Object.assign(new Error(code), { code, syscall: 'write' });
  };
  return {
    ...realFileSystem,
    async open(path, mode) {
      const file = await realFileSystem.open(path, mode);
      const write = file.write.bind(file);
      file.writeNow = (bytes) => {
        if (method === 'writeNow') failOnce(path, bytes);
        return 0;
      };
      file.write = async (bytes, offset, length) => {
        failOnce(path, bytes);
        return write(bytes, offset, length);
      };
      return file;
    },
  };
}

test.each([
  ['writeNow', 'EIO', 'error', 'firstsec'],
  ['write', 'EIO', 'error', 'firstsec'],
  ['writeNow', 'ENOSPC', 'done', 'firstsecondthird'],
  ['write', 'ENOSPC', 'done', 'firstsecondthird'],
  ['write', 'ENOMEM', 'done', 'firstsecondthird'],
] as const)('nothing is appended behind the fragment that %s leaves with %s', async (method, code, type, content) => {
  const disk = await openDisk(undefined, failingHalfway(method, code));
  disk.waitWhenFull();
  const types: string[] = [];
  disk.onComplete((_, result) => types.push(result.type));
  for (const [token, text] of ['first', 'second', 'third'].entries()) {
    disk.submit(token, append('log', text));
    await expect.poll(() => types.length).toBe(token + 1);
  }
  expect(types).toEqual(['done', type, type]);
  expect(readFileSync(join(disk.directory, 'log'), 'utf8')).toBe(content);
});

test('a full disk is reported as ENOSPC', async ({ skip }) => {
  if (!existsSync('/dev/full')) return skip('This system has no /dev/full');
  const disk = await openDisk();
  symlinkSync('/dev/full', join(disk.directory, 'log'));
  const results = await run(disk, [append('log', 'x'), { type: 'sync', file: 'log' }]);
  expect(results.map(([, result]) => result)).toEqual(
    Array(2).fill({ type: 'error', code: 'ENOSPC', message: expect.stringContaining('append of log failed') }),
  );
});

test('with waitWhenFull, an append waits for space, resumes where it stopped, and aborts on close (R24)', async () => {
  const fileSystem = new RecordingFileSystem();
  const disk = await openDisk(undefined, fileSystem);
  disk.waitWhenFull();
  fileSystem.writesUntilFull = 1;
  fileSystem.onFull = () => {
    fileSystem.writesUntilFull = 2;
    fileSystem.onFull = () => {};
  };
  const results: DiskResult[] = [];
  let onResult = (): void => {};
  disk.onComplete((_, result) => {
    results.push(result);
    onResult();
  });
  const synced = new Promise<void>((resolve) => {
    onResult = () => results.length === 2 && resolve();
  });
  disk.submit(1, append('log', 'hello wor'));
  disk.submit(2, { type: 'sync', file: 'log' });
  await synced;
  expect(results).toEqual([{ type: 'done' }, { type: 'done' }]);
  expect(readFileSync(join(disk.directory, 'log'), 'utf8')).toBe('hello wor');

  const diskBecameFull = new Promise<void>((resolve) => {
    fileSystem.onFull = resolve;
  });
  disk.submit(3, append('log', 'ld'));
  await diskBecameFull;
  await disk.close();
  expect(results).toHaveLength(2);
  expect(readFileSync(join(disk.directory, 'log'), 'utf8')).toBe('hello wor');
});

test('the identity lasts as long as the directory, and a wiped directory gets a new identity (R26)', async () => {
  const path = join(root, 'data');
  const first = (await openDisk(path)).identity;
  await disks.pop()?.close();
  expect((await openDisk(path)).identity).toEqual(first);
  await disks.pop()?.close();
  rmSync(path, { recursive: true });
  expect((await openDisk(path)).identity.directory).not.toBe(first.directory);
});

test('the directory records its member’s id permanently', async () => {
  const path = join(root, 'data');
  for (const memberId of [3, 4]) {
    (await openDisk(path)).recordMemberId(memberId);
    writeFileSync(join(path, 'log-1.wal'), '');
    await disks.pop()?.close();
  }
  expect((await openDisk(path)).identity.number).toBe(3);
});

test('the directory of another member or cluster is rejected and not changed', async () => {
  const path = join(root, 'data');
  await openDisk(path);
  await disks.pop()?.close();
  const originalIdentity = readFileSync(join(path, 'identity.json'), 'utf8');
  await expect(FileDisk.open(path, { cluster: 'test', member: 'b' })).rejects.toMatchObject({ code: 'WrongDirectory' });
  await expect(FileDisk.open(path, { cluster: 'x', member: 'a' })).rejects.toMatchObject({ code: 'WrongDirectory' });
  expect(readFileSync(join(path, 'identity.json'), 'utf8')).toBe(originalIdentity);
  writeFileSync(join(path, 'identity.json'), '{"cluster":');
  await expect(FileDisk.open(path, OWNER)).rejects.toMatchObject({ code: 'CorruptIdentity' });
});

test('a read-only directory is rejected, and the error says how to fix it', async () => {
  const path = join(root, 'data');
  await openDisk(path);
  await disks.pop()?.close();
  chmodSync(root, 0o755);
  chmodSync(path, 0o555);
  // The root user can write anywhere, so the test temporarily switches to another user.
  const isRoot = process.geteuid?.() === 0;
  if (isRoot) process.seteuid?.(65_534);
  try {
    await expect(FileDisk.open(path, OWNER)).rejects.toMatchObject({
      code: 'ReadOnlyDirectory',
      message: expect.stringContaining('Make it writable'),
    });
  } finally {
    if (isRoot) process.seteuid?.(0);
    chmodSync(path, 0o755);
  }
});

test('a directory of an earlier format is rejected with migration instructions', async () => {
  const path = join(root, 'data');
  await (await FileDisk.open(path, OWNER)).close();
  const identityPath = join(path, 'identity.json');
  const { formatVersion, ...others } = JSON.parse(readFileSync(identityPath, 'utf8'));
  const openWithFormat = async (format: number): Promise<unknown> => {
    writeFileSync(identityPath, JSON.stringify({ ...others, formatVersion: format, checksums: [format] }));
    return FileDisk.open(path, OWNER).catch((error: unknown) => error);
  };
  expect(await openWithFormat(formatVersion - 1)).toMatchObject({
    code: 'UnknownFormat',
    message: expect.stringMatching(/polder copy.*does not preserve revisions/),
  });
  expect(await openWithFormat(formatVersion + 1)).toMatchObject({
    code: 'UnknownFormat',
    message: expect.stringContaining('A later version wrote it'),
  });
});

test('a file at the directory’s path is rejected', async () => {
  writeFileSync(join(root, 'file'), '');
  await expect(FileDisk.open(join(root, 'file'), OWNER)).rejects.toMatchObject({ code: 'NotADirectory' });
  await expect(FileDisk.open(join(root, 'file', 'below'), OWNER)).rejects.toMatchObject({ code: 'NotADirectory' });
});

/** Starts a process that tries to lock the directory, and returns the first line that it prints. */
async function spawnLockHolder(path: string): Promise<{ child: ChildProcess; line: string }> {
  const child = spawn(process.execPath, [
    fileURLToPath(new URL('../../../test/lock-holder.ts', import.meta.url)),
    path,
  ]);
  children.push(child);
  child.stderr?.pipe(process.stderr);
  const [line] = (await once(child.stdout as NodeJS.ReadableStream, 'data')) as [Buffer];
  return { child, line: line.toString() };
}

test.skipIf(process.platform === 'win32')(
  'only the owner can read the files, including pre-existing ones',
  async () => {
    const path = join(root, 'data');
    mkdirSync(path, { mode: 0o755 });
    writeFileSync(join(path, 'store-0-0'), 'old', { mode: 0o644 });
    await run(await openDisk(path), [append('log-1.wal', 'new')]);
    const modes = readdirSync(path).map((name) => statSync(join(path, name)).mode & 0o777);
    expect(modes.length).toBeGreaterThan(2);
    expect(new Set(modes)).toEqual(new Set([0o600]));
  },
);

test.runIf(process.platform === 'linux')('at most one of many contenders acquires a socket lock', async () => {
  for (let round = 0; round < 20; round++) {
    const acquiredLocks = (await Promise.all(Array.from({ length: 5 }, () => acquireSocketLock(root)))).filter(
      (lock) => lock !== null,
    );
    expect(acquiredLocks.length).toBeLessThan(2);
    for (const lock of acquiredLocks) await lock.release();
    const next = await acquireSocketLock(root);
    expect(next).not.toBeNull();
    await next?.release();
  }
  expect(readdirSync(root)).toEqual([]);
});

test('a second process cannot lock the directory until the first process dies', async () => {
  const path = join(root, 'data');
  const { child, line } = await spawnLockHolder(path);
  expect(line).toMatch(/^held \d+/);
  await expect(FileDisk.open(path, OWNER)).rejects.toMatchObject({
    code: 'DirectoryLocked',
    message: expect.stringContaining(`in use by process ${child.pid}.`),
  });
  // Check the socket lock too. It is the only lock visible to another container on the same volume, because containers
  // have separate network and PID namespaces.
  if (process.platform === 'linux') expect(await acquireSocketLock(path)).toBeNull();
  child.kill('SIGKILL');
  await once(child, 'exit');
  expect(existsSync(join(path, 'lock'))).toBe(true); // the stale lock file remains
  await openDisk(path);
  expect((await spawnLockHolder(path)).line).toContain(`in use by process ${process.pid}.`);
});

test('opening a directory deletes temporary files, and keeps complete snapshots', async () => {
  await (await openDisk(root)).close();
  for (const name of ['snapshot.part', 'snapshot.arriving', 'store-0-0.defrag', 'snapshot-1'])
    writeFileSync(join(root, name), 'x');
  expect(await run(await openDisk(root), [{ type: 'list' }])).toEqual([[0, { type: 'names', names: ['snapshot-1'] }]]);
});

test('a flipped bit in the format number is damage, not another version', async () => {
  await (await openDisk(root)).close();
  const path = join(root, 'identity.json');
  writeFileSync(path, readFileSync(path, 'utf8').replace('"formatVersion":2', '"formatVersion":3'));
  await expect(openDisk(root)).rejects.toMatchObject({ code: 'CorruptIdentity' });
});

test('a flip of any bit of the identity file is damage', async () => {
  const owner = { ...OWNER, consensus: 'paxos', state: 'machine orders', joins: true, backupId: 7 } as const;
  const disk = await FileDisk.open(root, owner);
  disk.updateIdentity({ number: 12, recovered: 'x', unusable: 'CorruptLog', successor: 5, lostSegment: 'log-2.wal' });
  await disk.close();
  const intact = readFileSync(join(root, 'identity.json'));
  const read = (bytes: Uint8Array) => readIdentity(root, { ...realFileSystem, readFile: async () => bytes });
  expect(await read(intact)).toEqual(disk.identity);
  for (let bit = 0; bit < intact.length * 8; bit++) {
    const damaged = Buffer.from(intact.map((byte, offset) => (offset === bit >> 3 ? byte ^ (1 << (bit & 7)) : byte)));
    await expect(read(damaged), damaged.toString()).rejects.toMatchObject({ code: 'CorruptIdentity' });
  }
});

test('an identity file of 0.4.0 is checked as far as possible, and gets a checksum of all fields', async () => {
  const path = join(root, 'identity.json');
  const owner = { ...OWNER, state: 'store' } as const;
  const checksum = crc32c(utf8('["test","a",77,"raft"]'));
  const released = `{"cluster":"test","member":"a","directory":77,"state":"store","joins":true,"formatVersion":2,"checksums":[${checksum}]}\n`;
  for (const damaged of [released.replace('store', 'stord'), released.replace('joins', 'joinr')]) {
    writeFileSync(path, damaged);
    await expect(FileDisk.open(root, owner)).rejects.toMatchObject({ code: 'CorruptIdentity' });
  }
  writeFileSync(path, released);
  await (await FileDisk.open(root, owner)).close();
  writeFileSync(path, readFileSync(path, 'utf8').replace('true', 'null'));
  await expect(FileDisk.open(root, owner)).rejects.toMatchObject({ code: 'CorruptIdentity' });
});
