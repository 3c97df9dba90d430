/** Turns the trace of a violation into a minimal trace and a story (a readable report of the steps that caused it). */
import type { ProtocolTypes, RunReport, Scenario, ShrinkProgress, Trace } from '@polder/core/simulation/internal';
import { record, shrink } from './run.ts';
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
}

/** Real time in milliseconds. Avoids `Date` and `performance`, which tests may mock. */
export function realTimeMs(): number {
  return process.uptime() * 1_000;
}

/**
 * Shrinks the trace of a violation, and returns the result with its story. If a candidate trace makes the scenario
 * throw, that candidate is skipped.
 */
export async function investigate<Types extends ProtocolTypes>(
  typedScenario: Scenario<Types>,
  trace: Trace,
  { forMs = Number.POSITIVE_INFINITY, signal, onProgress }: InvestigateOptions = {},
): Promise<Finding> {
  const scenario = typedScenario as unknown as Scenario<ProtocolTypes>;
  const deadlineMs = realTimeMs() + forMs;
  try {
    const { minimal, ...shrunk } = await shrink(scenario, trace, {
      onProgress: (progress): undefined => {
        onProgress?.(progress);
      },
      isOver: () => realTimeMs() >= deadlineMs || signal?.aborted === true,
      onError: () => {},
    });
    const runStory = await narrateRun(scenario, shrunk.trace.seed, shrunk.trace);
    return { ...shrunk, ...runStory, size: minimal ? 'minimal' : 'smaller' };
  } catch (error) {
    // Does not use `instanceof`, because the scenario's module may import another copy of @polder/core.
    if (!(error instanceof Error && 'code' in error && error.code === 'NothingToShrink')) throw error;
    const report = await record(scenario, trace.seed);
    return { trace, report, ...(await narrateRun(scenario, trace.seed)), runs: 1, size: 'whole' };
  }
}
