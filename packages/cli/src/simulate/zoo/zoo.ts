/** `polder zoo`: mutation testing for the simulator. Checks that it catches each injected bug. */
import { availableParallelism } from 'node:os';
import { BUGS } from '@polder/core/protocols/internal';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { pluralize } from '../../format-count.ts';
import type { Terminal } from '../../terminal.ts';
import { formatShrinkProgress } from '../hunt/findings.ts';
import { ProgressLine } from '../progress-line.ts';
import type { BugExplanation } from '../threads/jobs.ts';
import { Interrupted, type WorkerThread, withThreads } from '../threads/worker-thread.ts';
import {
  formatBugExplanation,
  formatZooJson,
  formatZooTable,
  isCaught,
  type Tally,
  type Trial,
  tallyTrials,
} from './zoo-text.ts';

export interface ZooFlags {
  readonly bug?: string;
  /** The maximum number of seeds in one trial. */
  readonly seeds: number;
  /** The number of independent trials per bug. A trial tries seeds until one catches the bug. */
  readonly trials: number;
  /** The wall-clock time limit for shrinking the failing run when `--bug` is given, in milliseconds. */
  readonly shrinkFor: number;
  readonly threads?: number;
  readonly json?: boolean;
}

/** The gap between the first seeds of consecutive trials. It keeps their seed ranges disjoint. */
const SEEDS_BETWEEN_TRIALS = 1_000_000;

interface TrialTask {
  readonly bug: string;
  readonly firstSeed: number;
}

/** Returns 0 if every bug was caught, and 1 otherwise. Throws a `CommandError` if the trials cannot run. */
export async function zoo(flags: ZooFlags, terminal: Terminal, signal: AbortSignal): Promise<ExitCode> {
  const bugs = flags.bug === undefined ? BUGS : BUGS.filter(({ id }) => id === flags.bug);
  if (bugs.length === 0) {
    throw new CommandError(
      ExitCode.usage,
      `Unknown bug "${flags.bug}". Use one of ${BUGS.map(({ id }) => id).join(', ')}.`,
    );
  }
  const firstSeeds = Array.from({ length: flags.trials }, (_, trial) => 1 + trial * SEEDS_BETWEEN_TRIALS);
  const tasks = bugs.flatMap(({ id }) => firstSeeds.map((firstSeed): TrialTask => ({ bug: id, firstSeed })));
  const threadCount = Math.min(flags.threads ?? availableParallelism(), tasks.length);
  const trials = await withThreads(threadCount, signal, (threads) => runTrials(tasks, flags.seeds, threads, terminal));
  const tallies = bugs.map((bug) => tallyTrials(bug, trials.get(bug.id) ?? [], firstSeeds.length));
  if (flags.json !== true) terminal.data(formatZooTable(tallies));
  const singleTally = flags.bug === undefined ? undefined : tallies[0];
  const explanation = singleTally === undefined ? null : await explain(singleTally, flags.shrinkFor, terminal, signal);
  if (flags.json === true) terminal.data(formatZooJson(tallies, explanation));
  else if (singleTally !== undefined && explanation !== null)
    terminal.data(`\n${formatBugExplanation(singleTally, explanation)}`);
  return tallies.every(isCaught) ? ExitCode.ok : ExitCode.failure;
}

/** Reruns the seed that caught the bug, to explain it. Returns null if there is no such seed, or after Ctrl-C. */
async function explain(
  { bug, seed }: Tally,
  shrinkLimitMs: number,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<BugExplanation | null> {
  if (seed === null || signal.aborted) return null;
  let progress = `running seed ${seed} again`;
  const progressLine = new ProgressLine(terminal, () => progress);
  try {
    return await withThreads(1, signal, ([thread]) =>
      (thread as WorkerThread).run<'explain'>(
        { type: 'explain', bug: bug.id, seed, forMs: shrinkLimitMs },
        (update) => {
          progress = formatShrinkProgress(update);
        },
      ),
    );
  } catch (error) {
    if (error instanceof Interrupted) return null;
    throw error;
  } finally {
    progressLine.end();
  }
}

/** Returns the completed trials by bug. Some are missing if the threads were terminated. */
async function runTrials(
  tasks: readonly TrialTask[],
  maxSeeds: number,
  threads: readonly WorkerThread[],
  terminal: Terminal,
): Promise<ReadonlyMap<string, readonly Trial[]>> {
  const trials = new Map<string, Trial[]>();
  const statusByThread = new Map<WorkerThread, string>();
  const pendingTasks = [...tasks];
  let completedCount = 0;
  const progressLine = new ProgressLine(terminal, () => {
    return [`${completedCount} of ${pluralize(tasks.length, 'trial')}`, ...statusByThread.values()].join('  ');
  });
  const runOnThread = async (thread: WorkerThread): Promise<void> => {
    for (let task = pendingTasks.shift(); task !== undefined; task = pendingTasks.shift()) {
      const { bug, firstSeed } = task;
      statusByThread.set(thread, bug);
      const trial = await thread.run<'detect'>(
        { type: 'detect', bug, from: firstSeed, seeds: maxSeeds },
        ({ seedsTried }) => {
          statusByThread.set(thread, `${bug}: seed ${seedsTried} of ${maxSeeds}`);
        },
      );
      trials.set(bug, [...(trials.get(bug) ?? []), trial]);
      completedCount++;
    }
    statusByThread.delete(thread);
  };
  try {
    await Promise.all(threads.map(runOnThread));
  } catch (error) {
    if (!(error instanceof Interrupted)) throw error;
  } finally {
    progressLine.end();
  }
  return trials;
}
