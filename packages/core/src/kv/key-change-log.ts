/**
 * The most recent creations and deletions of keys. They turn a count at the current revision, which the tree answers
 * without reading the keys, into the count at an earlier revision. The log is not part of the replicated state, and is
 * empty after a restart.
 */
import { ByteReader, ByteWriter } from '../base/bytes.ts';
import { isWithin, type KeyRange } from './bounds.ts';

/** A count reads one segment per step. */
const SEGMENT_BYTES = 32 * 1024;
/** Enough for about 100,000 changes to keys of 35 bytes. */
const MAX_BYTES = 4 * 1024 * 1024;

/** Encoded changes. A segment is immutable, so a count that has begun is not affected by eviction. */
interface Segment {
  readonly bytes: Uint8Array;
  readonly lastRevision: number;
}

export class KeyChangeLog {
  readonly #segments: Segment[] = [];
  readonly #tail = new ByteWriter();
  #segmentsBytes = 0;
  #lastRevision = 0;
  /** The log has every change after this revision. */
  #completeAfter: number;

  constructor(completeAfter = 0) {
    this.#completeAfter = completeAfter;
  }

  add(key: Uint8Array, revision: number, change: 'created' | 'deleted'): void {
    this.#tail.varint(revision);
    this.#tail.bool(change === 'created');
    this.#tail.bytes(key);
    this.#lastRevision = revision;
    if (this.#tail.length >= SEGMENT_BYTES) this.#sealTail();
  }

  /** Appends another log, whose changes must be newer. */
  append(newer: KeyChangeLog): void {
    this.#sealTail();
    newer.#sealTail();
    this.#completeAfter = Math.max(this.#completeAfter, newer.#completeAfter);
    for (const segment of newer.#segments) this.#push(segment);
  }

  /** Returns segments that include all changes after `revision`, or null if the log lacks some. */
  segmentsAfter(revision: number): Uint8Array[] | null {
    if (revision < this.#completeAfter) return null;
    const sealed = this.#segments.filter(({ lastRevision }) => lastRevision > revision);
    return [...sealed.map(({ bytes }) => bytes), this.#tail.finish()];
  }

  #sealTail(): void {
    if (this.#tail.length > 0) this.#push({ bytes: this.#tail.finish(), lastRevision: this.#lastRevision });
    this.#tail.clear();
  }

  #push(segment: Segment): void {
    this.#segments.push(segment);
    this.#segmentsBytes += segment.bytes.length;
    while (this.#segmentsBytes > MAX_BYTES) {
      const { bytes, lastRevision } = this.#segments.shift() as Segment;
      this.#segmentsBytes -= bytes.length;
      this.#completeAfter = Math.max(this.#completeAfter, lastRevision);
    }
  }
}

/** Returns the creations minus the deletions that a segment has within `range` and the revisions (after, through]. */
export function countNetCreations(segment: Uint8Array, range: KeyRange, after: number, through: number): number {
  const reader = new ByteReader(segment, 'shared');
  let net = 0;
  while (reader.remaining > 0) {
    const revision = reader.varint();
    const isCreation = reader.bool();
    const key = reader.bytes();
    if (revision > after && revision <= through && isWithin(range, key)) net += isCreation ? 1 : -1;
  }
  return net;
}
