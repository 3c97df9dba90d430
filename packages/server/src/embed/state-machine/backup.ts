/** Writes backups of a user's replicated state, and restores them into the data directories of a new cluster. */

import { existsSync } from 'node:fs';
import { mkdir, open, readdir, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import {
  ByteReader,
  PolderError,
  PROTOCOLS,
  type ProtocolName,
  protocolOf,
  SessionTable,
  SnapshotDecoder,
  SnapshotEncoder,
  snapshotFile,
} from '@polder/core';
import { checkArgument, FUNCTION, fields, oneOf, WELL_FORMED_STRING } from '../../base/arguments.ts';
import { yieldToEventLoop } from '../../base/yield-to-event-loop.ts';
import { Backup, checksumOfBackup, readBackup } from '../../storage/backup/backup.ts';
import { RoomChecker } from '../../storage/disk/free-space.ts';
import type { Owner } from '../../storage/disk/identity.ts';
import { machineKind } from '../../storage/disk/state-kind.ts';
import { syncDirectory } from '../../storage/disk/sync-directory.ts';
import { withTemporaryFile } from '../../storage/disk/temporary-files.ts';
import { deriveBackupId } from '../../storage/restore/backup-id.ts';
import {
  deriveFirstTerm,
  FIRST_INDEX,
  firstStoreName,
  type RestoredState,
  recordStateInLog,
  withDisk,
} from '../../storage/restore/first-log.ts';
import { SessionRecords } from '../sessions/session-records.ts';
import { jsonCodec } from './codec/codec.ts';
import { DiskSnapshotReceiver } from './disk/disk-copy.ts';
import { Execution, type ExecutionRecord } from './execution.ts';
import type { DiskStateMachine } from './state-machine.ts';
import { StateSnapshot, StateSnapshotStage } from './state-snapshot.ts';

const CHUNK_BYTES = 256 * 1024;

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
}

const OPTIONS_VALIDATOR = fields<RestoreReplicatedOptions>(
  {
    file: WELL_FORMED_STRING,
    dataDirectory: WELL_FORMED_STRING,
    name: WELL_FORMED_STRING,
    cluster: WELL_FORMED_STRING,
    consensus: oneOf(...Object.keys(PROTOCOLS)),
    stateName: WELL_FORMED_STRING,
    stateMachine: FUNCTION,
  },
  'file',
  'dataDirectory',
);

/** Writes a backup atomically: the file gets its name only once it is complete and synced. Closes the snapshot. */
export async function writeBackup(snapshot: SnapshotEncoder, path: string): Promise<void> {
  const room = new RoomChecker(dirname(path));
  const backup = new Backup(snapshot);
  try {
    await withTemporaryFile(path, async (tempPath) => {
      const file = await open(tempPath, 'wx', 0o600);
      try {
        while (!snapshot.prepare()) await yieldToEventLoop();
        while (!backup.isComplete) {
          const bytes = await backup.read();
          await room.check(bytes.length);
          await file.writeFile(bytes);
        }
        await file.sync();
      } finally {
        await file.close();
      }
      await rename(tempPath, path);
    });
    await syncDirectory(dirname(path));
  } finally {
    backup.close();
  }
}

/**
 * Creates the data directory for a member of a new cluster. All initial members must be restored from the same file.
 * Sessions of the old cluster are not restored. Throws `NotEmpty`, `MalformedBytes`, and the errors of `FileDisk.open`.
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
    () => checksumOfBackup(file),
    async (directory, term) => {
      if (isStateInLog) return (await readState(file)).rest();
      const stateFile = stateMachine === undefined ? snapshotFile(FIRST_INDEX) : firstStoreName(term);
      const path = join(directory, stateFile);
      if (stateMachine === undefined) await writeSnapshotFile(await readState(file), path, term);
      else await restoreOnDisk(stateMachine(), file, path, term);
      return stateFile;
    },
  );
}

/**
 * Creates a member's data directory. `computeChecksum` returns a checksum of the data being restored, from which the
 * first term is derived. `writeState` writes the state and returns where it is; if that fails, everything created so
 * far is removed. Throws `NotEmpty` and the errors of `FileDisk.open`.
 */
export async function createDataDirectory(
  path: string,
  owner: Owner,
  computeChecksum: () => Promise<number>,
  writeState: (directory: string, term: number) => Promise<RestoredState>,
): Promise<void> {
  const isNew = !existsSync(path);
  // Ignore lost+found, which ext4 creates on each new disk.
  const listContents = async () => (await readdir(path).catch(() => [])).filter((name) => name !== 'lost+found');
  if ((await listContents()).length > 0) {
    throw new PolderError('NotEmpty', `${path} is not empty. Nothing was changed. Choose a new directory.`);
  }
  const checksum = await computeChecksum();
  const term = deriveFirstTerm(checksum);
  let wasOpened = false;
  try {
    await withDisk(path, { ...owner, backupId: deriveBackupId(checksum) }, async (disk, completions) => {
      wasOpened = true;
      const state = await writeState(disk.directory, term);
      await syncDirectory(disk.directory);
      await recordStateInLog(disk, completions, term, state);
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
async function readState(backupPath: string): Promise<StateSnapshot> {
  const chunks: Uint8Array[] = [];
  let snapshot: StateSnapshot | null = null;
  const stage = new StateSnapshotStage<ExecutionRecord>({
    readHeader: (reader) => newExecution().readRecord(reader),
    startDecoding: () => ({ write: (bytes) => chunks.push(new Uint8Array(bytes)), end: () => null }),
    install: ({ version }) => {
      chunks.reverse();
      const encoding = { isStateCopied: true, next: () => chunks.pop() ?? null };
      snapshot = new StateSnapshot(FIRST_INDEX, newExecution(version).encodeRecord(), encoding);
    },
  });
  const decoder = new SnapshotDecoder(stage);
  for await (const chunk of readBackup(backupPath)) decoder.write(chunk);
  decoder.end();
  stage.install();
  if (snapshot === null) throw new PolderError('MalformedBytes', 'The backup has no state. Use another backup.');
  return snapshot;
}

async function writeSnapshotFile(snapshot: StateSnapshot, snapshotPath: string, term: number): Promise<void> {
  const encoder = new SnapshotEncoder({ index: FIRST_INDEX, term }, snapshot);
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
  term: number,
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
    await Promise.resolve(machine.commit(encodeInitialRecord(term, newExecution().readRecord(reader).version)));
    await machine.sync?.();
  } finally {
    await Promise.resolve(machine.close());
  }
}

/** Returns the commit record for a restored state. The record says that all entries up to `FIRST_INDEX` are applied. */
export function encodeInitialRecord(term: number, version?: number): Uint8Array {
  return newExecution(version).encodeCommitRecord(term);
}

/**
 * Returns an `Execution` without members, proposals or sessions. `version` is the old cluster's state-machine version.
 */
function newExecution(version?: number): Execution<unknown> {
  const execution = new Execution<unknown>({
    run: () => null,
    resultCodec: jsonCodec(),
    version: Number.MAX_SAFE_INTEGER,
  });
  const emptyRecord = {
    configuration: new Uint8Array(0),
    proposals: new SessionTable(),
    sessions: new SessionRecords(),
  };
  execution.restore({ ...emptyRecord, version: version ?? execution.versionTracker.agreed, appliedIndex: FIRST_INDEX });
  return execution;
}
