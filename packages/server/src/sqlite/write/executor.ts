/**
 * Executes the pending calls one after another on the shadow (this member's private copy of the database), and proposes
 * their combined effect as a batch (group commit). The next calls run once that batch is applied. Usually only the
 * leader has pending calls. A *call* is a request to run one transaction.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { ByteReader, ByteWriter, SessionTable } from '@polder/core';
import { OperationError } from '../../base/errors.ts';
import type { Outcome } from '../machine/commands.ts';
import type { SqliteMachine } from '../machine/machine.ts';
import type { SqliteMember } from '../member.ts';
import type { PageChanges } from '../pages/shadow.ts';
import { type Call, type CallId, encodeValue } from './call.ts';
import { type Batch, proposeBatch } from './propose-batch.ts';
import { type TransactionFunction, TransactionRunner } from './transaction-runner.ts';
import type { WriteLock } from './write-lock.ts';

/**
 * Time budget of a batch. Once it is spent, no further transaction starts, so that other work such as heartbeats can
 * run.
 */
const BATCH_BUDGET_MS = 10;
const MAX_BATCH_RESULT_BYTES = 4 * 1024 * 1024;
const MAX_CHANGED_BYTES = 256 * 1024 * 1024;
/** A queued call is dropped if it is not retransmitted within this time. Waiting callers retransmit every second. */
const CALL_EXPIRY_MS = 10_000;
const RETRY_MS = 100;
/** A leader transfers leadership after this many consecutive batches have failed. */
const MAX_FAILURES = 10;

interface QueuedCall {
  readonly call: Call;
  readonly run: TransactionFunction;
  receivedMs: number;
}

export class BatchExecutor {
  readonly #member: SqliteMember;
  readonly #lock: WriteLock;
  readonly #queuedCalls = new Map<string, QueuedCall>();
  readonly #droppedTempTables = new Set<string>();
  #runner: TransactionRunner | null = null;
  #isRunning = false;
  #consecutiveFailures = 0;

  constructor(member: SqliteMember, lock: WriteLock) {
    this.#member = member;
    this.#lock = lock;
  }

