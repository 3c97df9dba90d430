import { checkArgument, INTEGER, STRING } from '../../base/argument-checks.ts';
import type { EventId } from './event.ts';

/** The events of a process from sequence `from` up to and including `to`. */
export interface EventRange {
  readonly process: string;
  readonly from: number;
  readonly to: number;
}

/**
 * A set of events, stored as one range per process. Examples are an event's causal past and its causal future. Counting
 * is fast, because the events are enumerated only on request.
 */
export class EventRanges {
  /** The non-empty ranges, in the same order as the log's processes. */
  readonly ranges: readonly EventRange[];
  readonly count: number;
  readonly #findEvent: (process: string, sequence: number) => EventId | null;

  constructor(ranges: readonly EventRange[], find: (process: string, sequence: number) => EventId | null) {
    this.ranges = ranges;
    this.#findEvent = find;
    let count = 0;
    for (const { from, to } of ranges) count += to - from + 1;
    this.count = count;
  }

  has(process: string, sequence: number): boolean {
    const usage = "ranges.has('alice', 1)";
    checkArgument(STRING, process, 'process', usage);
    checkArgument(INTEGER, sequence, 'sequence', usage);
    return this.ranges.some((range) => range.process === process && range.from <= sequence && sequence <= range.to);
  }

  /** Yields the events grouped by process, in sequence order. */
  *events(): Generator<EventId> {
    for (const { process, from, to } of this.ranges) {
      for (let sequence = from; sequence <= to; sequence++) {
        const event = this.#findEvent(process, sequence);
        if (event !== null) yield event;
      }
    }
  }
}
