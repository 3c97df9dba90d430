/**
 * Simulates a power loss on a member's files. The member's process records its fsyncs. After killing that process, the
 * parent damages all data that no fsync covered. What is simulated:
 *
 * - Node's fsyncs on the main thread are observed. An fsync covers the writes made before it began, and counts only
 * once it has completed.
 * - Append-only files, such as log segments, are truncated at a random point after their synced size. A file in the
 * data directory may vanish if the directory has not been synced since the file was created.
 * - SQLite's own writes and fsyncs are native, and invisible to Node. They are inferred from the wal-index: SQLite
 * syncs the WAL before a checkpoint, so frames that a checkpoint has begun to copy count as durable. The rest of the
 * WAL of the replica (the member's database file) is truncated or loses random sectors, unless Node has synced it.
 * - All other files next to the replica (wal-indexes and scratch databases) lose random sectors anywhere.
 *
 * Not simulated: lost writes to the replica's main file (SQLite's checkpoint is trusted to sync that file before the
 * WAL is reused); old content that reappears after an overwrite or truncation; and lost renames and removals.
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { basename, dirname, join } from 'node:path';
import type { SeededRandom } from './seeded-random.ts';

const REPLICA_FILE = 'replica.sqlite';
const SECTOR_BYTES = 4_096;

/** Offsets and sizes from https://www.sqlite.org/fileformat2.html#walformat and https://www.sqlite.org/walformat.html. */
const WAL = { headerBytes: 32, frameHeaderBytes: 24, pageSizeOffset: 8, saltsOffset: 16 };
const WAL_INDEX = { headerBytes: 136, saltsOffset: 32, backfillAttemptedOffset: 128 };
const SALTS_BYTES = 8;

/** What an fsync has made durable. */
interface SyncRecord {
  readonly id: string;
  readonly bytes: number;
  /** For a WAL: its salts, which change whenever SQLite starts to overwrite it. */
  readonly salts?: string;
  /** For a directory: the names and ids of its entries. */
  readonly entries?: readonly string[];
}

export interface Losses {
  logBytes: number;
  walBytes: number;
}

/** Identifies a file by inode and creation time, because inode numbers are reused quickly. */
const getFileId = ({ ino, birthtimeMs }: fs.Stats): string => `${ino}@${birthtimeMs}`;
const getJournalPath = (dataDirectory: string): string => `${dataDirectory}.syncs`;
const statIfExists = (path: string): fs.Stats | undefined => fs.statSync(path, { throwIfNoEntry: false });

/**
 * Records this process's fsyncs in a journal next to the data directory. The journal survives a kill, because the page
 * cache outlives the process. Must be called before the member's modules are loaded.
 */
export async function recordSyncs(dataDirectory: string): Promise<void> {
  const journal = fs.openSync(getJournalPath(dataDirectory), 'a');
  const beginSync = (fd: number): (() => void) => {
    // The leading newline separates this record from an earlier record that a kill may have truncated.
    const line = `\n${JSON.stringify(describeSync(fd, dataDirectory))}`;
    return () => void fs.writeSync(journal, line);
  };
  for (const name of ['fsync', 'fdatasync'] as const) {
    const [sync, syncBlocking] = [fs[name], fs[`${name}Sync`]];
    Reflect.set(fs, name, (fd: number, callback: fs.NoParamCallback) => {
      const recordSync = beginSync(fd);
      sync(fd, (error) => {
        if (error === null) recordSync();
        callback(error);
      });
    });
    Reflect.set(fs, `${name}Sync`, (fd: number) => {
      const recordSync = beginSync(fd);
      syncBlocking(fd);
      recordSync();
    });
  }
  const handle = await fs.promises.open(getJournalPath(dataDirectory));
  const prototype = Object.getPrototypeOf(handle) as object;
  await handle.close();
  for (const name of ['sync', 'datasync']) {
    const sync = Reflect.get(prototype, name) as () => Promise<void>;
    Reflect.set(prototype, name, function (this: fs.promises.FileHandle) {
      const recordSync = beginSync(this.fd);
      return sync.call(this).then(recordSync);
    });
  }
  syncBuiltinESMExports();
}

function describeSync(fd: number, dataDirectory: string): SyncRecord {
  const stats = fs.fstatSync(fd);
  const record = { id: getFileId(stats), bytes: stats.size };
  if (stats.isDirectory()) {
    return stats.ino === statIfExists(dataDirectory)?.ino ? { ...record, entries: listEntries(dataDirectory) } : record;
  }
  const header = Buffer.alloc(WAL.headerBytes);
  try {
    // Read through the same descriptor, because closing a second descriptor would release SQLite's POSIX locks.
    fs.readSync(fd, header, 0, header.length, 0);
  } catch {
    // The descriptor is write-only, so the file is not the active WAL.
    return record;
  }
  return { ...record, salts: header.toString('hex', WAL.saltsOffset, WAL.saltsOffset + SALTS_BYTES) };
}

function listEntries(directory: string): string[] {
  return fs.readdirSync(directory).flatMap((name) => {
    const stats = statIfExists(join(directory, name));
    return stats === undefined ? [] : [name, getFileId(stats)];
  });
}

