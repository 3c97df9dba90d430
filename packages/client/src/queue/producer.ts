/**
 * Writes the transactions that store new jobs. Layout probes are reads that decide whether a job must be stored in the
 * key layout of an older release. Q1, Q5 and Q7 are invariants in SPEC.md.
 */

import { type RecipeContext, retryUntilAnswered } from '../recipes/shared/context.ts';
import { type Condition, get, key, keyBytes, type Operation, put, type Step } from '../store/operations.ts';
import type { Transaction } from '../store/types.ts';
import { ClientError } from '../support/error.ts';
import { OUTCOME_UNKNOWN_ADVICE, SMALL_PAYLOAD_BYTES } from './entries.ts';
import { deleteIfUnchanged, ID_LIFETIME_MS, isExpiredId, sweepIdsSometimes } from './id-expiry.ts';
import {
  layoutConditions,
  layoutProbes,
  type ProbeHits,
  type QueuedJob,
  runLayoutProbes,
  storeJobs,
} from './new-jobs.ts';
import { SharedLease } from './shared-lease.ts';
import { parseDueMs, type SortKeyGenerator } from './sort-keys.ts';
import { packOperations, when } from './transactions.ts';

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

/** The jobs that were added to one attempt of `transact`. */
interface TransactionAdds {
  readonly jobs: QueuedJob[];
  /** The names of the layout probes that have run. */
  readonly probedNames: Set<string>;
  /** The names of the layout probes that found a key. */
  readonly probeHits: Set<string>;
}

export class Producer {
  readonly #context: RecipeContext;
  readonly #sortKeys: SortKeyGenerator;
  /** The lease for the dedup keys of caller-supplied ids, which are kept for a day. */
  readonly #idLease: SharedLease;
  /** The lease for marker keys, which tell a retry that its batch has already committed. */
  readonly #markerLease: SharedLease;
  readonly #addsByTransaction = new WeakMap<Transaction, TransactionAdds>();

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
    const adds = this.#addsByTransaction.get(transaction) ?? { jobs: [], probedNames: new Set(), probeHits: new Set() };
    this.#addsByTransaction.set(transaction, adds);
    const idEntry = idKey === null ? null : await transaction.get(idKey);
    if (idEntry !== null && !isExpiredId(idEntry, this.#context.clock)) return false;
    sweepIdsSometimes(this.#context, job.keys, idKey);
    const lease = idKey === null ? undefined : await this.#idLease.get(signal);
    const probes = layoutProbes(job).map(([name]) => name);
    if (!probes.every((name) => adds.probedNames.has(name))) {
      for (const name of await this.#runLayoutProbes([job], signal)) adds.probeHits.add(name);
      for (const name of probes) adds.probedNames.add(name);
    }
    if (idKey !== null) {
      // A concurrent add in the same transaction may have added this id meanwhile.
      if (adds.jobs.some(({ id, keys }) => id === job.id && keys.name === job.keys.name)) return false;
      transaction.include({
        ...(put(idKey, job.sortKey, { lease }) as Step),
        onLeaseLost: () => this.#idLease.invalidate(),
      } as Step);
    }
    adds.jobs.push(job);
    transaction.include(this.#buildStep(adds));
    return true;
  }

  /**
   * Builds a single step that stores all jobs added to the transaction so far, because a transaction may write a
   * group's keys only once. Each call to `addInTransaction` replaces the previous step.
   */
  #buildStep({ jobs, probeHits }: TransactionAdds): Step {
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
        return packOperations(storeJobs(sortKeys, ordered, probeHits));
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
   * Resolves with null if all jobs were added. Otherwise no job was added, and the result holds the dedup keys that
   * already exist. Retries are idempotent, because a marker key shows whether this transaction already committed (Q1).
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
    const soleIdKey = batch.length === 1 && replacement === undefined ? first.idKey : null;
    const markerKey = soleIdKey ?? `${first.keys.requestDedup}${this.#sortKeys.nextSuffix()}`;
    const guardKeys = [
      ...new Set([markerKey, ...(replacement === undefined ? batch.flatMap(({ idKey }) => idKey ?? []) : [])]),
    ];
    const conditions = [...guardKeys.map((name) => key(name).isAbsent()), ...(replacement?.conditions ?? [])];
    let probeHits: ProbeHits = new Set();
    for (;;) {
      const operations = [...storeJobs(this.#sortKeys, batch, probeHits), ...(replacement?.operations ?? [])];
      // This branch never runs. It makes the members reject a job that they would not accept as a dead letter.
      if (batch.some(({ json }) => json.length >= SMALL_PAYLOAD_BYTES))
        operations.push(when([], [], [put(`${markerKey}/`, DEAD_LETTER_RESERVE)]));
      if (batch.some(({ idKey }) => idKey !== null)) {
        const lease = await this.#idLease.get(signal);
        for (const { idKey, sortKey } of batch) if (idKey !== null) operations.push(put(idKey, sortKey, { lease }));
      }
      if (soleIdKey === null)
        operations.push(put(markerKey, first.sortKey, { lease: await this.#markerLease.get(signal) }));
      // Keep the last operation, which is a put, at the top level. etcd checks its quota only if a transaction has a
      // top-level put.
      const success = [...packOperations(operations.slice(0, -1)), ...operations.slice(-1)];
      const allConditions = [...conditions, ...layoutConditions(batch, probeHits)];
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
        const expiredIds = idEntries.filter((entry) => isExpiredId(entry, this.#context.clock));
        if (expiredIds.length > 0) {
          await retryUntilAnswered(this.#context, signal, (limits) =>
            deleteIfUnchanged(this.#context.store, expiredIds, limits),
          );
          continue;
        }
        const duplicateIdKeys = new Set(idEntries.map((entry) => entry.key));
        if (duplicateIdKeys.size > 0) return duplicateIdKeys;
        const previousHits = probeHits;
        probeHits = new Set([...previousHits, ...(await this.#runLayoutProbes(batch, signal))]);
        if (replacement !== undefined && probeHits.size === previousHits.size) return duplicateIdKeys;
      } catch (error) {
        if (!(error instanceof ClientError && error.code === 'LeaseLost')) throw error;
        this.#idLease.invalidate();
        this.#markerLease.invalidate();
      }
    }
  }

  #runLayoutProbes(jobs: readonly QueuedJob[], signal: AbortSignal): Promise<ProbeHits> {
    return retryUntilAnswered(this.#context, signal, () => runLayoutProbes(this.#context.store, jobs, { signal }));
  }
}
