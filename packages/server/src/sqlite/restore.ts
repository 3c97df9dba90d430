/** Restores a database file into a data directory for a member of a new cluster. */
import { createHash } from 'node:crypto';
import { createReadStream, createWriteStream, existsSync } from 'node:fs';
import { mkdir, open, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { CRASH_TOLERANT_PROTOCOLS, PolderError, type ProtocolName, SessionTable } from '@polder/core/internal';
import { checkArgument, DIRECTORY, fields, oneOf, WAIT_OPTIONS, WELL_FORMED_STRING } from '../base/arguments.ts';
import { withTimeoutMs } from '../base/duration.ts';
import { createDataDirectory, encodeInitialRecord } from '../embed/state-machine/backup.ts';
import type { CallOptions } from '../host/calls.ts';
import { machineKind } from '../storage/disk/state-kind.ts';
import { syncFile } from '../storage/disk/sync-directory.ts';
import { deriveFirstTerm, FIRST_INDEX, firstStoreName } from '../storage/restore/first-log.ts';
import { PAGES_VERSION } from './machine/commands.ts';
import { REPLICA_FILE } from './machine/snapshot-stream.ts';
import { encodeState, writeState } from './machine/state-file.ts';
import { Replica } from './pages/replica.ts';
import { isCorruption } from './sql/database.ts';
import { requireNodeSqlite } from './sql/requirements.ts';
import { Subprocess } from './subprocess/subprocess.ts';

/** Members compare this name to check that they run the same kind of state machine. */
export const STATE_MACHINE_NAME = 'sqlite';
/**
 * The files to copy. A WAL may hold commits that the main file lacks, and a rollback journal may be needed to undo an
 * unfinished transaction.
 */
const FILE_SUFFIXES = ['', '-wal', '-journal'];
/** Offset of the page size in the database header. The value 1 stands for 65,536. */
const PAGE_SIZE_OFFSET = 16;
const TIMEOUT_MS = 3_600_000;

export interface RestoreSqliteOptions extends CallOptions {
  /** A file from `backup`, or any other SQLite database that is not in use. Its WAL or journal must be next to it. */
  readonly file: string;
  /** The directory to create. If it already exists, it must be empty. */
  readonly dataDirectory: string;
  /** The name under which the member will be started. Default: "m1", as in a single-member cluster. */
  readonly name?: string;
  /** The cluster name with which the members will be started. Default: "polder". */
  readonly cluster?: string;
  /** The protocol with which the members will be started. It may differ from the old cluster's. Default: "raft". */
  readonly consensus?: Exclude<ProtocolName, 'pbft'>;
}

const OPTIONS_VALIDATOR = fields<RestoreSqliteOptions>(
  {
    ...WAIT_OPTIONS,
    file: WELL_FORMED_STRING,
    dataDirectory: DIRECTORY,
    name: WELL_FORMED_STRING,
    cluster: WELL_FORMED_STRING,
    consensus: oneOf(...CRASH_TOLERANT_PROTOCOLS),
  },
  'file',
  'dataDirectory',
);

/**
 * Restores a member from a database file. Resolves when the data directory is durable. A failed restore leaves no
 * files there. All initial members of the new cluster must be restored from the same file. Throws `NotEmpty`,
 * `DamagedDatabase`, and the errors of the file system and of `FileDisk.open`.
 *
 * @param options The database file, the directory to create, and the identity of the new member.
 */
export async function restoreSqlite(options: RestoreSqliteOptions): Promise<void> {
  checkArgument(OPTIONS_VALIDATOR, options, 'options');
  options = withTimeoutMs(options);
  requireNodeSqlite();
  const { dataDirectory, name = 'm1', cluster = 'polder', consensus = 'raft' } = options;
  const file = await realpath(options.file);
  await checkSize(file);
  const suffixes = FILE_SUFFIXES.filter((suffix) => existsSync(`${file}${suffix}`));
  const owner = { cluster, member: name, consensus, state: machineKind(STATE_MACHINE_NAME) };
  await createDataDirectory(
    dataDirectory,
    owner,
    async () => {
      const checksum = await checksumFiles(suffixes.map((suffix) => `${file}${suffix}`));
      return { checksum, first: { index: FIRST_INDEX, term: deriveFirstTerm(checksum) } };
    },
    async (directory, first) => {
      const storeDirectory = join(directory, firstStoreName(first));
      const path = join(storeDirectory, REPLICA_FILE);
      await mkdir(storeDirectory, { mode: 0o700 });
      for (const suffix of suffixes) {
        await pipeline(createReadStream(`${file}${suffix}`), createWriteStream(`${path}${suffix}`, { mode: 0o600 }));
      }
      await prepareAsReplica(path, options);
      const replica = await Replica.open(path);
      replica.close();
      await syncFile(path);
      const state = { sequence: 0, checksum: replica.checksums.total, calls: new SessionTable(), spool: null };
      await writeState(
        storeDirectory,
        encodeState({ ...state, record: encodeInitialRecord(first, PAGES_VERSION), usesPages: true }),
      );
      return firstStoreName(first);
    },
  );
}

/**
 * Rejects an empty or truncated file. SQLite would treat an empty file as a new database, and would zero-fill a partial
 * page.
 */
async function checkSize(file: string): Promise<void> {
  const handle = await open(file);
  try {
    const { size } = await handle.stat();
    if (size === 0) throw damagedDatabaseError(file, 'it is empty');
    const { buffer: header } = await handle.read(Buffer.alloc(PAGE_SIZE_OFFSET + 2), 0, PAGE_SIZE_OFFSET + 2, 0);
    const pageSizeField = header.readUInt16BE(PAGE_SIZE_OFFSET);
    if (size % (pageSizeField === 1 ? 65_536 : pageSizeField) !== 0)
      throw damagedDatabaseError(file, 'its size is not a multiple of the page size');
  } finally {
    await handle.close();
  }
}

async function prepareAsReplica(
  path: string,
  { file, signal, timeoutMs = TIMEOUT_MS }: RestoreSqliteOptions,
): Promise<void> {
  const subprocess = new Subprocess();
  try {
    const problems = await subprocess.run({ type: 'adopt', path }, { signal, timeoutMs });
    if (problems.length > 0) throw damagedDatabaseError(file, problems.join('; ').replaceAll('\n', ' '));
  } catch (cause) {
    throw isCorruption(cause) ? damagedDatabaseError(file, (cause as Error).message, cause) : cause;
  } finally {
    await subprocess.close();
  }
}

function damagedDatabaseError(file: string, reason: string, cause?: unknown): PolderError {
  return new PolderError(
    'DamagedDatabase',
    `${file} is not an intact SQLite database: ${reason}. Nothing was restored. Use another copy.`,
    { cause },
  );
}

async function checksumFiles(files: readonly string[]): Promise<number> {
  const hash = createHash('sha256');
  for (const file of files) for await (const chunk of createReadStream(file)) hash.update(chunk as Uint8Array);
  return hash.digest().readUInt32LE();
}
