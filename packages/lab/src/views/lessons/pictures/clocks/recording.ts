/** Events at three computers, with the time that each clock gives them. The logical clocks are those of Polder. */
import { type Causality, LamportClock, VectorClock } from '@polder/core/clocks';
import { nameOf } from '../../../../run/scene.ts';
import type { Sorting } from './log.ts';

export type Clock = 'wall' | 'lamport' | 'vector';

/** Names an event by the computer and what happens there. */
export interface EventName {
  readonly at: number;
  readonly text: string;
}

export type Part =
  /** A new story begins, told with this clock. */
  | { readonly type: 'begin'; readonly clock: Clock }
  /** The same events get the times of another clock. */
  | { readonly type: 'clock'; readonly clock: Clock }
  /**
   * Something happens at a computer, so many minutes after noon. It sends a message, receives the one with this text, or
   * does neither. If `isAsked`, its time is hidden until something else happens.
   */
  | (EventName & {
      readonly type: 'event' | 'send' | 'receive';
      readonly minute: number;
      readonly isAsked?: boolean;
    })
  /** The picture shows all events as a log, in this order. */
  | { readonly type: 'sort'; readonly by: Sorting }
  /** Marks events, and with `pasts` also everything that was known there. */
  | { readonly type: 'mark'; readonly events: readonly EventName[]; readonly pasts: boolean };

export interface ClockEvent extends EventName {
  readonly type: 'event' | 'send' | 'receive';
  /** The number of the event that sent what is received here, or null. */
  readonly sentBy: number | null;
  readonly wall: string;
  readonly lamport: number;
  /** How many events of each computer are known here. */
  readonly vector: readonly number[];
  /** The numbers of the events that can have led to this one. */
  readonly causes: readonly number[];
}

export interface Frame {
  readonly clock: Clock;
  /** In the order in which they really happened, which nobody there can see. */
  readonly events: readonly ClockEvent[];
  readonly isLastAsked: boolean;
  /** Numbers of events. */
  readonly marked: readonly number[];
  readonly known: readonly number[];
  /** How the first marked event is related to the second one, if there are two. */
  readonly relation: Causality | null;
  /** The order of the log, or null if the picture has none. */
  readonly sortedBy: Sorting | null;
}

export const COMPUTERS = [1, 2, 3] as const;
/** By how many minutes each clock is wrong. */
const WRONG_BY = [0, -4, 1] as const;
const NOTHING: Frame = {
  clock: 'wall',
  events: [],
  isLastAsked: false,
  marked: [],
  known: [],
  relation: null,
  sortedBy: null,
};

export function recording(past: readonly Part[], next: readonly Part[]): Frame[] {
  let frame = past.reduce(after, NOTHING);
  if (next.length === 0) return [frame];
  return next.map((part) => (frame = after(frame, part)));
}

function after(frame: Frame, part: Part): Frame {
  const { events } = frame;
  switch (part.type) {
    case 'begin':
      return { ...NOTHING, clock: part.clock };
    case 'clock':
      return { ...frame, clock: part.clock, isLastAsked: false, marked: [] };
    case 'sort':
      return { ...frame, sortedBy: part.by };
    case 'mark': {
      const marked = part.events.map(({ at, text }) =>
        events.findLastIndex((each) => each.at === at && each.text === text),
      );
      const known = part.pasts
        ? events.flatMap((_, i) => (marked.some((mark) => mark === i || events[mark]?.causes.includes(i)) ? [i] : []))
        : [];
      const [first, second] = marked.map((mark) => vectorOf(events[mark]));
      const relation = first === undefined || second === undefined ? null : first.compare(second);
      return { ...frame, marked, known, relation, isLastAsked: false };
    }
    case 'event':
    case 'send':
    case 'receive':
      return {
        ...frame,
        marked: [],
        known: [],
        events: [...events, happens(events, part)],
        isLastAsked: part.isAsked === true,
      };
    default:
      return part satisfies never;
  }
}

function happens(events: readonly ClockEvent[], part: Extract<Part, EventName>): ClockEvent {
  const { type, at, text, minute } = part;
  const before = events.findLast((each) => each.at === at);
  const sentBy = type === 'receive' ? events.findIndex((each) => each.type === 'send' && each.text === text) : null;
  const message = sentBy === null ? undefined : events[sentBy];
  const lamport = new LamportClock(before?.lamport ?? 0);
  const vector = vectorOf(before).merge(vectorOf(message)).tick(nameOf(at));
  return {
    type,
    at,
    text,
    sentBy,
    wall: `12:${String(minute + (WRONG_BY[at - 1] ?? 0)).padStart(2, '0')}`,
    lamport: message === undefined ? lamport.tick() : lamport.receive(message.lamport),
    vector: COMPUTERS.map((computer) => vector.get(nameOf(computer))),
    causes: events.flatMap((event, i) => (vectorOf(event).compare(vector) === 'before' ? [i] : [])),
  };
}

export function vectorOf(event: ClockEvent | undefined): VectorClock {
  return VectorClock.from((event?.vector ?? []).map((count, i) => [nameOf(i + 1), count]));
}
