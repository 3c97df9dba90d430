/** Turns the trace of a violation into a minimal trace and a story (a readable report of the steps that caused it). */
import type {
  ProtocolTypes,
  RunReport,
  Scenario,
  ShrinkProgress,
  ShrinkSearchOptions,
  Trace,
} from '@polder/core/simulation/internal';
import { record, replay, shrinkWith } from './run.ts';
import { narrateRun, type RunStory } from './story.ts';

/** A violation with its story. */
export interface Finding extends RunStory {
  readonly trace: Trace;
  /** The report from replaying the trace. */
  readonly report: RunReport;
  /** The number of runs that shrinking took. */
  readonly runs: number;
  /**
   * How far the trace was shrunk. `smaller` means that shrinking stopped early. `whole` means that the trace was not
   * shrunk, because replaying the trace did not reproduce the violation.
   */
  readonly size: 'minimal' | 'smaller' | 'whole';
}

/** Options of `investigate`. */
export interface InvestigateOptions {
  /** Wall-clock time limit for shrinking, in milliseconds. Default: no limit. */
  readonly forMs?: number;
  /** Stops shrinking when aborted. */
  readonly signal?: AbortSignal;
  /** Called with each smaller trace. */
  readonly onProgress?: (progress: ShrinkProgress) => void;
  /** The report of the run that recorded or replayed the trace. It can save the first replay, which is the longest. */
  readonly report?: RunReport;
}

/** Executes the runs of an investigation, on this thread or on others. */
export interface ScenarioRunner extends Pick<ShrinkSearchOptions, 'onUpcoming' | 'onError'> {
  readonly record: (seed: number) => Promise<RunReport>;
  readonly replay: (trace: Trace) => Promise<RunReport>;
  readonly narrate: (seed: number, trace?: Trace) => Promise<RunStory>;
}

/** Real time in milliseconds. Avoids `Date` and `performance`, which tests may mock. */
export function realTimeMs(): number {
  return process.uptime() * 1_000;
}

/**
 * Shrinks the trace of a violation, and returns the result with its story. If a candidate trace makes the scenario
 * throw, that candidate is skipped.
 */
export function investigate<Types extends ProtocolTypes>(
  scenario: Scenario<Types>,
  trace: Trace,
  options: InvestigateOptions = {},
): Promise<Finding> {
  const runner: ScenarioRunner = {
    record: (seed) => record(scenario, seed),
    replay: (candidate) => replay(scenario, candidate),
    narrate: (seed, shrunk) => narrateRun(scenario, seed, shrunk),
  };
  return investigateWith(runner, trace, options);
}

/** Like `investigate`, but leaves the runs to `runner`. */
export async function investigateWith(
  runner: ScenarioRunner,
  trace: Trace,
  { forMs = Number.POSITIVE_INFINITY, signal, onProgress, report }: InvestigateOptions,
): Promise<Finding> {
  const deadlineMs = realTimeMs() + forMs;
  try {
    const { minimal, ...shrunk } = await shrinkWith(runner.replay, trace, {
      ...(report && { report }),
      onProgress: (progress): undefined => {
        onProgress?.(progress);
      },
      isOver: () => realTimeMs() >= deadlineMs || signal?.aborted === true,
      onUpcoming: (candidates) => runner.onUpcoming?.(candidates),
      onError: (error) => runner.onError?.(error),
    });
    const runStory = await runner.narrate(shrunk.trace.seed, shrunk.trace);
    return { ...shrunk, ...runStory, size: minimal ? 'minimal' : 'smaller' };
  } catch (error) {
    // Does not use `instanceof`, because the scenario's module may import another copy of @polder/core.
    if (!(error instanceof Error && 'code' in error && error.code === 'NothingToShrink')) throw error;
    const recording = await runner.record(trace.seed);
    return { trace, report: recording, ...(await runner.narrate(trace.seed)), runs: 1, size: 'whole' };
  }
}
