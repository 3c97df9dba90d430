/** The outcome of a call, and the errors that policies throw. */

/** The source of a value that substitutes for the call's own result. */
export type Degradation = 'fallback' | 'stale';

/** Why a retry policy stopped retrying. `retried-within` means that an inner layer has already retried the call. */
export type GiveUpReason = 'not-retryable' | 'not-idempotent' | 'retried-within' | 'attempts' | 'deadline' | 'budget';

/** The result or error of a call, as a value. */
export type Outcome<T> = Success<T> | Failure;

export interface Success<T> {
  readonly ok: true;
  readonly value: T;
  /** Set when a fallback or a stale cache supplied the value. */
  readonly degraded?: Degradation;
  /** Why `retry` or `hedge` gave up. Set if `value` counts as a failure, but no further attempt was allowed. */
  readonly gaveUp?: GiveUpReason;
}

export interface Failure {
  readonly ok: false;
  readonly error: unknown;
}

/**
 * Decides whether a policy acts on an outcome, for example by retrying it, counting it as a failure, or replacing it.
 */
export type OutcomePredicate = (outcome: Outcome<unknown>) => boolean;

/** Why a policy rejected or ended a call. */
export type ResilienceCode =
  | 'CIRCUIT_OPEN' // a breaker is open, or half-open with all its probes in flight
  | 'ISOLATED' // `isolate()` was called on the breaker or the pipeline
  | 'TIMEOUT' // the call took too long; it may have been executed
  | 'REJECTED' // no free slot, and the queue is full
  | 'RATE_LIMITED' // more calls than the rate allows
  | 'THROTTLED' // the target rejects so many calls that this one was shed locally
  | 'BUDGET_EXHAUSTED' // the call failed and there is no budget for another attempt; `cause` is the failure
  | 'MISCONFIGURED'; // invalid options; thrown when the policy is created

/**
 * An error thrown by a policy. `code` is the discriminant. `retryAfterMs`, where known, says when a retry may succeed.
 */
class PolicyError<Code extends ResilienceCode> extends Error {
  // Rejecting a call must be cheap. Without `declare`, these fields would be initialized twice.
  declare readonly code: Code;
  declare readonly retryAfterMs: number | undefined;

  static {
    this.prototype.name = 'ResilienceError';
    // An error created without a stack trace still has a `stack` property, which holds its name and message.
    Object.defineProperty(this.prototype, 'stack', {
      configurable: true,
      get(this: Error) {
        return `${this.name}: ${this.message}`;
      },
    });
  }

  /** Makes `instanceof ResilienceError` also recognise errors from another copy of this package. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    // Subclasses inherit this method, and need the ordinary prototype check.
    return this === PolicyError
      ? isResilienceError(value)
      : Object.prototype.isPrototypeOf.call(this.prototype, value as object);
  }

  constructor(code: Code, message: string, retryAfterMs?: number, options?: { readonly cause?: unknown }) {
    super(message, options);
    this.code = code;
    this.retryAfterMs = retryAfterMs;
  }
}

/** A discriminated union: `switch (error.code)` is exhaustive, and each case has its own type. */
export type ResilienceError<Code extends ResilienceCode = ResilienceCode> = Code extends ResilienceCode
  ? PolicyError<Code>
  : never;

/** The union's constructor: `new ResilienceError('TIMEOUT', ...)` is a `ResilienceError<'TIMEOUT'>`. */
export const ResilienceError = PolicyError as new <Code extends ResilienceCode>(
  code: Code,
  message: string,
  retryAfterMs?: number,
  options?: { readonly cause?: unknown },
) => ResilienceError<Code>;

/** Recognises errors by their name and code: a program may contain several copies of this package, each with its own class. */
export function isResilienceError(error: unknown): error is ResilienceError {
  if (typeof error !== 'object' || error === null) return false;
  const { name, code } = error as { readonly name?: unknown; readonly code?: unknown };
  return name === 'ResilienceError' && typeof code === 'string';
}

/**
 * Creates the error for a rejected call. If `willThrow` is false, as in `tryRun`, the error gets no stack trace.
 * Capturing the trace accounts for 90% of an error's cost.
 */
export function createRejection<Code extends ResilienceCode>(
  code: Code,
  message: string,
  retryAfterMs: number | undefined,
  willThrow: boolean,
  cause?: unknown,
): ResilienceError<Code> {
  if (willThrow) return new ResilienceError(code, message, retryAfterMs, cause === undefined ? undefined : { cause });
  const error = Object.create(PolicyError.prototype) as {
    -readonly [Name in keyof PolicyError<Code>]: PolicyError<Code>[Name];
  };
  error.message = message;
  error.code = code;
  error.retryAfterMs = retryAfterMs;
  if (cause !== undefined) Object.defineProperty(error, 'cause', { value: cause, configurable: true, writable: true });
  return error as ResilienceError<Code>;
}
