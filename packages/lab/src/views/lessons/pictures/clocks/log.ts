/** The events of all computers as one log, which people can sort. */
import type { ClockEvent, Frame } from './recording.ts';

/** Vector clocks are missing, because they give concurrent events no order. */
export type Sorting = 'computer' | 'wall' | 'lamport';

export interface Line {
  readonly event: ClockEvent;
  /** The number of the event in the frame. */
  readonly index: number;
  /** Whether one of its causes stands further down. */
  readonly isEarly: boolean;
}

const ORDERS: Readonly<Record<Sorting, (a: ClockEvent, b: ClockEvent) => number>> = {
  computer: () => 0,
  wall: (a, b) => a.wall.localeCompare(b.wall),
  lamport: (a, b) => a.lamport - b.lamport,
};

export function linesOf({ events }: Frame, by: Sorting): Line[] {
  return events
    .map((event, index) => ({ event, index }))
    .sort((a, b) => ORDERS[by](a.event, b.event) || a.event.at - b.event.at)
    .map((line, i, lines) => ({
      ...line,
      isEarly: lines.slice(i + 1).some(({ index }) => line.event.causes.includes(index)),
    }));
}
