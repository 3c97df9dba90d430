/** Finds the first difference between two runs that should be identical. */
import { checkArgument, listOf, objectWith } from '../../base/argument-checks.ts';
import type { Step } from './step-log.ts';

/** A run with random access to its events, such as a `Timeline` or a run in another JavaScript engine. */
export interface SeekableRun {
  /** Returns the rolling hash after this event, or the last hash if the run is shorter. Returns 0 for event 0. */
  hashAt(event: number): number;
  /**
   * Returns the steps (the processed entries of the event queue) after event number `event - 1`, up to and including
   * event number `event`. If the run ends earlier, returns the remaining steps.
   */
  stepsAt(event: number): readonly Step[];
  /** Whether the run has at least this many events. */
  reaches(event: number): boolean;
}

/** Where and how two runs differ. */
export interface Divergence {
  /** The first event at which the hashes differ. */
  readonly event: number;
  /** The first step that differs in each run, or null if that run had already ended. */
  readonly a: Step | null;
  readonly b: Step | null;
  /** A message that describes both steps and how they differ. */
  readonly sentence: string;
}

const STRIDE_EVENTS = 1_024;

/**
 * Returns the first event at which two runs differ, or null if they are identical. It uses binary search, because
 * rolling hashes stay different once they differ.
 */
export function firstDivergence(a: SeekableRun, b: SeekableRun): Divergence | null {
  checkArgument(
    listOf(objectWith('a timeline', 'hashAt')),
    [a, b],
    'timelines',
    'firstDivergence(timeline, timeline.fork())',
  );
  let low = 0;
  let high = STRIDE_EVENTS;
  while (a.hashAt(high) === b.hashAt(high)) {
    if (!a.reaches(high) && !b.reaches(high)) return null;
    low = high;
    high += STRIDE_EVENTS;
  }
  // The hashes are equal at `low` and differ at `high`.
  while (high - low > 1) {
    const middle = (low + high) >> 1;
    if (a.hashAt(middle) === b.hashAt(middle)) low = middle;
    else high = middle;
  }
  return describeDivergence(high, a.stepsAt(high), b.stepsAt(high));
}

/**
 * Compares two lists of hashes, taken every `intervalEvents` events. Returns the range of events in which the runs
 * diverge, or null if they are equal.
 */
export function findDivergentRange(
  a: readonly number[],
  b: readonly number[],
  intervalEvents: number,
): { readonly after: number; readonly upTo: number } | null {
  for (let i = 0; i < Math.max(a.length, b.length); i++) {
    if (a[i] !== b[i]) return { after: i * intervalEvents, upTo: (i + 1) * intervalEvents };
  }
  return null;
}

function describeDivergence(event: number, stepsA: readonly Step[], stepsB: readonly Step[]): Divergence {
  let i = 0;
  while (i < stepsA.length && stepsA[i]?.fingerprint === stepsB[i]?.fingerprint) i++;
  const a = stepsA[i] ?? null;
  const b = stepsB[i] ?? null;
  if (a === null || b === null) {
    const endedRun = a === null ? 'the first' : 'the second';
    const sentence = `at event ${event} ${endedRun} run is over, while in the other: ${formatStep(a ?? b)}`;
    return { event, a, b, sentence };
  }
  const fieldNames = ['timeUs', 'sequence', 'member', 'kind', 'from', 'frameKind', 'draws', 'events'] as const;
  const differingFields = fieldNames
    .filter((name) => a[name] !== b[name])
    .map((name) => `${name} ${a[name]} or ${b[name]}`);
  const difference = differingFields.length === 0 ? 'previously hashed data' : differingFields.join(', ');
  const sentence = `at event ${event} they differ in ${difference}\n  one:   ${formatStep(a)}\n  other: ${formatStep(b)}`;
  return { event, a, b, sentence };
}

function formatStep(step: Step | null): string {
  if (step === null) return 'nothing';
  const { timeUs, member, kind, from, frameKind, draws, sequence } = step;
  const description = kind === 'frame' ? `frame ${frameKind} from member ${from}` : kind;
  return `${timeUs} µs, member ${member}: ${description} (sequence ${sequence}, ${draws} draws)`;
}
