/** Events at three computers, timestamped by a wall clock and by Polder's logical clocks. */
import { type Causality, LamportClock, VectorClock } from '@polder/core/clocks';
import { memberName } from '../../../../run/scene.ts';
import type { SortOrder } from './log.ts';

export type Clock = 'wall' | 'lamport' | 'vector';

/** Identifies an event by its computer and its label. */
export interface EventName {
  /** The computer's ID. */
  readonly computer: number;
  readonly text: string;
}

/** One instruction in a lesson's script for this picture. */
export type Instruction =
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
  | { readonly type: 'highlight'; readonly events: readonly EventName[]; readonly showsHistory: boolean };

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

/** One frame of the lesson's animation. */
export interface Frame {
  readonly clock: Clock;
  /** The events in true order, which no computer can observe. */
  readonly events: readonly ClockEvent[];
  readonly hidesLastTimestamp: boolean;
  readonly highlightedIndexes: readonly number[];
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
  highlightedIndexes: [],
  causalHistory: [],
  relation: null,
  sortedBy: null,
};

export function recordFrames(
  pastInstructions: readonly Instruction[],
  nextInstructions: readonly Instruction[],
): Frame[] {
  let frame = pastInstructions.reduce(applyInstruction, EMPTY_FRAME);
  if (nextInstructions.length === 0) return [frame];
  return nextInstructions.map((instruction) => (frame = applyInstruction(frame, instruction)));
}

function applyInstruction(frame: Frame, instruction: Instruction): Frame {
  const { events } = frame;
  switch (instruction.type) {
    case 'begin':
      return { ...EMPTY_FRAME, clock: instruction.clock };
    case 'clock':
      return { ...frame, clock: instruction.clock, hidesLastTimestamp: false, highlightedIndexes: [] };
    case 'sort':
      return { ...frame, sortedBy: instruction.by };
    case 'highlight': {
      const highlightedIndexes = instruction.events.map(({ computer, text }) =>
        events.findLastIndex((each) => each.computer === computer && each.text === text),
      );
      const causalHistory = instruction.showsHistory
        ? events.flatMap((_, i) =>
            highlightedIndexes.some((index) => index === i || events[index]?.causes.includes(i)) ? [i] : [],
          )
        : [];
      const [first, second] = highlightedIndexes.map((index) => toVectorClock(events[index]));
      const relation = first === undefined || second === undefined ? null : first.compare(second);
      return { ...frame, highlightedIndexes, causalHistory, relation, hidesLastTimestamp: false };
    }
    case 'event':
    case 'send':
    case 'receive':
      return {
        ...frame,
        highlightedIndexes: [],
        causalHistory: [],
        events: [...events, createEvent(events, instruction)],
        hidesLastTimestamp: instruction.hidesTimestamp === true,
      };
    default:
      return instruction satisfies never;
  }
}

function createEvent(events: readonly ClockEvent[], instruction: Extract<Instruction, EventName>): ClockEvent {
  const { type, computer, text, minute } = instruction;
  const previous = events.findLast((each) => each.computer === computer);
  const sendIndex = type === 'receive' ? events.findIndex((each) => each.type === 'send' && each.text === text) : null;
  const sendEvent = sendIndex === null ? undefined : events[sendIndex];
  const lamport = new LamportClock(previous?.lamport ?? 0);
  const vector = toVectorClock(previous).merge(toVectorClock(sendEvent)).tick(memberName(computer));
  return {
    type,
    computer,
    text,
    sendIndex,
    wallTime: `12:${String(minute + (CLOCK_OFFSETS[computer - 1] ?? 0)).padStart(2, '0')}`,
    lamport: sendEvent === undefined ? lamport.tick() : lamport.receive(sendEvent.lamport),
    vector: COMPUTERS.map((id) => vector.get(memberName(id))),
    causes: events.flatMap((event, i) => (toVectorClock(event).compare(vector) === 'before' ? [i] : [])),
  };
}

export function toVectorClock(event: ClockEvent | undefined): VectorClock {
  return VectorClock.from((event?.vector ?? []).map((count, i) => [memberName(i + 1), count]));
}
