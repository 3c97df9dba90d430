import type { Clock } from '../clock.ts';
import { milliseconds } from '../duration.ts';
import { misused } from '../error.ts';
import { LinkedController } from '../linked-controller.ts';
import { put } from '../operations.ts';
import { checkFunction, checkOptions, is } from '../options.ts';
import type { Held, Store } from '../store.ts';
import { answered, lasting, type RecipeContext } from './context.ts';
import { campaign } from './lead.ts';
import { checkName } from './lock.ts';
import { DEFAULT_TTL_MS, type Place } from './place.ts';
import { errorText } from './stored-jobs.ts';

/** Doubles after each failure, up to the time between two runs. */
const FIRST_RETRY_MS = 1_000;
/** Stored until a run has ended. Read as a time, it says that the next run is due, as released versions also read it. */
const UNFINISHED = '0';

type Options = Parameters<Store['schedule']>[2];

/**
 * Runs `work` again and again, in one process at a time. A run that was due while no process was there, was interrupted or
 * failed is made up for once.
 */
export async function schedule(
  context: RecipeContext,
  name: string,
  work: (term: Held) => unknown,
  options: Options,
): Promise<void> {
  checkName(name, 'A schedule');
  checkFunction(work, 'The second argument of schedule');
  checkOptions('schedule', options, ['every', 'signal', 'ttl', 'onError'], {
    cron: is('string'),
    timeZone: is('string'),
  });
  const { signal, ttl = DEFAULT_TTL_MS, onError = (error) => warn(name, error) } = options;
  const ttlMs = milliseconds(ttl, 'The option ttl of schedule');
  const times = await timesOf(options);
  const runs = new Runs(lasting(context), `schedules/${name}`, times, work);
  const until = new LinkedController(context.closing, signal);
  try {
    while (!until.signal.aborted) {
      const place = { signal: until.signal, ttlMs, value: '', sharesPrefix: true };
      await campaign(context, runs.key, (term) => runs.serve(term), place);
      if (runs.failure === null) return;
      const { error } = runs.failure;
      // What it throws must not end the schedule.
      queueMicrotask(() => onError(error));
      // Meanwhile another process tries, because the reason may be in this one.
      await runs.pause(until.signal);
    }
  } finally {
    until.release();
  }
}

/** When a schedule runs. */
export interface Times {
  /** Whether a new schedule runs at once. */
  readonly beginsAtOnce: boolean;
  /** Resolves when the run after the one that began at `lastMs` is due. */
  wait(lastMs: number, clock: Clock, signal: AbortSignal): Promise<void>;
  /** Returns the time until the run after one that begins now. */
  nextInMs(nowMs: number): number;
}

async function timesOf({ every, cron, timeZone }: Options): Promise<Times> {
  if (cron !== undefined && every === undefined) return (await import('./cron.ts')).cronTimes(cron, timeZone);
  if (every === undefined || (cron ?? timeZone) !== undefined) {
    throw misused('The times of a schedule are not clear. Give either every, or cron with an optional timeZone.');
  }
  const everyMs = milliseconds(every, 'The option every of schedule');
  if (everyMs === 0) throw misused('The option every of schedule is 0. Give the time between two runs.');
  return {
    beginsAtOnce: true,
    // The process before may have had a wrong clock.
    wait: (lastMs, clock, signal) => clock.sleep(Math.min(everyMs, lastMs + everyMs - clock.wallMs()), signal),
    nextInMs: () => everyMs,
  };
}

class Runs {
  readonly key: string;
  /** Of the last run here. */
  failure: { readonly error: unknown } | null = null;
  readonly #context: RecipeContext;
  readonly #times: Times;
  readonly #work: (term: Held) => unknown;
  #retryMs = FIRST_RETRY_MS;

  constructor(context: RecipeContext, key: string, times: Times, work: (term: Held) => unknown) {
    this.key = key;
    this.#context = context;
    this.#times = times;
    this.#work = work;
  }

  /** Returns when the term is over or a run has failed. */
  async serve(term: Place): Promise<void> {
    const { store, clock } = this.#context;
    const { signal } = term;
    this.failure = null;
    while (!signal.aborted) {
      const { entry } = await answered(this.#context, signal, () => store.get(this.key, { signal }));
      const lastMs = Number(entry?.text ?? UNFINISHED);
      if (entry === null && !this.#times.beginsAtOnce) {
        // From now on, a time that no process is there for is made up for.
        if (!(await this.#write(term, String(clock.wallMs()), signal))) await this.#lost(signal);
        continue;
      }
      if (lastMs > 0) await this.#times.wait(lastMs, clock, signal);
      const begunMs = clock.wallMs();
      if (!(await this.#write(term, UNFINISHED, signal))) await this.#lost(signal);
      else if (!(await this.#run(term))) return;
      // The program may have ended the schedule during the run, which counts all the same.
      else await this.#write(term, String(begunMs), term.leaseLost);
    }
  }

  async pause(signal: AbortSignal): Promise<void> {
    const { clock } = this.#context;
    await clock.sleep(
      Math.min(this.#times.nextInMs(clock.wallMs()), this.#retryMs) * (0.75 + clock.random() / 2),
      signal,
    );
    this.#retryMs *= 2;
  }

  /** Waits after a write without success: the term was lost, and its signal will soon say so. */
  async #lost(signal: AbortSignal): Promise<void> {
    await this.#context.clock.sleep(FIRST_RETRY_MS, signal);
  }

  async #run(term: Place): Promise<boolean> {
    try {
      await this.#work(term);
      this.#retryMs = FIRST_RETRY_MS;
      return true;
    } catch (error) {
      // A run that was interrupted is not the program's fault.
      if (!term.signal.aborted) this.failure = { error };
      return false;
    }
  }

  async #write(term: Place, value: string, signal: AbortSignal): Promise<boolean> {
    const change = put(this.key, value);
    const { succeeded } = await answered(this.#context, signal, (limits) =>
      this.#context.store.txn([term.held], [change], [], limits),
    );
    return succeeded;
  }
}

function warn(name: string, error: unknown): void {
  process.emitWarning(`The schedule ${name} runs again, because it failed: ${errorText(error)}`);
}
