/**
 * The line in which all adds of one store wait. Concurrent adds share a transaction. No add is sent before the earlier
 * ones of its group or id have ended (Q5 in SPEC.md).
 */
import { getRoundTrips, type RecipeContext } from '../../recipes/shared/context.ts';
import type { Transaction } from '../../store/types.ts';
import { abortError, unlessAborted, withDeadline } from '../../support/deadline.ts';
import { ClientError, type ErrorCode } from '../../support/error.ts';
import { LinkedController } from '../../support/linked-controller.ts';
import { assertInvariant } from '../invariant.ts';
import { OUTCOME_UNKNOWN_ADVICE } from '../layout/entries.ts';
import { QueueKeys } from '../layout/keys.ts';
import type { SortKeyGenerator } from '../layout/sort-keys.ts';
import { MAX_BATCH_BYTES } from '../layout/transactions.ts';
import { getMigrationProgressMs } from '../old-formats/old-jobs.ts';
import { type AddRequest, Producer } from './producer.ts';
import { replaceJobs } from './replacements.ts';

const DEFAULT_TIMEOUT_MS = 5_000;
/** On a slow link, the default timeout grows to this many round trips. An add with `replace` needs the most. */
const TIMEOUT_ROUND_TRIPS = 10;
const MAX_DEFAULT_TIMEOUT_MS = 30_000;
/** Errors that one job can cause, but that fail the whole batch. */
const SINGLE_JOB_ERRORS: readonly ErrorCode[] = ['TooLarge', 'PermissionDenied', 'Misused'];
const MAX_BATCHES_IN_FLIGHT = 2;
const MAX_BATCH_JOBS = 250;
const MAX_SCANNED_ADDS = 1_000;
/** Half of a transaction's limit of 128 operations. The other half is reserved for nested operations. */
const MAX_BATCH_CONDITIONS = 64;
/** The limit of those conditions together with the nested ones of one unit, which has two for each id (`add-units.ts`). */
const MAX_PATH_CONDITIONS = 84;
/** A batch of replacements takes several requests. It holds no other adds, and only jobs of one queue. */
const MAX_REPLACEMENTS_IN_FLIGHT = 16;
const MAX_BATCH_REPLACEMENTS = 20;

export interface AddCall {
  readonly replace: boolean;
  readonly transaction: Transaction | undefined;
  readonly signal: AbortSignal | undefined;
  /** The default does not run out while the add waits behind others that the store accepts. */
  readonly timeoutMs: number | undefined;
  /** Shared by the adds of one `addAll`. The first failure aborts it before anything else is sent. */
  readonly bulk: AbortController | undefined;
}

interface PendingAdd extends PromiseWithResolvers<boolean> {
  job: AddRequest;
  readonly call: AddCall;
  readonly groupKey: string | null;
  /** The keys of its id and its group, if it has them. */
  readonly orderKeys: readonly string[];
  /** Aborted once the caller has stopped waiting. */
  readonly controller: LinkedController;
  sentAtMs: number | null;
  /** Tells the batch that this caller has stopped waiting. */
  onAbandoned: (() => void) | null;
}

export class AddBatcher {
  readonly #context: RecipeContext;
  readonly #sortKeys: SortKeyGenerator;
  readonly #producer: Producer;
  readonly #waiting = new Set<PendingAdd>();
  /** The last unfinished add of each id and group. */
  readonly #lastAdds = new Map<string, PendingAdd>();
  readonly #keysInFlight = new Set<string>();
  readonly #inFlight = { batches: 0, replacements: 0 };
  #isSendScheduled = false;
  #lastCommitMs = Number.NEGATIVE_INFINITY;

  constructor(context: RecipeContext, sortKeys: SortKeyGenerator) {
    this.#context = context;
    this.#sortKeys = sortKeys;
    this.#producer = new Producer(context, sortKeys);
  }

  /** For `queue.ts`, which loads the key layout on demand. */
  createKeys(name: string): QueueKeys {
    return new QueueKeys(name);
  }

