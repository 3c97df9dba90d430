/** Runs seeds with an injected bug, and shrinks the first run that fails. */
import { defined } from '@polder/core/internal';
import { formatTrace, Run, type RunOptions, type RunReport, type Trace } from '@polder/core/simulation';
import { createShrinkSearch } from '@polder/core/simulation/internal';
import type { AnyRun } from '../../engine/recorder.ts';
import { partitionGroups } from '../../ring/partition.ts';
import type { Link } from '../../run/recording.ts';
import { type BugScenario, ONLY_LINEARIZABILITY, type WriteIndexes } from './bug-scenario.ts';
import type { Guarantee, ZooBug } from './bugs.ts';
import { extendUntilRead, scriptOperations } from './extend-until-read.ts';

/** One run with the bug. */
export interface Trial {
  readonly seed: number;
  readonly eventCount: number;
  readonly isFailure: boolean;
  /** Whether the search passes over this run even if it fails, because the cluster diagram cannot show the failure. */
  readonly isSkipped?: boolean;
}

/** A shrunk failing run. */
export interface ShrunkRun {
  readonly seed: number;
  readonly trace: string;
  /** The replica that received each request, in order. */
  readonly receivers: readonly number[];
}

/** The limit is low because further attempts would barely shrink a run, and would keep the user waiting. */
const MAX_SHRINK_ATTEMPTS = 300;

/**
 * A shrunk run keeps at least this many replicas. A smaller cluster tolerates no fault, so the protocol rules that the
 * view explains would not apply.
 */
const MIN_REPLICAS = { pbft: 4, others: 3 } as const;

/**
 * The simulator's invariants for each guarantee. A run that violates any other invariant is skipped, because the view's
 * generated explanation would be wrong.
 */
const INVARIANTS_BY_GUARANTEE: { readonly [guarantee in Guarantee]: readonly string[] } = {
  'one leader': ['Election Safety'],
  'saved writes stay': ['Leader Completeness', 'One value chosen', ONLY_LINEARIZABILITY.rule],
  'reads are up to date': [ONLY_LINEARIZABILITY.rule],
  'answers are true': [ONLY_LINEARIZABILITY.rule],
  'replicas agree': ['Agreement'],
};

export function runTrial(bugScenario: BugScenario, bug: ZooBug, seed: number): Trial {
  const { report, isShowable } = playSeed(bugScenario, bug, seed, { record: bug.isAboutLeaderReads === true });
  return { seed, eventCount: report.events, isFailure: report.violation !== null, isSkipped: !isShowable };
}

/** Shrinks a failing run. Returns null if the failure is a lost write that no client can observe. */
export function shrinkRun(bugScenario: BugScenario, bug: ZooBug, seed: number): ShrunkRun | null {
  const { trace: recordedTrace } = runSeed(bugScenario, bug, seed, { record: true });
  const search = createShrinkSearch(defined(recordedTrace ?? undefined, 'the run was recorded'), {
    maxRuns: MAX_SHRINK_ATTEMPTS,
  });
  let step = search.next();
  while (step.done !== true) {
    let report: RunReport;
    try {
      report = runSeed(bugScenario, bug, seed, { trace: step.value });
    } catch (error) {
      step = search.throw(error);
      continue;
    }
    step = search.next(report);
  }
  const renumbered = renumberValues(step.value.trace);
  const rerun = runSeed(bugScenario, bug, seed, { trace: renumbered });
  const shrunkTrace = rerun.violation === null ? step.value.trace : renumbered;
  const trace = bug.guarantee === 'saved writes stay' ? extendUntilRead(bugScenario, bug, shrunkTrace) : shrunkTrace;
  if (trace === null) return null;
  return { seed, trace: formatTrace(trace), receivers: scriptOperations(trace).map(({ member }) => member) };
}

/** Renumbers the written values from 1, because shrinking leaves large gaps between them. */
function renumberValues(trace: Trace): Trace {
  let value = 0;
  const script = trace.script.map((step) => {
    const isWrite = step.do === 'operation' && step.operation.f === 'write';
    return isWrite ? { ...step, operation: { ...step.operation, value: ++value } } : step;
  });
  return { ...trace, script };
}

/** Runs a seed or replays its trace. A violation counts as a failure only if the cluster diagram can show it. */
function runSeed(bugScenario: BugScenario, bug: ZooBug, seed: number, options: RunOptions): RunReport {
  const { report, isShowable } = playSeed(bugScenario, bug, seed, options);
  return isShowable ? report : { ...report, violation: null };
}

function playSeed(bugScenario: BugScenario, bug: ZooBug, seed: number, options: RunOptions) {
  const writeIndexes: WriteIndexes = new Map();
  const run = new Run(bugScenario.createScenario(bug, () => null, writeIndexes, false).spec, seed, options);
  const report = run.play();
  const hasEnoughMembers = report.members >= (bug.protocol === 'pbft' ? MIN_REPLICAS.pbft : MIN_REPLICAS.others);
  const isExpectedInvariant = INVARIANTS_BY_GUARANTEE[bug.guarantee].includes(report.violation?.rule ?? '');
  const isShowable =
    hasEnoughMembers &&
    isExpectedInvariant &&
    isDrawable(report) &&
    (bug.isAboutLeaderReads !== true || isLastReadAtLeader(run, report)) &&
    bugScenario.isViolationVisible(run, report, writeIndexes, bug);
  return { report, isShowable };
}

/** A follower that passes on its leader's stale answer looks as if it had answered from its own copy. */
function isLastReadAtLeader({ simulation }: AnyRun, { history, trace }: RunReport): boolean {
  const response = history.findLast(({ type, f }) => type === 'ok' && f === 'read');
  const requestIndex = history
    .filter(({ type }) => type === 'invoke')
    .findLastIndex(({ index, process }) => process === response?.process && index < response.index);
  const request = trace === null ? undefined : scriptOperations(trace)[requestIndex];
  return request !== undefined && simulation.member(request.member).status()?.leads === true;
}

/** Whether every partition has at most two sides, which is all that the cluster diagram can show. */
function isDrawable({ faultTimes, members }: RunReport): boolean {
  let cutLinks: readonly Link[] = [];
  return faultTimes.every(({ fault }) => {
    if (fault.type === 'heal') cutLinks = [];
    if (fault.type === 'partition') cutLinks = [...cutLinks, ...fault.links];
    return partitionGroups(members, cutLinks).length <= 2;
  });
}
