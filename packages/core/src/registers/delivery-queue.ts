/** The versions that causal reads cannot see yet, because an earlier write of their origin or a dependency is missing. */
import type { VectorClock } from '../clocks/index.ts';
import { type Arena, QUEUED } from './arena.ts';
import { compareCodeUnits } from './code-unit-order.ts';
import { NONE } from './rows.ts';
import { SortedIndex } from './sorted-index.ts';
import { type Dot, dominatesOrEquals, type Version } from './version.ts';

/** Whether `vector` covers the version, or may cover it next. */
export function isDeliverable({ dot, dependencies }: Version, vector: VectorClock): boolean {
  if (dot === null) return false;
  const count = vector.get(dot.origin);
  return dot.sequence <= count || (dot.sequence === count + 1 && dominatesOrEquals(vector, dependencies));
}

/** Holds rows of the arena, so a version that is also its key's newest one is not stored twice. */
export class DeliveryQueue {
  size = 0;
  sizeBytes = 0;
  readonly #arena: Arena;
  /** The rows by sequence number, in the order of origins. No index is empty. */
  #byOrigin = new Map<string, SortedIndex<null>>();

  /** Begins with the versions that the arena marks as queued. */
  constructor(arena: Arena) {
    this.#arena = arena;
    arena.scan(0, (row) => {
      if (arena.getRoles(row) & QUEUED) this.add(row);
      return true;
    });
  }

  /** Returns the row of the queued version with this dot, or NONE. */
  find({ origin, sequence }: Dot): number {
    return sequence > this.lastSequence(origin) ? NONE : (this.#byOrigin.get(origin)?.find(sequence, null) ?? NONE);
  }

  has(dot: Dot): boolean {
    return this.find(dot) !== NONE;
  }

  lastSequence(origin: string): number {
    const rows = this.#byOrigin.get(origin);
    return rows === undefined ? 0 : this.#arena.getSequence(rows.last);
  }

  /** No other version with the same dot may be queued. */
  add(row: number): void {
    const origin = this.#arena.getOrigin(row);
    let rows = this.#byOrigin.get(origin);
    if (rows === undefined) {
      rows = new SortedIndex(() => 0);
      this.#byOrigin = new Map([...this.#byOrigin.set(origin, rows)].sort(([a], [b]) => compareCodeUnits(a, b)));
    }
    rows.add(this.#arena.getSequence(row), null, row);
    this.#account(row, 1);
    this.#arena.grant(row, QUEUED);
  }

  /** Returns the row of a deliverable version, or NONE. Only the first version of each origin can be one. */
  findDeliverable(vector: VectorClock): number {
    for (const [origin, { first }] of this.#byOrigin) {
      const lead = this.#arena.getSequence(first) - vector.get(origin);
      if (lead <= 0 || (lead === 1 && isDeliverable(this.#arena.decode(first), vector))) return first;
    }
    return NONE;
  }

  remove(row: number): void {
    const origin = this.#arena.getOrigin(row);
    const rows = this.#byOrigin.get(origin) as SortedIndex<null>;
    rows.delete(this.#arena.getSequence(row), null);
    if (rows.size === 0) this.#byOrigin.delete(origin);
    this.#account(row, -1);
    this.#arena.revoke(row, QUEUED);
  }

  #account(row: number, sign: 1 | -1): void {
    this.size += sign;
    this.sizeBytes += sign * this.#arena.getSizeBytes(row);
  }
}
