import type { HistoryEvent } from '../history.ts';
import { type ColumnarHistory, FAIL, OK } from './columns.ts';
import { ValueTable } from './value-table.ts';

const NEVER = 0x7fffffff;
/** Marks a read that has no response. */
const NO_CLUSTER = -1;

/**
 * Checks the linearizability of a register in linear time, provided that each value is written only once (Gibbons and
 * Korach, "Testing shared memories", 1997, section 4).
 *
 * A write and the reads of its value form a *cluster*, and must be adjacent in the linearization. A cluster's *zone* is
 * the interval between its first return and its last invocation. The zone is *forward* if that return comes before that
 * invocation, and *backward* otherwise. The register must hold the value throughout a forward zone.
 *
 * The history is linearizable if no two forward zones overlap, no backward zone lies within a forward one, and no read
 * returns before its write begins.
 *
 * An indeterminate write that nobody read is treated as if it never happened. If it was read, it is treated as a write
 * that never returns.
 */
export class Zones {
  readonly #columns: ColumnarHistory;
  /** One key's events, in order. The invocation of operation n is stored as `n`, and its return as `~n`. */
  readonly #events: Int32Array;
  /** For each operation, `2 * cluster + (isWrite ? 1 : 0)`. Cluster 0 belongs to the initial value. */
  readonly #clusterOf: Int32Array;
  /** This array and the next two are indexed by cluster. */
  readonly #isWritten: Uint8Array;
  readonly #firstReturn: Int32Array;
  readonly #lastInvocation: Int32Array;
  /** Cluster indexes, ordered by their first return. */
  readonly #byFirstReturn: Int32Array;

  private constructor(columns: ColumnarHistory, events: Int32Array, clusterOf: Int32Array, clusterCount: number) {
    this.#columns = columns;
    this.#events = events;
    this.#clusterOf = clusterOf;
    this.#isWritten = new Uint8Array(clusterCount);
    this.#firstReturn = new Int32Array(clusterCount);
    this.#lastInvocation = new Int32Array(clusterCount);
    this.#byFirstReturn = new Int32Array(clusterCount);
  }

  /**
   * Returns null if the algorithm does not apply: it supports only reads and writes, and all written values must be
   * distinct. `clusterOf` is a scratch buffer with one entry per operation of the history. It can be reused for one key
   * after another.
   */
  static tryCreate(
    history: readonly HistoryEvent[],
    columns: ColumnarHistory,
    events: Int32Array,
    clusterOf: Int32Array,
    initialValue: unknown,
  ): Zones | null {
    const { invokedAt, completedAt, outcome } = columns;
    const values = new ValueTable();
    values.intern(initialValue);
    const isWritten = new Uint8Array(events.length + 1);
    isWritten[0] = 1;
    for (const operation of events) {
      if (operation < 0 || outcome[operation] === FAIL) continue;
      const invoke = history[invokedAt[operation] as number] as HistoryEvent;
      if (invoke.f === 'write') {
        const cluster = values.intern(invoke.value);
        if (isWritten[cluster] === 1) return null;
        isWritten[cluster] = 1;
        clusterOf[operation] = 2 * cluster + 1;
      } else if (invoke.f !== 'read') {
        return null;
      } else if (outcome[operation] === OK) {
        const completion = history[completedAt[operation] as number] as HistoryEvent;
        clusterOf[operation] = 2 * values.intern(completion.value);
      } else {
        clusterOf[operation] = NO_CLUSTER;
      }
    }
    return new Zones(columns, events, clusterOf, values.size);
  }

  /** Returns the first operation whose return cannot be explained, or -1. */
  findFirstViolation(): number {
    const { length } = this.#events;
    if (this.#isLegalPrefix(length)) return -1;
    // Any extension of a non-linearizable prefix is also non-linearizable, so binary search finds the first violation.
    let [legalLength, illegalLength] = [0, length];
    while (illegalLength - legalLength > 1) {
      const middle = Math.floor((legalLength + illegalLength) / 2);
      if (this.#isLegalPrefix(middle)) legalLength = middle;
      else illegalLength = middle;
    }
    return ~(this.#events[illegalLength - 1] as number);
  }

  /** Whether the first `length` events are linearizable. */
  #isLegalPrefix(length: number): boolean {
    const { invokedAt, completedAt, outcome } = this.#columns;
    const [isWritten, firstReturn, lastInvocation] = [this.#isWritten, this.#firstReturn, this.#lastInvocation];
    isWritten.fill(0);
    firstReturn.fill(NEVER);
    lastInvocation.fill(-1);
    [isWritten[0], firstReturn[0]] = [1, -1];
    let returnedCount = 1;
    const end = length === this.#events.length ? NEVER : this.#historyPosition(length);
    for (let i = 0; i < length; i++) {
      const event = this.#events[i] as number;
      const operation = event < 0 ? ~event : event;
      const outcomeCode = outcome[operation] as number;
      const clusterEntry = this.#clusterOf[operation] as number;
      if (outcomeCode === FAIL || clusterEntry === NO_CLUSTER) continue;
      const cluster = clusterEntry >>> 1;
      if (event < 0) {
        if (outcomeCode !== OK) continue;
        if (isWritten[cluster] === 0) return false;
        if (firstReturn[cluster] !== NEVER) continue;
        firstReturn[cluster] = completedAt[operation] as number;
        this.#byFirstReturn[returnedCount++] = cluster;
      } else if ((clusterEntry & 1) === 1) {
        isWritten[cluster] = 1;
        lastInvocation[cluster] = Math.max(lastInvocation[cluster] as number, invokedAt[operation] as number);
      } else if ((completedAt[operation] as number) < end) {
        lastInvocation[cluster] = invokedAt[operation] as number;
      }
    }
    return this.#areZonesDisjoint(returnedCount);
  }

  #historyPosition(i: number): number {
    const event = this.#events[i] as number;
    return (event < 0 ? this.#columns.completedAt[~event] : this.#columns.invokedAt[event]) as number;
  }

  /** Checks the zones of the first `clusterCount` clusters in `#byFirstReturn`. */
  #areZonesDisjoint(clusterCount: number): boolean {
    let forwardStart = NEVER;
    let forwardEnd = -1;
    for (let i = 0; i < clusterCount; i++) {
      const cluster = this.#byFirstReturn[i] as number;
      const firstReturn = this.#firstReturn[cluster] as number;
      const lastInvocation = this.#lastInvocation[cluster] as number;
      if (firstReturn < lastInvocation) {
        if (firstReturn < forwardEnd) return false;
        [forwardStart, forwardEnd] = [firstReturn, lastInvocation];
      } else if (firstReturn < forwardEnd && lastInvocation > forwardStart) {
        return false;
      }
    }
    return true;
  }
}
