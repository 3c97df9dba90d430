import { isMemberId } from '../member-id.ts';
import type { EventId } from './event.ts';
import { type EventTable, MAX_COUNT } from './event-table.ts';

const QUOTE = 0x22;
const COMMA = 0x2c;
const ZERO = 0x30;
const NINE = 0x39;
const COLON = 0x3a;
const OPEN_BRACE = 0x7b;
const CLOSE_BRACE = 0x7d;
const ESCAPE_OR_CONTROL = /[\\\p{Cc}]/u;

/**
 * Parses simple clocks (unescaped ids and integer counts) several times faster than `JSON.parse`. Nearly all clocks are
 * simple; the caller uses `JSON.parse` for the others. The lines of a log mostly name the same ids in the same order,
 * so each id is first compared with the id at the same position in the previous clock. Usually no string is allocated.
 */
export class ClockScanner {
  readonly #table: EventTable;
  /** For each position in a clock, the table slot (process index) of the id last seen at that position. */
  readonly #expectedSlots: number[] = [];
  readonly #slots: number[] = [];
  readonly #counts: number[] = [];
  #json = '';
  #offset = 0;

  constructor(table: EventTable) {
    this.#table = table;
  }

  /**
   * Parses a clock and stores its counts for `event` in the table. Returns false, and stores nothing, if the clock is
   * invalid or not simple.
   */
  scan(event: EventId, json: string): boolean {
    this.#json = json;
    this.#offset = 0;
    if (!this.#consume(OPEN_BRACE)) return false;
    let entryCount = 0;
    if (!this.#consume(CLOSE_BRACE)) {
      do {
        const slot = this.#readId(entryCount);
        if (slot < 0 || !this.#consume(COLON)) return false;
        const count = this.#readCount();
        if (count < 0) return false;
        this.#slots[entryCount] = slot;
        this.#counts[entryCount++] = count;
      } while (this.#consume(COMMA));
      if (!this.#consume(CLOSE_BRACE)) return false;
    }
    if (this.#offset !== json.length) return false;
    for (let position = 0; position < entryCount; position++) {
      this.#table.setCount(event, this.#slots[position] as number, this.#counts[position] as number);
    }
    return true;
  }

  /** Parses the next id, and returns its table slot, or −1. */
  #readId(position: number): number {
    if (!this.#consume(QUOTE)) return -1;
    const start = this.#offset;
    const expected = this.#expectedSlots[position];
    if (expected !== undefined) {
      const id = this.#table.processes[expected] as string;
      const end = start + id.length;
      if (this.#json.charCodeAt(end) === QUOTE && this.#json.startsWith(id, start)) {
        this.#offset = end + 1;
        return expected;
      }
    }
    const end = this.#json.indexOf('"', start);
    if (end < 0) return -1;
    const id = this.#json.slice(start, end);
    if (ESCAPE_OR_CONTROL.test(id) || !isMemberId(id)) return -1;
    this.#offset = end + 1;
    const slot = this.#table.slotOf(id);
    this.#expectedSlots[position] = slot;
    return slot;
  }

  /** Parses the next integer. Returns −1 if there is none or it exceeds `MAX_COUNT`. */
  #readCount(): number {
    this.#skipSpaces();
    const start = this.#offset;
    let count = 0;
    for (let code = this.#peek(); code >= ZERO && code <= NINE; code = this.#peek()) {
      count = count * 10 + (code - ZERO);
      this.#offset++;
    }
    const digits = this.#offset - start;
    if (digits === 0 || digits > 10 || count > MAX_COUNT) return -1;
    return digits > 1 && this.#json.charCodeAt(start) === ZERO ? -1 : count;
  }

  #consume(expectedCode: number): boolean {
    this.#skipSpaces();
    if (this.#peek() !== expectedCode) return false;
    this.#offset++;
    return true;
  }

  #skipSpaces(): void {
    while (this.#peek() === 0x20) this.#offset++;
  }

  #peek(): number {
    return this.#json.charCodeAt(this.#offset);
  }
}
