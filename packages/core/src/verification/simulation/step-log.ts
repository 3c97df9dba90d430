/**
 * Stores every hashed step of a run in 48 bytes, so that any moment of a long run can be described and compared without
 * rerunning it.
 */
import { assert, defined } from '../../base/assert.ts';
import { EVENT_KINDS, type QueuedEvent, type WorldEvent } from './world/event-queue.ts';

/** One entry of the event queue that was processed for a member. */
export interface Step {
  readonly timeUs: number;
  /** The order in which the step was scheduled. */
  readonly sequence: number;
  readonly member: number;
  readonly kind: Exclude<WorldEvent['type'], 'timer'>;
  /** The sender and the kind of a frame. For other steps, 0 and an empty string. */
  readonly from: number;
  readonly frameKind: string;
  /** How many random numbers the world had drawn after the step. */
  readonly draws: number;
  /** The number of events so far, including this step. Not every step is an event; see `Simulation.events`. */
  readonly events: number;
  /** The rolling hash after the step, as a number. */
  readonly fingerprint: number;
}

const COLUMNS = 6;
/**
 * Bounds for packing four small numbers into one column: event kinds and member IDs are below 32, and frame kinds below
 * 64.
 */
const MEMBER_LIMIT = 32;
const FRAME_KIND_LIMIT = 64;

const KINDS = new Map(Object.entries(EVENT_KINDS).map(([type, kind]) => [kind, type as WorldEvent['type']]));

export class StepLog {
  readonly #frameKinds: readonly string[];
  #values = new Float64Array(COLUMNS * 1_024);
  #length = 0;

  constructor(frameKinds: readonly string[]) {
    this.#frameKinds = frameKinds;
  }

  get length(): number {
    return this.#length;
  }

  /** Number of events in the log. */
  get events(): number {
    return this.#length === 0 ? 0 : this.#value(this.#length - 1, 4);
  }

  push(
    { timeUs, sequence, event }: QueuedEvent,
    frameKind: number,
    draws: number,
    events: number,
    fingerprint: number,
  ) {
    const start = this.#length * COLUMNS;
    if (start === this.#values.length) {
      const grown = new Float64Array(this.#values.length * 2);
      grown.set(this.#values);
      this.#values = grown;
    }
    const from = event.type === 'frame' ? event.from : 0;
    const packedIds = (EVENT_KINDS[event.type] * MEMBER_LIMIT + event.member) * MEMBER_LIMIT + from;
    this.#values.set([timeUs, sequence, packedIds * FRAME_KIND_LIMIT + frameKind, draws, events, fingerprint], start);
    this.#length++;
  }

  fingerprint(index: number): number {
    return index < 0 ? 0 : this.#value(index, 5);
  }

  at(index: number): Step {
    const packed = this.#value(index, 2);
    const frameKind = packed % FRAME_KIND_LIMIT;
    const packedIds = Math.floor(packed / FRAME_KIND_LIMIT);
    const kind = defined(KINDS.get(Math.floor(packedIds / (MEMBER_LIMIT * MEMBER_LIMIT))), 'a logged step is of a known kind');
    assert(kind !== 'timer', 'timers are not logged');
    return {
      timeUs: this.#value(index, 0),
      sequence: this.#value(index, 1),
      member: Math.floor(packedIds / MEMBER_LIMIT) % MEMBER_LIMIT,
      kind,
      from: packedIds % MEMBER_LIMIT,
      frameKind: kind === 'frame' ? (this.#frameKinds[frameKind] ?? '') : '',
      draws: this.#value(index, 3),
      events: this.#value(index, 4),
      fingerprint: this.#value(index, 5),
    };
  }

  /**
   * Returns the index of the step for the given event number. Returns the last index if there are fewer events, and -1
   * for event 0.
   */
  indexOf(event: number): number {
    if (event <= 0) return -1;
    if (event > this.events) return this.#length - 1;
    let low = 0;
    let high = this.#length - 1;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#value(middle, 4) < event) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns a copy of the first `length` steps. */
  copy(length: number): StepLog {
    const copy = new StepLog(this.#frameKinds);
    copy.#values = this.#values.slice(0, Math.max(1_024, length) * COLUMNS);
    copy.#length = length;
    return copy;
  }

  #value(index: number, column: number): number {
    assert(index < this.#length, 'only what was logged is read');
    return this.#values[index * COLUMNS + column] as number;
  }
}
