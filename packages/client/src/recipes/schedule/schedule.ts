import { get, put } from '../../store/operations.ts';
import type { ScheduledRun, Store } from '../../store/types.ts';
import { backoffDelayMs } from '../../support/backoff.ts';
import type { Clock } from '../../support/clock.ts';
import { milliseconds } from '../../support/duration.ts';
import { misused } from '../../support/error.ts';
import { LinkedController } from '../../support/linked-controller.ts';
import { checkFunction, checkOptions, is } from '../../support/options.ts';
import { campaign } from '../election.ts';
import { checkName } from '../shared/arguments.ts';
import { asLongRunning, type RecipeContext, retryUntilAnswered } from '../shared/context.ts';
import { errorText } from '../shared/error-text.ts';
import { DEFAULT_TTL_MS } from '../shared/leases.ts';
import { notify, TrackedSignal } from '../shared/user-callbacks.ts';
import { type Ownership } from '../shared/waiter.ts';

/** Doubles after each failure, up to the time between two runs. */
const FIRST_RETRY_MS = 1_000;
/** Stored until a run has ended. Read as a time, it says that the next run is due, as released versions also read it. */
const UNFINISHED = 0;

/** Stored in a key beside the time of the last run, because released versions expect only that number in the schedule's key. */
interface Details {
  readonly definition: string;
  /** The due time of the run that is unfinished. */
  readonly dueMs?: number | undefined;
}

type Options = Parameters<Store['schedule']>[2];

/**
 * Runs `work` again and again, in one process at a time. A run that was due while no process was there, was interrupted or
 * failed is made up for once.
 */
export async function schedule(
  context: RecipeContext,
  name: string,
  work: (run: ScheduledRun) => unknown,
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
  const times = await createTimetable(options);
  const runs = new ScheduleRunner(asLongRunning(context), `schedules/${name}`, times, work);
  const until = new LinkedController(context.closing, signal);
  try {
    while (!until.signal.aborted) {
      const acquireOptions = { signal: until.signal, ttlMs, value: '', sharesPrefix: true };
      await campaign(context, runs.key, (term) => runs.serve(term), acquireOptions);
      if (runs.failure === null) return;
      const { error } = runs.failure;
      notify('onError of schedule', () => onError(error));
      // Meanwhile another process tries, because the reason may be in this one.
      await runs.backOff(until.signal);
    }
  } finally {
    until.release();
  }
}

/** When a schedule runs. */
export interface Timetable {
  /** Changes with the options that set the times. */
  readonly definition: string;
  /** Whether a new schedule runs at once. */
  readonly startsImmediately: boolean;
  /** Resolves when the run after the one that began at `lastMs` is due, with its due time. */
  wait(lastMs: number, clock: Clock, signal: AbortSignal): Promise<number>;
  /** Returns the time until the run after one that begins now. */
  nextInMs(nowMs: number): number;
}

async function createTimetable({ every, cron, timeZone }: Options): Promise<Timetable> {
  if (cron !== undefined && every === undefined) return (await import('./cron.ts')).cronTimetable(cron, timeZone);
  if (every === undefined || (cron ?? timeZone) !== undefined) {
    throw misused('The times of a schedule are not clear. Give either every, or cron with an optional timeZone.');
  }
  const everyMs = milliseconds(every, 'The option every of schedule');
  if (everyMs === 0) throw misused('The option every of schedule is 0. Give the time between two runs.');
  return {
    definition: String(everyMs),
    startsImmediately: true,
    wait: async (lastMs, clock, signal) => {
      // The process before may have had a wrong clock.
      const dueMs = Math.min(lastMs, clock.wallMs()) + everyMs;
      await clock.sleep(dueMs - clock.wallMs(), signal);
      return dueMs;
    },
    nextInMs: () => everyMs,
  };
}

class ScheduleRunner {
  readonly key: string;
  readonly #detailsKey: string;
  /** Of the last run here. */
  failure: { readonly error: unknown } | null = null;
  readonly #context: RecipeContext;
  readonly #times: Timetable;
  readonly #work: (run: ScheduledRun) => unknown;
  #retries = 0;

