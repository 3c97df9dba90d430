/**
 * The client side of a session: sequence numbers and retries, so that each operation is executed exactly once.
 *
 * The *holder* of a session is the process that currently uses it. Another process can resume it from a `SessionToken`.
 */
import { PolderError } from '@polder/core';
import { BOOLEAN, checkArgument, createValidator, fields, type Validator, WAIT_OPTIONS } from '../base/arguments.ts';
import { SYSTEM_CLOCK } from '../base/clock.ts';
import { abortError, OperationError, timeoutError } from '../base/errors.ts';
import { raceDeadline, sleep } from '../base/waiting.ts';
import type { CallOptions } from './calls.ts';

/** The state that another process needs to resume the session. It can be stored as JSON. */
export interface SessionToken {
  readonly id: string;
  /** Sequence number of the last operation whose outcome is known. */
  readonly settled: number;
}

export interface SessionOptions extends CallOptions {
  /**
   * Retries the previous operation, whose outcome is `unknown`. Pass the same operation again; it is still executed
   * only once. The first operation of a resumed session may be such a retry, with or without this option.
   */
  readonly retry?: boolean;
}

/**
 * Which earlier executions with the same sequence number count as duplicates of an attempt:
 * - `any`: executions by any holder. Used for an explicit retry.
 * - `own`: executions by this holder. Used after an attempt got no response.
 * - `none`: used for a first attempt.
 */
export type AcceptedDuplicates = 'any' | 'own' | 'none';

type Attempt<Value> = (
  sequence: number,
  options: CallOptions,
  acceptedDuplicates: AcceptedDuplicates,
) => Promise<Value>;

const DEFAULT_TIMEOUT_MS = 30_000;
const RETRY_DELAY_MS = 20;
/** A new holder skips this many sequence numbers, which fences off late operations of the previous holder. */
const FENCING_GAP = 2 ** 20;

const validateCallOptions = fields<CallOptions>(WAIT_OPTIONS);
const validateSessionOptions = fields<SessionOptions>({ ...WAIT_OPTIONS, retry: BOOLEAN });
const isSessionToken = (value: unknown, idPattern: RegExp): boolean => {
  const { id: tokenId, settled } = (value ?? {}) as Partial<SessionToken>;
  return (
    typeof tokenId === 'string' && idPattern.test(tokenId) && Number.isSafeInteger(settled) && Number(settled) >= 0
  );
};

/** Returns the validator for tokens whose id matches `idPattern`. */
export function tokenValidator(idPattern: RegExp): Validator {
  return createValidator((value) => isSessionToken(value, idPattern), 'the `token` of such a session');
}

/** Numbers the operations of a session and retries each until its outcome is known. It runs one operation at a time. */
export class SessionSequencer {
  readonly id: string;
  #settledSequence: number;
  #sequence: number;
  #earlierOperations: Promise<unknown> = Promise.resolve();
  #isEnded = false;
  #endPromise: Promise<void> | null = null;
  /** Whether the session was resumed from another holder and this holder has not completed an operation yet. */
  #isResumed: boolean;
  /** Whether another holder has taken over the session, so that all further operations of this holder fail. */
  #isFenced = false;

  /** `isNew` is true for a new session, and false for one that is resumed from another holder. */
  constructor(token: SessionToken, isNew: boolean) {
    this.#isResumed = !isNew;
    this.id = token.id;
    this.#settledSequence = token.settled;
    this.#sequence = token.settled;
  }

