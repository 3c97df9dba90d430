/**
 * Decides whether a claimed job gets an attempt, and turns the attempt's end into the job's ack: it is removed, requeued or
 * dead-lettered. A worker holds its jobs only as long as it holds its registration key (`heldKey`).
 */

import { errorDetails, errorText } from '../../recipes/shared/error-text.ts';
import { warnCallbackFailed } from '../../recipes/shared/user-callbacks.ts';
import { findObserver } from '../../store/simulator.ts';
import type { Job, WorkOptions } from '../../store/types.ts';
import { type BackoffPolicy, backoffDelayMs } from '../../support/backoff.ts';
import { Moment } from '../../support/clock.ts';
import { toMilliseconds } from '../../support/duration.ts';
import { misuseError } from '../../support/error.ts';
import type { QueueScope } from '../call-scope.ts';
import { FinalError } from '../final-error.ts';
import { assertInvariant } from '../invariant.ts';
import { replacementNoticeKey } from '../layout/claims.ts';
import type { Failure } from '../layout/dead-letters.ts';
import {
  countAttempts,
  forgiveAttempts,
  hasRested,
  hasStartedNoStep,
  type JobEntry,
  withSortKey,
} from '../layout/entries.ts';
import { hasBegunSteps } from '../layout/payloads.ts';
import type { AttemptEnd, FailedEnd } from '../replay/attempt-end.ts';
import { ParentAccess } from '../waits/parent-access.ts';
import { Attempt, isRemoved } from './attempt.ts';
import { reportAttempt } from './attempt-reporter.ts';
import { abandon, complete, REMOVE } from './completion.ts';
import type { ClaimedJob, Outcome } from './rounds.ts';

const DEFAULT_BACKOFF: BackoffPolicy = { initialMs: 1_000, maxMs: 3_600_000, jitter: [0.75, 1.25] };
const DEFAULT_ATTEMPTS = 5;
const SHORT_ERROR_LENGTH = 100;

export class AttemptRunner<T> {
  readonly #queue: QueueScope;
  readonly #handler: (job: Job<T>) => unknown;
  readonly #maxAttempts: number;
  readonly #timeoutMs: number | null;
  readonly #retryCallback: WorkOptions['retry'];
  readonly #onEnd: WorkOptions<T>['onEnd'];
  readonly #parentAccess: ParentAccess;
  readonly #runningAttempts = new Set<Attempt>();

  constructor(
    queue: QueueScope,
    handler: (job: Job<T>) => unknown,
    { attempts = DEFAULT_ATTEMPTS, timeout, retry, onEnd }: WorkOptions<T>,
  ) {
    this.#queue = queue;
    this.#parentAccess = new ParentAccess(queue.context, queue.keys.name);
    this.#handler = handler;
    this.#maxAttempts = attempts;
    this.#timeoutMs = timeout === undefined ? null : toMilliseconds(timeout, 'The option timeout of work');
    this.#retryCallback = retry;
    this.#onEnd = onEnd;
  }

  /** Whether the job must run alone: a worker died during an earlier attempt, and only one attempt is left. */
  readonly needsQuarantine = ({ attempt = 0, crashes = 0 }: JobEntry): boolean =>
    crashes > 0 && attempt === this.#maxAttempts - 1;

  /** A job with one attempt starts only after its claim has recorded that, so it cannot be prefetched (Q3 in SPEC.md). */
  get mayPrefetch(): boolean {
    return this.#maxAttempts > 1;
  }

