/** Formats the results of `polder zoo` (mutation testing of the simulator) as a table and as JSON. */
import { assert, defined } from '@polder/core/internal';
import type { Bug } from '@polder/core/protocols/internal';
import { formatTable } from '../../terminal.ts';
import { formatShrunkRun, formatViolationHeading } from '../hunt/hunt-text.ts';
import { drawRun } from '../picture.ts';
import type { BugExplanation, DetectionResult } from '../threads/jobs.ts';

/**
 * The maximum number of events shown for a hand-written fault schedule. It is higher than for a shrunk run, because
 * such a schedule only makes sense when all of its phases are shown.
 */
const MAX_SCHEDULE_EVENTS = 150;

export type Trial = DetectionResult;

/** The combined result of all trials for one bug. */
export interface Tally {
  readonly bug: Pick<Bug, 'id' | 'pitfalls' | 'breaks' | 'caughtBy'>;
  /** The number of requested trials. */
  readonly starts: number;
  /** The number of completed trials. */
  readonly tried: number;
  /** The number of trials that caught the bug. */
  readonly caught: number;
  /** The median number of seeds until detection. null if the median trial missed the bug. */
  readonly seedsToDetection: number | null;
  /** The median duration. null if no trial was completed. */
  readonly seconds: number | null;
  /** The violation of the trial that needed the fewest seeds. */
  readonly violation: Trial['violation'];
  /** The seed that caused that violation, or null. */
  readonly seed: number | null;
}

export function tallyTrials(bug: Tally['bug'], trials: readonly Trial[], requestedTrials: number): Tally {
  const successfulTrials = trials.filter((trial) => trial.caught);
  const baseTally = {
    bug,
    starts: requestedTrials,
    tried: trials.length,
    caught: successfulTrials.length,
    seedsToDetection: null,
    violation: null,
  };
  if (trials.length === 0) return { ...baseTally, seconds: null, seed: null };
  const seedsToDetection = median(trials.map((trial) => (trial.caught ? trial.seedsTried : Number.POSITIVE_INFINITY)));
  const fastest = successfulTrials.toSorted((a, b) => a.seedsTried - b.seedsTried)[0];
  return {
    ...baseTally,
    seedsToDetection: Number.isFinite(seedsToDetection) ? seedsToDetection : null,
    seconds: median(trials.map((trial) => trial.seconds)),
    violation: fastest?.violation ?? null,
    seed: fastest?.seed ?? null,
  };
}

/** Whether every requested trial caught the bug. */
export function isCaught({ starts, caught }: Tally): boolean {
  return caught === starts;
}

/** `explanation` describes the failing run, if `tallies` has only one bug. */
export function formatZooJson(tallies: readonly Tally[], explanation: BugExplanation | null = null): string {
  const bugs = tallies.map((tally) => ({
    id: tally.bug.id,
    rule: tally.violation?.rule ?? null,
    caught: isCaught(tally),
    seedsToDetection: tally.seedsToDetection,
    seconds: tally.seconds === null ? null : Math.round(tally.seconds * 1_000) / 1_000,
    violation: tally.violation?.sentence ?? null,
    by: tally.bug.caughtBy.type,
    pitfalls: tally.bug.pitfalls,
    breaks: tally.bug.breaks,
    starts: tally.starts,
    tried: tally.tried,
    caughtStarts: tally.caught,
    seed: tally.seed,
    ...(explanation === null ? {} : { story: explanation.story }),
  }));
  return JSON.stringify({ bugs, score: computeScore(tallies) });
}

export function formatZooTable(tallies: readonly Tally[]): string {
  const hasSeveralTrials = tallies.some(({ starts }) => starts > 1);
  const headers = ['BUG', 'CAUGHT', hasSeveralTrials ? 'SEEDS (MEDIAN)' : 'SEEDS', 'SECONDS', 'BY'];
  const rows = tallies.map((tally) => [
    tally.bug.id,
    formatCaught(tally),
    tally.seedsToDetection === null ? '-' : String(tally.seedsToDetection),
    tally.seconds === null ? '-' : tally.seconds.toFixed(1),
    tally.bug.caughtBy.type,
  ]);
  const [head, ...lines] = formatTable(headers, rows).split('\n');
  // Sentences are too long for columns, so they follow the row.
  const table = lines.flatMap((line, i) => [line, ...formatDetails(defined(tallies[i], 'a line for each bug'))]);
  return [head, ...table, '', formatScore(tallies)].join('\n');
}

