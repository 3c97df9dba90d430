/**
 * Executes the pending calls one after another on the shadow (this member's private copy of the database), and proposes
 * their combined effect as a batch (group commit). The next calls run once that batch is applied.
 */
import type { SessionTable } from '@polder/core/internal';
import { OperationError } from '../../base/errors.ts';
import { sleep } from '../../base/waiting.ts';
import type { CallOptions } from '../../host/calls.ts';
import { NEW_INCARNATION_COMMAND } from '../machine/commands.ts';
import type { SqliteMachine } from '../machine/machine.ts';
import type { PageChanges } from '../pages/shadow.ts';
import type { RunResult } from './call.ts';
import { PendingTransactions, type Run, settleSkippedCall } from './calls.ts';
import { type Batch, proposeBatch } from './propose-batch.ts';
import { TransactionRunner } from './transaction-runner.ts';
import type { WriteLock } from './write-lock.ts';
import type { WritingMember } from './writing-member.ts';

/**
 * Time budget of a batch. Once it is spent, no further transaction starts, so that other work such as heartbeats can
 * run.
 */
const BATCH_BUDGET_MS = 10;
const MAX_CHANGED_BYTES = 256 * 1024 * 1024;
/** Taking over the lock costs round trips and a new connection, so a holder runs several batches. */
const MAX_BATCHES_PER_HOLD = 8;
/** After this time, a holder starts no further batch. */
const HOLD_BUDGET_MS = 500;
/**
 * A follower gives up the lock if catching up takes this much longer than the last time, and asks again once it has
 * caught up. A fixed limit would never let it write over a slow link.
 */
const CATCH_UP_MARGIN_MS = 2_000;
const RETRY_MS = 100;
/** A leader transfers leadership after this many consecutive batches have failed. */
const MAX_FAILURES = 10;

export class BatchExecutor {
  readonly calls: PendingTransactions;
  readonly #member: WritingMember;
  readonly #lock: WriteLock;
  readonly #droppedTempTables = new Set<string>();
  #runner: TransactionRunner | null = null;
  #isRunning = false;
  #consecutiveFailures = 0;
  #lastCatchUpMs = 0;

