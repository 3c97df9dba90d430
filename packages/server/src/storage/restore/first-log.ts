/** Creates a restored member's initial log. The member's store must already be complete. */
import {
  assert,
  type DiskOperation,
  type DiskResult,
  Log,
  type LogRecord,
  type SnapshotId,
} from '@polder/core/internal';
import { encodeRestoredPbftRecord } from '@polder/core/pbft/internal';
import { FileDisk } from '../disk/file-disk.ts';
import type { Owner } from '../disk/identity.ts';

/** All members of a restored store or database begin at this index, with the same data. */
export const FIRST_INDEX = 1;
/** Upper bound of the first term, small enough to be easy to read in logs. */
const MAX_FIRST_TERM = 65_521;

/**
 * Derives the first term from a checksum of the data. Members restored from different files get different terms, so a
 * member stops when it hears from a leader that was restored from another file.
 */
export function deriveFirstTerm(checksum: number): number {
  return 1 + (checksum % MAX_FIRST_TERM);
}

export function firstStoreName({ index, term }: SnapshotId): string {
  return `store-${index}-${term}`;
}

/** Opens a data directory for the duration of `write`. Throws the errors of `FileDisk.open`. */
export async function withDisk(
  path: string,
  owner: Owner,
  write: (disk: FileDisk, completions: Completions) => Promise<void>,
): Promise<void> {
  const disk = await FileDisk.open(path, owner);
  const completions = new Completions();
  disk.onComplete((token, result) => completions.deliver(token, result));
  try {
    await write(disk, completions);
  } finally {
    await disk.close();
  }
}

/**
 * Where a restored state is. Under Raft and Multi-Paxos, the log names a store or a snapshot file. Under PBFT, the log
 * itself holds the state machine's snapshot.
 */
export type RestoredState = string | Uint8Array;

/**
 * Writes the first log records. This must be the last step of a restore: until then, a member refuses to start on the
 * directory.
 */
export async function recordStateInLog(
  disk: FileDisk,
  completions: Completions,
  { index, term }: SnapshotId,
  state: RestoredState,
): Promise<void> {
  const records: LogRecord[] =
    typeof state === 'string'
      ? [
          { type: 'vote', term, votedFor: 0 },
          { type: 'snapshot', index, term, file: state },
        ]
      : [journalRecord(FIRST_INDEX, encodeRestoredPbftRecord(state, term))];
  await writeNewLog(disk, completions, [records]);
}

/** Returns an entry for the log of PBFT or of the registers, whose term never changes. */
export function journalRecord(index: number, command: Uint8Array): LogRecord {
  return { type: 'entry', entry: { term: 1, index, origin: null, command } };
}

/** Creates a log, and makes each batch of records durable. */
export async function writeNewLog(
  disk: FileDisk,
  completions: Completions,
  batches: Iterable<LogRecord[]> | AsyncIterable<LogRecord[]>,
): Promise<void> {
  const submit = (operation: DiskOperation): number => completions.submit(disk, operation);
  const log = new Log({ submit });
  await completions.runUntil(
    (token, result) => log.onDisk(token, result),
    () => log.state !== 'opening' || log.failure !== null,
    () => log.open(),
  );
  throwIfFailed(log);
  for await (const records of batches) {
    const writeSequence = log.persisted + 1;
    await completions.runUntil(
      (token, result) => log.onDisk(token, result),
      () => !log.busy,
      () => log.write(records, writeSequence),
    );
    throwIfFailed(log);
    assert(log.persisted === writeSequence, 'what was written is durable');
  }
}

/** Throws the log's failure (`CorruptLog` or `DiskError`), if it has one. */
function throwIfFailed({ failure }: Log): void {
  if (failure !== null) throw failure;
}

/** Turns the token-based results of disk operations into promises. */
export class Completions {
  #nextToken = 1;
  #onResult: ((token: number, result: DiskResult) => void) | null = null;

  submit(disk: FileDisk, operation: DiskOperation): number {
    const token = this.#nextToken++;
    disk.submit(token, operation);
    return token;
  }

  deliver(token: number, result: DiskResult): void {
    this.#onResult?.(token, result);
  }

  async runOne(begin: (token: number) => void): Promise<DiskResult> {
    const token = this.#nextToken++;
    return new Promise((resolve) => {
      this.#onResult = (completedToken, result) => {
        if (completedToken === token) resolve(result);
      };
      begin(token);
    });
  }

  /** Calls `begin`, and passes each result to `onResult` until `isDone` returns true. */
  async runUntil(
    onResult: (token: number, result: DiskResult) => void,
    isDone: () => boolean,
    begin: () => void,
  ): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#onResult = (token, result) => {
        onResult(token, result);
        if (isDone()) resolve();
      };
      begin();
    });
  }
}
