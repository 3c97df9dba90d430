/** Runs many seeds of one scenario sequentially. Seeds are independent, so reports on separate ranges can be merged. */

import { checkArgument, FUNCTION, INTEGER, listOf, looseFields, NON_NEGATIVE } from '../../../base/argument-checks.ts';
import { REPORT } from '../argument-validators.ts';
import { describeViolation } from '../errors.ts';
import type { FaultType } from '../faults/index.ts';
import { omitUndefined } from '../optional-fields.ts';
import type { ProtocolTypes } from '../protocol.ts';
import { type Evidence, mergeEvidence } from './evidence.ts';
import { addResponses, type ResponseCounts } from './responses.ts';
import type { Run } from './run.ts';
import type { RunReport } from './run-state.ts';
import { DETERMINISM, runWithSelfTests, type Trials } from './scenario-self-test.ts';
import type { Spec } from './spec.ts';
import type { TracedViolation } from './trace.ts';

const OPTIONS_VALIDATOR = looseFields({ seeds: NON_NEGATIVE, from: INTEGER, onSeed: FUNCTION }, 'seeds');

/** Options of a campaign, which runs one scenario with many seeds. */
export interface CampaignOptions {
  /** Number of seeds to run. */
  readonly seeds: number;
  /** The first seed. Default: 1. */
  readonly from?: number;
  /** Called after each seed. Return `false` to stop the campaign. */
  readonly onSeed?: (report: RunReport) => boolean | undefined;
}

/** A violation, with the seed that exposed it. */
export interface FoundViolation extends TracedViolation {
  readonly seed: number;
  /**
   * Marks a scenario error: the bug is in the scenario, not in the protocol. No trace can reproduce such a violation.
   */
  readonly ofScenario?: true;
}

/** The result of a campaign. It includes counters, because a campaign in which nothing happened proves nothing. */
export interface CampaignReport {
  readonly scenario: string;
  readonly seeds: number;
  readonly violations: readonly FoundViolation[];
  /** Number of seeds for which a history check was inconclusive. */
  readonly undecided: number;
  /** The lowest undecided seed, and why its history could not be decided. */
  readonly firstUndecided?: { readonly seed: number; readonly reason: string };
  /** How many of the seeds could not be simulated, with the lowest one and its reason. Absent if there were none. */
  readonly skipped?: { readonly count: number; readonly firstSeed: number; readonly reason: string };
  readonly events: number;
  readonly simulatedUs: number;
  /** The protocol's own counters, summed over all seeds. */
  readonly counts: Readonly<Record<string, number>>;
  readonly faults: Readonly<Partial<Record<FaultType, number>>>;
  /** Client operations by outcome. As in Jepsen, `info` means that the outcome is unknown. */
  readonly operations: Readonly<Record<'ok' | 'fail' | 'info', number>>;
  readonly frames: Readonly<Record<'sent' | 'lost' | 'duplicated' | 'damaged', number>>;
  /** Number of members that stopped legitimately, for example after a disk error. */
  readonly stopped: number;
  /** For each coverage condition (`sometimes`), the number of seeds that reached it. */
  readonly sometimes: Readonly<Record<string, number>>;
  /**
   * For each fault source, the number of seeds in which it injected a fault. Absent in reports from earlier versions.
   */
  readonly struck?: Readonly<Record<string, number>>;
  /** The HTTP responses that clients received. Only for Node programs. */
  readonly responses?: ResponseCounts;
  /**
   * What the campaign checked and covered. Use it to judge how much a passing result means. Absent if no seed was run,
   * and in reports from earlier versions.
   */
  readonly evidence?: Evidence;
}

/** Returns the `sometimes` conditions that no seed reached. If there are any, the campaign has failed. */
export function unreachedConditions(report: CampaignReport): string[] {
  checkArgument(REPORT, report, 'report', 'unreachedConditions(scenario.run({ seeds: 100 }))');
  return Object.keys(report.sometimes).filter((name) => report.sometimes[name] === 0);
}

/**
 * Returns the fault sources that never injected a fault, such as `leaderChurn` in a protocol without leaders. The
 * campaign proves nothing about these faults.
 */
export function findUnfiredFaultSources(report: CampaignReport): string[] {
  checkArgument(REPORT, report, 'report', 'findUnfiredFaultSources(scenario.run({ seeds: 100 }))');
  const { struck = {} } = report;
  return Object.keys(struck).filter((name) => struck[name] === 0);
}

/** Returns the violations that a trace can reproduce. There are none if the scenario is nondeterministic. */
export function reproducibleViolations(report: CampaignReport): readonly FoundViolation[] {
  checkArgument(REPORT, report, 'report', 'reproducibleViolations(scenario.run({ seeds: 100 }))');
  const { violations } = report;
  return violations.some(({ rule }) => rule === DETERMINISM) ? [] : violations.filter(({ ofScenario }) => !ofScenario);
}

/** Returns the report of a campaign that has run no seed yet. */
export function emptyReport<Types extends ProtocolTypes>(spec: Spec<Types>): CampaignReport {
  return {
    scenario: spec.name,
    seeds: 0,
    violations: [],
    undecided: 0,
    events: 0,
    simulatedUs: 0,
    counts: {},
    faults: {},
    operations: { ok: 0, fail: 0, info: 0 },
    frames: { sent: 0, lost: 0, duplicated: 0, damaged: 0 },
    stopped: 0,
    sometimes: Object.fromEntries(spec.sometimes.map(({ name }) => [name, 0])),
    struck: Object.fromEntries(spec.faults.sources.map(({ name }) => [name, 0])),
  };
}

