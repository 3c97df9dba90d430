/** Turns the trace of a violation into something that people can read: a small trace and its story. */
import type { ProtocolTypes, RunReport, Scenario, ShrinkProgress, Trace } from '@polder/core/simulator';
import { record, shrink } from './run.ts';
import { type Told, tellRun } from './story.ts';

/** A violation with its story. */
export interface Finding extends Told {
  readonly trace: Trace;
  /** The report of a run of the trace. */
  readonly report: RunReport;
  /** The number of runs that shrinking took. */
  readonly runs: number;
  /** `whole` means that a run of the trace does not repeat the violation, so nothing could be removed. */
  readonly size: 'minimal' | 'smaller' | 'whole';
}

/** Options of `investigate`. */
export interface InvestigateOptions {
  /** Real time after which no smaller trace is tried. Default: no limit. */
  readonly forMs?: number;
  /** Ends the shrinking, as the time does. */
  readonly signal?: AbortSignal;
  /** Gets each smaller trace. */
  readonly onProgress?: (progress: ShrinkProgress) => void;
}

/** Real time in milliseconds. Tests may replace `Date` and `performance`. */
export function realMs(): number {
  return process.uptime() * 1_000;
}

/** Shrinks the trace of a violation, and tells its story. Smaller traces with which the scenario throws are left out. */
export async function investigate<Types extends ProtocolTypes>(
  typed: Scenario<Types>,
  trace: Trace,
  { forMs = Number.POSITIVE_INFINITY, signal, onProgress }: InvestigateOptions = {},
): Promise<Finding> {
  const scenario = typed as unknown as Scenario<ProtocolTypes>;
  const untilMs = realMs() + forMs;
  try {
    const { minimal, ...shrunk } = await shrink(scenario, trace, {
      onProgress: (progress): undefined => {
        onProgress?.(progress);
      },
      isOver: () => realMs() >= untilMs || signal?.aborted === true,
      onError: () => {},
    });
    const told = await tellRun(scenario, shrunk.trace.seed, shrunk.trace);
    return { ...shrunk, ...told, size: minimal ? 'minimal' : 'smaller' };
  } catch (error) {
    // Does not use `instanceof`, because the scenario's module may import another copy of @polder/core.
    if (!(error instanceof Error && 'code' in error && error.code === 'NothingToShrink')) throw error;
    const report = await record(scenario, trace.seed);
    return { trace, report, ...(await tellRun(scenario, trace.seed)), runs: 1, size: 'whole' };
  }
}