/** Damages the files of a member whose process has exited, and adds the numbers of lost bytes to `losses`. */
export function losePower(dataDirectory: string, random: SeededRandom, losses: Losses): void {
  const syncRecords = readJournal(dataDirectory);
  const entries = syncRecords.get(getFileId(fs.statSync(dataDirectory)))?.entries ?? [];
  const files = listFiles(dataDirectory);
  // Damage the replica's WAL first, because that step needs an intact wal-index.
  for (const path of files.filter((each) => basename(each) === `${REPLICA_FILE}-wal`)) {
    const durableBytes = durableWalBytes(path, syncRecords.get(getFileId(fs.statSync(path))));
    losses.walBytes += (random.chance(0.5) ? loseTail : loseSectors)(path, durableBytes, random);
  }
  for (const path of files.filter((each) => ![REPLICA_FILE, `${REPLICA_FILE}-wal`].includes(basename(each)))) {
    const id = getFileId(fs.statSync(path));
    const durableBytes = syncRecords.get(id)?.bytes ?? 0;
    if (dirname(path) !== dataDirectory) loseSectors(path, durableBytes, random);
    else if (!entries.includes(id) && !entries.includes(basename(path)) && random.chance(0.5)) fs.rmSync(path);
    else losses.logBytes += loseTail(path, durableBytes, random);
  }
  // Rewrite the journal, so that the surviving data counts as synced in the next power loss. Scratch files are left
  // out: they are overwritten in place, so any part of them can be damaged again.
  const survivors = listFiles(dataDirectory).filter(
    (path) =>
      dirname(path) === dataDirectory ||
      basename(path) === `${REPLICA_FILE}-wal` ||
      syncRecords.has(getFileId(fs.statSync(path))),
  );
  const records = [dataDirectory, ...survivors].map((path) => {
    const fd = fs.openSync(path, 'r');
    const record = describeSync(fd, dataDirectory);
    fs.closeSync(fd);
    return JSON.stringify(record);
  });
  fs.writeFileSync(getJournalPath(dataDirectory), records.join('\n'));
}

/** Returns the last record of each file. */
function readJournal(dataDirectory: string): Map<string, SyncRecord> {
  const lines = fs.readFileSync(getJournalPath(dataDirectory), 'utf8').split('\n');
  const records = lines.filter((line) => line.endsWith('}')).map((line) => JSON.parse(line) as SyncRecord);
  return new Map(records.map((record) => [record.id, record]));
}

function listFiles(directory: string): string[] {
  const entries = fs.readdirSync(directory, { recursive: true, withFileTypes: true });
  return entries.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name));
}

function readHead(path: string, length: number): Buffer {
  const bytes = Buffer.alloc(length);
  if (!fs.existsSync(path)) return bytes;
  const fd = fs.openSync(path, 'r');
  fs.readSync(fd, bytes, 0, length, 0);
  fs.closeSync(fd);
  return bytes;
}

function durableWalBytes(path: string, syncRecord: SyncRecord | undefined): number {
  const header = readHead(path, WAL.headerBytes);
  const index = readHead(path.replace(/-wal$/, '-shm'), WAL_INDEX.headerBytes);
  const salts = header.toString('hex', WAL.saltsOffset, WAL.saltsOffset + SALTS_BYTES);
  // SQLite was about to reuse or recover this WAL, so the wal-index is stale. Treat the whole WAL as durable.
  if (salts !== index.toString('hex', WAL_INDEX.saltsOffset, WAL_INDEX.saltsOffset + SALTS_BYTES))
    return Number.POSITIVE_INFINITY;
  // The wal-index is in the machine's byte order.
  const frames = new Uint32Array(Uint8Array.from(index).buffer)[WAL_INDEX.backfillAttemptedOffset / 4] ?? 0;
  const checkpointedBytes = WAL.headerBytes + frames * (WAL.frameHeaderBytes + header.readUInt32BE(WAL.pageSizeOffset));
  if (syncRecord === undefined || (syncRecord.salts ?? salts) !== salts) return checkpointedBytes;
  return Math.max(checkpointedBytes, syncRecord.bytes);
}

/** Truncates some or all of the unsynced end of a file. Returns the number of bytes lost. */
function loseTail(path: string, durableBytes: number, random: SeededRandom): number {
  const { size } = fs.statSync(path);
  if (size <= durableBytes) return 0;
  const lostBytes = random.chance(0.5) ? size - durableBytes : random.intBetween(0, size - durableBytes);
  fs.truncateSync(path, size - lostBytes);
  return lostBytes;
}

/** Zeroes a few sectors, as if the disk had reordered writes. Returns the number of bytes lost. */
function loseSectors(path: string, durableBytes: number, random: SeededRandom): number {
  const { size } = fs.statSync(path);
  if (size <= durableBytes) return 0;
  const fd = fs.openSync(path, 'r+');
  let lostBytes = 0;
  for (const offset of random.list(1, 5, () => random.intBetween(durableBytes, size - 1))) {
    const sector = offset - (offset % SECTOR_BYTES);
    const [start, end] = [Math.max(durableBytes, sector), Math.min(size, sector + SECTOR_BYTES)];
    lostBytes += fs.writeSync(fd, Buffer.alloc(end - start), 0, end - start, start);
  }
  fs.closeSync(fd);
  return lostBytes;
}
