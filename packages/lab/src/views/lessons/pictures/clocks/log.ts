/** The events of all computers as one sortable log. */
import type { ClockEvent, Frame } from './recording.ts';

/** The log's sort orders. Vector clocks are not among them, because they leave concurrent events unordered. */
export type SortOrder = 'computer' | 'wall' | 'lamport';

export interface LogLine {
  readonly event: ClockEvent;
  /** The event's index in the frame. */
  readonly index: number;
  /** Whether the event is sorted before one of its causes. */
  readonly precedesCause: boolean;
}

const COMPARATORS: Readonly<Record<SortOrder, (a: ClockEvent, b: ClockEvent) => number>> = {
  computer: () => 0,
  wall: (a, b) => a.wallTime.localeCompare(b.wallTime),
  lamport: (a, b) => a.lamport - b.lamport,
};

export function sortLog({ events }: Frame, order: SortOrder): LogLine[] {
  return events
    .map((event, index) => ({ event, index }))
    .sort((a, b) => COMPARATORS[order](a.event, b.event) || a.event.computer - b.event.computer)
    .map((line, i, lines) => ({
      ...line,
      precedesCause: lines.slice(i + 1).some(({ index }) => line.event.causes.includes(index)),
    }));
}
