/**
 * Columnar storage for a log's events, so that a million of them fit into memory. An event takes about 55 bytes
 * including its text, plus four bytes per process (the process count is rounded up to a power of two). Each event's
 * vector clock is a row of the `clocks` matrix. For validation, see check-clocks.ts.
 */
import { assert, defined } from '../../base/assert.ts';
import { PolderError } from '../../base/error.ts';
import { checkMemberId } from '../member-id.ts';
import { MAX_CLOCK_MEMBERS, VectorClock } from '../vector-clock.ts';
import type { EventId, EventKind } from './event.ts';

/** Maximum number of cells (events × processes) in the clock matrix: 1 GiB. */
const MAX_CELLS = 2 ** 28;
/** Vector clock counters are 32-bit. No log that fits into memory can overflow them. */
export const MAX_COUNT = 0xffffffff;
const KINDS: readonly (EventKind | null)[] = [null, 'local', 'send', 'receive'];
const NO_KEY = 0xffffffff;

export class EventTable {
  readonly processes: string[] = [];
  readonly keys: string[] = [];
  readonly texts: string[] = [];
  readonly data: Map<EventId, unknown> = new Map();
  /** The parse error of each event whose clock could not be read. */
  readonly clockParseErrors: Map<EventId, string> = new Map();
  /** The file of each event, if the table joins several files. */
  readonly files: string[] = [];
  readonly #slotByProcess = new Map<string, number>();
  readonly #indexByKey = new Map<string, number>();
  #size = 0;
  #stride = 4;
  #clocks = new Uint32Array(0);
  #processSlots = new Uint32Array(0);
  #keyIndexes = new Uint32Array(0);
  #lines = new Uint32Array(0);
  #kinds = new Uint8Array(0);

  get size(): number {
    return this.#size;
  }

  /** Length of a row of `clocks`. Columns after the last process are 0. */
  get stride(): number {
    return this.#stride;
  }

  /**
   * One row per event, one column per process. `append` and `slotOf` can replace the array, so do not cache it across
   * those calls.
   */
  get clocks(): Uint32Array {
    return this.#clocks;
  }

  /** The process slot of each event, indexed by event id. */
  get processOf(): Uint32Array {
    return this.#processSlots;
  }

  lineOf(event: EventId): number {
    return defined(this.#lines[event], 'an event is in its table');
  }

  locationOf(event: EventId): { readonly line: number; readonly file?: string } {
    const line = this.lineOf(event);
    const file = this.files[event];
    return file === undefined ? { line } : { line, file };
  }

  kindOf(event: EventId): EventKind | null {
    return KINDS[defined(this.#kinds[event], 'an event is in its table')] ?? null;
  }

  /** Returns the position of an event's key in `keys`, or −1. */
  keyOf(event: EventId): number {
    const key = defined(this.#keyIndexes[event], 'an event is in its table');
    return key === NO_KEY ? -1 : key;
  }

  /**
   * Returns a process's slot (its column in `clocks`), allocating a slot if needed. Throws `InvalidMemberId` or
   * `EventLogLimit`.
   */
  slotOf(process: string): number {
    const existing = this.#slotByProcess.get(process);
    if (existing !== undefined) return existing;
    const slot = this.processes.length;
    checkMemberId(process);
    if (slot === MAX_CLOCK_MEMBERS) throw limitError(`more than ${MAX_CLOCK_MEMBERS} processes`);
    if (slot === this.#stride) this.#resize(this.capacity, this.#stride * 2);
    this.processes.push(process);
    this.#slotByProcess.set(process, slot);
    return slot;
  }

  /** Returns the slot of a process, or −1 if the process appears in no event or clock. */
  findSlot(process: string): number {
    return this.#slotByProcess.get(process) ?? -1;
  }

  /** Adds an event with an empty clock, which the caller fills with `setCount`. Throws `EventLogLimit`. */
  append(slot: number, kind: EventKind | null, key: string | null, text: string, line: number): EventId {
    assert(slot < this.processes.length, 'the process slot has been allocated');
    if (this.#size === this.capacity) this.#resize(Math.max(16, this.capacity * 2), this.#stride);
    const event = this.#size++;
    this.#processSlots[event] = slot;
    this.#kinds[event] = KINDS.indexOf(kind);
    this.#keyIndexes[event] = key === null ? NO_KEY : this.#internKey(key);
    this.#lines[event] = line;
    this.texts.push(text);
    return event;
  }

  setCount(event: EventId, slot: number, count: number): void {
    assert(event < this.#size && slot < this.processes.length && count <= MAX_COUNT, 'cell and count must be in range');
    this.#clocks[event * this.#stride + slot] = count;
  }

  count(event: EventId, slot: number): number {
    return defined(this.#clocks[event * this.#stride + slot], 'an event is in its table');
  }

  clockOf(event: EventId): VectorClock {
    return this.clockFrom(this.processes.map((_, slot) => this.count(event, slot)));
  }

  /** Creates a clock from a count for each process, in the order of `processes`. */
  clockFrom(counts: readonly number[]): VectorClock {
    return VectorClock.from(this.processes.map((process, slot) => [process, counts[slot] ?? 0] as const));
  }

  /** Number of events that fit without growing the arrays. */
  get capacity(): number {
    return this.#processSlots.length;
  }

  #internKey(key: string): number {
    const existing = this.#indexByKey.get(key);
    if (existing !== undefined) return existing;
    this.keys.push(key);
    this.#indexByKey.set(key, this.keys.length - 1);
    return this.keys.length - 1;
  }

  #resize(capacity: number, stride: number): void {
    if (capacity * stride > MAX_CELLS) throw limitError(`${this.#size} events of ${this.processes.length} processes`);
    const clocks = new Uint32Array(capacity * stride);
    if (stride === this.#stride) clocks.set(this.#clocks);
    else {
      for (let event = 0; event < this.#size; event++) {
        const row = this.#clocks.subarray(event * this.#stride, (event + 1) * this.#stride);
        clocks.set(row, event * stride);
      }
    }
    this.#clocks = clocks;
    this.#stride = stride;
    if (capacity === this.capacity) return;
    this.#processSlots = grow(this.#processSlots, capacity);
    this.#keyIndexes = grow(this.#keyIndexes, capacity);
    this.#lines = grow(this.#lines, capacity);
    const kinds = new Uint8Array(capacity);
    kinds.set(this.#kinds);
    this.#kinds = kinds;
  }
}

function limitError(size: string): PolderError {
  return new PolderError('EventLogLimit', `The event log is too large (${size}): split it into smaller logs`);
}

function grow(column: Uint32Array, capacity: number): Uint32Array<ArrayBuffer> {
  const larger = new Uint32Array(capacity);
  larger.set(column);
  return larger;
}