  /** Queues a call. A retry of a queued call only postpones its expiry. */
  add(call: Call, run: TransactionFunction): void {
    const [key, receivedMs] = [callKey(call.id), performance.now()];
    const queued = this.#queuedCalls.get(key);
    if (queued !== undefined) queued.receivedMs = receivedMs;
    else this.#queuedCalls.set(key, { call, run, receivedMs });
    if (this.#isRunning) return;
    this.#isRunning = true;
    // Wait for the next event loop iteration, so that concurrent calls share a batch.
    setImmediate(() => void this.#drainQueue());
  }

  /** Drops all queued calls. Their callers retransmit them. */
  clear(): void {
    this.#queuedCalls.clear();
  }

  dropAbandonedCalls(nowMs: number): void {
    for (const [key, { receivedMs }] of this.#queuedCalls)
      if (nowMs - receivedMs > CALL_EXPIRY_MS) this.#queuedCalls.delete(key);
  }

  async #drainQueue(): Promise<void> {
    const member = this.#member;
    while (this.#queuedCalls.size > 0 && !member.closeSignal.aborted) {
      const machine = member.writableMachine;
      const isReady = machine !== null && machine.unconvertedDatabase === null;
      const hasProgressed =
        isReady && (await this.#lock.withLock(member.closeSignal, () => this.#runBatch(machine)).catch(() => false));
      if (!hasProgressed) await sleep(RETRY_MS);
    }
    this.#isRunning = false;
  }

  /**
   * Executes and proposes one batch. Returns false after an error. Calls without an outcome stay queued, and the dedup
   * table keeps them from running twice.
   */
  async #runBatch(machine: SqliteMachine): Promise<boolean> {
    const member = this.#member;
    const { shadow } = machine;
    try {
      if (!member.isLeader) await member.host.readLinearizably(() => undefined);
      while (!shadow.isUpToDate && member.writableMachine === machine) await shadow.catchUp();
      if (member.writableMachine !== machine) return true;
      const batch = await this.#execute(machine);
      if (batch === null) return true;
      const isApplied = await proposeBatch(member, batch, { signal: member.closeSignal });
      if (isApplied) for (const { id } of batch.outcomes) this.#queuedCalls.delete(callKey(id));
      if (isApplied && this.#runner?.isTainted === false) shadow.acceptChanges();
      else shadow.disconnect();
      this.#consecutiveFailures = 0;
      return true;
    } catch (error) {
      if (!(error instanceof OperationError) && machine.isUsable && !member.closeSignal.aborted) {
        shadow.markUnverified();
        this.#onFailure(error);
      }
      shadow.disconnect();
      return false;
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
    if (this.#consecutiveFailures % MAX_FAILURES === 0 && member.isLeader)
      member.host.transferLeadership().catch(() => undefined);
  }

  /** Runs the queued calls, and returns their batch, or null if there is nothing to propose. */
  async #execute(machine: SqliteMachine): Promise<Batch | null> {
    const { shadow, replica, batches } = machine;
    const baseSequence = batches.sequence;
    const database = shadow.connect();
    const runner =
      this.#runner?.database === database ? this.#runner : new TransactionRunner(database, this.#droppedTempTables);
    this.#runner = runner;
    const outcomes = await this.#runCalls(runner, batches.dedupTable);
    const lastOutcome = outcomes.at(-1);
    if (lastOutcome === undefined) return null;
    const noChanges: PageChanges = {
      pageNumbers: [],
      pageCount: replica.pageCount,
      read: (pageNumber) => replica.readPage(pageNumber),
    };
    const failSingleCall = (outcome: Outcome): Batch => {
      runner.isTainted = true;
      return { machine, baseSequence, changes: noChanges, outcomes: [outcome] };
    };
    if (runner.hasStorageError) {
      shadow.markUnverified();
      // If `catchUp` repairs any pages, the shadow was damaged, so the calls stay queued and run again.
      return (await shadow.catchUp()) > 0 ? null : failSingleCall(lastOutcome);
    }
    const changedBytes = shadow.collectChanges().pageNumbers.length * replica.pageSize;
    // A transaction this large exhausts the batch's time budget, so it must be the last in the batch.
    if (changedBytes > MAX_CHANGED_BYTES) return failSingleCall(tooLargeOutcome(lastOutcome.id, changedBytes));
    if (changedBytes > 0) runner.storeSequence(baseSequence + 1);
    return { machine, baseSequence, changes: shadow.collectChanges(), outcomes };
  }

  async #runCalls(runner: TransactionRunner, dedupTable: SessionTable): Promise<Outcome[]> {
    const batchDedupTable = cloneDedupTable(dedupTable);
    const deadlineMs = performance.now() + BATCH_BUDGET_MS;
    const outcomes: Outcome[] = [];
    let resultBytes = 0;
    for (const [key, { call, run }] of this.#queuedCalls) {
      if (!batchDedupTable.admit(call.id)) {
        this.#queuedCalls.delete(key);
        continue;
      }
      const outcomeOrPromise = runner.run(call, run);
      const outcome = outcomeOrPromise instanceof Promise ? await outcomeOrPromise : outcomeOrPromise;
      outcomes.push(outcome);
      resultBytes += outcome.value.length;
      if (
        runner.isTainted ||
        runner.hasStorageError ||
        resultBytes > MAX_BATCH_RESULT_BYTES ||
        performance.now() > deadlineMs
      )
        break;
    }
    return outcomes;
  }
}

function cloneDedupTable(table: SessionTable): SessionTable {
  const [writer, clone] = [new ByteWriter(), new SessionTable()];
  table.save(writer);
  clone.load(new ByteReader(writer.finish()));
  return clone;
}

function tooLargeOutcome(id: CallId, bytes: number): Outcome {
  const problem = `The transaction changes ${bytes} bytes of pages, and at most 256 MiB are allowed. Nothing was changed`;
  return {
    id,
    threw: true,
    value: encodeValue({
      code: 'TransactionTooLarge',
      message: `${problem}. Split the transaction, or use a migration.`,
    }),
  };
}

function callKey({ member, boot, sequence }: CallId): string {
  return `${member}/${boot}/${sequence}`;
}
