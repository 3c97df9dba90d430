import type { BasicStore } from '../../store/types.ts';
import { Backoff } from '../../support/backoff.ts';
import type { Clock } from '../../support/clock.ts';
import { ClientError, type ErrorCode } from '../../support/error.ts';
import { LinkedController } from '../../support/linked-controller.ts';

/** What all recipes of one store share. */
export interface RecipeContext {
  readonly store: BasicStore;
  readonly clock: Clock;
  /** Aborted with `Closed` when the store begins to close. Calls still work for a moment, so that work can end properly. */
  readonly closing: AbortSignal;
  /** What must end before the store is closed. */
  readonly pendingWork: Set<Promise<unknown>>;
  /** Whether the recipe runs until the program ends it. Default: false. */
  readonly isLongRunning?: boolean;
}

/** For recipes that run until the program ends them. */
export function asLongRunning(context: RecipeContext): RecipeContext {
  return { ...context, isLongRunning: true };
}

/** The store closes when this has ended, or after 2 s. */
export function track<T>({ pendingWork }: RecipeContext, work: Promise<T>): Promise<T> {
  const ended = work.then(
    () => void pendingWork.delete(ended),
    () => void pendingWork.delete(ended),
  );
  pendingWork.add(ended);
  return work;
}

/**
 * After which errors a recipe goes on. `soon`: members and networks recover by themselves, so every recipe repeats its call.
 * `later`: somebody has to repair something first. What runs until the program ends it, such as `lead`, outlives that too, but
 * a single call reports it.
 *
 * All other errors reach the program, or the recipe decides itself what follows. A program that only waited would hide that its
 * user, its certificate or its permissions are wrong.
 */
const RECOVERY: Readonly<Partial<Record<ErrorCode, 'soon' | 'later'>>> = {
  NoAnswer: 'soon',
  NoLeader: 'soon',
  Timeout: 'soon',
  Unknown: 'soon',
  TooManyRequests: 'soon',
  NoSpace: 'later',
  CorruptCluster: 'later',
};
/**
 * Time for the first attempt of a write that may be repeated. Each further one has twice as long. A member that went silent
 * may never answer, but after 2 s calls go to another one.
 */
const FIRST_ATTEMPT_MS = 2_500;
const MAX_ATTEMPT_MS = 20_000;

/** Whether to repeat a call that failed with this error. */
export function isRetryable(
  error: unknown,
  { isLongRunning: isLasting = false }: Pick<RecipeContext, 'isLongRunning'> = {},
): boolean {
  const recovery = error instanceof ClientError ? RECOVERY[error.code] : undefined;
  return recovery === 'soon' || (recovery === 'later' && isLasting);
}

/**
 * Repeats a call until a member answers. The call must be safe to repeat even if an earlier attempt takes effect later.
 * When `signal` is aborted, throws its reason as a `ClientError`. `call` gets the limits for writes. Reads need only the signal.
 */
export async function retryUntilAnswered<T>(
  context: RecipeContext,
  signal: AbortSignal,
  call: (limits: { readonly signal: AbortSignal; readonly timeout: number }) => Promise<T>,
): Promise<T> {
  const backoff = new Backoff(context.clock);
  for (let timeout = FIRST_ATTEMPT_MS; ; timeout = Math.min(MAX_ATTEMPT_MS, timeout * 2)) {
    if (signal.aborted) throw abortError(signal);
    try {
      return await call({ signal, timeout });
    } catch (error) {
      if (signal.aborted) throw abortError(signal);
      if (!isRetryable(error, context)) throw error;
      await backoff.wait(signal);
    }
  }
}

export interface Deadline {
  /** Of the program. */
  readonly signal?: AbortSignal | undefined;
  /** null: no limit. */
  readonly timeoutMs: number | null;
  /** Returns the error for when the time is up. */
  readonly timeoutError: () => ClientError;
}

/** Calls `work` with a signal that is aborted when the program's is, when the time is up, or when the store closes. */
export async function withDeadline<T>(
  { clock, closing }: RecipeContext,
  { signal, timeoutMs, timeoutError }: Deadline,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const wait = new LinkedController(closing, signal);
  if (timeoutMs !== null) {
    void clock.sleep(timeoutMs, wait.signal).then(() => {
      if (!wait.signal.aborted) wait.abort(timeoutError());
    });
  }
  try {
    return await work(wait.signal);
  } finally {
    wait.release();
    // Ends the timer. Without a reason, the platform would create an error, which takes longer than everything else here.
    wait.abort(null);
  }
}

/** Settles as `promise`, but rejects as soon as `signal` is aborted. */
export async function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  if (signal.aborted) {
    // Nobody else waits for it, and an unhandled rejection would end the process.
    promise.catch(() => undefined);
    throw abortError(signal);
  }
  const { promise: aborted, reject } = Promise.withResolvers<never>();
  const onAbort = (): void => reject(abortError(signal));
  signal.addEventListener('abort', onAbort, { once: true });
  try {
    return await Promise.race([promise, aborted]);
  } finally {
    signal.removeEventListener('abort', onAbort);
  }
}

/** The reason of a program's signal can be any value. */
export function abortError({ reason }: AbortSignal): ClientError {
  if (reason instanceof ClientError) return reason;
  return new ClientError('Aborted', 'notApplied', 'The wait was aborted by its signal.', { cause: reason });
}
