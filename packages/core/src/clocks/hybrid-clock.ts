/**
 * The hybrid logical clock of Kulkarni, Demirbas, Madappa, Avva and Leone ("Logical Physical Clocks", 2014, figure 5).
 * It stays close to physical time, yet ahead of all timestamps that it has received. The caller supplies the physical
 * time.
 *
 * One wrong clock must not move the whole cluster into the future (zoo rule G10). So the clock rejects any timestamp,
 * received or generated, that is too far ahead of physical time. It counts these rejections.
 */
import { COUNT, checkArgument, createValidator, looseFields } from '../base/argument-checks.ts';
import { assert } from '../base/assert.ts';
import type { ByteReader, ByteWriter } from '../base/bytes.ts';
import { PolderError } from '../base/error.ts';
import { printAs } from './printing.ts';

const OPTIONS_VALIDATOR = looseFields({ maxDriftMs: COUNT }, 'maxDriftMs');
const TIME_VALIDATOR = createValidator(
  (value) => isHybridTime(value as HybridTime),
  'a hybrid time, { physicalMs, logical }',
);
const PHYSICAL_MS_VALIDATOR = createValidator(
  (value) => isPhysicalMs(value as number),
  'a whole number of milliseconds below 2^48',
);
const BIGINT_VALIDATOR = createValidator((value) => typeof value === 'bigint', 'a bigint');

/** A hybrid timestamp: 48 bits of milliseconds (enough until the year 10889) and a 16-bit logical counter. */
export interface HybridTime {
  readonly physicalMs: number;
  readonly logical: number;
}

export const MAX_PHYSICAL_MS: number = 2 ** 48 - 1;
export const MAX_LOGICAL: number = 2 ** 16 - 1;

export const HYBRID_TIME_ZERO: HybridTime = { physicalMs: 0, logical: 0 };

export interface HybridClockOptions {
  /** How far this clock may be ahead of physical time. */
  readonly maxDriftMs: number;
}

/**
 * Reports a rejected timestamp; the clock is unchanged. `aheadMs` is how far that timestamp was ahead of physical time.
 */
export interface DriftRejection {
  readonly type: 'drift';
  readonly aheadMs: number;
  readonly maxDriftMs: number;
}

export type HybridReading = { readonly type: 'time'; readonly time: HybridTime } | DriftRejection;

export class HybridClock {
  readonly #maxDriftMs: number;
  #last: HybridTime = HYBRID_TIME_ZERO;
  #rejectedSends = 0;
  #rejectedReceives = 0;

  constructor(options: HybridClockOptions) {
    checkArgument(OPTIONS_VALIDATOR, options, 'options', 'new HybridClock({ maxDriftMs: 500 })');
    this.#maxDriftMs = options.maxDriftMs;
  }

  /** The latest time of this clock. */
  get last(): HybridTime {
    return this.#last;
  }

  /** Number of `send` calls that were rejected, which happens after physical time has jumped too far back. */
  get refusedSends(): number {
    return this.#rejectedSends;
  }

  /** Number of received timestamps that were rejected for being too far ahead of this member's physical time. */
  get refusedReceives(): number {
    return this.#rejectedReceives;
  }

  /**
   * Returns the timestamp for a local event or a send event. It is later than all previous timestamps of this clock.
   * `physicalMs` is the current wall time.
   */
  send(physicalMs: number): HybridReading {
    const reading = this.#advance(this.#last, physicalMs);
    if (reading.type === 'drift') this.#rejectedSends++;
    return reading;
  }

