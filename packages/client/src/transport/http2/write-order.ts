/** Makes a request wait for the earlier ones that share a key with it. */

import type { KeyRange } from '../../store/keyspace.ts';

/** Sorts after every key. */
const UNBOUNDED = '\u0100';

/** The keys in [from, to). Keys are Latin-1 strings here, which sort like their bytes. */
interface Interval {
  readonly from: string;
  readonly to: string;
  /**
   * Whether the interval is only read. It then holds back no later request, or all writes under a prefix would take turns
   * with its readers.
   */
  readonly isScan?: boolean;
}

export type KeyOrInterval = string | Interval;

export function toKeyOrInterval({ key, rangeEnd }: Pick<KeyRange, 'key'> & Partial<KeyRange>): KeyOrInterval {
  const from = toLatin1(key);
  if (rangeEnd === undefined || rangeEnd.length === 0) return from;
  const to = toLatin1(rangeEnd);
  return { from, to: to === '\0' ? UNBOUNDED : to };
}

export class KeySet {
  readonly keys = new Set<string>();
  readonly intervals: Interval[] = [];
  readonly scans: Interval[] = [];

  constructor(parts: readonly KeyOrInterval[] = []) {
    for (const part of parts) this.add(part);
  }

  add(part: KeyOrInterval): void {
    if (typeof part === 'string') this.keys.add(part);
    else (part.isScan === true ? this.scans : this.intervals).push(part);
  }

  overlaps(part: KeyOrInterval): boolean {
    if (this.intervals.some((interval) => overlaps(interval, part))) return true;
    return typeof part === 'string' ? this.keys.has(part) : [...this.keys].some((key) => overlaps(part, key));
  }
}

interface PendingRequest {
  readonly isTxn: boolean;
  readonly sent: Promise<void>;
  /** Resolves once this request and all that it followed have ended. */
  readonly ended: Promise<void>;
}

export class WriteOrder {
  readonly #latestByKey = new Map<string, PendingRequest>();
  readonly #byInterval = new Map<Interval, PendingRequest>();

  /**
   * Calls `send` once the earlier requests on these keys have ended, so that not even their retries come after it. A
   * `txn` waits only until an earlier `txn` is sent, as without batching. Otherwise all that check one lock would take a
   * round trip each. `send` must not reject.
   */
  async run({ keys, intervals, scans }: KeySet, isTxn: boolean, send: () => Promise<void>): Promise<void> {
    const earlier = [...this.#findEarlier(keys, [...intervals, ...scans])];
    const sent = Promise.withResolvers<void>();
    const ended = Promise.withResolvers<void>();
    const request = { isTxn, sent: sent.promise, ended: ended.promise };
    for (const key of keys) this.#latestByKey.set(key, request);
    for (const interval of intervals) this.#byInterval.set(interval, request);
    await Promise.all(earlier.map((each) => (isTxn && each.isTxn ? each.sent : each.ended)));
    const response = send();
    sent.resolve();
    await Promise.all([response, ...earlier.map((each) => each.ended)]);
    for (const key of keys) if (this.#latestByKey.get(key) === request) this.#latestByKey.delete(key);
    for (const interval of intervals) this.#byInterval.delete(interval);
    ended.resolve();
  }

  #findEarlier(keys: Set<string>, intervals: readonly Interval[]): Set<PendingRequest> {
    const earlier = new Set<PendingRequest>();
    for (const key of keys) {
      const request = this.#latestByKey.get(key);
      if (request !== undefined) earlier.add(request);
    }
    for (const interval of intervals)
      for (const [key, request] of this.#latestByKey) if (overlaps(interval, key)) earlier.add(request);
    const parts = [...keys, ...intervals];
    for (const [interval, request] of this.#byInterval) {
      if (!parts.some((part) => overlaps(interval, part))) continue;
      earlier.add(request);
      // Whoever overlaps a covered interval waits for the new request, and so for this one too.
      if (intervals.some(({ from, to, isScan }) => isScan !== true && from <= interval.from && interval.to <= to))
        this.#byInterval.delete(interval);
    }
    return earlier;
  }
}

function overlaps({ from, to }: Interval, part: KeyOrInterval): boolean {
  return typeof part === 'string' ? from <= part && part < to : from < part.to && part.from < to;
}

function toLatin1(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString('latin1');
}
