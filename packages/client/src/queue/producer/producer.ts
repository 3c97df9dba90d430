/** Writes the transactions that store new jobs. Q1, Q5 and Q7 are invariants in SPEC.md. */

import { type RecipeContext, retryUntilAnswered } from '../../recipes/shared/context.ts';
import { type Condition, get, key, keyBytes, type Operation, put, type Step } from '../../store/operations.ts';
import type { Entry, Transaction } from '../../store/types.ts';
import { ClientError } from '../../support/error.ts';
import { createCallScope } from '../call-scope.ts';
import { OUTCOME_UNKNOWN_ADVICE, SMALL_PAYLOAD_BYTES } from '../layout/entries.ts';
import { type QueuedJob, storeJobs } from '../layout/new-jobs.ts';
import { parseDueMs, type SortKeyGenerator } from '../layout/sort-keys.ts';
import { isEmpty, packOperations, when } from '../layout/transactions.ts';
import { migrateOldJobs } from '../migrations/old-jobs.ts';
import { OldKeys } from '../migrations/old-keys.ts';
import {
  deleteIfUnchanged,
  ID_LIFETIME_MS,
  isExpiredId,
  listIdHolders,
  readIdHolders,
  sweepIdsSometimes,
} from './id-expiry.ts';
import { SharedLease } from './shared-lease.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** Upper bound on what a worker's transaction needs for a dead letter with a short error, besides the value. */
const DEAD_LETTER_RESERVE = ' '.repeat(2_000);

export interface AddRequest extends QueuedJob {
  /**
   * The dedup key, if the caller supplied an id. The value stored under it is the job's sort key, which identifies the
   * `add` call that wrote it.
   */
  readonly idKey: string | null;
}

/** Removes the waiting jobs that a new job replaces. The conditions are checked instead of the dedup key. */
export interface Replacement {
  readonly conditions: readonly Condition[];
  readonly operations: readonly Operation[];
}

export class Producer {
  readonly #context: RecipeContext;
  readonly #sortKeys: SortKeyGenerator;
  /** The lease for the dedup keys of caller-supplied ids, which are kept for a day. */
  readonly #idLease: SharedLease;
  /** The lease for marker keys, which tell a retry that its batch has already committed. */
  readonly #markerLease: SharedLease;
  /** The jobs that were added to each attempt of `transact`. */
  readonly #jobsByTransaction = new WeakMap<Transaction, QueuedJob[]>();

  constructor(context: RecipeContext, sortKeys: SortKeyGenerator) {
    this.#context = context;
    this.#sortKeys = sortKeys;
    this.#idLease = new SharedLease(context, ID_LIFETIME_MS, HOUR_MS);
    this.#markerLease = new SharedLease(context, 10 * MINUTE_MS, MINUTE_MS);
  }