  abortCancelled(): void {
    for (const attempt of this.#runningAttempts) attempt.abortIfRemoved();
  }

  /** Runs one attempt. Never rejects (Q10 in SPEC.md). The outcome has no effect if the registration is lost. */
  async run(claimedJob: ClaimedJob): Promise<Outcome> {
    const { claimList, position, payload, storedPayload } = claimedJob;
    const { workflow } = payload;
    const startedEntry = { ...claimedJob.entry, waitTypes: undefined, hasContinued: undefined };
    // The rescuer reads no payload, so it has charged a lost attempt without knowing whether that stored a step.
    const job = { ...claimedJob, entry: forgiveAttempts(startedEntry, payload.attemptsBeforeStep) };
    const parentQueue = workflow?.parent?.queue;
    const refusal =
      parentQueue === undefined || this.#parentAccess.isKnownWritable(parentQueue)
        ? null
        : await this.#parentAccess.findRefusal(parentQueue, claimList.registration.heldKey.signal);
    if (parentQueue !== undefined && claimList.registration.isLost) return { type: 'requeue', nextEntry: job.entry };
    const isReplaced = claimList.registration.registryHasKey(
      replacementNoticeKey(this.#queue.keys, claimList.key, position),
    );
    if ((isReplaced && !hasBegunSteps(payload)) || isRemoved(this.#queue, job)) return REMOVE;
    if (refusal !== null) return { ...this.#refuse(job, refusal, refusal.message), skipsParent: true };
    const isUnstarted = hasStartedNoStep(claimedJob.entry, workflow, storedPayload);
    if (isUnstarted && workflow?.cancellation !== undefined) return abandon(this.#queue, job);
    if (workflow?.lateCallError !== undefined)
      return this.#refuse(job, misuseError(workflow.lateCallError), workflow.lateCallError);
    if ((job.entry.attempt ?? 0) >= this.#maxAttempts) {
      const text = describeExhaustion(job, this.#maxAttempts);
      return this.#refuse(job, text, text);
    }
    const isRested = isUnstarted || hasRested(claimedJob.entry);
    const rules = { maxAttempts: this.#maxAttempts, timeoutMs: this.#timeoutMs, isRested };
    const attempt = new Attempt(this.#queue, job, rules);
    const number = countAttempts(job.entry) + 1;
    const start = claimedJob.entry.waitTypes === undefined ? 'starts' : 'is replayed after a wait in';
    findObserver()?.report(`works on "${this.#queue.keys.name}": job ${payload.id} ${start} attempt ${number}`, {
      attemptOf: `${this.#queue.keys.name}/${payload.id}`,
      job: { id: payload.id, data: JSON.parse(attempt.identity) },
    });
    const startedAt = new Moment(this.#queue.context.clock);
    const onEnded = findObserver()?.trackWork();
    this.#runningAttempts.add(attempt);
    try {
      const { end, job: settledJob } = await attempt.run(this.#handler);
      const ack = this.#toOutcome(settledJob, end);
      reportAttempt(this.#queue, this.#onEnd, { job: settledJob, attempt: number, startedAt, end, ack });
      return ack;
    } finally {
      onEnded?.();
      this.#runningAttempts.delete(attempt);
    }
  }

  /** Dead-letters a job without an attempt. `onEnd` gets `error`, and the dead letter `text`. */
  #refuse(job: ClaimedJob, error: unknown, text: string): Outcome {
    const attempt = countAttempts(job.entry);
    const ack = this.#deadLetter(job, { attempts: attempt, error: text });
    const startedAt = new Moment(this.#queue.context.clock);
    reportAttempt(this.#queue, this.#onEnd, { job, attempt, startedAt, end: { type: 'failed', error }, ack });
    return ack;
  }

  /** Only a failure charges an attempt (Q3 in SPEC.md). A job that is requeued keeps its group's slot. */
  #toOutcome(job: ClaimedJob, end: AttemptEnd): Outcome {
    const { sortKeys } = this.#queue;
    const { entry } = job;
    switch (end.type) {
      case 'done':
        return complete(this.#queue, job, end.result);
      case 'failed':
        return this.#handleFailure(job, end);
      case 'abandoned':
        return abandon(this.#queue, job, end.error.code === 'Cancelled' ? undefined : end.error.message);
      case 'suspended': {
        const nextEntry = { ...rest(entry, sortKeys.createSuspension(end.dueMs)), waitTypes: end.waitTypes };
        return { type: 'requeue', nextEntry, operations: [end.recheck] };
      }
      case 'continued':
        return { type: 'requeue', nextEntry: { ...rest(entry, sortKeys.create(0)), hasContinued: true } };
      case 'postponed':
        return { type: 'requeue', nextEntry: withSortKey(entry, sortKeys.create(end.delayMs)) };
      case 'interrupted':
        return { type: 'requeue', nextEntry: entry };
    }
  }

  #handleFailure(job: ClaimedJob, { error, explanation, forgottenCalls }: FailedEnd): Outcome {
    const attempt = (job.entry.attempt ?? 0) + 1;
    assertInvariant(attempt <= this.#maxAttempts, 'Q3: a job starts no more often than it may');
    const text = explanation ?? errorText(error);
    const mayRetry = !(error instanceof FinalError) && attempt < this.#maxAttempts;
    const waitMs = mayRetry ? this.#retryDelayMs(error, attempt) : null;
    if (waitMs === null) {
      const failure = { attempts: countAttempts(job.entry) + 1, error: text, details: errorDetails(error) };
      return this.#deadLetter(job, failure, forgottenCalls);
    }
    const nextEntry = { ...withSortKey(job.entry, this.#queue.sortKeys.create(waitMs)), attempt };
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
    return backoffDelayMs(DEFAULT_BACKOFF, attempt - 1, this.#queue.context.clock.random());
  }

  #deadLetter(
    { payload, storedPayload, entry }: ClaimedJob,
    cause: Omit<Failure, 'failedMs'>,
    forgottenCalls?: FailedEnd['forgottenCalls'],
  ): Outcome {
    const failure = { ...cause, failedMs: this.#queue.context.clock.wallMs() };
    const payloadBytes = entry.bytes ?? storedPayload.bytes.length;
    const target = { type: 'deadLetter', id: payload.id, forgottenCalls } as const;
    const error = shorten(failure.error);
    // The members' limit was lowered since the add. The job waits without attempts until its dead letter fits.
    const park = (): Outcome => {
      const problem = `The failed job ${JSON.stringify(payload.id)} is too large to be dead-lettered, and stays among the delayed jobs`;
      process.emitWarning(`${problem}. Cancel it, or raise --max-request-bytes.`, { code: 'TooLarge' });
      const delayedEntry = withSortKey(entry, this.#queue.sortKeys.create(DEFAULT_BACKOFF.maxMs));
      return { type: 'requeue', nextEntry: { ...delayedEntry, attempt: this.#maxAttempts }, error };
    };
    const shrink = (): Outcome => ({
      ...target,
      failure: { ...failure, error, details: undefined },
      bytes: payloadBytes,
      shrink: park,
    });
    return { ...target, failure, bytes: payloadBytes + 2 * JSON.stringify(failure).length, shrink };
  }
}

/** Returns the entry of a job whose attempt has reached a wait or `continue`, and so has neither failed nor crashed. */
function rest(entry: JobEntry, sortKey: string): JobEntry {
  const isSuspect = entry.crashes === undefined ? undefined : entry.isSuspect;
  return { ...withSortKey(entry, sortKey), hasError: undefined, isSuspect };
}

function shorten(error: string): string {
  return error.slice(0, SHORT_ERROR_LENGTH).toWellFormed();
}

/** Describes a job that was claimed without any attempt left. */
function describeExhaustion({ entry: { crashes = 0 }, error }: ClaimedJob, maxAttempts: number): string {
  if (crashes === 0 && error !== undefined) return error;
  if (crashes === 1 && maxAttempts === 1)
    return 'The job stalled, because its worker was lost, and it has only one attempt. It may not have started, or it may have finished. Check its effect before you retry it.';
  const stalls = `The job stalled ${crashes} times, because its worker was lost. Perhaps the job crashes the process, or blocks its event loop.`;
  return error === undefined ? stalls : `${stalls} An earlier attempt failed with: ${error}`;
}
