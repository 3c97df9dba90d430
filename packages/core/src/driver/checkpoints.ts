/**
 * Decides when a durable state machine writes its changes to disk, and which entries the log may then drop (rule
 * R29 in verification/protocols/zoo/README.md).
 *
 * A checkpoint starts after an interval, or once enough changes have accumulated in memory. If the disk is full, the
 * changes stay in memory and the checkpoint is retried later. Once checkpoints have made enough entries durable, the
 * driver records the store in the log as its snapshot.
 */

import { assert } from '../base/assert.ts';
import { PolderError } from '../base/error.ts';
import { classifySystemError, isShortage } from '../base/system-errors.ts';
import { bool, type FieldSerializer, oneOf, SerializableState, varint, varintOr } from '../consensus/codecs.ts';
import type { RecoveredState } from '../consensus/replica.ts';
import type { DiskBackedStateMachine } from '../consensus/state-machine.ts';
import { REPLACE_MEMBER_ADVICE } from '../log/index.ts';
import type { DiskResult } from '../world/world.ts';
import { diskError, nullableSnapshotNameCodec, type SnapshotId, type SnapshotSink } from './snapshot-file.ts';
import { isCorruptionError } from './store-repair.ts';

export interface LogPosition {
  readonly index: number;
  readonly term: number;
}

export interface CheckpointRules {
  /** Returns the last entry that the log may drop when it is compacted (rule R29). */
  readonly mayForget: (durable: LogPosition, applied: LogPosition) => LogPosition;
}

export const CHECKPOINT_RULES: CheckpointRules = { mayForget: (durable) => durable };

export interface CheckpointOptions {
  /**
   * Interval after which applied changes are written. Default: 1 s. Frequent checkpoints delay log syncs, and their
   * only benefit is a shorter replay at the next start.
   */
  readonly checkpointUs?: number;
  /** The interval while new entries have changed less than a quarter of `checkpointBytes`. Default: `checkpointUs`. */
  readonly lightLoadCheckpointUs?: number;
  /** Returns whether work is waiting for the next checkpoint, so that `checkpointUs` applies under any load. */
  readonly isAwaited?: () => boolean;
  /** Size of the in-memory changes that triggers a checkpoint before the interval has elapsed. Default: 16 MiB. */
  readonly checkpointBytes?: number;
}

const DEFAULT_INTERVAL_US = 1_000_000;
const CHECKPOINT_BYTES = 16 * 1024 * 1024;
const LIGHT_LOAD_FRACTION = 1 / 4;
const DISK_FULL_RETRY_US = 1_000_000;
const FIRST_STORE = 'store-0-0';
/** The store operation in progress. */
const OPERATIONS = [
  'idle',
  'opening',
  'checkpointing',
  'creatingStage',
  'flushing',
  'finishing',
  'quarantining',
] as const;

export type CheckpointProgress =
  | { readonly type: 'opened' }
  /** A checkpoint has finished. It is durable unless the disk was full. */
  | { readonly type: 'written' }
  /** The damaged store has been quarantined. */
  | { readonly type: 'quarantined' }
  /** The staged store has been flushed, and can take more of the peer's snapshot. */
  | { readonly type: 'flushed' }
  /** A peer's snapshot is durable in its own store, so the log may record it. */
  | { readonly type: 'staged' }
  /** A peer's snapshot did not fit on the disk, or its staged store was damaged. */
  | { readonly type: 'stagingFailed'; readonly snapshot: SnapshotId };

export function storeName(index: number, term: number): string {
  return `store-${index}-${term}`;
}

/**
 * Schedules checkpoints and stages snapshots received from peers. The driver passes each disk result to `onDisk` and
 * acts on the returned progress.
 *
 * To install a peer's snapshot, the driver calls `stage` and writes the data to `sink`. It calls `flush` whenever the
 * sink applies backpressure, and `finish` at the end. Once the log has recorded the new store, it calls `adopt`.
 */
