import { utf8 } from '../base/bytes.ts';

/**
 * The process ids of a vector clock, in ascending order; an id's position is its slot. Related clocks share a
 * membership, so that their counters can be compared slot by slot without comparing ids.
 */
export class Membership {
  readonly ids: readonly string[];
  /** The ids in UTF-8, encoded on first use, so that reading and writing clocks needs no string conversion. */
  #encodedIds: readonly Uint8Array[] | null = null;

  constructor(ids: readonly string[]) {
    this.ids = ids;
  }

  get encodedIds(): readonly Uint8Array[] {
    this.#encodedIds ??= this.ids.map(utf8);
    return this.#encodedIds;
  }

  equals(other: Membership): boolean {
    const mine = this.ids;
    const theirs = other.ids;
    if (mine.length !== theirs.length) return false;
    for (let slot = 0; slot < mine.length; slot++) if (mine[slot] !== theirs[slot]) return false;
    return true;
  }

  /** Returns the slot of an id, or the complement (~) of the slot where it would be inserted. */
  slotOf(id: string): number {
    const ids = this.ids;
    let low = 0;
    let high = ids.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const middleId = ids[middle] as string;
      if (middleId === id) return middle;
      if (middleId < id) low = middle + 1;
      else high = middle;
    }
    return ~low;
  }

  /** Returns a copy with `id` inserted at `slot`. */
  with(id: string, slot: number): Membership {
    return new Membership(this.ids.toSpliced(slot, 0, id));
  }
}