  get token(): SessionToken {
    return { id: this.id, settled: this.#settledSequence };
  }

  /** Runs `attempt`, with retries. All attempts of one operation have the same sequence number. */
  async run<Value>(attempt: Attempt<Value>, options: SessionOptions = {}): Promise<Value> {
    checkArgument(validateSessionOptions, options, 'options');
    if (this.#isEnded) {
      const message = 'This session was closed, so nothing was changed. Open another one.';
      throw new OperationError('SessionEnded', 'notApplied', message);
    }
    const deadlineMs = SYSTEM_CLOCK.nowMs() + (options.timeoutMs ?? DEFAULT_TIMEOUT_MS);
    const earlierSettled = waitForEarlierOperations(this.#earlierOperations, options);
    const result = earlierSettled.then(() =>
      this.#runNext(attempt, { ...options, timeoutMs: deadlineMs - SYSTEM_CLOCK.nowMs() }),
    );
    // Discard the results here. Otherwise each promise would keep all earlier results in memory.
    this.#earlierOperations = Promise.allSettled([this.#earlierOperations, result]).then(() => undefined);
    return result;
  }

  /**
   * Ends the session after its pending operations, by running `finalOperation` with an unused sequence number. Later
   * calls return the same promise. If `finalOperation` failed, the next call runs it again.
   */
  end(finalOperation: (nextSequence: number) => Promise<unknown>): Promise<void> {
    this.#isEnded = true;
    this.#endPromise ??= this.#earlierOperations
      .then(() => (this.#isFenced ? undefined : finalOperation(this.#sequence + 1)))
      .then(
        () => undefined,
        (error: unknown) => {
          this.#endPromise = null;
          throw error;
        },
      );
    return this.#endPromise;
  }

  async #runNext<Value>(attempt: Attempt<Value>, { retry = false, ...options }: SessionOptions): Promise<Value> {
    if (this.#isFenced) throw retry ? sequenceSupersededError() : sequenceReusedError();
    const hasPending = this.#sequence > this.#settledSequence;
    // In a resumed session, the operation to retry may be the previous holder's.
    if (retry && !hasPending && !this.#isResumed)
      throw new PolderError(
        'NothingToRetry',
        'There is nothing to retry: the outcome of the session’s last operation is known.',
      );
    const sequence = retry && hasPending ? this.#sequence : ++this.#sequence;
    const acceptsAnyDuplicate = retry || this.#isResumed;
    const attemptOnce = (attemptOptions: CallOptions, mayHaveApplied: boolean): Promise<Value> =>
      attempt(sequence, attemptOptions, acceptsAnyDuplicate ? 'any' : mayHaveApplied ? 'own' : 'none');
    const value = await retryUntilSettled(attemptOnce, options, retry).catch((error: unknown) => {
      this.#isFenced = !acceptsAnyDuplicate && error instanceof OperationError && error.code === 'SessionMisused';
      throw error;
    });
    this.#settledSequence = this.#isResumed ? sequence + FENCING_GAP : sequence;
    this.#sequence = this.#settledSequence;
    this.#isResumed = false;
    return value;
  }
}

/**
 * Resolves once all earlier operations have an outcome. Throws `Aborted` or `Timeout`; the outcome is then
 * `notApplied`, or `unknown` for a retry.
 */
function waitForEarlierOperations(
  earlierOperations: Promise<unknown>,
  { signal, timeoutMs = DEFAULT_TIMEOUT_MS, retry = false }: SessionOptions,
): Promise<unknown> {
  return raceDeadline(SYSTEM_CLOCK, { signal, timeoutMs }, earlierOperations).catch((error: unknown) => {
    if (retry) throw error;
    const message =
      'The operation timed out while waiting for earlier operations of its session, so nothing was changed. Try again.';
    throw signal?.aborted === true ? abortError(signal, false) : new OperationError('Timeout', 'notApplied', message);
  });
}

/**
 * Retries `attempt` until the outcome is known or the timeout expires. `isRetry` is true if an earlier call may have
 * taken effect. `attempt` receives `mayHaveApplied`, which is true if `isRetry` is, or if an earlier attempt of this
 * call had an unknown outcome.
 */
export async function retryUntilSettled<Value>(
  attempt: (options: CallOptions, mayHaveApplied: boolean) => Promise<Value>,
  options: CallOptions,
  isRetry = false,
): Promise<Value> {
  checkArgument(validateCallOptions, options, 'options');
  const { signal, timeoutMs = DEFAULT_TIMEOUT_MS } = options;
  const deadlineMs = SYSTEM_CLOCK.nowMs() + timeoutMs;
  for (let isOutcomeUnknown = isRetry; ; ) {
    const remainingMs = Math.ceil(deadlineMs - SYSTEM_CLOCK.nowMs());
    try {
      return await attempt(
        { timeoutMs: Math.max(1, remainingMs), ...(signal === undefined ? {} : { signal }) },
        isOutcomeUnknown,
      );
    } catch (error) {
      if (!(error instanceof OperationError) || error.code === 'SessionMisused') throw error;
      isOutcomeUnknown ||= error.outcome === 'unknown';
      const isTimedOut = SYSTEM_CLOCK.nowMs() + RETRY_DELAY_MS >= deadlineMs;
      if (!RETRYABLE_CODES.has(error.code) || isTimedOut) throw isOutcomeUnknown ? asUnknown(error, signal) : error;
    }
    await sleep(SYSTEM_CLOCK, RETRY_DELAY_MS, signal);
    if (signal?.aborted === true) throw abortError(signal, isOutcomeUnknown);
  }
}

const RETRYABLE_CODES: ReadonlySet<string> = new Set([
  'NoLeader',
  'NotApplied',
  'TooManyRequests',
  'Unknown',
  'Timeout',
]);

/**
 * Converts the last attempt's error to one with an unknown outcome, because an earlier attempt may have taken effect.
 */
function asUnknown(error: OperationError, signal: AbortSignal | undefined): OperationError {
  if (error.outcome === 'unknown') return error;
  if (signal?.aborted === true) return abortError(signal, true);
  const unknownError = new OperationError(
    'Unknown',
    'unknown',
    'The outcome of the operation is unknown. Retry it in this session.',
    {
      cause: error,
    },
  );
  return error.code === 'Timeout' ? timeoutError() : unknownError;
}

/** The error for a reused sequence number. The operation was not and will not be executed. */
export function sequenceReusedError(): OperationError {
  const message =
    'Another operation of this session has the same sequence number, so nothing was changed. Only one holder may use a session at ' +
    'a time, and must first retry any operation whose outcome is unknown.';
  return new OperationError('SessionMisused', 'notApplied', message);
}

/**
 * The error for a superseded operation: another holder has since executed a later one. The outcome is unknown, because
 * only a session's last operation is recorded.
 */
export function sequenceSupersededError(): OperationError {
  const message =
    'Another holder has continued this session, but only one may use it at a time. It is unknown whether this operation was ' +
    'executed before.';
  return new OperationError('SessionMisused', 'unknown', message);
}