/** Explains the run that caught a bug, in the format of `polder hunt`. */
export function formatBugExplanation({ violation, seed }: Tally, explanation: BugExplanation): string {
  assert(violation !== null && seed !== null, 'only a caught bug has an explanation');
  if (explanation.type === 'search')
    return formatShrunkRun(explanation, explanation.trace.violation ?? violation, seed);
  const { story: events } = explanation;
  const members = events.reduce((max, { member, event }) => Math.max(max, member, 'to' in event ? event.to : 0), 1);
  const run = { story: events, members, maxMoments: MAX_SCHEDULE_EVENTS, violation, history: [], faultTimes: [] };
  const note = '  a hand-written schedule, which is not shrunk; routine messages are left out';
  return [formatViolationHeading(violation, seed), note, '', drawRun(run)].join('\n');
}

function formatDetails({ bug, violation }: Tally): string[] {
  const reasonLines = bug.caughtBy.type === 'directed' ? [`    directed: ${bug.caughtBy.why}`] : [];
  const violationLines = violation === null ? [] : [`    ◀ ${violation.rule}: ${violation.sentence}`];
  return [`    ${bug.breaks}`, ...reasonLines, ...violationLines];
}

/** The `score` object of the `--json` output. */
interface Score {
  readonly bugs: number;
  /**
   * The number of bugs in tutorial code, which the default fault scenarios do not test. "Seed" here means the tutorial
   * that Polder started from, not a random seed.
   */
  readonly ofSeed: number;
  readonly caught: number;
  /**
   * The number of bugs caught by the default fault scenarios (`general`), as opposed to a scenario aimed at the bug.
   */
  readonly byGeneral: number;
  /** Number of bugs with incomplete trials. */
  readonly notTried: number;
}

function computeScore(tallies: readonly Tally[]): Score {
  const caught = tallies.filter(isCaught);
  return {
    bugs: tallies.length,
    caught: caught.length,
    ofSeed: tallies.filter(({ bug }) => bug.caughtBy.type === 'seed').length,
    byGeneral: caught.filter(({ bug }) => bug.caughtBy.type === 'general').length,
    notTried: tallies.filter(({ starts, tried }) => tried < starts).length,
  };
}

function formatScore(tallies: readonly Tally[]): string {
  const {
    bugs,
    caught,
    ofSeed: tutorialBugCount,
    byGeneral: caughtByGeneralCount,
    notTried: incompleteCount,
  } = computeScore(tallies);
  const percent = (count: number, total: number): string => `${Math.round((count / total) * 100)} %`;
  const unfinished = incompleteCount === 0 ? '' : `; ${incompleteCount} incomplete`;
  const generalScore =
    bugs === tutorialBugCount
      ? ''
      : `; the general campaign caught ${caughtByGeneralCount} of the ${bugs - tutorialBugCount} in production code (${percent(caughtByGeneralCount, bugs - tutorialBugCount)})`;
  return `${caught} of ${bugs} caught (${percent(caught, bugs)})${generalScore}${unfinished}`;
}

function formatCaught(tally: Tally): string {
  if (tally.tried === 0) return 'not tried';
  if (isCaught(tally)) return 'yes';
  return tally.caught === 0 ? 'NO' : `${tally.caught} of ${tally.starts}`;
}

/** Returns the median, or the lower of the two middle values if the count is even. */
function median(values: readonly number[]): number {
  assert(values.length > 0, 'the median needs at least one value');
  return values.toSorted((a, b) => a - b)[(values.length - 1) >> 1] ?? Number.NaN;
}
