import { compareTags, type Tag } from '../../../registers/index.ts';
import { BEHIND_MAX } from './measurements.ts';

interface Write {
  readonly tag: Tag;
  readonly atUs: number;
}

/** The latest writes of each key that clients know to have succeeded. Reads could have returned them. */
export class Acknowledged {
  /** In ascending order of their tags. */
  readonly #writes = new Map<string, Write[]>();

  add(key: string, tag: Tag, atUs: number): void {
    const writes = this.#writes.get(key) ?? [];
    this.#writes.set(key, writes);
    let place = writes.length;
    while (place > 0 && compareTags((writes[place - 1] as Write).tag, tag) > 0) place--;
    writes.splice(place, 0, { tag, atUs });
    // Older writes no longer matter, because reads further behind are counted together. Twice that number is kept,
    // since some writes are newer than the read.
    if (writes.length > 2 * BEHIND_MAX) writes.shift();
  }

  /** Returns how many writes were acknowledged by `atUs` and are newer than what a read returned. */
  newerThan(key: string, tag: Tag | null, atUs: number): number {
    const writes = this.#writes.get(key) ?? [];
    return writes.filter((write) => write.atUs <= atUs && compareTags(write.tag, tag) > 0).length;
  }
}
