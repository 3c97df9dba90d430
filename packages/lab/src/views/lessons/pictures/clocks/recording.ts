/** Events at three computers, timestamped by a wall clock and by Polder's logical clocks. */
import { type Causality, LamportClock, VectorClock } from '@polder/core/clocks';
import { memberName } from '../../../../run/scene.ts';
import type { SortOrder } from './log.ts';

export type Clock = 'wall' | 'lamport' | 'vector';

/** Identifies an event by its computer and its label. */
export interface EventName {
  /** The computer's ID. */
  readonly at: number;
  readonly text: string;
}

/** One instruction in a lesson's script for this picture. */
export type Part =
  /** Starts a new sequence of events, timestamped by this clock. */
  | { readonly type: 'begin'; readonly clock: Clock }
  /** Shows the same events with another clock's timestamps. */
  | { readonly type: 'clock'; readonly clock: Clock }
  /**
   * An event at a computer: a local event, a send or a receive. A receive matches the send with the same `text`.
   * `minute` counts from noon. `hidesTimestamp` hides the timestamp until the next instruction.
   */
  | (EventName & {
      readonly type: 'event' | 'send' | 'receive';
      readonly minute: number;
      readonly hidesTimestamp?: boolean;
    })
  /** Shows all events as a log, in this sort order. */
  | { readonly type: 'sort'; readonly by: SortOrder }
  /** Highlights events. With `showsHistory`, also highlights their causal history. */
  | { readonly type: 'mark'; readonly events: readonly EventName[]; readonly showsHistory: boolean };

export interface ClockEvent extends EventName {
  readonly type: 'event' | 'send' | 'receive';
  /** For a receive event, the index of the matching send event; otherwise null. */
  readonly sendIndex: number | null;
  readonly wallTime: string;
  readonly lamport: number;
  /** The vector timestamp: for each computer, the number of its events in this event's causal history. */
  readonly vector: readonly number[];
  /** The indexes of the events that happened before this one. */
  readonly causes: readonly number[];
}

export interface Frame {
  readonly clock: Clock;
  /** The events in true order, which no computer can observe. */
  readonly events: readonly ClockEvent[];
  readonly hidesLastTimestamp: boolean;
  readonly highlighted: readonly number[];
  /** The indexes of the events in the causal history of the highlighted events. */
  readonly causalHistory: readonly number[];
  /** The causal relation of the first highlighted event to the second, if there are two. */
  readonly relation: Causality | null;
  /** The sort order of the log, or null if the picture shows no log. */
  readonly sortedBy: SortOrder | null;
}

export const COMPUTERS = [1, 2, 3] as const;
/** Each computer's wall clock offset, in minutes. */
const CLOCK_OFFSETS = [0, -4, 1] as const;
const EMPTY_FRAME: Frame = {
  clock: 'wall',
  events: [],
  hidesLastTimestamp: false,
  highlighted: [],
  causalHistory: [],
  relation: null,
  sortedBy: null,
};

export function recordFrames(pastParts: readonly Part[], nextParts: readonly Part[]): Frame[] {
  let frame = pastParts.reduce(applyPart, EMPTY_FRAME);
  if (nextParts.length === 0) return [frame];
  return nextParts.map((part) => (frame = applyPart(frame, part)));
}

function applyPart(frame: Frame, part: Part): Frame {
  const { events } = frame;
  switch (part.type) {
    case 'begin':
      return { ...EMPTY_FRAME, clock: part.clock };
    case 'clock':
      return { ...frame, clock: part.clock, hidesLastTimestamp: false, highlighted: [] };
    case 'sort':
      return { ...frame, sortedBy: part.by };
    case 'mark': {
      const highlighted = part.events.map(({ at, text }) =>
        events.findLastIndex((each) => each.at === at && each.text === text),
      );
      const causalHistory = part.showsHistory
        ? events.flatMap((_, i) =>
            highlighted.some((mark) => mark === i || events[mark]?.causes.includes(i)) ? [i] : [],
          )
        : [];
      const [first, second] = highlighted.map((mark) => toVectorClock(events[mark]));
      const relation = first === undefined || second === undefined ? null : first.compare(second);
      return { ...frame, highlighted, causalHistory, relation, hidesLastTimestamp: false };
    }
    case 'event':
    case 'send':
    case 'receive':
      return {
        ...frame,
        highlighted: [],
        causalHistory: [],
        events: [...events, createEvent(events, part)],
        hidesLastTimestamp: part.hidesTimestamp === true,
      };
    default:
      return part satisfies never;
  }
}

function createEvent(events: readonly ClockEvent[], part: Extract<Part, EventName>): ClockEvent {
  const { type, at, text, minute } = part;
  const previous = events.findLast((each) => each.at === at);
  const sendIndex = type === 'receive' ? events.findIndex((each) => each.type === 'send' && each.text === text) : null;
  const message = sendIndex === null ? undefined : events[sendIndex];
  const lamport = new LamportClock(previous?.lamport ?? 0);
  const vector = toVectorClock(previous).merge(toVectorClock(message)).tick(memberName(at));
  return {
    type,
    at,
    text,
    sendIndex,
    wallTime: `12:${String(minute + (CLOCK_OFFSETS[at - 1] ?? 0)).padStart(2, '0')}`,
    lamport: message === undefined ? lamport.tick() : lamport.receive(message.lamport),
    vector: COMPUTERS.map((computer) => vector.get(memberName(computer))),
    causes: events.flatMap((event, i) => (toVectorClock(event).compare(vector) === 'before' ? [i] : [])),
  };
}

export function toVectorClock(event: ClockEvent | undefined): VectorClock {
  return VectorClock.from((event?.vector ?? []).map((count, i) => [memberName(i + 1), count]));
}
