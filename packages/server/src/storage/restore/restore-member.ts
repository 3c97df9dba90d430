/** Creates a member's data directory for a new cluster, from a backup file. */

import { join } from 'node:path';
import {
  CRASH_TOLERANT_PROTOCOLS,
  type LogRecord,
  PolderError,
  PROTOCOLS,
  SnapshotDecoder,
} from '@polder/core/internal';
import { DurableKvStateMachine, KvSnapshotRestorer, KvStateMachine } from '@polder/core/kv/internal';
import { COUNT, checkArgument, DIRECTORY, fields, oneOf, WELL_FORMED_STRING } from '../../base/arguments.ts';
import { checksumOfBackup, readBackup } from '../backup/backup.ts';
import { readRegisterRecords, readRegistersSummary } from '../backup/registers-section.ts';
import type { FileDisk } from '../disk/file-disk.ts';
import { REGISTERS_DIRECTORY } from '../disk/state-kind.ts';
import { LmdbStorage, type LmdbStorageOptions, type MemberStorage } from '../lmdb-storage.ts';
import { deriveBackupId } from './backup-id.ts';
import {
  type Completions,
  deriveFirstTerm,
  FIRST_INDEX,
  firstStoreName,
  journalRecord,
  recordStateInLog,
  withDisk,
  writeNewLog,
} from './first-log.ts';

export interface RestoreOptions {
  /** A file from `polder snapshot save` or `etcdctl snapshot save`. */
  readonly file: string;
  /** The directory to create. If it already exists, it must be empty. */
  readonly dataDirectory: string;
  /** The new cluster's name. It must differ from the old one, so that members of the two clusters reject each other. */
  readonly cluster: string;
  /** Name of the member. */
  readonly member: string;
  /** Protocol of the new cluster, which may differ from the old one's. Default: "raft". */
  readonly consensus?: string;
  /**
   * Number of revisions that the new cluster skips. The earlier history then counts as compacted, which forces clients
   * to resynchronize if they saw revisions newer than the backup. Default: a billion, more than any cluster creates
   * between two backups. A value of 0 keeps the revisions and history, which is safe if no client has seen a revision
   * newer than the backup. All members must use the same value.
   */
  readonly bumpRevision?: number;
}

const OPTIONS_VALIDATOR = fields<RestoreOptions>(
  {
    file: WELL_FORMED_STRING,
    dataDirectory: DIRECTORY,
    cluster: WELL_FORMED_STRING,
    member: WELL_FORMED_STRING,
    consensus: oneOf(...Object.keys(PROTOCOLS)),
    bumpRevision: COUNT,
  },
  'file',
  'dataDirectory',
  'cluster',
  'member',
);

/** Maximum bytes staged in memory before they are flushed to the store. */
const MAX_STAGED_BYTES = 16 * 1024 * 1024;
const DEFAULT_REVISION_BUMP = 1_000_000_000;

/**
 * Restores a member from a backup, and resolves when the directory is durable. After a failure, the directory's
 * contents are unusable. Throws `MalformedBytes` (if the backup is damaged or incomplete), `InvalidRequest`, or an
 * error from `FileDisk.open`.
 */
export function restoreMember(options: RestoreOptions): Promise<void> {
  return restoreWithStorage(options, (location) => new LmdbStorage(location));
}

/** Like `restoreMember`, for the simulator, which cannot run LMDB. */
export async function restoreWithStorage(options: RestoreOptions, createStorage: CreateStorage): Promise<void> {
  checkArgument(OPTIONS_VALIDATOR, options, 'options');
  const { file, dataDirectory, cluster, member, consensus = 'raft', bumpRevision = DEFAULT_REVISION_BUMP } = options;
  const checksum = (await checksumOfBackup(file)) + bumpRevision;
  const source = { file, term: deriveFirstTerm(checksum), skippedRevisions: bumpRevision };
  const owner = { cluster, member, consensus, state: 'store', backupId: deriveBackupId(checksum) } as const;
  await withDisk(dataDirectory, owner, async (disk, completions) => {
    const state = CRASH_TOLERANT_PROTOCOLS.includes(consensus)
      ? await restoreStore(disk, completions, source, createStorage)
      : await readState(source);
    if ((await readRegistersSummary(file)) !== null) await restoreRegisters(options);
    await recordStateInLog(disk, completions, { index: FIRST_INDEX, term: source.term }, state);
  });
}

type CreateStorage = (options: LmdbStorageOptions) => MemberStorage;

interface RestoreSource {
  readonly file: string;
  readonly term: number;
  readonly skippedRevisions: number;
}

/** Creates the store, and returns its name. */
async function restoreStore(
  disk: FileDisk,
  completions: Completions,
  source: RestoreSource,
  createStorage: CreateStorage,
): Promise<string> {
  const { cluster, member, directory } = disk.identity;
  const storage = createStorage({
    directory: disk.directory,
    // This must match the owner name that the member uses when it starts.
    owner: `${cluster}/${member}#${directory}`,
    deliver: (token, result) => completions.deliver(token, result),
  });
  try {
    await fillStore(new DurableKvStateMachine({ storage }), completions, source);
    return firstStoreName({ index: FIRST_INDEX, term: source.term });
  } finally {
    await storage.close();
  }
}

/** Returns the snapshot from which the new cluster starts. */
async function readState({ file, skippedRevisions }: RestoreSource): Promise<Uint8Array> {
  const machine = new KvStateMachine();
  const stage = machine.stageSnapshot();
  const decoder = new SnapshotDecoder(new KvSnapshotRestorer(stage, { skippedRevisions }));
  for await (const chunk of readBackup(file)) decoder.write(chunk);
  decoder.end();
  stage.install();
  return machine.openSnapshot().rest();
}

async function restoreRegisters({ file, dataDirectory, cluster, member }: RestoreOptions): Promise<void> {
  await withDisk(join(dataDirectory, REGISTERS_DIRECTORY), { cluster, member }, (disk, completions) =>
    writeNewLog(disk, completions, readLogEntries(file)),
  );
}

async function* readLogEntries(file: string): AsyncGenerator<LogRecord[]> {
  let index = 0;
  for await (const command of readRegisterRecords(file)) yield [journalRecord(++index, command)];
}

async function fillStore(
  machine: DurableKvStateMachine,
  completions: Completions,
  { file, term, skippedRevisions }: RestoreSource,
): Promise<void> {
  const runStoreOperation = async (begin: (token: number) => void): Promise<void> => {
    const result = await completions.runOne(begin);
    if (result.type === 'error') throw new PolderError(result.code, result.message);
    machine.settle('done');
  };
  await runStoreOperation((token) => machine.open(token, 'store-0-0'));
  await runStoreOperation((token) => machine.stage(token, firstStoreName({ index: FIRST_INDEX, term })));
  const decoder = new SnapshotDecoder(new KvSnapshotRestorer(machine.staging, { skippedRevisions }));
  for await (const chunk of readBackup(file)) {
    decoder.write(chunk);
    if (machine.stagedBytes >= MAX_STAGED_BYTES) await runStoreOperation((token) => machine.flushStage(token));
  }
  decoder.end();
  await runStoreOperation((token) => machine.finishStage(token, term));
  machine.adopt();
}
