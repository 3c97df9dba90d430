/**
 * Runs job attempts, and decides whether each job is then removed, retried or dead-lettered. A job's `list` is the
 * stored record of the batch in which the job was claimed (claims.ts). A worker holds its jobs only as long as it holds
 * its registration key (`heldKey`).
 */

import { toJson } from '../../recipes/shared/arguments.ts';
import { type RecipeContext, retryUntilAnswered } from '../../recipes/shared/context.ts';
import { errorDetails, errorText } from '../../recipes/shared/error-text.ts';
import { callListenerSafely, TrackedSignal, warnCallbackFailed } from '../../recipes/shared/user-callbacks.ts';
import { allOf, type Condition, createdAt, del, key, put } from '../../store/operations.ts';
import { findObserver } from '../../store/simulator.ts';
import type { AsJson, AttemptResult, Job, WorkOptions } from '../../store/types.ts';
import { type BackoffPolicy, backoffDelayMs } from '../../support/backoff.ts';
import { checkedSignal } from '../../support/checked-signal.ts';
import { Moment } from '../../support/clock.ts';
import { toMilliseconds } from '../../support/duration.ts';
import { ClientError } from '../../support/error.ts';
import { LinkedController } from '../../support/linked-controller.ts';
import { refuseOptions } from '../../support/options.ts';
import { makePrintable } from '../../support/printing.ts';
import { inJobSpan, recordJobEnd } from '../../telemetry/jobs.ts';
import type { FailedJob } from '../control/failed-jobs.ts';
import { assertInvariant } from '../invariant.ts';
import { cancellationKey, markerKey, progressKey, replacementNoticeKey } from '../layout/claims.ts';
import {
  hasBegunSteps,
  type JobEntry,
  jobExists,
  parsePayload,
  waitingSinceMs,
  withSortKey,
} from '../layout/entries.ts';
import type { QueueKeys } from '../layout/keys.ts';
import type { SortKeyGenerator } from '../layout/sort-keys.ts';
import { StepLog } from '../steps/step-log.ts';
import { Steps } from '../steps/steps.ts';
import type { ClaimedJob, Outcome } from './rounds.ts';

const DEFAULT_BACKOFF: BackoffPolicy = { initialMs: 1_000, maxMs: 3_600_000, jitter: [0.75, 1.25] };
const DEFAULT_ATTEMPTS = 5;
const SHORT_ERROR_LENGTH = 100;
const REMOVE: Outcome = { type: 'remove' };

interface RunningAttempt {
  readonly job: ClaimedJob;
  readonly controller: LinkedController;
  readonly trackedSignal: TrackedSignal;
  postponedMs: number | null;
  /** Null until the handler uses a step. */
  steps: Steps | null;
  hasHandlerEnded: boolean;
}

export class AttemptRunner<T> {
  readonly #context: RecipeContext;
  readonly #keys: QueueKeys;
  readonly #sortKeys: SortKeyGenerator;
  readonly #handler: (job: Job<T>) => unknown;
  readonly #maxAttempts: number;
  readonly #timeoutMs: number | null;
  readonly #retryCallback: WorkOptions['retry'];
  readonly #onEnd: WorkOptions<T>['onEnd'];
  readonly #runningAttempts = new Set<RunningAttempt>();

  constructor(
    context: RecipeContext,
    keys: QueueKeys,
    sortKeys: SortKeyGenerator,
    handler: (job: Job<T>) => unknown,
    { attempts = DEFAULT_ATTEMPTS, timeout, retry, onEnd }: WorkOptions<T>,
  ) {
    this.#context = context;
    this.#keys = keys;
    this.#sortKeys = sortKeys;
    this.#handler = handler;
    this.#maxAttempts = attempts;
    this.#timeoutMs = timeout === undefined ? null : toMilliseconds(timeout, 'The option timeout of work');
    this.#retryCallback = retry;
    this.#onEnd = onEnd;
  }

  /** Whether the job must run alone: a worker died during an earlier attempt, and only one attempt is left. */
  readonly needsQuarantine = ({ attempt = 0, crashes = 0 }: JobEntry): boolean =>
    crashes > 0 && attempt === this.#maxAttempts - 1;