  /** Resolves with false if the id is a duplicate. */
  async addInTransaction(
    transaction: Transaction,
    { idKey, ...job }: AddRequest,
    signal: AbortSignal,
  ): Promise<boolean> {
    const jobs = this.#jobsByTransaction.get(transaction) ?? [];
    this.#jobsByTransaction.set(transaction, jobs);
    if (idKey !== null && (await this.#isIdTaken(transaction, idKey, job, signal))) return false;
    sweepIdsSometimes(this.#context, job.keys, idKey);
    const lease = idKey === null ? undefined : await this.#idLease.get(signal);
    if (!jobs.some(({ key, keys }) => key !== undefined && keys.name === job.keys.name))
      await this.#migrate([job], signal);
    if (idKey !== null) {
      // A concurrent add in the same transaction may have added this id meanwhile.
      if (jobs.some(({ id, keys }) => id === job.id && keys.name === job.keys.name)) return false;
      transaction.include({
        ...(put(idKey, job.sortKey, { lease }) as Step),
        onLeaseLost: () => this.#idLease.invalidate(),
      } as Step);
    }
    jobs.push(job);
    transaction.include(this.#buildStep(jobs));
    return true;
  }

  /** Only the dedup key becomes a condition of the transaction. That suffices, because every other add writes it. */
  async #isIdTaken(transaction: Transaction, idKey: string, job: QueuedJob, signal: AbortSignal): Promise<boolean> {
    const [idEntry, { taken }] = await Promise.all([
      transaction.get(idKey),
      readIdHolders(this.#context, signal, [job]),
    ]);
    return taken.length > 0 || (idEntry !== null && !isExpiredId(idEntry, this.#context.clock));
  }

  /**
   * Builds a single step that stores all jobs added to the transaction so far, because a transaction may write a
   * group's keys only once. Each call to `addInTransaction` replaces the previous step.
   */
  #buildStep(jobs: readonly QueuedJob[]): Step {
    const { keys, sortKey } = jobs[0] as QueuedJob;
    const sortKeys = this.#sortKeys;
    const assignSortKey = (job: QueuedJob): QueuedJob => this.#assignCommitSortKey(job);
    return {
      operation: true,
      type: 'txn',
      key: keyBytes(`${keys.requestDedup}${sortKey}`),
      when: [],
      // A getter, so that the operations are built only once, at commit time.
      get success() {
        const ordered = jobs.toSorted((a, b) => (a.sortKey < b.sortKey ? -1 : 1)).map(assignSortKey);
        return packOperations(storeJobs(sortKeys, ordered));
      },
      failure: [],
    };
  }

  /**
   * Gives a grouped job a new sort key at commit time. This preserves causal order: if this transaction has read
   * another transaction's writes, its jobs sort after that transaction's jobs (Q5 in SPEC.md).
   */
  #assignCommitSortKey(job: QueuedJob): QueuedJob {
    const dueMs = parseDueMs(job.sortKey);
    if (job.key === undefined || dueMs > this.#context.clock.wallMs()) return job;
    // Keep the job delayed even if its delay has passed by the local clock. The workers' clocks decide when it is due
    // (Q7).
    return { ...job, sortKey: this.#sortKeys.create(dueMs > 0 ? 1 : 0) };
  }

  /**
   * Resolves with null if all jobs were added. Otherwise no job was added, and the result holds the dedup keys of
   * the ids that are taken. Retries are idempotent, because a marker key shows whether this transaction already committed (Q1).
   */
  async commit(
    batch: readonly AddRequest[],
    signal: AbortSignal,
    replacement?: Replacement,
  ): Promise<ReadonlySet<string> | null> {
    for (const { keys, idKey } of batch) sweepIdsSometimes(this.#context, keys, idKey);
    let mayHaveBeenAdded = false;
    const recordAndRethrow = (error: unknown): never => {
      mayHaveBeenAdded ||= error instanceof ClientError && error.outcome === 'unknown';
      throw error;
    };
    try {
      return await this.#commitWithRetries(batch, signal, recordAndRethrow, replacement);
    } catch (error) {
      // If an earlier attempt had an unknown outcome, a definite rejection of the retry does not prove that nothing was
      // added.
      if (!mayHaveBeenAdded || !(error instanceof ClientError) || error.outcome === 'unknown') throw error;
      const text = `An attempt got no response, and its retry failed with ${error.code}. ${OUTCOME_UNKNOWN_ADVICE}`;
      throw new ClientError(error.code, 'unknown', text, { cause: error });
    }
  }

  /** `recordAndRethrow` is called with the error of each failed attempt. */
  async #commitWithRetries(
    batch: readonly AddRequest[],
    signal: AbortSignal,
    recordAndRethrow: (error: unknown) => never,
    replacement?: Replacement,
  ): Promise<ReadonlySet<string> | null> {
    const [first] = batch as readonly [AddRequest];
    // A dedup key cannot serve as the marker, because `cancel` or `discard` may delete it before a delayed attempt arrives.
    const markerKey = `${first.keys.requestDedup}${this.#sortKeys.nextSuffix()}`;
    const jobsWithIds = replacement === undefined ? batch.filter(({ idKey }) => idKey !== null) : [];
    const guardKeys = [...new Set([markerKey, ...jobsWithIds.flatMap(({ idKey }) => idKey ?? [])])];
    const conditions = [
      ...guardKeys.map((name) => key(name).isAbsent()),
      ...jobsWithIds.flatMap(listIdHolders).map(isEmpty),
      ...(replacement?.conditions ?? []),
    ];
    // A job must not overtake those of its group that are still in an old layout (Q5).
    const groups = Map.groupBy(batch, ({ keys, key }) => key && `${keys.root}${key}`).values();
    let guards = [...groups].flatMap(([job]) => (job?.key ? new OldKeys(job.keys).hasNoBacklog(job.key) : []));
    for (;;) {
      const operations = [...storeJobs(this.#sortKeys, batch), ...(replacement?.operations ?? [])];
      // This branch never runs. It makes the members reject a job that they would not accept as a dead letter.
      if (batch.some(({ json }) => json.length >= SMALL_PAYLOAD_BYTES))
        operations.push(when([], [], [put(`${markerKey}/`, DEAD_LETTER_RESERVE)]));
      if (batch.some(({ idKey }) => idKey !== null)) {
        const lease = await this.#idLease.get(signal);
        for (const { idKey, sortKey } of batch) if (idKey !== null) operations.push(put(idKey, sortKey, { lease }));
      }
      operations.push(put(markerKey, first.sortKey, { lease: await this.#markerLease.get(signal) }));
      // Keep the last operation, which is a put, at the top level. etcd checks its quota only if a transaction has a
      // top-level put.
      const success = [...packOperations(operations.slice(0, -1)), ...operations.slice(-1)];
      const allConditions = [...conditions, ...guards];
      try {
        const { succeeded, read } = await retryUntilAnswered(this.#context, signal, (limits) =>
          this.#context.store
            .txn(
              allConditions,
              success,
              guardKeys.map((name) => get(name)),
              limits,
            )
            .catch(recordAndRethrow),
        );
        if (succeeded || read[0]?.entries[0]?.text === first.sortKey) return null;
        const idEntries = read.flatMap(({ entries }) => entries);
        const duplicateIdKeys = await this.#findDuplicates(jobsWithIds, idEntries, signal);
        if (duplicateIdKeys === null) continue;
        if (duplicateIdKeys.size > 0) return duplicateIdKeys;
        if (replacement !== undefined && guards.length === 0) return duplicateIdKeys;
        await this.#migrate(batch, signal);
        guards = [];
      } catch (error) {
        if (!(error instanceof ClientError && error.code === 'LeaseLost')) throw error;
        this.#idLease.invalidate();
        this.#markerLease.invalidate();
      }
    }
  }

  /** Resolves with the dedup keys of the ids that are taken, or with null if it has deleted keys that had expired. */
  async #findDuplicates(
    jobs: readonly AddRequest[],
    idEntries: readonly Entry[],
    signal: AbortSignal,
  ): Promise<ReadonlySet<string> | null> {
    const context = this.#context;
    const { taken, expired } =
      idEntries.length > 0
        ? { taken: null, expired: idEntries.filter((entry) => isExpiredId(entry, context.clock)) }
        : await readIdHolders(context, signal, jobs);
    if (expired.length === 0)
      return new Set(taken?.flatMap(({ idKey }) => idKey ?? []) ?? idEntries.map(({ key }) => key));
    await retryUntilAnswered(context, signal, (limits) => deleteIfUnchanged(context.store, expired, limits));
    return null;
  }

  /** Migrates the queues of those jobs that have a group. */
  async #migrate(jobs: readonly QueuedJob[], signal: AbortSignal): Promise<void> {
    const queues = new Map(jobs.filter((job) => job.key !== undefined).map(({ keys }) => [keys.name, keys]));
    for (const keys of queues.values()) {
      const scope = createCallScope({ context: this.#context, keys, sortKeys: this.#sortKeys }, { signal });
      await retryUntilAnswered(this.#context, signal, () => migrateOldJobs(scope));
    }
  }
}