/** Runs a campaign of a synchronous protocol. */
export function runCampaign<Types extends ProtocolTypes>(spec: Spec<Types>, options: CampaignOptions): CampaignReport {
  const trials = campaign(spec, options);
  let next = trials.next();
  while (next.done !== true) {
    const { begin, events = Number.POSITIVE_INFINITY } = next.value;
    let run: Run<Types>;
    try {
      run = begin();
      while (run.simulation.events < events && run.step());
    } catch (error) {
      next = trials.throw(error);
      continue;
    }
    next = trials.next(run);
  }
  return next.value;
}

/**
 * Yields the runs of a campaign for the caller to execute. If a run throws, pass the error to the generator's
 * `throw()`. The generator adds the violations of earlier seeds to the error as `violations`, appends the first
 * violation to the message, and rethrows.
 */
export function* campaign<Types extends ProtocolTypes>(
  spec: Spec<Types>,
  options: CampaignOptions,
): Trials<Types, CampaignReport> {
  checkArgument(OPTIONS_VALIDATOR, options, 'options', 'scenario.run({ seeds: 100 })');
  const { seeds, from = 1, onSeed } = options;
  let total = emptyReport(spec);
  try {
    for (let seed = from; seed < from + seeds; seed++) {
      const { report, scenarioErrors, evidence } = yield* runWithSelfTests(spec, seed, total.evidence);
      const seedReport = toCampaignReport(spec, report);
      total = addReports(total, { ...seedReport, violations: [...seedReport.violations, ...scenarioErrors], evidence });
      if (onSeed?.(report) === false) break;
    }
  } catch (error) {
    throw withViolations(error, total.violations);
  }
  return total;
}

function withViolations(error: unknown, violations: readonly FoundViolation[]): unknown {
  const [first] = violations;
  if (first === undefined) return error;
  const extensibleError =
    error instanceof Error && Object.isExtensible(error) ? error : new Error(String(error), { cause: error });
  const message = `${extensibleError.message}\nBefore that: ${describeViolation(first.rule, first.seed)}: ${first.sentence}`;
  // Use `defineProperty`, because some errors inherit a read-only `message`.
  return Object.assign(Object.defineProperty(extensibleError, 'message', { value: message, configurable: true }), {
    violations,
  });
}

/** Turns the report of one run into a campaign report. */
export function toCampaignReport<Types extends ProtocolTypes>(spec: Spec<Types>, run: RunReport): CampaignReport {
  return {
    scenario: spec.name,
    seeds: 1,
    violations: run.violation === null ? [] : [{ seed: run.seed, ...run.violation }],
    undecided: run.unknown === null ? 0 : 1,
    ...(run.unknown === null ? {} : { firstUndecided: { seed: run.seed, reason: run.unknown } }),
    ...(run.skipReason === undefined ? {} : { skipped: { count: 1, firstSeed: run.seed, reason: run.skipReason } }),
    events: run.events,
    simulatedUs: run.simulatedUs,
    counts: run.counts,
    ...omitUndefined({ responses: run.responses }),
    faults: run.faults,
    operations: run.operations,
    frames: run.frames,
    stopped: run.stopped,
    sometimes: Object.fromEntries(spec.sometimes.map(({ name }) => [name, run.seen.includes(name) ? 1 : 0])),
    struck: Object.fromEntries(spec.faults.sources.map(({ name }) => [name, run.struck?.includes(name) ? 1 : 0])),
  };
}

/** Merges the reports for two ranges of seeds. */
export function addReports(a: CampaignReport, b: CampaignReport): CampaignReport {
  checkArgument(listOf(REPORT), [a, b], 'reports', 'addReports(first, second)');
  const evidence = a.evidence === undefined || b.evidence === undefined ? null : mergeEvidence(a.evidence, b.evidence);
  // A scenario error occurs in many seeds, but is reported only once.
  const reportedScenarioErrors = new Set(a.violations.flatMap(({ rule, ofScenario }) => (ofScenario ? [rule] : [])));
  const [firstUndecided] = [a, b].flatMap((part) => part.firstUndecided ?? []).sort((x, y) => x.seed - y.seed);
  const [firstSkipped] = [a, b].flatMap((part) => part.skipped ?? []).sort((x, y) => x.firstSeed - y.firstSeed);
  return {
    ...omitUndefined({
      firstUndecided,
      skipped: firstSkipped && { ...firstSkipped, count: (a.skipped?.count ?? 0) + (b.skipped?.count ?? 0) },
      responses: (a.responses ?? b.responses) && addResponses(a.responses ?? {}, b.responses ?? {}),
      evidence: evidence ?? a.evidence ?? b.evidence,
      struck: a.struck && b.struck && sumCounts(a.struck, b.struck),
    }),
    scenario: a.scenario,
    seeds: a.seeds + b.seeds,
    violations: [
      ...a.violations,
      ...b.violations.filter(({ rule, ofScenario }) => !ofScenario || !reportedScenarioErrors.has(rule)),
    ],
    undecided: a.undecided + b.undecided,
    events: a.events + b.events,
    simulatedUs: a.simulatedUs + b.simulatedUs,
    counts: sumCounts(a.counts, b.counts),
    faults: sumCounts(a.faults, b.faults),
    operations: sumCounts(a.operations, b.operations),
    frames: sumCounts(a.frames, b.frames),
    stopped: a.stopped + b.stopped,
    sometimes: sumCounts(a.sometimes, b.sometimes),
  };
}

function sumCounts<T extends Readonly<Partial<Record<string, number>>>>(a: T, b: T): T {
  const total: Record<string, number> = {};
  for (const part of [a, b]) {
    for (const [name, count] of Object.entries(part)) total[name] = (total[name] ?? 0) + (count ?? 0);
  }
  return total as T;
}
