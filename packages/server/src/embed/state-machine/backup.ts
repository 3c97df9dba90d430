/** Restores the backup of a user's replicated state into the data directories of a new cluster. */

import { existsSync } from 'node:fs';
import { mkdir, open, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import {
  ByteReader,
  PolderError,
  PROTOCOLS,
  type ProtocolName,
  protocolOf,
  SessionTable,
  SnapshotDecoder,
  SnapshotEncoder,
  type SnapshotId,
  snapshotFile,
} from '@polder/core/internal';
import { COUNT, checkArgument, DIRECTORY, FUNCTION, fields, oneOf, WELL_FORMED_STRING } from '../../base/arguments.ts';
import { checksumOfBackup, readBackup } from '../../storage/backup/backup.ts';
import type { Owner } from '../../storage/disk/identity.ts';
import { machineKind } from '../../storage/disk/state-kind.ts';
import { syncDirectory } from '../../storage/disk/sync-directory.ts';
import { deriveBackupId } from '../../storage/restore/backup-id.ts';
import {
  deriveFirstTerm,
  firstStoreName,
  type RestoredState,
  recordStateInLog,
  withDisk,
} from '../../storage/restore/first-log.ts';
import { SessionRecords } from '../sessions/session-records.ts';
import { resultCodec } from './codec/result-codec.ts';
import { DiskSnapshotReceiver } from './disk/disk-copy.ts';
import { Execution, type ExecutionRecord } from './execution.ts';
import type { DiskStateMachine } from './state-machine.ts';
import { StateSnapshot, StateSnapshotStage } from './state-snapshot.ts';

const CHUNK_BYTES = 256 * 1024;
const DEFAULT_INDEX_BUMP = 1_000_000_000;
/** The number of skipped indexes for each skipped term. */
const INDEXES_PER_TERM = 1_000;
/** A Multi-Paxos cluster must begin well below its fixed-owner ballots (see paxos/ballots.ts in core). */
const MAX_FIRST_PAXOS_TERM = 2 ** 23;

export interface RestoreReplicatedOptions {
  /** A file written by `backup`. */
  readonly file: string;
  /** Must be missing or empty. */
  readonly dataDirectory: string;
  /** The name under which the member will be started. Default: "m1", the name of a single member. */
  readonly name?: string;
  /** The cluster name with which the members will be started. Default: "polder". */
  readonly cluster?: string;
  /** The protocol with which the members will be started. It may differ from the old cluster's. Default: "raft". */
  readonly consensus?: ProtocolName;
  /** Name of the state machine, if it has one. */
  readonly stateName?: string;
  /** Creates the state machine. Required for a disk-backed state machine; omit it otherwise. */
  readonly stateMachine?: () => DiskStateMachine<never, unknown, unknown>;
  /**
   * Number of log indexes that the new cluster skips after the backup's, so that no fencing token or session id of the
   * old cluster repeats. Raise it if you restore one backup a second time. All members must use the same value.
   * Default: a billion.
   */
  readonly bumpIndex?: number;
}

const OPTIONS_VALIDATOR = fields<RestoreReplicatedOptions>(
  {
    file: WELL_FORMED_STRING,
    dataDirectory: DIRECTORY,
    name: WELL_FORMED_STRING,
    cluster: WELL_FORMED_STRING,
    consensus: oneOf(...Object.keys(PROTOCOLS)),
    stateName: WELL_FORMED_STRING,
    stateMachine: FUNCTION,
    bumpIndex: COUNT,
  },
  'file',
  'dataDirectory',
);

/**
 * Creates the data directory for a member of a new cluster. All initial members must be restored from the same file.
 * Sessions of the old cluster are not restored. Throws `NotEmpty`, `MalformedBytes`, and the errors of `FileDisk.open`.
 *
 * @param options The backup file, the directory to create, and the identity of the new member.
 */
export async function restoreReplicated(options: RestoreReplicatedOptions): Promise<void> {
  checkArgument(OPTIONS_VALIDATOR, options, 'options');
  const { file, dataDirectory, name = 'm1', cluster = 'polder', consensus = 'raft', stateName, stateMachine } = options;
  const isStateInLog = protocolOf(consensus).signs;
  if (isStateInLog && stateMachine !== undefined) {
    const message = 'A disk-backed state machine needs consensus "raft" or "paxos". Nothing was restored.';
    throw new PolderError('InvalidOptions', message);
  }
  const owner = { cluster, member: name, consensus, state: machineKind(stateName) };
  await createDataDirectory(
    dataDirectory,
    owner,
    () => planRestore(options),
    async (directory, first) => {
      if (isStateInLog) return (await readState(file, first.index)).rest();
      const stateFile = stateMachine === undefined ? snapshotFile(first.index) : firstStoreName(first);
      const path = join(directory, stateFile);
      if (stateMachine === undefined) await writeSnapshotFile(await readState(file, first.index), path, first);
      else await restoreOnDisk(stateMachine(), file, path, first);
      return stateFile;
    },
  );
}

/** What all members derive from the restored data: its checksum, and the log position at which they begin. */
interface RestorePlan {
  readonly checksum: number;
  readonly first: SnapshotId;
}

async function planRestore({
  file,
  consensus,
  bumpIndex = DEFAULT_INDEX_BUMP,
}: RestoreReplicatedOptions): Promise<RestorePlan> {
  const checksum = (await checksumOfBackup(file)) + bumpIndex;
  const saved = await readPosition(file);
  const index = Math.max(1, saved.index + bumpIndex);
  const term = saved.term + Math.floor(bumpIndex / INDEXES_PER_TERM) + deriveFirstTerm(checksum);
  if (consensus !== 'paxos' || term <= MAX_FIRST_PAXOS_TERM) return { checksum, first: { index, term } };
  const message = `A Multi-Paxos cluster cannot begin at term ${term}, so terms begin again. Use indexes as fencing tokens.`;
  process.emitWarning(message, { code: 'TermsRestart' });
  return { checksum, first: { index, term: deriveFirstTerm(checksum) } };
}

async function readPosition(backupPath: string): Promise<SnapshotId> {
  const decoder = new SnapshotDecoder({ write: () => {}, whole: false });
  for await (const chunk of readBackup(backupPath)) {
    decoder.write(chunk);
    if (decoder.name !== null) return decoder.name;
  }
  throw new PolderError('MalformedBytes', 'The backup has no state. Use another backup.');
}

/**
 * Creates a member's data directory. `writeState` writes the state and returns where it is; if that fails, everything
 * created so far is removed. Throws `NotEmpty` and the errors of `FileDisk.open`.
 */
export async function createDataDirectory(
  path: string,
  owner: Owner,
  plan: () => Promise<RestorePlan>,
  writeState: (directory: string, first: SnapshotId) => Promise<RestoredState>,
): Promise<void> {
  const isNew = !existsSync(path);
  // Ignore lost+found, which ext4 creates on each new disk.
  const listContents = async () => (await readdir(path).catch(() => [])).filter((name) => name !== 'lost+found');
  if ((await listContents()).length > 0) {
    throw new PolderError('NotEmpty', `${path} is not empty. Nothing was changed. Choose a new directory.`);
  }
  const { checksum, first } = await plan();
  let wasOpened = false;
  try {
    await withDisk(path, { ...owner, backupId: deriveBackupId(checksum) }, async (disk, completions) => {
      wasOpened = true;
      const state = await writeState(disk.directory, first);
      await syncDirectory(disk.directory);
      await recordStateInLog(disk, completions, first, state);
    });
  } catch (error) {
    // If the directory could not be opened, its files may belong to another process.
    if (!wasOpened) throw error;
    const createdPaths = isNew ? [path] : (await listContents()).map((name) => join(path, name));
    for (const each of createdPaths) await rm(each, { recursive: true, force: true });
    throw error;
  }
}

/** Converts the backup into a snapshot that has the same user state, but no members or sessions. */
async function readState(backupPath: string, index: number): Promise<StateSnapshot> {
  const chunks: Uint8Array[] = [];
  let snapshot: StateSnapshot | null = null;
  const stage = new StateSnapshotStage<ExecutionRecord>({
    readHeader: (reader) => newExecution(index).readRecord(reader),
    startDecoding: () => ({ write: (bytes) => chunks.push(new Uint8Array(bytes)), end: () => null }),
    install: ({ version }) => {
      chunks.reverse();
      const encoding = { isStateCopied: true, next: () => chunks.pop() ?? null };
      snapshot = new StateSnapshot(index, newExecution(index, version).encodeRecord(), encoding);
    },
  });
  const decoder = new SnapshotDecoder(stage);
  for await (const chunk of readBackup(backupPath)) decoder.write(chunk);
  decoder.end();
  stage.install();
  if (snapshot === null) throw new PolderError('MalformedBytes', 'The backup has no state. Use another backup.');
  return snapshot;
}

async function writeSnapshotFile(snapshot: StateSnapshot, snapshotPath: string, first: SnapshotId): Promise<void> {
  const encoder = new SnapshotEncoder(first, snapshot);
  const target = await open(snapshotPath, 'wx', 0o600);
  try {
    for (let chunk = encoder.read(CHUNK_BYTES); chunk.length > 0; chunk = encoder.read(CHUNK_BYTES)) {
      await target.writeFile(chunk);
    }
    await target.sync();
  } finally {
    await target.close();
  }
}

async function restoreOnDisk(
  machine: DiskStateMachine<never, unknown, unknown>,
  backupPath: string,
  directory: string,
  first: SnapshotId,
): Promise<void> {
  await mkdir(directory);
  const receiver = new DiskSnapshotReceiver();
  const restoreDone = Promise.resolve(machine.restore(directory, receiver));
  restoreDone.catch(() => receiver.abort());
  const decoder = new SnapshotDecoder(receiver);
  for await (const chunk of readBackup(backupPath)) {
    decoder.write(chunk);
    // A failed restore aborts the receiver, which settles both promises. `restoreDone` comes first so that its
    // rejection wins the race.
    await Promise.race([restoreDone, receiver.whenDrained()]);
  }
  decoder.end();
  receiver.end();
  await restoreDone;
  try {
    const reader = new ByteReader((await Promise.resolve(machine.open(directory))) ?? new Uint8Array(0));
    reader.varint(); // Skip the old term.
    const { version } = newExecution(first.index).readRecord(reader);
    await Promise.resolve(machine.commit(encodeInitialRecord(first, version)));
    await machine.sync?.();
  } finally {
    await Promise.resolve(machine.close());
  }
}

/** Returns the commit record for a restored state. The record says that all entries up to `index` are applied. */
export function encodeInitialRecord({ index, term }: SnapshotId, version?: number): Uint8Array {
  return newExecution(index, version).encodeCommitRecord(term);
}

/**
 * Returns an `Execution` without members, proposals or sessions. `version` is the old cluster's state-machine version.
 */
function newExecution(appliedIndex: number, version?: number): Execution<unknown> {
  const execution = new Execution<unknown>({
    run: () => null,
    resultCodec: resultCodec(undefined),
    version: Number.MAX_SAFE_INTEGER,
  });
  const emptyRecord = {
    configuration: new Uint8Array(0),
    proposals: new SessionTable(),
    sessions: new SessionRecords(),
  };
  execution.restore({ ...emptyRecord, version: version ?? execution.versionTracker.agreed, appliedIndex });
  return execution;
}
