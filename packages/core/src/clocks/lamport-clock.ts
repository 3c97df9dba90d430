import { COUNT, checkArgument } from '../base/argument-checks.ts';
import type { ByteReader, ByteWriter } from '../base/bytes.ts';
import { PolderError } from '../base/error.ts';
import { printAs } from './printing.ts';

/**
 * Lamport's logical clock (CACM 21(7), 1978, IR1 and IR2): if event `a` happened before event `b`, then
 * `time(a) < time(b)`. The converse does not hold; use a vector clock if you need it.
 */
export class LamportClock {
  #time: number;

  /** `time` is the time of the last event, or 0 if there was none. */
  constructor(time = 0) {
    this.#time = checkTime(time);
  }

  get time(): number {
    return this.#time;
  }

  /** Returns the time of a local or send event. Throws `ClockOverflow` after 2^53 − 1. */
  tick(): number {
    if (this.#time === Number.MAX_SAFE_INTEGER) throw overflowError(this.#time);
    this.#time++;
    return this.#time;
  }

  /**
   * Advances the clock on receipt of a message with timestamp `sentAt`, and returns the new time. On overflow, throws
   * `ClockOverflow` and leaves the clock unchanged.
   */
  receive(sentAt: number): number {
    const latest = Math.max(this.#time, checkTime(sentAt));
    // The receive event would need a time beyond the maximum.
    if (latest === Number.MAX_SAFE_INTEGER) throw overflowError(latest);
    this.#time = latest + 1;
    return this.#time;
  }

  save(writer: ByteWriter): void {
    writer.varint(this.#time);
  }

  load(reader: ByteReader): void {
    this.#time = reader.varint();
  }

  toJSON(): { readonly time: number } {
    return { time: this.#time };
  }

  static {
    printAs(this, (clock) => clock.toJSON());
  }
}

function checkTime(time: number): number {
  if (typeof time !== 'number')
    checkArgument(COUNT, time, 'time', 'new LamportClock(), then clock.tick() or clock.receive(sentAt)');
  if (Number.isSafeInteger(time) && time >= 0) return time;
  throw overflowError(time);
}

function overflowError(time: number): PolderError {
  return new PolderError(
    'ClockOverflow',
    `${time} is out of range for a Lamport time: times are integers from 0 to 2^53 − 2; ignore the message`,
  );
}