  constructor(context: RecipeContext, key: string, times: Timetable, work: (run: ScheduledRun) => unknown) {
    this.key = key;
    this.#detailsKey = `${key}\0details`;
    this.#context = context;
    this.#times = times;
    this.#work = work;
  }

  /** Returns when the term is over or a run has failed. */
  async serve(term: Ownership): Promise<void> {
    const { clock } = this.#context;
    const { signal } = term;
    const { definition, startsImmediately } = this.#times;
    this.failure = null;
    while (!signal.aborted) {
      const { lastMs, details } = await this.#read(signal);
      if (lastMs === null ? !startsImmediately : details?.definition !== definition) {
        // A new or changed pattern counts from now on: none of its earlier times was missed.
        const isChanged = details !== null && lastMs !== UNFINISHED && !startsImmediately;
        const fromMs = lastMs === null || isChanged ? clock.wallMs() : lastMs;
        if (!(await this.#write(term, fromMs, details?.dueMs))) await this.#waitAfterLostTerm(signal);
        continue;
      }
      const isUnfinished = lastMs === null || !(lastMs > UNFINISHED);
      const dueMs = isUnfinished ? (details?.dueMs ?? clock.wallMs()) : await this.#times.wait(lastMs, clock, signal);
      const startedMs = clock.wallMs();
      if (!(await this.#write(term, UNFINISHED, dueMs))) await this.#waitAfterLostTerm(signal);
      else if (!(await this.#run(term, dueMs))) return;
      // The program may have ended the schedule during the run, which counts all the same.
      else await this.#write(term, startedMs, undefined, term.leaseLost);
    }
  }

  async #read(signal: AbortSignal): Promise<{ readonly lastMs: number | null; readonly details: Details | null }> {
    const reads = [get(this.key), get(this.#detailsKey)];
    const { read } = await retryUntilAnswered(this.#context, signal, (limits) =>
      this.#context.store.txn([], reads, [], limits),
    );
    const [last, details] = read.map(({ entries }) => entries[0]);
    return { lastMs: last === undefined ? null : Number(last.text), details: details?.json<Details>() ?? null };
  }

  async backOff(signal: AbortSignal): Promise<void> {
    const { clock } = this.#context;
    const maxMs = this.#times.nextInMs(clock.wallMs());
    const policy = { initialMs: FIRST_RETRY_MS, maxMs, jitter: [0.75, 1.25] } as const;
    await clock.sleep(backoffDelayMs(policy, this.#retries++, clock.random()), signal);
  }

  /** Waits after a write without success: the term was lost, and its signal will soon say so. */
  async #waitAfterLostTerm(signal: AbortSignal): Promise<void> {
    await this.#context.clock.sleep(FIRST_RETRY_MS, signal);
  }

  /** Returns whether the run has reached its end. */
  async #run(term: Ownership, dueMs: number): Promise<boolean> {
    const tracked = new TrackedSignal(term.signal);
    const run: ScheduledRun = {
      dueMs,
      token: term.token,
      held: term.held,
      get signal() {
        return tracked.access();
      },
      release: () => term.release(),
      [Symbol.asyncDispose]: () => term[Symbol.asyncDispose](),
    };
    try {
      await this.#work(run);
      this.#retries = 0;
      return !tracked.mayHaveInterrupted;
    } catch (error) {
      // A run that was interrupted is not the program's fault.
      if (!term.signal.aborted) this.failure = { error };
      return false;
    }
  }

  async #write(term: Ownership, lastMs: number, dueMs: number | undefined, signal = term.signal): Promise<boolean> {
    const details: Details = { definition: this.#times.definition, dueMs };
    const changes = [put(this.key, String(lastMs)), put(this.#detailsKey, JSON.stringify(details))];
    const { succeeded } = await retryUntilAnswered(this.#context, signal, (limits) =>
      this.#context.store.txn([term.held], changes, [], limits),
    );
    return succeeded;
  }
}

function warn(name: string, error: unknown): void {
  process.emitWarning(`The schedule ${name} runs again, because it failed: ${errorText(error)}`);
}
