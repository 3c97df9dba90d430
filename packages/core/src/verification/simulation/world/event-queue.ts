import { defined } from '../../../base/assert.ts';
import {
  bytes,
  type FieldSerializer,
  list,
  messages,
  record,
  SerializableState,
  varint,
} from '../../../consensus/codecs.ts';
import { type Codec } from '../../../consensus/replica.ts';

/**
 * Something that can happen in the simulated world. Events are plain records, not closures, so that the queue can be
 * saved. `epoch` identifies the member's incarnation, so that events from before a crash are ignored.
 */
export type WorldEvent =
  /** A frame arrives. */
  | { readonly type: 'frame'; readonly from: number; readonly member: number; readonly frame: Uint8Array }
  /** The oldest operation of the member's disk completes. */
  | { readonly type: 'disk'; readonly member: number; readonly epoch: number }
  /** The member's wake-up for `atUs` is due, unless it has been replaced or cancelled. */
  | { readonly type: 'wake'; readonly member: number; readonly epoch: number; readonly atUs: number }
  /** One iteration of the member's event loop, which handles all pending inputs as a batch. */
  | { readonly type: 'turn'; readonly member: number; readonly epoch: number }
  /** A client's request arrives. The simulation assigns `id`. */
  | {
      readonly type: 'request';
      readonly member: number;
      readonly epoch: number;
      readonly id: number;
      readonly request: Uint8Array;
    }
  /** A timer of an actor outside the members, such as a client or the fault injector. `member` is always 0. */
  | { readonly type: 'timer'; readonly member: 0; readonly owner: number; readonly token: number };

/** An event with its time and order. */
export interface QueuedEvent {
  readonly timeUs: number;
  /** Breaks ties between events at the same microsecond. Timers and member events use separate counters. */
  readonly sequence: number;
  readonly event: WorldEvent;
}

/** A frame in flight, with the time at which it arrives. */
export interface QueuedFrame extends QueuedEvent {
  readonly event: Extract<WorldEvent, { type: 'frame' }>;
}

/** The numeric code of each event kind, for hashing and encoding. */
export const EVENT_KINDS: { readonly [type in WorldEvent['type']]: number } = {
  frame: 1,
  disk: 2,
  wake: 3,
  turn: 4,
  timer: 5,
  request: 6,
};

export const eventCodec = messages<WorldEvent>(
  ['frame', 'disk', 'wake', 'turn', 'timer', 'request'],
  {
    frame: { member: varint, from: varint, frame: bytes },
    disk: { member: varint, epoch: varint },
    wake: { member: varint, epoch: varint, atUs: varint },
    turn: { member: varint, epoch: varint },
    timer: { member: varint as Codec<0>, owner: varint, token: varint },
    request: { member: varint, epoch: varint, id: varint, request: bytes },
  },
  EVENT_KINDS.frame,
);
const queuedEventCodec = record<QueuedEvent>({ timeUs: varint, sequence: varint, event: eventCodec });

/**
 * A binary heap of events, ordered by time. Among simultaneous events, timers come first, and then the sequence number
 * decides. Timers belong to clients and the fault injector, and have their own sequence counter. The order of member
 * events therefore stays the same when a replay substitutes recorded decisions for those actors.
 */
export class EventQueue extends SerializableState {
  #heap: QueuedEvent[] = [];
  #sequence = 0;
  #timerSequence = 0;

  get size(): number {
    return this.#heap.length;
  }

  push(timeUs: number, event: WorldEvent): void {
    const sequence = event.type === 'timer' ? ++this.#timerSequence : ++this.#sequence;
    this.#heap.push({ timeUs, sequence, event });
    this.#siftUp(this.#heap.length - 1);
  }

  /** Returns the time of the next event, or `Infinity` if there is none. */
  nextTimeUs(): number {
    return this.#heap[0]?.timeUs ?? Number.POSITIVE_INFINITY;
  }

  /** Returns the frames that will arrive, in no particular order. */
  frames(): QueuedFrame[] {
    return this.#heap.filter((queued): queued is QueuedFrame => queued.event.type === 'frame');
  }

  remove(queued: QueuedEvent): void {
    const rest = this.#heap.filter((other) => other !== queued);
    this.#heap = rest.sort((a, b) => (isBefore(a, b) ? -1 : 1));
  }

  pop(): QueuedEvent | null {
    const first = this.#heap[0];
    if (first === undefined) return null;
    const last = defined(this.#heap.pop(), 'the heap is not empty');
    if (this.#heap.length > 0) {
      this.#heap[0] = last;
      this.#siftDown();
    }
    return first;
  }

  /** Drops the frames in flight to a member. */
  dropFramesTo(member: number): void {
    this.#heap = this.#heap.filter(({ event }) => event.type !== 'frame' || event.member !== member);
    this.reschedule(({ timeUs }) => timeUs);
  }

  /** Moves every event to the time that `getTime` returns for it. */
  reschedule(getTime: (queued: QueuedEvent) => number): void {
    this.#heap = this.#heap.map((queued) => ({ ...queued, timeUs: getTime(queued) }));
    // A sorted array is a valid heap.
    this.#heap.sort((a, b) => (isBefore(a, b) ? -1 : 1));
  }

  /** Saves or restores the queue. */
  serializeFields(field: FieldSerializer): void {
    this.#sequence = field(varint, this.#sequence);
    this.#timerSequence = field(varint, this.#timerSequence);
    // Sorted, so that equal queues give equal bytes whatever the shape of their heaps. A sorted array is a valid heap.
    this.#heap = field(
      list(queuedEventCodec),
      [...this.#heap].sort((a, b) => (isBefore(a, b) ? -1 : 1)),
    );
  }

  #siftUp(start: number): void {
    const heap = this.#heap;
    const item = heap[start] as QueuedEvent;
    let i = start;
    while (i > 0) {
      const parent = (i - 1) >> 1;
      const parentItem = heap[parent] as QueuedEvent;
      if (!isBefore(item, parentItem)) break;
      heap[i] = parentItem;
      i = parent;
    }
    heap[i] = item;
  }

  /** Sifts the root all the way down to a leaf, and then back up to its correct position, as in bottom-up heapsort. */
  #siftDown(): void {
    const heap = this.#heap;
    const item = heap[0] as QueuedEvent;
    let i = 0;
    for (let child = 1; child < heap.length; child = 2 * i + 1) {
      if (child + 1 < heap.length && isBefore(heap[child + 1] as QueuedEvent, heap[child] as QueuedEvent)) child++;
      heap[i] = heap[child] as QueuedEvent;
      i = child;
    }
    heap[i] = item;
    this.#siftUp(i);
  }
}

function isBefore(a: QueuedEvent, b: QueuedEvent): boolean {
  if (a.timeUs !== b.timeUs) return a.timeUs < b.timeUs;
  const aIsTimer = a.event.type === 'timer';
  return aIsTimer === (b.event.type === 'timer') ? a.sequence < b.sequence : aIsTimer;
}
