/** Selects and orders the parts of a history to draw. Used by both the text and the HTML renderer. */
import { assert, defined } from '../../../base/assert.ts';
import { canonicalJson } from '../history.ts';
import type { DrawnOperation, FaultSpan, HistoryDrawing, LeaderSpan } from './history-drawing.ts';

export interface Excerpt {
  /** The rows in invocation order. A gap stands for omitted operations. */
  readonly rows: readonly Row[];
  /** The number of operations omitted because their key is not the violation's key. */
  readonly otherKeyOperationCount: number;
  readonly faults: readonly FaultSpan[];
  readonly leaders: readonly LeaderSpan[];
  readonly omittedFaultCount: number;
  readonly axis: Axis;
}

export type Row =
  | { readonly type: 'operation'; readonly operation: DrawnOperation; readonly isViolation: boolean }
  | { readonly type: 'gap'; readonly count: number };

/** Maximum number of fault periods, and of leadership periods, in a drawing. */
const MAX_SPANS = 16;
/**
 * Maximum number of older writes that a truncated drawing keeps, to show where the violating operation's value came
 * from.
 */
const MAX_OLDER_WRITES = 4;
/** Maximum number of operations that a truncated drawing shows after the violation. */
const MAX_AFTER_VIOLATION = 3;

export function selectExcerpt(drawing: HistoryDrawing, maxOperations: number): Excerpt {
  const operations = drawing.operations.toSorted((a, b) => a.invokedAt - b.invokedAt);
  const violation = drawing.violation?.operation;
  const selection = selectOperations(operations, violation, maxOperations);
  const candidates =
    selection.otherKeyOperationCount === 0 ? operations : operations.filter(({ key }) => key === violation?.key);
  const rows: Row[] = [];
  let skippedCount = 0;
  for (const operation of candidates) {
    if (!selection.selectedInvocations.has(operation.invokedAt)) {
      skippedCount++;
      continue;
    }
    if (skippedCount > 0) rows.push({ type: 'gap', count: skippedCount });
    skippedCount = 0;
    rows.push({ type: 'operation', operation, isViolation: operation.invokedAt === violation?.invokedAt });
  }
  if (skippedCount > 0) rows.push({ type: 'gap', count: skippedCount });
  const selectedOperations = operations.filter((operation) => selection.selectedInvocations.has(operation.invokedAt));
  return {
    rows,
    otherKeyOperationCount: selection.otherKeyOperationCount,
    ...selectSpansAndAxis(drawing, selectedOperations, selectedOperations.length === operations.length),
  };
}

function selectOperations(
  operations: readonly DrawnOperation[],
  violation: DrawnOperation | undefined,
  limit: number,
): { selectedInvocations: ReadonlySet<number>; otherKeyOperationCount: number } {
  const invocations = (chosen: readonly DrawnOperation[]): number[] => chosen.map(({ invokedAt }) => invokedAt);
  if (operations.length <= limit)
    return { selectedInvocations: new Set(invocations(operations)), otherKeyOperationCount: 0 };
  if (violation === undefined) {
    const tailCount = Math.floor(limit / 2);
    const firstAndLast = [
      ...operations.slice(0, limit - tailCount),
      ...operations.slice(operations.length - tailCount),
    ];
    return { selectedInvocations: new Set(invocations(firstAndLast)), otherKeyOperationCount: 0 };
  }
  // Keys are independent, so operations on other keys are irrelevant to the violation.
  const sameKey = operations.filter(({ key }) => key === violation.key);
  const otherKeyOperationCount = operations.length - sameKey.length;
  if (sameKey.length <= limit) return { selectedInvocations: new Set(invocations(sameKey)), otherKeyOperationCount };
  const upToViolation = sameKey.filter(({ invokedAt }) => invokedAt < violation.completedAt);
  const operationsAfter = sameKey.slice(
    upToViolation.length,
    upToViolation.length + Math.min(MAX_AFTER_VIOLATION, Math.floor(limit / 4)),
  );
  const remainingRows = limit - operationsAfter.length;
  const observedValue = canonicalJson(violation.f === 'cas' ? (violation.value as unknown[])[0] : violation.value);
  const olderWrites = upToViolation
    .slice(0, Math.max(0, upToViolation.length - remainingRows))
    .filter((each) => writesValue(each, observedValue));
  const shownWriteCount = Math.min(olderWrites.length, MAX_OLDER_WRITES, Math.floor(remainingRows / 2));
  const writesOfValue = olderWrites.slice(olderWrites.length - shownWriteCount);
  const nearby = upToViolation.slice(Math.max(0, upToViolation.length - (remainingRows - writesOfValue.length)));
  const violating = sameKey.filter(({ invokedAt }) => invokedAt === violation.invokedAt);
  return {
    selectedInvocations: new Set(invocations([...writesOfValue, ...nearby, ...violating, ...operationsAfter])),
    otherKeyOperationCount,
  };
}