  constructor(member: WritingMember, lock: WriteLock) {
    this.#member = member;
    this.#lock = lock;
    const onCall = (): void => {
      if (!this.#isRunning) void this.#drainQueue();
    };
    this.calls = new PendingTransactions(member.clock, member.id, onCall, () => member.findRefusal?.() ?? null);
  }

  async #drainQueue(): Promise<void> {
    this.#isRunning = true;
    // Wait for the next event loop iteration, so that concurrent calls share a batch.
    await new Promise<void>((resolve) => this.#member.clock.soon(resolve));
    let mayLag = false;
    while (this.calls.size > 0) {
      const machine = this.#member.writableMachine;
      mayLag = machine?.unconvertedDatabase !== null || !(await this.#acquireAndRun(machine, mayLag));
      if (mayLag) await sleep(this.#member.clock, RETRY_MS);
    }
    this.#isRunning = false;
  }

  /** Returns false after an error. Slow preparations precede the lock, so that other members need not wait for them. */
  async #acquireAndRun(machine: SqliteMachine, mayLag: boolean): Promise<boolean> {
    const member = this.#member;
    const { shadow } = machine;
    try {
      this.calls.incarnation ||= (await member.propose(NEW_INCARNATION_COMMAND)).index;
      if (mayLag) await this.#catchUp();
      await this.#lock.catchUpIfIdle(shadow);
      await this.#lock.withLock(member.closeSignal, (lastIndex) => this.#runBatches(machine, lastIndex));
      return true;
    } catch (error) {
      if (!(error instanceof OperationError) && machine.isUsable && !member.closeSignal.aborted) {
        shadow.markUnverified();
        this.#onFailure(error);
      }
      return false;
    }
  }

  async #catchUp(options?: CallOptions): Promise<void> {
    const { clock } = this.#member;
    const startMs = clock.nowMs();
    await this.#member.readBarrier(options);
    this.#lastCatchUpMs = Math.ceil(clock.nowMs() - startMs);
  }

  /** Runs under the lock. Returns false if a batch must run again. */
  async #runBatches(machine: SqliteMachine, leaderLastIndex: number): Promise<boolean> {
    // Catching up only avoids a rerun, because a batch on an outdated state has no effect (B1 in SPEC.md).
    if (this.#member.leader !== this.#member.id && this.#member.logPosition.appliedIndex < leaderLastIndex)
      await this.#catchUp({ timeoutMs: this.#lastCatchUpMs + CATCH_UP_MARGIN_MS });
    const deadlineMs = this.#member.clock.nowMs() + HOLD_BUDGET_MS;
    for (
      let count = 0;
      count < MAX_BATCHES_PER_HOLD && this.calls.size > 0 && this.#member.clock.nowMs() < deadlineMs;
      count++
    ) {
      if (!(await this.#runBatch(machine))) return false;
      // The callers that were just answered may call again.
      await new Promise<void>((resolve) => this.#member.clock.soon(resolve));
    }
    return true;
  }

  /** Executes and proposes one batch. Returns false if it was not applied, in which case its calls stay pending. */
  async #runBatch(machine: SqliteMachine): Promise<boolean> {
    const member = this.#member;
    const { shadow } = machine;
    let isApplied = false;
    try {
      while (!shadow.isUpToDate && member.writableMachine === machine) await shadow.catchUp();
      const batch = member.writableMachine === machine ? await this.#execute(machine) : null;
      isApplied = batch !== null && (await this.#propose(batch));
      this.#consecutiveFailures = 0;
      return isApplied;
    } finally {
      if (isApplied && this.#runner?.isTainted === false) shadow.acceptChanges();
      else shadow.disconnect();
    }
  }

  /**
   * Repeats a proposal that found no leader. A slow transaction costs its member the contact with the leader, and would
   * do so again in each rerun.
   */
  async #propose(batch: Batch): Promise<boolean> {
    const isAbandoned = (): boolean => !batch.outcomes.some(({ id }) => this.calls.has(id.sequence));
    for (;;) {
      try {
        return await proposeBatch(this.#member, batch, { signal: this.#member.closeSignal, isAbandoned });
      } catch (error) {
        if (!(error instanceof OperationError) || error.outcome !== 'notApplied') throw error;
        await sleep(this.#member.clock, RETRY_MS);
        if (!batch.outcomes.every(({ id }) => this.calls.has(id.sequence))) throw error;
      }
    }
  }

  /**
   * Records a failed batch. The shadow is restored after each failure, so repeated failures mean that the disk is full
   * or broken. In that case a leader transfers leadership.
   */
  #onFailure(error: unknown): void {
    const member = this.#member;
    if (this.#consecutiveFailures++ % MAX_FAILURES === 0)
      member.logger.warn({ err: error }, 'transactions could not run and will be retried');
    if (this.#consecutiveFailures % MAX_FAILURES === 0 && member.leader === member.id)
      member.transferLeadership().catch(() => undefined);
  }

  /** Runs the queued calls, and returns their batch, or null if there is nothing to propose. */
  async #execute(machine: SqliteMachine): Promise<Batch | null> {
    const { shadow, replica, batches } = machine;
    const baseSequence = batches.sequence;
    const database = shadow.connect();
    const runner =
      this.#runner?.database === database ? this.#runner : new TransactionRunner(database, this.#droppedTempTables);
    this.#runner = runner;
    const runs = await this.#runCalls(runner, batches.dedupTable);
    const lastRun = runs.at(-1);
    if (lastRun === undefined) return null;
    const noChanges: PageChanges = {
      pageNumbers: [],
      pageCount: replica.pageCount,
      read: (pageNumber) => replica.readPage(pageNumber),
    };
    const failSingleCall = (result: RunResult): Batch => {
      runner.isTainted = true;
      return { machine, baseSequence, changes: noChanges, outcomes: this.calls.recordRuns([{ ...lastRun, result }]) };
    };
    if (runner.hasStorageError) {
      shadow.markUnverified();
      // If `catchUp` repairs any pages, the shadow was damaged, so the calls stay queued and run again.
      return (await shadow.catchUp()) > 0 ? null : failSingleCall(lastRun.result);
    }
    const changedBytes = shadow.collectChanges().pageNumbers.length * replica.pageSize;
    // A transaction this large exhausts the batch's time budget, so it must be the last in the batch.
    if (changedBytes > MAX_CHANGED_BYTES) return failSingleCall({ threw: true, value: tooLargeError(changedBytes) });
    if (changedBytes > 0) runner.storeSequence(baseSequence + 1);
    return { machine, baseSequence, changes: shadow.collectChanges(), outcomes: this.calls.recordRuns(runs) };
  }

  async #runCalls(runner: TransactionRunner, dedupTable: SessionTable): Promise<Run[]> {
    const deadlineMs = this.#member.clock.nowMs() + BATCH_BUDGET_MS;
    const runs: Run[] = [];
    for (const call of this.calls.values()) {
      if (dedupTable.contains(this.#member.id, this.calls.incarnation, call.sequence)) {
        settleSkippedCall(call);
        continue;
      }
      runs.push({ call, result: await call.context.runInAsyncScope(() => runner.run(call)) });
      if (runner.isTainted || runner.hasStorageError || this.#member.clock.nowMs() > deadlineMs) break;
    }
    return runs;
  }
}

function tooLargeError(bytes: number): OperationError {
  const problem = `The transaction changes ${bytes} bytes of pages, and at most 256 MiB are allowed. Nothing was changed`;
  return new OperationError(
    'TransactionTooLarge',
    'notApplied',
    `${problem}. Split the transaction, or use a migration.`,
  );
}