  /** Resolves with false if the id is a duplicate, or if a waiting job was replaced. */
  async add(job: AddRequest, call: AddCall): Promise<boolean> {
    const groupKey = job.key === undefined ? null : `${job.keys.backlog}${job.key}`;
    const orderKeys = [job.idKey, groupKey].filter((key) => key !== null);
    const earlierAdds = orderKeys.map((key) => this.#lastAdds.get(key));
    if (call.transaction !== undefined) return this.#addInTransaction(call.transaction, job, call, earlierAdds);
    const [last] = earlierAdds;
    if (last?.groupKey === groupKey && mayCoalesce(last, call) && earlierAdds.every((other) => other === last)) {
      last.job = job;
      return last.promise.then(() => false);
    }
    const controller = new LinkedController(this.#context.closeSignal, call.signal, call.bulk?.signal);
    const { signal } = controller;
    if (signal.aborted) throw abortError(signal);
    const add: PendingAdd = {
      ...Promise.withResolvers<boolean>(),
      job,
      call,
      groupKey,
      orderKeys,
      controller,
      sentAtMs: null,
      onAbandoned: null,
    };
    signal.onabort = () => this.#abandon(add);
    this.#waiting.add(add);
    for (const key of orderKeys) this.#lastAdds.set(key, add);
    void this.#enforceTimeout(add);
    this.#scheduleSend();
    try {
      return await add.promise;
    } finally {
      for (const key of orderKeys) if (this.#lastAdds.get(key) === add) this.#lastAdds.delete(key);
      signal.onabort = null;
      controller.release();
      controller.abort(null);
    }
  }

  #addInTransaction(
    transaction: Transaction,
    job: AddRequest,
    { signal, timeoutMs = DEFAULT_TIMEOUT_MS }: AddCall,
    earlierAdds: readonly (PendingAdd | undefined)[],
  ): Promise<boolean> {
    const createTimeoutError = () =>
      new ClientError('Timeout', 'notApplied', `No member responded within ${timeoutMs} ms. Nothing was added.`);
    return withDeadline(this.#context, { signal, timeoutMs, createTimeoutError }, async (deadline) => {
      await unlessAborted(Promise.allSettled(earlierAdds.flatMap((add) => add?.promise ?? [])), deadline);
      return this.#producer.addInTransaction(transaction, job, deadline);
    });
  }

  async #enforceTimeout(add: PendingAdd): Promise<void> {
    const { clock } = this.#context;
    const { call, controller } = add;
    const calledAtMs = clock.monotonicMs();
    const progressMs = (): number =>
      Math.max(
        calledAtMs,
        getMigrationProgressMs(this.#sortKeys),
        Math.min(add.sentAtMs ?? Number.POSITIVE_INFINITY, this.#lastCommitMs),
      );
    let remainingMs = call.timeoutMs ?? DEFAULT_TIMEOUT_MS;
    do {
      await clock.sleep(remainingMs, controller.signal);
      if (controller.signal.aborted) return;
      const neededMs = Math.min(MAX_DEFAULT_TIMEOUT_MS, TIMEOUT_ROUND_TRIPS * getRoundTrips(this.#context).timeoutMs);
      remainingMs = progressMs() + Math.max(DEFAULT_TIMEOUT_MS, neededMs) - clock.monotonicMs();
    } while (call.timeoutMs === undefined && remainingMs > 0);
    const waitedMs = call.timeoutMs ?? Math.round(clock.monotonicMs() - calledAtMs);
    const message = `No member responded within ${waitedMs} ms. ${OUTCOME_UNKNOWN_ADVICE}`;
    const error = new ClientError('Timeout', 'unknown', message);
    this.#context.explainTimeout?.(error);
    controller.abort(error);
  }

  #abandon(add: PendingAdd): void {
    const error = abortError(add.controller.signal);
    const { code, outcome, message, cause } = error;
    const isAccurate = outcome === 'unknown' || (code === 'Closed' && add.sentAtMs === null);
    this.#waiting.delete(add);
    fail(add, isAccurate ? error : new ClientError(code, 'unknown', `${message} ${OUTCOME_UNKNOWN_ADVICE}`, { cause }));
    add.onAbandoned?.();
  }

  /** All adds of one tick form one batch. */
  #scheduleSend(): void {
    if (this.#isSendScheduled) return;
    this.#isSendScheduled = true;
    void Promise.resolve().then(() => {
      this.#isSendScheduled = false;
      for (let batch = this.#takeBatch(); batch.length > 0; batch = this.#takeBatch()) void this.#dispatch(batch);
    });
  }

  /** A job that must wait for an earlier job stays in the line, and the jobs behind it fill the batch. */
  #takeBatch(): readonly PendingAdd[] {
    const { batches, replacements } = this.#inFlight;
    if (batches === MAX_BATCHES_IN_FLIGHT) return [];
    const blockedKeys = new Set<string | null>();
    const isBlocked = (key: string): boolean => blockedKeys.has(key) || this.#keysInFlight.has(key);
    const conditionKeys = new Set<string | null>([null]);
    const batch: PendingAdd[] = [];
    let bytes = 0;
    const idCountsByGroup = new Map<string | null, number>();
    let maxIdCount = 0;
    let scannedCount = 0;
    for (const add of this.#waiting) {
      if (scannedCount++ === MAX_SCANNED_ADDS) break;
      const { job, call, groupKey, orderKeys } = add;
      const lacksRoom =
        !mayShareBatch(batch[0] ?? add, add) || (call.replace && replacements === MAX_REPLACEMENTS_IN_FLIGHT);
      if (lacksRoom || orderKeys.some(isBlocked)) {
        for (const key of orderKeys) blockedKeys.add(key);
        continue;
      }
      blockedKeys.add(job.idKey);
      conditionKeys.add(job.keys.root).add(job.idKey).add(groupKey);
      const idCount = (idCountsByGroup.get(groupKey) ?? 0) + Number(job.idKey !== null);
      if (groupKey !== null) idCountsByGroup.set(groupKey, idCount);
      maxIdCount = Math.max(maxIdCount, idCount);
      bytes += job.json.length + 8 * (job.id.length + (job.key?.length ?? 0) + job.keys.root.length);
      const isFull =
        batch.length === (call.replace ? MAX_BATCH_REPLACEMENTS : MAX_BATCH_JOBS) ||
        conditionKeys.size > MAX_BATCH_CONDITIONS ||
        conditionKeys.size + 2 * maxIdCount > MAX_PATH_CONDITIONS ||
        bytes > MAX_BATCH_BYTES;
      if (isFull && batch.length > 0) break;
      batch.push(add);
    }
    return batch;
  }

  async #dispatch(batch: readonly PendingAdd[]): Promise<void> {
    const kind = batch[0]?.call.replace ? 'replacements' : 'batches';
    const keys = batch.flatMap(({ orderKeys }) => orderKeys);
    assertInvariant(!keys.some((key) => this.#keysInFlight.has(key)), 'Q5: a group has one transaction in flight');
    for (const key of keys) this.#keysInFlight.add(key);
    for (const add of batch) {
      this.#waiting.delete(add);
      add.sentAtMs = this.#context.clock.monotonicMs();
    }
    this.#inFlight[kind]++;
    await this.#send(batch);
    this.#inFlight[kind]--;
    for (const key of keys) this.#keysInFlight.delete(key);
    this.#scheduleSend();
  }

  async #send(adds: readonly PendingAdd[]): Promise<void> {
    const batch = adds.filter(({ controller }) => !controller.signal.aborted);
    if (batch.length === 0) return;
    // Stop retrying when the last caller stops waiting. Otherwise, after an outage, the retries would store jobs that
    // the program has since added again.
    const retryController = new AbortController();
    let waitingCallers = batch.length;
    const onAbandoned = (): void => {
      if (--waitingCallers === 0) retryController.abort();
    };
    for (const add of batch) add.onAbandoned = onAbandoned;
    try {
      const remainingAdds = await this.#commit(batch, retryController.signal);
      this.#lastCommitMs = this.#context.clock.monotonicMs();
      await this.#send(remainingAdds);
    } catch (error) {
      if (error instanceof ClientError && SINGLE_JOB_ERRORS.includes(error.code) && batch.length > 1) {
        // Bisect the batch to isolate the offending job. Send the halves in sequence, to keep the order within groups.
        await this.#send(batch.slice(0, batch.length >> 1));
        await this.#send(batch.slice(batch.length >> 1));
      } else for (const add of batch) fail(add, explainIfTooLarge(error, add.job));
    }
  }

  /** Resolves the adds that have ended, and returns the others. */
  async #commit(batch: readonly PendingAdd[], signal: AbortSignal): Promise<readonly PendingAdd[]> {
    const [first] = batch as readonly [PendingAdd];
    const jobs = batch.map(({ job }) => job);
    if (first.call.replace) {
      const results = await replaceJobs(this.#context, this.#sortKeys, this.#producer, jobs, signal);
      for (const [index, isNew] of results.entries()) batch[index]?.resolve(isNew);
      return batch.slice(results.length);
    }
    const ended = await this.#producer.commit(jobs, signal);
    for (const { job, resolve } of batch) if (ended.has(job)) resolve(ended.get(job) === true);
    return batch.filter(({ job }) => !ended.has(job));
  }
}

function mayShareBatch(first: PendingAdd, { call, job }: PendingAdd): boolean {
  return first.call.replace ? call.replace && job.keys.name === first.job.keys.name : !call.replace;
}

/** Of a burst of replacements for one id, only the last is stored. They then share one fate, and so one deadline. */
function mayCoalesce(last: PendingAdd, next: AddCall): boolean {
  const isPlain = ({ replace, signal, timeoutMs }: AddCall): boolean => replace && (signal ?? timeoutMs) === undefined;
  const isWaiting = last.sentAtMs === null && !last.controller.signal.aborted;
  return isWaiting && isPlain(last.call) && isPlain(next) && last.call.bulk === next.bulk;
}

function fail({ reject, call }: PendingAdd, error: unknown): void {
  reject(error);
  call.bulk?.abort(error);
}

function explainIfTooLarge(error: unknown, { json }: AddRequest): unknown {
  if (!(error instanceof ClientError) || error.code !== 'TooLarge') return error;
  const size = `The job's value has ${new TextEncoder().encode(json).length} bytes as JSON, which is too large`;
  const limit = 'The limit is about 1,430,000 bytes, unless the members have another --max-request-bytes';
  const message = `${size}. ${limit}. Store the data elsewhere, and add a reference to it.`;
  return new ClientError('TooLarge', error.outcome, message, { cause: error });
}
