/**
 * Adds jobs to a queue. Concurrent `add` calls are batched into one transaction. Jobs with the same `key` form a group,
 * whose order is preserved. Layout probes are reads that decide whether a job must be stored in the key layout of an
 * older release. Q1, Q5 and Q7 are invariants in SPEC.md.
 */

import { type RecipeContext, retryUntilAnswered, unlessAborted } from '../recipes/shared/context.ts';
import { type Condition, get, key, keyBytes, type Operation, put, type Step } from '../store/operations.ts';
import type { Transaction } from '../store/types.ts';
import { ClientError, type ErrorCode } from '../support/error.ts';
import { LinkedController } from '../support/linked-controller.ts';
import { OUTCOME_UNKNOWN_ADVICE } from './entries.ts';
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
import { MAX_BATCH_BYTES, packOperations } from './transactions.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** Errors that one job can cause, but that fail the whole batch. */
const SINGLE_JOB_ERRORS: readonly ErrorCode[] = ['TooLarge', 'PermissionDenied', 'Misused'];
const MAX_BATCHES_IN_FLIGHT = 2;
const MAX_BATCH_JOBS = 250;
const MAX_SCANNED_ADDS = 1_000;
/** Half of a transaction's limit of 128 operations. The other half is reserved for nested operations. */
const MAX_BATCH_CONDITIONS = 64;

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

interface PendingAdd {
  readonly job: AddRequest;
  /** Tells the batch that this caller has stopped waiting. It is null until the job is sent. */
  onAbandoned: (() => void) | null;
  isAbandoned: boolean;
  readonly resolve: (isNew: boolean) => void;
  readonly reject: (error: unknown) => void;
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
  #pending: PendingAdd[] = [];
  readonly #inFlight = new Set<readonly PendingAdd[]>();
  readonly #addsByTransaction = new WeakMap<Transaction, TransactionAdds>();

  constructor(context: RecipeContext, sortKeys: SortKeyGenerator) {
    this.#context = context;
    this.#sortKeys = sortKeys;
    this.#idLease = new SharedLease(context, 25 * HOUR_MS, HOUR_MS);
    this.#markerLease = new SharedLease(context, 10 * MINUTE_MS, MINUTE_MS);
  }