  /** Returns the timestamp of a receive event. It is later than both `remote` and this clock's previous timestamp. */
  receive(remote: HybridTime, physicalMs: number): HybridReading {
    checkArgument(TIME_VALIDATOR, remote, 'remote', 'clock.receive(reading.time, Date.now())');
    const latest = compareHybridTimes(remote, this.#last) > 0 ? remote : this.#last;
    const reading = this.#advance(latest, physicalMs);
    if (reading.type === 'drift') this.#rejectedReceives++;
    return reading;
  }

  save(writer: ByteWriter): void {
    writeHybridTime(writer, this.#last);
    writer.varint(this.#rejectedSends);
    writer.varint(this.#rejectedReceives);
  }

  load(reader: ByteReader): void {
    this.#last = readHybridTime(reader);
    this.#rejectedSends = reader.varint();
    this.#rejectedReceives = reader.varint();
  }

  /**
   * Merges the four cases of figure 5 into two: `latest` is the later of this clock's time and the received time, and
   * the new time is physical time or the successor of `latest`.
   */
  #advance(latest: HybridTime, physicalMs: number): HybridReading {
    checkArgument(
      PHYSICAL_MS_VALIDATOR,
      physicalMs,
      'physicalMs',
      'clock.send(Date.now()), or clock.receive(time, Date.now())',
    );
    // Physical time itself cannot be too far ahead.
    if (physicalMs > latest.physicalMs) return this.#accept({ physicalMs, logical: 0 });
    const aheadMs = latest.physicalMs + (latest.logical === MAX_LOGICAL ? 1 : 0) - physicalMs;
    const isMaxTime = latest.physicalMs === MAX_PHYSICAL_MS && latest.logical === MAX_LOGICAL;
    if (aheadMs > this.#maxDriftMs || isMaxTime) return { type: 'drift', aheadMs, maxDriftMs: this.#maxDriftMs };
    return this.#accept(successorOf(latest));
  }

  #accept(time: HybridTime): HybridReading {
    this.#last = time;
    return { type: 'time', time };
  }

  toJSON(): { readonly last: HybridTime; readonly maxDriftMs: number } {
    return { last: this.#last, maxDriftMs: this.#maxDriftMs };
  }

  static {
    printAs(this, (clock) => clock.toJSON());
  }
}

/**
 * Returns the next timestamp. Counter overflow carries into the milliseconds. Throws `ClockOverflow` at the maximum.
 */
export function successorOf(time: HybridTime): HybridTime {
  checkArgument(TIME_VALIDATOR, time, 'time', 'successorOf(reading.time)');
  if (time.logical < MAX_LOGICAL) return { physicalMs: time.physicalMs, logical: time.logical + 1 };
  if (time.physicalMs === MAX_PHYSICAL_MS) {
    throw new PolderError(
      'ClockOverflow',
      'the maximum hybrid time has no successor: reject the message that carries it',
    );
  }
  return { physicalMs: time.physicalMs + 1, logical: 0 };
}

/** Returns a negative number if `a` is earlier, 0 if both are equal. */
export function compareHybridTimes(a: HybridTime, b: HybridTime): number {
  if (typeof a?.logical !== 'number' || typeof b?.logical !== 'number') {
    for (const time of [a, b])
      checkArgument(TIME_VALIDATOR, time, 'each time', 'compareHybridTimes(first.time, second.time)');
  }
  return a.physicalMs - b.physicalMs || a.logical - b.logical;
}

/** Packs a time into a 64-bit integer that sorts in the same order as the times. */
export function packHybridTime(time: HybridTime): bigint {
  checkArgument(TIME_VALIDATOR, time, 'time', 'packHybridTime(reading.time)');
  return (BigInt(time.physicalMs) << 16n) | BigInt(time.logical);
}

/** Throws `MalformedHybridTime` unless `packed` is an unsigned 64-bit integer. */
export function unpackHybridTime(packed: bigint): HybridTime {
  checkArgument(BIGINT_VALIDATOR, packed, 'packed', 'unpackHybridTime(packHybridTime(time))');
  if (packed < 0n || packed > 0xffff_ffff_ffff_ffffn) {
    throw new PolderError(
      'MalformedHybridTime',
      `${packed} is not an unsigned 64-bit integer: pass the result of packHybridTime`,
    );
  }
  return { physicalMs: Number(packed >> 16n), logical: Number(packed & 0xffffn) };
}

/** Writes a time as eight big-endian bytes, so that byte order matches time order. */
export function writeHybridTime(writer: ByteWriter, time: HybridTime): void {
  assert(isHybridTime(time), 'a hybrid time is 48 and 16 bits');
  const high = Math.floor(time.physicalMs / 0x10000);
  const low = (time.physicalMs % 0x10000) * 0x10000 + time.logical;
  writeU32BigEndian(writer, high);
  writeU32BigEndian(writer, low);
}

function writeU32BigEndian(writer: ByteWriter, value: number): void {
  writer.u8(value >>> 24);
  writer.u8((value >>> 16) & 0xff);
  writer.u8((value >>> 8) & 0xff);
  writer.u8(value & 0xff);
}

/** Any eight bytes are a valid time. Throws `MalformedBytes` if fewer are left. */
export function readHybridTime(reader: ByteReader): HybridTime {
  let high = 0;
  for (let i = 0; i < 6; i++) high = high * 0x100 + reader.u8();
  return { physicalMs: high, logical: reader.u8() * 0x100 + reader.u8() };
}

function isPhysicalMs(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0 && value <= MAX_PHYSICAL_MS;
}

export function isHybridTime(time: HybridTime): boolean {
  return (
    isPhysicalMs(time?.physicalMs) && Number.isInteger(time.logical) && time.logical >= 0 && time.logical <= MAX_LOGICAL
  );
}
