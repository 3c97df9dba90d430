/**
 * A rewrite changes the shadow (the private copy of the database) in a child process, and replicates the result as one
 * batch. Migrations, VACUUM and the conversion of a legacy database are rewrites.
 */
import { statSync } from 'node:fs';
import { PolderError } from '@polder/core/internal';
import { abortError, OperationError, stoppedInFlightError, stoppingError, timeoutError } from '../../base/errors.ts';
import { raceDeadline, sleep, withDeadline } from '../../base/waiting.ts';
import type { CallOptions } from '../../host/calls.ts';
import type { SqliteMachine } from '../machine/machine.ts';
import type { SqliteMember } from '../member.ts';
import type { MigrationRecord } from '../sql/internal-tables.ts';
import type { Job, JobResult, JobType } from '../subprocess/jobs.ts';
import { Subprocess } from '../subprocess/subprocess.ts';
import { proposeBatch } from '../write/propose-batch.ts';
import type { WriteLock } from '../write/write-lock.ts';
import type { MigrationProgress } from './migration.ts';

const DEFAULT_TIMEOUT_MS = 600_000;
const RETRY_MS = 100;
const PROGRESS_MS = 500;
/** Cluster errors after which a rewrite is retried. */
const TRANSIENT_CODES = new Set(['NoLeader', 'NotApplied', 'NotLeader', 'TooManyRequests', 'Unknown', 'CorruptStore']);

export type RunJob = <Type extends JobType>(job: Job<Type>) => Promise<JobResult<Type>>;

export interface Rewrite {
  readonly name: string;
  /** Checked once this member is up to date, and again under the write lock. If true, the rewrite is skipped. */
  readonly isAlreadyApplied: (machine: SqliteMachine) => boolean;
  /** True only for the conversion, the one rewrite that may run on an unconverted database. */
  readonly isConversion?: boolean;
  /** Whether `applyChanges` rebuilds the whole file before it begins the migration. */
  readonly rebuildsFile?: boolean;
  /** The migrations to record as applied, in the same batch. */
  readonly records: readonly MigrationRecord[];
  /** Makes the changes. It must run the `beginMigration` job, and may run other jobs after it. */
  readonly applyChanges: (run: RunJob, machine: SqliteMachine) => Promise<void>;
}

export interface RewriterOptions extends CallOptions {
  readonly onProgress?: ((progress: MigrationProgress) => void) | undefined;
}

/** Performs rewrites one after another, under a single overall timeout. */
export class Rewriter {
  readonly #member: SqliteMember;
  readonly #lock: WriteLock;
  readonly #options: RewriterOptions;
  readonly #signal: AbortSignal;
  #subprocess = new Subprocess();
  #progress = { name: '', stage: 'waiting' as MigrationProgress['stage'], startedMs: 0, bytes: (): number => 0 };
  /** Whether the last part of a batch has been proposed, in which case the batch's outcome is unknown. */
  #mayHaveApplied = false;

  private constructor(member: SqliteMember, lock: WriteLock, options: RewriterOptions, deadline: AbortSignal) {
    this.#member = member;
    this.#lock = lock;
    this.#options = options;
    this.#signal = AbortSignal.any([deadline, member.closeSignal]);
  }