  /** Resolves with false if the id is a duplicate. Rejects when `signal` is aborted. */
  async add(job: AddRequest, signal: AbortSignal): Promise<boolean> {
    const { promise, resolve, reject } = Promise.withResolvers<boolean>();
    const pending: PendingAdd = { job, onAbandoned: null, isAbandoned: false, resolve, reject };
    // All `add` calls in the same tick form one batch.
    if (this.#pending.length === 0) void Promise.resolve().then(() => this.#sendAll());
    this.#pending.push(pending);
    try {
      return await unlessAborted(promise, signal);
    } catch (error) {
      this.#pending = this.#pending.filter((other) => other !== pending);
      pending.isAbandoned = true;
      pending.onAbandoned?.();
      if (!(error instanceof ClientError) || error.code !== 'Closed' || pending.onAbandoned === null) throw error;
      throw new ClientError('Closed', 'unknown', `The store was closed. ${OUTCOME_UNKNOWN_ADVICE}`, { cause: error });
    }
  }

  /** Like `add`, as part of a transaction. */
  async addInTransaction(
    transaction: Transaction,
    { idKey, ...job }: AddRequest,
    signal: AbortSignal,
  ): Promise<boolean> {
    const adds = this.#addsByTransaction.get(transaction) ?? { jobs: [], probedNames: new Set(), probeHits: new Set() };
    this.#addsByTransaction.set(transaction, adds);
    if (idKey !== null && (await transaction.get(idKey)) !== null) return false;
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
   * Stores the job together with the replacement's operations. Resolves with false if the replacement's conditions
   * fail.
   */
  async replace(job: AddRequest, replacement: Replacement, signal: AbortSignal): Promise<boolean> {
    return (await this.#commit([job], signal, replacement)) === null;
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

  #sendAll(): void {
    while (this.#pending.length > 0 && this.#inFlight.size < MAX_BATCHES_IN_FLIGHT) {
      const batch = this.#takeBatch();
      if (batch.length === 0) return;
      this.#inFlight.add(batch);
      void this.#send(batch).then(() => {
        this.#inFlight.delete(batch);
        this.#sendAll();
      });
    }
  }

  /**
   * Takes the next batch. A job that must wait for an earlier job stays pending, and the jobs behind it fill the batch.
   */
  #takeBatch(): readonly PendingAdd[] {
    // A job is never sent ahead of an earlier job of its group (Q5). It also waits until earlier jobs with the same id
    // have committed.
    const blockedKeys = new Set([...this.#inFlight].flat().flatMap(({ job }) => [job.idKey, groupKey(job)]));
    const conditionKeys = new Set<string | null>([null]);
    const batch = new Set<PendingAdd>();
    let bytes = 0;
    for (const pending of this.#pending.slice(0, MAX_SCANNED_ADDS)) {
      const { job } = pending;
      const group = groupKey(job);
      const isBlocked = [job.idKey, group].some((name) => name !== null && blockedKeys.has(name));
      blockedKeys.add(job.idKey);
      if (isBlocked) {
        blockedKeys.add(group);
        continue;
      }
      conditionKeys.add(job.keys.root).add(job.idKey).add(group);
      bytes += job.json.length + 4 * (job.id.length + (job.key?.length ?? 0) + job.keys.root.length);
      const isFull =
        batch.size === MAX_BATCH_JOBS || conditionKeys.size > MAX_BATCH_CONDITIONS || bytes > MAX_BATCH_BYTES;
      if (isFull && batch.size > 0) break;
      batch.add(pending);
    }
    const scannedAdds = this.#pending.splice(0, MAX_SCANNED_ADDS);
    this.#pending.unshift(...scannedAdds.filter((pending) => !batch.has(pending)));
    return [...batch];
  }

  async #send(adds: readonly PendingAdd[]): Promise<void> {
    const batch = adds.filter(({ isAbandoned }) => !isAbandoned);
    if (batch.length === 0) return;
    // Stop retrying when the last caller stops waiting. Otherwise, after an outage, the retries would store jobs that
    // the program has since added again.
    const retryController = new LinkedController(this.#context.closeSignal);
    let waitingCallers = batch.length;
    const onAbandoned = (): void => {
      if (--waitingCallers === 0) retryController.abort();
    };
    for (const pending of batch) pending.onAbandoned = onAbandoned;
    try {
      const duplicateIdKeys = await this.#commit(
        batch.map(({ job }) => job),
        retryController.signal,
      );
      const isDuplicate = ({ job }: PendingAdd): boolean =>
        job.idKey !== null && duplicateIdKeys?.has(job.idKey) === true;
      for (const pending of batch)
        if (duplicateIdKeys === null || isDuplicate(pending)) pending.resolve(duplicateIdKeys === null);
      if (duplicateIdKeys !== null) await this.#send(batch.filter((pending) => !isDuplicate(pending)));
    } catch (error) {
      if (error instanceof ClientError && SINGLE_JOB_ERRORS.includes(error.code) && batch.length > 1) {
        // Bisect the batch to isolate the offending job. Send the halves in sequence, to keep the order within groups.
        await this.#send(batch.slice(0, batch.length >> 1));
        await this.#send(batch.slice(batch.length >> 1));
      } else for (const { reject } of batch) reject(error);
    } finally {
      retryController.release();
    }
  }

  /**
   * Resolves with null if all jobs were added. Otherwise no job was added, and the result holds the dedup keys that
   * already exist. Retries are idempotent, because a marker key shows whether this transaction already committed (Q1).
   */
  async #commit(
    batch: readonly AddRequest[],
    signal: AbortSignal,
    replacement?: Replacement,
  ): Promise<ReadonlySet<string> | null> {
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
        const duplicateIdKeys = new Set(read.flatMap(({ entries }) => entries.map((entry) => entry.key)));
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

export function groupKey({ keys, key: name }: QueuedJob): string | null {
  return name === undefined ? null : `${keys.backlog}${name}`;
}
