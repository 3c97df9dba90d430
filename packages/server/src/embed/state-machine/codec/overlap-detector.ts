import { types } from 'node:util';

/** Bounds the cost of the sorted insertions. */
const MAX_TRACKED_RANGES = 2 ** 14;

interface ByteRange {
  readonly owner: object;
  readonly start: number;
  readonly end: number;
}

/** Finds buffers and views that share bytes. Disjoint views of one buffer, such as pooled `Buffer`s, share none. */
export class OverlapDetector {
  /** Each list is sorted, and its ranges are disjoint. */
  readonly #rangesByBuffer = new Map<ArrayBufferLike, ByteRange[]>();
  #rangeCount = 0;

  /** Records the bytes of a buffer or view. Returns whether another recorded object covers any of them. */
  record(value: object): boolean {
    const isView = ArrayBuffer.isView(value);
    if (!(isView || types.isAnyArrayBuffer(value)) || value.byteLength === 0) return false;
    if (this.#rangeCount === MAX_TRACKED_RANGES) return false;
    const buffer = isView ? value.buffer : value;
    const start = isView ? value.byteOffset : 0;
    const end = start + value.byteLength;
    const ranges = this.#rangesByBuffer.get(buffer) ?? [];
    const index = findFirstEndingAfter(ranges, start);
    const next = ranges[index];
    if (next !== undefined && next.start < end) return next.owner !== value;
    ranges.splice(index, 0, { owner: value, start, end });
    this.#rangesByBuffer.set(buffer, ranges);
    this.#rangeCount++;
    return false;
  }
}

function findFirstEndingAfter(ranges: readonly ByteRange[], offset: number): number {
  let low = 0;
  let high = ranges.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((ranges[middle] as ByteRange).end > offset) high = middle;
    else low = middle + 1;
  }
  return low;
}
