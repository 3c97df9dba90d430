/** Runs seeds with a mistake switched on, and makes the first run that fails as short as possible. */
import { defined } from '@polder/core';
import { formatTrace, Run, type RunOptions, type RunReport, shrinking, type Trace } from '@polder/core/simulation';
import { groupsOf } from '../../ring/river.ts';
import type { Link } from '../../run/recording.ts';
import type { Mistake, Promised } from './mistakes.ts';
import { operationsOf, untilProtest } from './protest.ts';
import { ONLY_ANSWERS, type Staging, type Written } from './stagings.ts';

/** One run with the mistake. */
export interface Trial {
  readonly seed: number;
  /** How much happened. */
  readonly events: number;
  readonly isFailure: boolean;
}

/** A failing run without what its failure does not need. */
export interface Short {
  readonly seed: number;
  readonly trace: string;
  /** The replicas that clients asked, in order. */
  readonly asked: readonly number[];
}

/** More attempts hardly make a run shorter, but people wait for them. */
const ATTEMPTS_MAX = 300;

/** A shortened run keeps this many replicas. With fewer, none may stop or lie, and the rules of the view would not apply. */
const FEWEST = { pbft: 4, others: 3 } as const;

/** The simulator's names for each promise. The view would tell a run that breaks another promise with the wrong words. */
const RULES: { readonly [promised in Promised]: readonly string[] } = {
  'one leader': ['Election Safety'],
  'saved writes stay': ['Leader Completeness', 'One value chosen', ONLY_ANSWERS.rule],
  'reads are up to date': [ONLY_ANSWERS.rule],
  'answers are true': [ONLY_ANSWERS.rule],
  'replicas agree': ['Agreement'],
};

export function tryMistake(staging: Staging, mistake: Mistake, seed: number): Trial {
  const { events, violation } = played(staging, mistake, seed, {});
  return { seed, events, isFailure: violation !== null };
}

/** Returns null if the run loses a write, but no client can notice that. */
export function shorten(staging: Staging, mistake: Mistake, seed: number): Short | null {
  const { trace: recorded } = played(staging, mistake, seed, { record: true });
  const search = shrinking(defined(recorded ?? undefined, 'the run was recorded'), { maxRuns: ATTEMPTS_MAX });
  let step = search.next();
  while (step.done !== true) {
    let report: RunReport;
    try {
      report = played(staging, mistake, seed, { trace: step.value });
    } catch (error) {
      step = search.throw(error);
      continue;
    }
    step = search.next(report);
  }
  const counted = withSmallValues(step.value.trace);
  const again = played(staging, mistake, seed, { trace: counted });
  const plain = again.violation === null ? step.value.trace : counted;
  const trace = mistake.promised === 'saved writes stay' ? untilProtest(staging, mistake, plain) : plain;
  if (trace === null) return null;
  return { seed, trace: formatTrace(trace), asked: operationsOf(trace).map(({ member }) => member) };
}

/** Clients have written many values that are gone. So the others are counted from 1 again. */
function withSmallValues(trace: Trace): Trace {
  let value = 0;
  const script = trace.script.map((step) => {
    const isWrite = step.do === 'operation' && step.operation.f === 'write';
    return isWrite ? { ...step, operation: { ...step.operation, value: ++value } } : step;
  });
  return { ...trace, script };
}

/** Runs a seed or its trace. What one cannot see is no failure here. */
function played(staging: Staging, mistake: Mistake, seed: number, options: RunOptions): RunReport {
  const written: Written = new Map();
  const run = new Run(staging.scenarioOf(mistake, () => null, written, false).spec, seed, options);
  const report = run.play();
  const isWhole = report.members >= (mistake.protocol === 'pbft' ? FEWEST.pbft : FEWEST.others);
  const isPromised = RULES[mistake.promised].includes(report.violation?.rule ?? '');
  const isShown = isWhole && isPromised && isDrawn(report) && staging.isSeen(run, report, written);
  return isShown ? report : { ...report, violation: null };
}

/** The picture has a river for a cut with two sides, but none for more. */
function isDrawn({ faultTimes, members }: RunReport): boolean {
  let cuts: readonly Link[] = [];
  return faultTimes.every(({ fault }) => {
    if (fault.type === 'heal') cuts = [];
    if (fault.type === 'partition') cuts = [...cuts, ...fault.links];
    return groupsOf(members, cuts).length <= 2;
  });
}