  /**
   * Whether the claim itself may record the job as started. That is unsafe if jobs get only one attempt: after a worker
   * crash, the job would be dead-lettered even if it never started (Q3 in SPEC.md). Suspect jobs, which a worker
   * held when it died, are an exception: they are never prefetched, so they start as soon as they are claimed.
   */
  mayRecordStartWithClaim({ isSuspect }: JobEntry): boolean {
    return this.#maxAttempts > 1 || isSuspect === true;
  }

  abortCancelled(): void {
    for (const { job, controller } of this.#runningAttempts) {
      if (this.#isCancelled(job)) controller.abort(new ClientError('Aborted', 'notApplied', 'The job was cancelled.'));
    }
  }

  /** Runs one attempt. Never rejects (Q10 in SPEC.md). The outcome has no effect if the registration is lost. */
  async run(claimedJob: ClaimedJob): Promise<Outcome> {
    let job = claimedJob;
    const { attempt = 0 } = job.entry;
    const { claimList, position } = job;
    const { id, trace } = job.payload;
    const isReplaced = claimList.registration.registryHasKey(replacementNoticeKey(this.#keys, claimList.key, position));
    if ((isReplaced && !hasBegunSteps(trace)) || this.#isCancelled(job)) return REMOVE;
    const startedAt = new Moment(this.#context.clock);
    if (attempt >= this.#maxAttempts) {
      const error = describeExhaustion(job);
      this.#reportAttemptEnd(job, startedAt, 'failed', error);
      return this.#deadLetter(job, { attempts: attempt, error });
    }
    const { heldKey } = job.claimList.registration;
    const controller = new LinkedController(heldKey.signal);
    const trackedSignal = new TrackedSignal(checkedSignal(controller, () => void heldKey.signal.aborted));
    const running: RunningAttempt = {
      job,
      controller,
      trackedSignal,
      postponedMs: null,
      steps: null,
      hasHandlerEnded: false,
    };
    this.#runningAttempts.add(running);
    findObserver()?.report(`works on "${this.#keys.name}": job ${job.payload.id} starts attempt ${attempt + 1}`, {
      attemptOf: `${this.#keys.name}/${job.payload.id}`,
    });
    try {
      const span = { id, trace: hasBegunSteps(trace) ? trace.parent : trace };
      await inJobSpan(this.#keys.name, span, () => this.#withTimeout(this.#runHandlerAndSteps(running), controller));
      if (running.steps !== null) job = await running.steps.log.settle();
      const isInterrupted =
        heldKey.isLost || trackedSignal.mayHaveInterrupted || running.postponedMs !== null || this.#isCancelled(job);
      this.#reportAttemptEnd(job, startedAt, isInterrupted ? 'interrupted' : 'done');
      return isInterrupted ? this.#release(job, running.postponedMs) : REMOVE;
    } catch (error) {
      if (running.steps !== null) job = await running.steps.log.settle();
      const text = running.steps?.explain(error) ?? errorText(error);
      // A lost registration, a closing store or a cancellation does not count as a failure of the job.
      if (heldKey.isLost || this.#context.closeSignal.aborted || this.#isCancelled(job)) {
        this.#reportAttemptEnd(job, startedAt, 'interrupted', error);
        return this.#release(job, null);
      }
      const outcome = this.#handleFailure(job, attempt + 1, error, text);
      this.#reportAttemptEnd(job, startedAt, outcome.type === 'deadLetter' ? 'failed' : 'again', error, text);
      return outcome;
    } finally {
      this.#runningAttempts.delete(running);
      controller.release();
    }
  }

  #isCancelled({ claimList, position }: ClaimedJob): boolean {
    return claimList.registration.registryHasKey(cancellationKey(this.#keys, claimList.key, position));
  }

  async #runHandlerAndSteps(running: RunningAttempt): Promise<void> {
    const [result] = await Promise.allSettled([this.#callHandler(running)]);
    running.hasHandlerEnded = true;
    if (running.steps !== null) await running.steps.finish(result);
    else if (result.status === 'rejected') throw result.reason;
  }

  async #callHandler(running: RunningAttempt): Promise<unknown> {
    const { claimList, position, entry, payload } = running.job;
    const keys = this.#keys;
    const ownershipCondition = (): Condition =>
      allOf(
        createdAt(claimList.key, claimList.createRevision),
        key(markerKey(claimList.key, position)).isAbsent(),
        jobExists(keys, entry),
      );
    const getSteps = (): Steps =>
      (running.steps ??= new Steps(
        new StepLog(this.#context, running.job, ownershipCondition()),
        running,
        running.trackedSignal.access(),
      ));
    const handle: Job<T> = {
      id: payload.id,
      value: payload.value as AsJson<T>,
      attempt: (entry.attempt ?? 0) + 1,
      token: claimList.createRevision,
      get signal() {
        return running.trackedSignal.access();
      },
      get held() {
        return ownershipCondition();
      },
      get done() {
        return del(`${keys.payloads}${entry.job}`);
      },
      postpone: (duration) => {
        running.steps?.checkMayPostpone();
        running.postponedMs = toMilliseconds(duration, 'The argument of postpone');
      },
      step: (name, run, options?: unknown) => {
        refuseOptions('job.step', options);
        return getSteps().step(name, run) as Promise<never>;
      },
      transact: (name, run, options?: unknown) => {
        refuseOptions('job.transact', options);
        return getSteps().transact(name, run) as Promise<never>;
      },
      report: async (progress) => {
        const write = put(progressKey(claimList.key, position), toJson(progress, true));
        const { signal } = claimList.registration.heldKey;
        try {
          await retryUntilAnswered(this.#context, signal, (limits) =>
            this.#context.store.txn([ownershipCondition()], [write], [], limits),
          );
        } catch (error) {
          // Do not throw if this worker no longer holds the job, because handlers often do not await `report`.
          // The job's abort signal tells the handler instead.
          if (!signal.aborted) throw error;
        }
      },
    };
    return this.#handler(makePrintable(handle, ['id', 'value', 'attempt', 'token']));
  }

  async #withTimeout(handlerResult: Promise<unknown>, controller: AbortController): Promise<void> {
    const timeoutMs = this.#timeoutMs;
    if (timeoutMs === null) return void (await handlerResult);
    const timerController = new AbortController();
    const timeoutPromise = this.#context.clock.sleep(timeoutMs, timerController.signal).then(() => {
      if (timerController.signal.aborted) return;
      const text = `The job did not finish within ${timeoutMs} ms, so this attempt has failed. If it needs longer, raise the option timeout of work.`;
      const error = new ClientError('Timeout', 'unknown', text);
      controller.abort(error);
      throw error;
    });
    try {
      await Promise.race([handlerResult, timeoutPromise]);
    } finally {
      timerController.abort(null);
      // A rejection after the timeout is ignored.
      handlerResult.catch(() => undefined);
    }
  }

  /** Requeues a job without charging an attempt. If `afterMs` is null, the job keeps its sort key. */
  #release({ entry }: ClaimedJob, afterMs: number | null): Outcome {
    return {
      type: 'requeue',
      nextEntry: afterMs === null ? entry : withSortKey(entry, this.#sortKeys.create(afterMs)),
    };
  }

  #handleFailure(job: ClaimedJob, attempt: number, error: unknown, text: string): Outcome {
    assertInvariant(attempt <= this.#maxAttempts, 'Q3: a job starts no more often than it may');
    const waitMs = attempt < this.#maxAttempts ? this.#retryDelayMs(error, attempt) : null;
    if (waitMs === null) return this.#deadLetter(job, { attempts: attempt, error: text, details: errorDetails(error) });
    const nextEntry = { ...withSortKey(job.entry, this.#sortKeys.create(waitMs)), attempt };
    return {
      type: 'requeue',
      nextEntry,
      error: text,
      shrink: () => ({ type: 'requeue', nextEntry, error: shorten(text) }),
    };
  }

  /**
   * Returns null if the job is not to be retried. If the `retry` callback fails, the default backoff applies and the
   * worker continues.
   */
  #retryDelayMs(error: unknown, attempt: number): number | null {
    try {
      const customDelay = this.#retryCallback?.(error, attempt);
      // An async callback is invalid, but its rejection must not crash the process.
      Promise.resolve(customDelay).catch(() => undefined);
      if (customDelay !== undefined)
        return customDelay === null
          ? null
          : toMilliseconds(customDelay, 'The return value of the option retry of work');
    } catch (callbackError) {
      warnCallbackFailed('retry of work', callbackError);
    }
    return backoffDelayMs(DEFAULT_BACKOFF, attempt - 1, this.#context.clock.random());
  }

  #deadLetter(
    { payload, storedPayload, entry }: ClaimedJob,
    failure: Pick<FailedJob, 'attempts' | 'error' | 'details'>,
  ): Outcome {
    // Parse the payload again, because the handler may have mutated the value, possibly making it unserializable.
    const { key, atOnce, priority, value } = parsePayload(entry.job, storedPayload);
    const record: FailedJob = {
      key,
      atOnce,
      priority,
      trace: payload.trace,
      value,
      ...failure,
      failedMs: this.#context.clock.wallMs(),
    };
    const target = { type: 'deadLetter', key: `${this.#keys.failed}${encodeURIComponent(payload.id)}` } as const;
    const error = shorten(failure.error);
    // The members' limit was lowered since the add. The job waits without attempts until its dead letter fits.
    const park = (): Outcome => {
      const problem = `The failed job ${JSON.stringify(payload.id)} is too large to be dead-lettered, and stays among the delayed jobs`;
      process.emitWarning(`${problem}. Cancel it, or raise --max-request-bytes.`, { code: 'TooLarge' });
      const delayedEntry = withSortKey(entry, this.#sortKeys.create(DEFAULT_BACKOFF.maxMs));
      return { type: 'requeue', nextEntry: { ...delayedEntry, attempt: this.#maxAttempts }, error };
    };
    const shrink = (): Outcome => ({
      ...target,
      record: JSON.stringify({ ...record, error, details: undefined }),
      shrink: park,
    });
    return { ...target, record: JSON.stringify(record), shrink };
  }

  #reportAttemptEnd(
    { entry, payload }: ClaimedJob,
    startedAt: Moment,
    outcome: AttemptResult<T>['outcome'],
    error?: unknown,
    text?: string,
  ): void {
    const tookMs = startedAt.elapsedMs();
    const waitedMs = Math.max(0, this.#context.clock.wallMs() - tookMs - waitingSinceMs(entry));
    const attempt = Math.min((entry.attempt ?? 0) + 1, this.#maxAttempts);
    const attemptResult = {
      id: payload.id,
      value: payload.value as AsJson<T>,
      attempt,
      outcome,
      error,
      tookMs,
      waitedMs,
    };
    findObserver()?.report(
      `ends attempt ${attempt} of job ${payload.id} as "${outcome}"${error === undefined ? '' : `: ${text ?? errorText(error)}`}`,
    );
    try {
      recordJobEnd(this.#keys.name, attemptResult);
    } catch {
      // Ignore the error: the metrics SDK and any getters on the job's error are user code, which must not stop the
      // worker.
    }
    const onEnd = this.#onEnd;
    if (onEnd !== undefined) callListenerSafely('onEnd of work', () => onEnd(attemptResult));
  }
}

function shorten(error: string): string {
  return error.slice(0, SHORT_ERROR_LENGTH).toWellFormed();
}

/** Describes a job that was claimed without any attempt left. */
function describeExhaustion({ entry: { crashes = 0 }, error }: ClaimedJob): string {
  if (crashes === 0 && error !== undefined) return error;
  const stalls = `The job stalled ${crashes} times, because its worker was lost. Perhaps the job crashes the process, or blocks its event loop.`;
  return error === undefined ? stalls : `${stalls} An earlier attempt failed with: ${error}`;
}
