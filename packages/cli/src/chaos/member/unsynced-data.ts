/**
 * Simulates power loss for a member's files. A killed process loses nothing that it wrote, because the page cache
 * survives. This class therefore keeps an on-disk record of what has been synced, so that everything else can be
 * discarded after a kill.
 *
 * A directory entry is durable once the directory is synced, and bytes are durable once their file is synced. Each
 * durable file has a hard link in `recordDirectory`, so that a later rename or unlink can be undone. Truncation cannot be
 * undone.
 */
import {
  existsSync,
  linkSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { replaceFile } from '../../files/replace-file.ts';

/** Files that are not tracked: LMDB syncs its own files before it commits, and a lock dies with its process. */
const UNTRACKED = /^(store-|lock)/;

interface SyncRecord {
  /** For each directory: the inode of each durable entry. */
  readonly names: Record<string, Record<string, number>>;
  /** For each inode: the number of durable bytes. */
  readonly bytes: Record<number, number>;
}

export class UnsyncedData {
  readonly #dataDirectory: string;
  readonly #recordDirectory: string;
  readonly #record: SyncRecord;
  /** The entries that each unfinished directory sync has captured, oldest first. Their hard links must stay. */
  #pendingSyncs: { directory: string; inodesByName: Record<string, number> }[] = [];

  /** `recordDirectory` must be on the same disk as `dataDirectory`. */
  constructor(dataDirectory: string, recordDirectory: string) {
    mkdirSync(recordDirectory, { recursive: true, mode: 0o700 });
    this.#dataDirectory = dataDirectory;
    this.#recordDirectory = recordDirectory;
    this.#record = readRecord(recordDirectory);
  }

  /** Called when a file was opened; returns its inode. A new or emptied file has no durable bytes. */
  onOpened(path: string): number {
    const { ino, size } = statSync(path);
    if (this.#record.names[dirname(path)] === undefined) {
      this.#record.names[dirname(path)] = {};
      this.#saveRecord();
    }
    this.onTruncated(ino, size);
    return ino;
  }

  onTruncated(inode: number, sizeBytes: number): void {
    if ((this.#record.bytes[inode] ?? 0) <= sizeBytes) return;
    this.#record.bytes[inode] = sizeBytes;
    this.#saveRecord();
  }

  onSynced(inode: number, sizeBytes: number): void {
    this.#record.bytes[inode] = sizeBytes;
    this.#saveRecord();
  }

  /**
   * If `from` is a directory, drops its recorded entries: the files move with it, and must not reappear in a new
   * directory of the same name.
   */
  beforeRename(from: string): void {
    if (this.#record.names[from] === undefined) return;
    delete this.#record.names[from];
    this.#saveRecord();
  }

  /** Captures the directory's entries. Call the returned function after the sync, to record them as durable. */
  beforeDirectorySync(directory: string): () => void {
    // A member also syncs the parents of its directory, which contain unrelated files.
    if (relative(this.#dataDirectory, directory).startsWith('..')) return () => undefined;
    const inodesByName = listInodes(directory);
    const linkedInodes = new Set(readdirSync(this.#recordDirectory).map(Number));
    for (const [name, inode] of Object.entries(inodesByName)) {
      if (!linkedInodes.has(inode)) linkSync(join(directory, name), join(this.#recordDirectory, String(inode)));
    }
    const sync = { directory, inodesByName };
    this.#pendingSyncs.push(sync);
    return () => {
      const position = this.#pendingSyncs.indexOf(sync);
      if (position < 0) return;
      // A sync supersedes the earlier ones of its directory, which may finish later or have failed.
      this.#pendingSyncs = this.#pendingSyncs.filter((other, i) => i > position || other.directory !== directory);
      this.#record.names[directory] = inodesByName;
      this.#saveRecord();
      this.#removeUnusedLinks();
    };
  }

  /** Discards what was not synced. A random prefix of each file's unsynced tail survives, as in a torn write. */
  losePower(): void {
    const { names, bytes } = this.#record;
    for (const [directory, durableEntries] of Object.entries(names)) {
      if (!existsSync(directory)) continue;
      for (const name of Object.keys(listInodes(directory))) rmSync(join(directory, name));
      for (const [name, inode] of Object.entries(durableEntries)) {
        const path = join(directory, name);
        linkSync(join(this.#recordDirectory, String(inode)), path);
        const syncedBytes = bytes[inode] ?? 0;
        const unsyncedBytes = Math.max(0, statSync(path).size - syncedBytes);
        bytes[inode] = syncedBytes + Math.floor(Math.random() * (unsyncedBytes + 1));
        truncateSync(path, bytes[inode]);
      }
    }
    this.#saveRecord();
  }

  #removeUnusedLinks(): void {
    const listings = [...Object.values(this.#record.names), ...this.#pendingSyncs.map((sync) => sync.inodesByName)];
    const usedInodes = new Set(listings.flatMap((inodesByName) => Object.values(inodesByName)));
    for (const name of readdirSync(this.#recordDirectory)) {
      if (!/^\d+$/.test(name) || usedInodes.has(Number(name))) continue;
      rmSync(join(this.#recordDirectory, name), { force: true });
    }
  }

  /**
   * Saves the record atomically. A kill during the save leaves the previous record, as if the sync had not finished.
   */
  #saveRecord(): void {
    const path = join(this.#recordDirectory, 'synced.json');
    writeFileSync(`${path}.new`, JSON.stringify(this.#record));
    replaceFile(`${path}.new`, path);
  }
}

/** Returns the inode of each tracked file in a directory. */
function listInodes(directory: string): Record<string, number> {
  const files = readdirSync(directory, { withFileTypes: true }).filter(
    (entry) => entry.isFile() && !UNTRACKED.test(entry.name),
  );
  return Object.fromEntries(files.map(({ name }) => [name, statSync(join(directory, name)).ino]));
}

function readRecord(recordDirectory: string): SyncRecord {
  try {
    return JSON.parse(readFileSync(join(recordDirectory, 'synced.json'), 'utf8')) as SyncRecord;
  } catch {
    return { names: {}, bytes: {} };
  }
}