export class Checkpoints extends SerializableState {
  readonly #machine: DiskBackedStateMachine<unknown, unknown, unknown>;
  readonly #nextToken: () => number;
  readonly #intervalUs: number;
  readonly #lightLoadDelayUs: number;
  readonly #isAwaited: () => boolean;
  readonly #thresholdBytes: number;
  #operation: (typeof OPERATIONS)[number] = 'idle';
  /** Token of the operation in progress. */
  #pendingToken = 0;
  /** A peer's snapshot that has arrived and is not adopted yet. */
  #peerSnapshot: SnapshotId | null = null;
  #isPeerSnapshotDurable = false;
  /** When to write the applied changes, unless the load is light. Infinity if there are none. */
  #dueUs = Number.POSITIVE_INFINITY;
  #isDiskFull = false;
  /** Whether the last write failed, and will be retried. */
  isRetrying = false;

  constructor(
    machine: DiskBackedStateMachine<unknown, unknown, unknown>,
    nextToken: () => number,
    {
      checkpointUs = DEFAULT_INTERVAL_US,
      lightLoadCheckpointUs = checkpointUs,
      isAwaited = () => false,
      checkpointBytes = CHECKPOINT_BYTES,
    }: CheckpointOptions,
  ) {
    super();
    this.#machine = machine;
    this.#nextToken = nextToken;
    this.#intervalUs = checkpointUs;
    this.#lightLoadDelayUs = lightLoadCheckpointUs - checkpointUs;
    this.#isAwaited = isAwaited;
    this.#thresholdBytes = checkpointBytes;
  }

  /** Whether the last checkpoint failed because the disk was full. */
  get isDiskFull(): boolean {
    return this.#isDiskFull;
  }

  get isBusy(): boolean {
    return this.#operation !== 'idle';
  }

  /** Token of the checkpoint that is being written, or 0. */
  get activeWriteToken(): number {
    return this.#operation === 'checkpointing' ? this.#pendingToken : 0;
  }

  /** When to call `maybeBegin` again. */
  get dueUs(): number {
    if (this.isBusy || this.hasPeerSnapshot) return Number.POSITIVE_INFINITY;
    return this.#mayPostpone() ? this.#dueUs + this.#lightLoadDelayUs : this.#dueUs;
  }

  /** Whether the load is light. Retries, and background work that applies no entries, are never postponed. */
  #mayPostpone(): boolean {
    if (this.#lightLoadDelayUs === 0 || this.#dueUs === Number.POSITIVE_INFINITY || this.isRetrying) return false;
    const machine = this.#machine;
    return (
      machine.appliedIndex() > machine.durable.index &&
      machine.overlayBytes < LIGHT_LOAD_FRACTION * this.#thresholdBytes &&
      !this.#isAwaited()
    );
  }

  /** Whether a peer's snapshot is about to replace this state, which makes a checkpoint useless. */
  get hasPeerSnapshot(): boolean {
    return this.#peerSnapshot !== null;
  }

  /** The peer's snapshot if it is durable, otherwise null. */
  get stagedSnapshot(): SnapshotId | null {
    return this.#isPeerSnapshotDurable ? this.#peerSnapshot : null;
  }

  /** Opens the store that the log's snapshot record refers to. Throws `WrongStorage`. */
  open(file: string): void {
    if (file !== '' && !file.startsWith('store-')) {
      const message = `The log names ${file}, which belongs to a member that keeps its data in memory. Start it with storage "memory".`;
      throw new PolderError('WrongStorage', message);
    }
    this.#begin('opening');
    this.#machine.open(this.#pendingToken, file === '' ? FIRST_STORE : file);
  }

