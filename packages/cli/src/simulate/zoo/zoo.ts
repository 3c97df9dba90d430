/** `polder zoo`: mutation testing for the simulator. Checks that it catches each injected bug. */
import { availableParallelism } from 'node:os';
import { BUGS } from '@polder/core/simulation';
import { CommandError, ExitCode } from '../../exit-code.ts';
import type { Terminal } from '../../terminal.ts';
import { plural } from '../duration.ts';
import { formatShrinkProgress } from '../hunt/findings.ts';
import { ProgressLine } from '../progress-line.ts';
import type { Explained } from '../threads/jobs.ts';
import { Interrupted, type WorkerThread, withThreads } from '../threads/worker-thread.ts';
import { isCaught, type Tally, type Trial, tallyTrials, zooJson, zooStory, zooTable } from './zoo-text.ts';

export interface ZooFlags {
  readonly bug?: string;
  readonly seeds: number;
  readonly trials: number;
  /** The wall-clock time limit for shrinking the run of `bug`, in milliseconds. */
  readonly shrinkFor: number;
  readonly threads?: number;
  readonly json?: boolean;
}

/** The distance between the first seeds of two trials, so that they share no seeds. */
const SEEDS_BETWEEN_TRIALS = 1_000_000;

interface Task {
  readonly bug: string;
  readonly from: number;
}

/** Returns 0 if every bug was caught, or 1. Throws a `CommandError` otherwise. */
export async function zoo(flags: ZooFlags, terminal: Terminal, signal: AbortSignal): Promise<ExitCode> {
  const bugs = flags.bug === undefined ? BUGS : BUGS.filter(({ id }) => id === flags.bug);
  if (bugs.length === 0) {
    throw new CommandError(
      ExitCode.unknown,
      `Unknown bug "${flags.bug}". Use one of ${BUGS.map(({ id }) => id).join(', ')}.`,
    );
  }
  const firstSeeds = Array.from({ length: flags.trials }, (_, start) => 1 + start * SEEDS_BETWEEN_TRIALS);
  const tasks = bugs.flatMap(({ id }) => firstSeeds.map((from): Task => ({ bug: id, from })));
  const count = Math.min(flags.threads ?? availableParallelism(), tasks.length);
  const trials = await withThreads(count, signal, (threads) => runTrials(tasks, flags.seeds, threads, terminal));
  const tallies = bugs.map((bug) => tallyTrials(bug, trials.get(bug.id) ?? [], firstSeeds.length));
  if (flags.json !== true) terminal.data(zooTable(tallies));
  const single = flags.bug === undefined ? undefined : tallies[0];
  const explained = single === undefined ? null : await explain(single, flags.shrinkFor, terminal, signal);
  if (flags.json === true) terminal.data(zooJson(tallies, explained));
  else if (single !== undefined && explained !== null) terminal.data(`\n${zooStory(single, explained)}`);
  return tallies.every(isCaught) ? ExitCode.ok : ExitCode.failure;
}

/** Reruns the seed that caught the bug, to explain it. Returns null if there is no such seed, or after Ctrl-C. */
async function explain(
  { bug, seed }: Tally,
  forMs: number,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<Explained | null> {
  if (seed === null || signal.aborted) return null;
  let progress = `running seed ${seed} again`;
  const line = new ProgressLine(terminal, () => progress);
  try {
    return await withThreads(1, signal, ([thread]) =>
      (thread as WorkerThread).run<'explain'>({ type: 'explain', bug: bug.id, seed, forMs }, (update) => {
        progress = formatShrinkProgress(update);
      }),
    );
  } catch (error) {
    if (error instanceof Interrupted) return null;
    throw error;
  } finally {
    line.end();
  }
}

/** Returns the completed trials by bug. Some are missing if the threads were terminated. */
async function runTrials(
  tasks: readonly Task[],
  seeds: number,
  threads: readonly WorkerThread[],
  terminal: Terminal,
): Promise<ReadonlyMap<string, readonly Trial[]>> {
  const trials = new Map<string, Trial[]>();
  const running = new Map<WorkerThread, string>();
  const waiting = [...tasks];
  let done = 0;
  const line = new ProgressLine(terminal, () => {
    return [`${done} of ${plural(tasks.length, 'trial')}`, ...running.values()].join('  ');
  });
  const runOnThread = async (thread: WorkerThread): Promise<void> => {
    for (let task = waiting.shift(); task !== undefined; task = waiting.shift()) {
      const { bug, from } = task;
      running.set(thread, bug);
      const trial = await thread.run<'detect'>({ type: 'detect', bug, from, seeds }, ({ tried }) => {
        running.set(thread, `${bug}: seed ${tried} of ${seeds}`);
      });
      trials.set(bug, [...(trials.get(bug) ?? []), trial]);
      done++;
    }
    running.delete(thread);
  };
  try {
    await Promise.all(threads.map(runOnThread));
  } catch (error) {
    if (!(error instanceof Interrupted)) throw error;
  } finally {
    line.end();
  }
  return trials;
}
