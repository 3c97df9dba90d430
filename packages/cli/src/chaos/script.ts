/**
 * Runs fault scripts against real processes, for `polder chaos`, `polder tour` and `polder maelstrom`. Each command
 * supplies a `ScriptTarget` that injects the faults.
 */
import { setTimeout as sleep } from 'node:timers/promises';

/** The default timeout for conditions that must become true. Generous, because a busy machine is slow. */
export const DEFAULT_WAIT_MS = 60_000;
const POLL_MS = 50;

export interface Step<Fault> {
  /** A human-readable description of the step. */
  readonly description: string;
  /**
   * Delay between the previous step and this one, excluding the time spent in the previous step's `verify`. Default: 0.
   */
  readonly delayMs?: number;
  /**
   * Returns the step's faults, which are injected concurrently. The function may inspect the cluster first, for example
   * to find the leader.
   */
  readonly getFaults?: () => readonly Fault[] | Promise<readonly Fault[]>;
  /** Waits for the expected outcome and describes it, or throws. It receives the time at which the faults were injected. */
  readonly verify?: (injectedAtMs: number) => Promise<string | void>;
}

export interface StepOutcome {
  readonly isOk: boolean;
  /** The result of `verify`, or its error message. */
  readonly text: string;
  readonly elapsedMs: number;
}

export interface ScriptTarget<Fault> {
  readonly apply: (fault: Fault, description: string) => unknown;
  /** Called after each step. If this callback is omitted, a step that throws ends the script. */
  readonly onStep?: (description: string, outcome: StepOutcome) => void;
  /** The script ends after this time, or when the signal aborts. A step in progress runs to completion. */
  readonly forMs?: number | undefined;
  readonly signal?: AbortSignal;
}

/** Returns the number of steps that were run. */
export async function runScript<Fault>(steps: Iterable<Step<Fault>>, target: ScriptTarget<Fault>): Promise<number> {
  const { apply, onStep, forMs = Number.POSITIVE_INFINITY, signal } = target;
  let dueMs = performance.now();
  const endMs = dueMs + forMs;
  let stepCount = 0;
  for (const step of steps) {
    dueMs += step.delayMs ?? 0;
    const remainingMs = Math.min(dueMs, endMs) - performance.now();
    if (remainingMs > 0) await sleep(remainingMs, undefined, { signal }).catch(() => undefined);
    if (signal?.aborted === true || dueMs >= endMs) break;
    stepCount++;
    const startedMs = performance.now();
    let [isOk, text] = [true, ''];
    try {
      await Promise.all(((await step.getFaults?.()) ?? []).map(async (fault) => apply(fault, step.description)));
      text = (await step.verify?.(performance.now())) ?? '';
    } catch (error) {
      if (onStep === undefined) throw error;
      [isOk, text] = [false, error instanceof Error ? error.message : String(error)];
    }
    const elapsedMs = performance.now() - startedMs;
    if (step.verify !== undefined) dueMs += elapsedMs;
    onStep?.(step.description, { isOk, text, elapsedMs });
  }
  return stepCount;
}

interface PollOptions {
  /** Default: `DEFAULT_WAIT_MS`. */
  readonly limitMs?: number;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Polls `probe` until it returns something other than null or false, and returns that. Returns null on timeout or
 * abort.
 */
export async function pollUntil<T>(
  probe: () => T | null | false | Promise<T | null | false>,
  { limitMs = DEFAULT_WAIT_MS, signal }: PollOptions = {},
): Promise<T | null> {
  const deadlineMs = performance.now() + limitMs;
  for (;;) {
    const result = await probe();
    if (result !== null && result !== false) return result;
    if (performance.now() > deadlineMs || signal?.aborted === true) return null;
    await sleep(POLL_MS);
  }
}

/** Like `pollUntil`, but throws on timeout. `describeFailure` says what did not happen. */
export async function expectEventually<T>(
  probe: Parameters<typeof pollUntil<T>>[0],
  describeFailure: () => string,
): Promise<T> {
  const result = await pollUntil(probe);
  if (result === null) throw new Error(`after ${DEFAULT_WAIT_MS / 1_000} s, ${describeFailure()}`);
  return result;
}
