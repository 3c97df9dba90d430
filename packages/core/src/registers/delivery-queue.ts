/** The versions that causal reads cannot see yet, because an earlier write of their origin or a dependency is missing. */
import { defined } from '../base/assert.ts';
import type { VectorClock } from '../clocks/index.ts';
import { type PackedState, pack, sizeOfState, unpack } from './packing.ts';
import { stateWithOnly } from './record.ts';
import { compareCodeUnits, SortedList } from './sorted-list.ts';
import { type Dot, dominatesOrEquals, type Version } from './version.ts';

export interface QueuedVersion {
  readonly sequence: number;
  readonly packed: PackedState;
}

export function unpackQueued({ packed }: Pick<QueuedVersion, 'packed'>): Version {
  return defined(unpack(packed).newest ?? undefined, 'a queued state holds one version');
}

/** Whether `vector` covers the version, or may cover it next. */
export function isDeliverable({ dot, dependencies }: Version, vector: VectorClock): boolean {
  if (dot === null) return false;
  const count = vector.get(dot.origin);
  return dot.sequence <= count || (dot.sequence === count + 1 && dominatesOrEquals(vector, dependencies));
}

export class DeliveryQueue {
  size = 0;
  sizeBytes = 0;
  /** In the order of origins. No list is empty. */
  #byOrigin = new Map<string, SortedList<Pick<Dot, 'sequence'>, QueuedVersion>>();

  has(dot: Dot): boolean {
    return this.#byOrigin.get(dot.origin)?.get(dot) !== undefined;
  }

  lastSequence(origin: string): number {
    return this.#byOrigin.get(origin)?.last?.sequence ?? 0;
  }

  /** Adds a durable version, in place of any other with the same dot. */
  add(version: Version): void {
    const dot = defined(version.dot ?? undefined, 'only durable versions are queued');
    this.#remove(dot);
    let entries = this.#byOrigin.get(dot.origin);
    if (entries === undefined) {
      entries = new SortedList(
        () => 0,
        ({ sequence }) => sequence,
      );
      this.#byOrigin = new Map([...this.#byOrigin.set(dot.origin, entries)].sort(([a], [b]) => compareCodeUnits(a, b)));
    }
    const entry = { sequence: dot.sequence, packed: pack(stateWithOnly(version)) };
    entries.add(entry);
    this.#account(entry, 1);
  }

  /** Removes and returns a deliverable version. Only the first version of each origin can be one. */
  takeDeliverable(vector: VectorClock): Version | null {
    for (const [origin, { first }] of this.#byOrigin) {
      if (first === undefined || first.sequence > vector.get(origin) + 1) continue;
      const version = unpackQueued(first);
      if (!isDeliverable(version, vector)) continue;
      this.#remove({ origin, sequence: first.sequence });
      return version;
    }
    return null;
  }

  toArray(): QueuedVersion[] {
    return ([] as QueuedVersion[]).concat(...Array.from(this.#byOrigin.values(), (entries) => entries.toArray()));
  }

  #remove(dot: Dot): void {
    const entries = this.#byOrigin.get(dot.origin);
    const entry = entries?.get(dot);
    if (entries === undefined || entry === undefined) return;
    entries.delete(entry);
    if (entries.size === 0) this.#byOrigin.delete(dot.origin);
    this.#account(entry, -1);
  }

  #account({ packed }: QueuedVersion, sign: 1 | -1): void {
    this.size += sign;
    this.sizeBytes += sign * sizeOfState(packed);
  }
}