  /**
   * Reconciles the recovered log with the store, so that the replica continues after the store's last entry. Throws
   * `StoreBehindLog` or `LogBehindStore` if entries are missing.
   */
  reconcile(recovered: RecoveredState): RecoveredState {
    const { index, term } = this.#machine.durable;
    const { snapshotIndex, entries, accepted = [] } = recovered;
    if (index < snapshotIndex) {
      const message = `${this.#machine.store} ends at index ${index}, but the log begins after ${snapshotIndex}. ${MISSING_ENTRIES_ADVICE}`;
      throw new PolderError('StoreBehindLog', message);
    }
    const lastIndex = entries.at(-1)?.index ?? accepted.at(-1)?.entry.index ?? snapshotIndex;
    const entryAtIndex = entries.find((entry) => entry.index === index);
    if (lastIndex < index || (entryAtIndex !== undefined && entryAtIndex.term !== term)) {
      const message = `${this.#machine.store} contains index ${index} of term ${term}, which the log has lost. ${MISSING_ENTRIES_ADVICE}`;
      throw new PolderError('LogBehindStore', message);
    }
    return { ...recovered, snapshotIndex: index, snapshotTerm: term };
  }

  /**
   * Begins a checkpoint if one is due. Call it after applying entries, and at `dueUs`. `term` is the term of the last
   * applied entry.
   */
  maybeBegin(nowUs: number, term: number): void {
    const machine = this.#machine;
    // Also check for in-memory changes (the overlay), because compaction makes changes without applying an entry.
    const isClean = machine.appliedIndex() <= machine.durable.index && machine.overlayBytes === 0;
    if (this.isBusy || this.hasPeerSnapshot || isClean) return;
    if (this.#dueUs === Number.POSITIVE_INFINITY) this.#dueUs = nowUs + this.#intervalUs;
    const isOverLimit = !this.isRetrying && machine.overlayBytes >= this.#thresholdBytes;
    if (nowUs < this.dueUs && !isOverLimit) return;
    if (machine.isPreparing === true && machine.mayApply) return;
    this.#begin('checkpointing');
    try {
      machine.checkpoint(this.#pendingToken, term);
    } catch (error) {
      // Return to idle, because no disk result will arrive. Otherwise a repair of the store would wait forever.
      this.#operation = 'idle';
      throw error;
    }
  }

  /**
   * Quarantines the damaged store, unless an operation is in progress or a peer's snapshot is about to replace the
   * store anyway.
   */
  maybeQuarantine(): void {
    if (this.isBusy || this.hasPeerSnapshot) return;
    this.#begin('quarantining');
    this.#machine.quarantine?.(this.#pendingToken);
  }

  stage(snapshot: SnapshotId): void {
    assert(!this.hasPeerSnapshot, 'one snapshot is installed at a time');
    this.#peerSnapshot = snapshot;
    if (!this.isBusy) this.#createStagedStore(snapshot);
  }

  #createStagedStore({ index, term }: SnapshotId): void {
    this.#begin('creatingStage');
    this.#machine.stage(this.#pendingToken, storeName(index, term));
  }

  /** The sink for a peer's snapshot. It applies backpressure when the buffered part must be flushed first. */
  get sink(): SnapshotSink {
    const [machine, thresholdBytes] = [this.#machine, this.#thresholdBytes];
    return {
      write: (piece) => machine.staging.write(piece),
      get whole() {
        return machine.staging.whole;
      },
      get pauses() {
        return machine.stagedBytes >= thresholdBytes;
      },
    };
  }

  /** Writes the received part to disk. Unless this call returns `stagingFailed`, `onDisk` later reports `flushed`. */
  flush(): CheckpointProgress | null {
    return this.#writeStage('flushing', () => this.#machine.flushStage(this.#pendingToken));
  }

  /** Makes the complete snapshot durable. Unless this call returns `stagingFailed`, `onDisk` later reports `staged`. */
  finish({ term }: SnapshotId): CheckpointProgress | null {
    return this.#writeStage('finishing', () => this.#machine.finishStage(this.#pendingToken, term));
  }

  /** Starts a write to the staged store, and discards that store if it turns out to be damaged. */
  #writeStage(operation: 'flushing' | 'finishing', write: () => void): CheckpointProgress | null {
    this.#begin(operation);
    try {
      write();
      return null;
    } catch (error) {
      if (!isCorruptionError(error, false)) throw error;
      this.#operation = 'idle';
      return this.#onStaged(true, false);
    }
  }

  /** Discards the partly staged snapshot after it was damaged or could not be written. */
  discard(): void {
    this.#machine.discardStage();
    this.#clearPeerSnapshot();
  }

  /** Replaces the current state with the staged state. The log must have recorded the staged store. */
  adopt(): void {
    assert(this.stagedSnapshot !== null, 'only a durable snapshot is adopted');
    this.#machine.adopt();
    this.#clearPeerSnapshot();
    this.#dueUs = Number.POSITIVE_INFINITY;
  }

  #clearPeerSnapshot(): void {
    this.#peerSnapshot = null;
    this.#isPeerSnapshotDurable = false;
  }

