import type { Tag } from '../../../registers/index.ts';
import { compareTags } from '../../../registers/version.ts';
import { MAX_VERSIONS_BEHIND } from './measurements.ts';

interface Write {
  readonly tag: Tag;
  readonly ackedAtUs: number;
}

/** The latest acknowledged writes of each key. They are the reference for measuring the staleness of reads. */
export class AcknowledgedWrites {
  /** The writes of each key, in ascending order of their tags (version timestamps). */
  readonly #writes = new Map<string, Write[]>();

  add(key: string, tag: Tag, ackedAtUs: number): void {
    const writes = this.#writes.get(key) ?? [];
    this.#writes.set(key, writes);
    let position = writes.length;
    while (position > 0 && compareTags((writes[position - 1] as Write).tag, tag) > 0) position--;
    writes.splice(position, 0, { tag, ackedAtUs });
    // Staleness is capped at `MAX_VERSIONS_BEHIND` versions, so older writes do not matter. Keep twice that many,
    // because writes acknowledged after a read began do not count towards that read's staleness.
    if (writes.length > 2 * MAX_VERSIONS_BEHIND) writes.shift();
  }

  /** Counts the writes that a read missed: those newer than `readTag` and acknowledged by `readStartUs`. */
  countNewerThan(key: string, readTag: Tag | null, readStartUs: number): number {
    const writes = this.#writes.get(key) ?? [];
    return writes.filter((write) => write.ackedAtUs <= readStartUs && compareTags(write.tag, readTag) > 0).length;
  }
}