function writesValue({ f, value }: DrawnOperation, observedValue: string): boolean {
  if (f === 'read') return false;
  return (Array.isArray(value) ? value : [value]).some((each) => canonicalJson(each) === observedValue);
}

function selectSpansAndAxis(
  drawing: HistoryDrawing,
  drawnOperations: readonly DrawnOperation[],
  showsAllOperations: boolean,
): Omit<Excerpt, 'rows' | 'otherKeyOperationCount'> {
  const positions = new Set<number>();
  for (const { invokedAt, completedAt } of drawnOperations) {
    positions.add(invokedAt);
    if (Number.isFinite(completedAt)) positions.add(completedAt);
  }
  const sortedPositions = [...positions].sort((a, b) => a - b);
  const { timesUs, faults = [], leaders = [] } = drawing;
  assert(timesUs !== undefined || faults.length + leaders.length === 0, 'drawing faults or leaders requires timesUs');
  if (timesUs === undefined) {
    const points = sortedPositions.map((position) => ({ position, timeUs: null }));
    return { axis: new Axis(points), faults: [], leaders: [], omittedFaultCount: 0 };
  }
  const events = sortedPositions.map((position) => ({
    position,
    timeUs: defined(timesUs[position], 'every event of the history has a time'),
  }));
  const fromUs = showsAllOperations ? Number.NEGATIVE_INFINITY : (events[0]?.timeUs ?? 0);
  const toUs = showsAllOperations ? Number.POSITIVE_INFINITY : (events.at(-1)?.timeUs ?? 0);
  const overlapsWindow = (span: FaultSpan | LeaderSpan): boolean =>
    span.fromUs <= toUs && (span.toUs ?? Number.POSITIVE_INFINITY) >= fromUs;
  const byStart = (a: FaultSpan | LeaderSpan, b: FaultSpan | LeaderSpan): number => a.fromUs - b.fromUs;
  const visibleFaults = faults.filter(overlapsWindow).sort(byStart).slice(-MAX_SPANS);
  const leaderSpans = leaders.filter(overlapsWindow).sort(byStart).slice(-MAX_SPANS);
  const boundaries = [...visibleFaults, ...leaderSpans].flatMap((span) =>
    span.toUs === null ? [span.fromUs] : [span.fromUs, span.toUs],
  );
  const visibleBoundaries = boundaries.filter((timeUs) => timeUs >= fromUs && timeUs <= toUs);
  return {
    axis: new Axis(
      mergeAxisPoints(
        events,
        [...new Set(visibleBoundaries)].sort((a, b) => a - b),
      ),
    ),
    faults: visibleFaults,
    leaders: leaderSpans,
    omittedFaultCount: faults.length - visibleFaults.length,
  };
}

interface AxisPoint {
  /** The position of a history event, or null for the start or end of a fault or leadership period. */
  readonly position: number | null;
  readonly timeUs: number | null;
}

function mergeAxisPoints(
  events: readonly { position: number; timeUs: number }[],
  boundaries: readonly number[],
): AxisPoint[] {
  const points: AxisPoint[] = [];
  let next = 0;
  for (const event of events) {
    for (
      let boundaryUs = boundaries[next];
      boundaryUs !== undefined && boundaryUs <= event.timeUs;
      boundaryUs = boundaries[++next]
    ) {
      points.push({ position: null, timeUs: boundaryUs });
    }
    points.push(event);
  }
  return [...points, ...boundaries.slice(next).map((timeUs) => ({ position: null, timeUs }))];
}

/**
 * The time axis. Events are spaced evenly, because only their order matters. On a linear axis, one timeout would
 * squeeze everything else into a single column.
 */
export class Axis {
  readonly #points: readonly AxisPoint[];
  readonly #rankOfPosition = new Map<number, number>();
  readonly #rankOfBoundary = new Map<number, number>();

  constructor(points: readonly AxisPoint[]) {
    this.#points = points;
    for (const [rank, { position, timeUs }] of points.entries()) {
      if (position !== null) this.#rankOfPosition.set(position, rank);
      else if (timeUs !== null) this.#rankOfBoundary.set(timeUs, rank);
    }
  }

  /** Number of points on the axis. A point's rank is its index, counted from 0. */
  get length(): number {
    return this.#points.length;
  }

  rankOfEvent(position: number): number {
    return defined(this.#rankOfPosition.get(position), 'every event of a drawn operation is on the axis');
  }

  /** Returns the rank at which a span begins or ends. Times outside the picture map to its edges, -1 or `length`. */
  rankOfBoundary(timeUs: number): number {
    return this.#rankOfBoundary.get(timeUs) ?? (timeUs < (this.timeUs(0) ?? 0) ? -1 : this.length);
  }

  timeUs(rank: number): number | null {
    return this.#points[rank]?.timeUs ?? null;
  }
}