  /** Calls `callback` with a new rewriter. Settles only after the child process has exited. */
  static async withRewriter(
    member: SqliteMember,
    lock: WriteLock,
    options: RewriterOptions,
    callback: (rewriter: Rewriter) => Promise<void>,
  ): Promise<void> {
    const { signal, timeoutMs = DEFAULT_TIMEOUT_MS } = options;
    await withDeadline(member.clock, { signal, timeoutMs }, async (deadline) => {
      const rewriter = new Rewriter(member, lock, options, deadline);
      const stopReporting = member.clock.every(PROGRESS_MS, () => rewriter.#reportProgress());
      try {
        await callback(rewriter);
      } finally {
        stopReporting();
        await rewriter.#subprocess.close();
      }
    });
  }

  /** The options for each step. They have no timeout, because the signal already enforces the overall timeout. */
  get #callOptions(): { readonly signal: AbortSignal; readonly timeoutMs: number } {
    return { signal: this.#signal, timeoutMs: Number.POSITIVE_INFINITY };
  }

  /** Calls `read` once this member is up to date. Waits for a leader if necessary. */
  read<Value>(read: (machine: SqliteMachine) => Value): Promise<Value> {
    return this.#withRetries(() => this.#member.readLinearizably(read, this.#callOptions));
  }

  /**
   * Performs a rewrite, retrying after conflicts and transient errors. Throws `Timeout`, `Aborted`, `Stopped`, or
   * whatever `applyChanges` throws.
   */
  async perform(rewrite: Rewrite): Promise<void> {
    const member = this.#member;
    this.#mayHaveApplied = false;
    this.#progress = { name: rewrite.name, stage: 'waiting', startedMs: this.#member.clock.nowMs(), bytes: () => 0 };
    const isReady = (): boolean =>
      rewrite.isConversion === true
        ? member.writableMachine !== null
        : member.writableMachine?.unconvertedDatabase === null;
    const attempt = async (): Promise<boolean> => {
      this.#enterStage('waiting', () => 0);
      await member.waiters.until(isReady, { signal: this.#signal });
      const { machine } = member;
      if (machine !== null) await this.#prepareShadow(machine);
      return this.#lock.withLock(this.#signal, () => this.#attempt(rewrite));
    };
    for (let isDone = false; !isDone;) isDone = await this.#withRetries(attempt);
  }

  /** Only logs an error, because the attempt updates the shadow again, and fails if the error lasts. */
  async #prepareShadow(machine: SqliteMachine): Promise<void> {
    try {
      await this.#lock.catchUpIfIdle(machine.shadow);
    } catch (error) {
      if (machine.isUsable) this.#member.logger.warn({ err: error }, 'updating the shadow failed and will be retried');
    }
  }

  async #withRetries<Value>(attempt: () => Promise<Value>): Promise<Value> {
    for (;;) {
      try {
        return await attempt();
      } catch (error) {
        if (this.#signal.aborted) throw this.#cancellationError();
        const isTransient = error instanceof PolderError && TRANSIENT_CODES.has(error.code);
        if (!isTransient) throw error;
      }
      await sleep(this.#member.clock, RETRY_MS);
    }
  }

  /** Tries the rewrite once. Returns false if another batch was applied first. */
  async #attempt({ isAlreadyApplied, applyChanges, records, rebuildsFile = false }: Rewrite): Promise<boolean> {
    const [member, signal] = [this.#member, this.#signal];
    if (await member.readLinearizably(isAlreadyApplied, this.#callOptions)) return true;
    const machine = member.writableMachine;
    if (machine === null) return false;
    const { shadow, batches } = machine;
    const baseSequence = batches.sequence;
    const subprocess = this.#subprocess;
    const run: RunJob = (job) => subprocess.run(job, this.#callOptions);
    let isApplied = false;
    try {
      if (rebuildsFile) shadow.markUnverified();
      await shadow.releaseToSubprocess();
      if (batches.sequence !== baseSequence || isAlreadyApplied(member.publish())) return false;
      const sizeBefore = fileSize(shadow.path);
      this.#enterStage(
        'running',
        () => Math.max(0, fileSize(shadow.path) - sizeBefore) + fileSize(`${shadow.path}-wal`),
      );
      // A migration's function may never settle.
      await raceDeadline(member.clock, { signal }, applyChanges(run, machine));
      await run({ type: 'recordMigration', records, sequence: baseSequence + 1 });
      const changes = await shadow.findSubprocessChanges(() => run({ type: 'endMigration' }), rebuildsFile);
      if (changes === null) return false;
      const onPart = (pageBytes: number): void => this.#enterStage('replicating', () => pageBytes);
      const onLastPart = (): void => {
        this.#mayHaveApplied = true;
      };
      isApplied = await proposeBatch(
        member,
        { machine, baseSequence, changes, outcomes: [] },
        { signal, onPart, onLastPart },
      );
      return isApplied;
    } catch (error) {
      // A repair or a snapshot from the leader has removed the files that the child process was using.
      if (!machine.isUsable && !signal.aborted) return false;
      throw error;
    } finally {
      if (!isApplied) {
        this.#subprocess = new Subprocess();
        await subprocess.close();
      }
      shadow.reacquire(isApplied);
    }
  }

  #enterStage(stage: MigrationProgress['stage'], bytes: () => number): void {
    const hasChanged = stage !== this.#progress.stage;
    this.#progress = { ...this.#progress, stage, bytes };
    if (hasChanged) this.#reportProgress();
  }

  #reportProgress(): void {
    const { name, stage, startedMs, bytes } = this.#progress;
    if (startedMs === 0) return;
    try {
      this.#options.onProgress?.({
        name,
        stage,
        bytes: bytes(),
        elapsedMs: Math.round(this.#member.clock.nowMs() - startedMs),
      });
    } catch (error) {
      this.#member.logger.warn({ err: error }, 'the onProgress callback threw');
    }
  }

  #cancellationError(): OperationError {
    const { signal, timeoutMs = DEFAULT_TIMEOUT_MS } = this.#options;
    if (this.#member.closeSignal.aborted) return this.#mayHaveApplied ? stoppedInFlightError(null) : stoppingError();
    if (this.#mayHaveApplied) return signal?.aborted === true ? abortError(signal, true) : timeoutError(timeoutMs);
    const { name, stage } = this.#progress;
    const description = `${name === '' ? 'The operation' : `The migration ${JSON.stringify(name)}`} was cancelled while it was ${stage}, and had no effect`;
    if (signal?.aborted === true)
      return new OperationError('Aborted', 'notApplied', `${description}.`, { cause: signal.reason as unknown });
    const remedy =
      stage === 'waiting' ? 'Check that a majority is running, and that all members are upgraded' : 'Raise timeoutMs';
    return new OperationError(
      'Timeout',
      'notApplied',
      `${description}: it timed out after ${timeoutMs} ms. ${remedy}.`,
    );
  }
}

function fileSize(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0;
}