  /** Returns null if the token belongs to another component. Throws `CorruptStore`, or an error after which the member must stop. */
  onDisk(nowUs: number, token: number, result: DiskResult): CheckpointProgress | null {
    if (!this.isBusy || token !== this.#pendingToken) return null;
    const hasFailed = result.type === 'error';
    const operation = this.#operation;
    const isDamaged = hasFailed && operation === 'checkpointing' && result.code === 'CorruptStore';
    this.#operation = 'idle';
    if (hasFailed && operation === 'opening') throw new PolderError(result.code, result.message);
    const errorClass = hasFailed ? classifySystemError(result.code, 'write') : null;
    const isRecoverable =
      operation !== 'quarantining' && (isShortage(errorClass) || (hasFailed && result.code === 'CorruptStore'));
    if (hasFailed && !isRecoverable) throw diskError(result.code, result.message);
    this.#machine.settle(hasFailed ? 'error' : 'done');
    if (isDamaged || operation === 'quarantining') {
      if (this.#peerSnapshot !== null) this.#createStagedStore(this.#peerSnapshot);
      if (isDamaged) throw new PolderError(result.code, result.message);
      return { type: 'quarantined' };
    }
    if (operation === 'opening') return { type: 'opened' };
    this.#isDiskFull = errorClass === 'noSpace';
    this.isRetrying = hasFailed;
    if (operation !== 'checkpointing') return this.#onStaged(hasFailed, operation === 'finishing');
    this.#dueUs = hasFailed ? nowUs + DISK_FULL_RETRY_US : Number.POSITIVE_INFINITY;
    if (this.#peerSnapshot !== null) this.#createStagedStore(this.#peerSnapshot);
    return { type: 'written' };
  }

  #onStaged(hasFailed: boolean, isComplete: boolean): CheckpointProgress {
    const snapshot = this.#peerSnapshot;
    assert(snapshot !== null, 'a snapshot is being staged');
    this.#isPeerSnapshotDurable = isComplete && !hasFailed;
    if (!hasFailed) return { type: isComplete ? 'staged' : 'flushed' };
    this.discard();
    return { type: 'stagingFailed', snapshot };
  }

  #begin(operation: Exclude<(typeof OPERATIONS)[number], 'idle'>): void {
    assert(!this.isBusy, 'only one store operation is in progress at a time');
    this.#operation = operation;
    this.#pendingToken = this.#nextToken();
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#operation = field(oneOf(OPERATIONS), this.#operation);
    this.#pendingToken = field(varint, this.#pendingToken);
    this.#peerSnapshot = field(nullableSnapshotNameCodec, this.#peerSnapshot);
    this.#isPeerSnapshotDurable = field(bool, this.#isPeerSnapshotDurable);
    this.#dueUs = field(varintOr(Number.POSITIVE_INFINITY), this.#dueUs);
    this.isRetrying = field(bool, this.isRetrying);
    this.#isDiskFull = field(bool, this.#isDiskFull);
  }
}

const MISSING_ENTRIES_ADVICE = `Without the missing entries the cluster could lose acknowledged writes, so this member does not start. ${REPLACE_MEMBER_ADVICE}`;
