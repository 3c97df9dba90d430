/** Parses the arguments of `node:fs` in all their forms, and rejects what Node rejects. */
import { isUtf8 } from 'node:buffer';
import { abortError, invalidTypeError, invalidValueError, outOfRangeError } from '../errors.ts';
import { NotSimulated } from '../not-simulated.ts';
import { constants } from './constants.ts';
import { urlToSimulatedPath } from './host-paths.ts';

const { O_APPEND, O_CREAT, O_EXCL, O_RDWR, O_SYNC, O_TRUNC, O_WRONLY } = constants;
const INT32_MAX = 2 ** 31 - 1;
const EXPECTED_VIEW_TYPE = 'an instance of Buffer, TypedArray, or DataView';
const FLAGS_PATTERN = /^(?:r|rs|sr|w|wx|xw|a|ax|xa|as|sa)\+?$/;

export interface Options {
  readonly encoding?: BufferEncoding | 'buffer' | null;
  readonly signal?: AbortSignal;
  readonly [name: string]: unknown;
}

/**
 * The bytes that a call reads or writes, and their position in the file; null means the descriptor's current offset.
 */
export interface Transfer {
  readonly bytes: Uint8Array;
  readonly position: number | null;
}

export function parsePath(value: unknown, name = 'path'): string {
  let path = value;
  if (value instanceof URL) path = urlToSimulatedPath(value);
  if (value instanceof Uint8Array) {
    if (!isUtf8(value))
      throw new NotSimulated('A file name that is not UTF-8', 'the simulated disk stores names as strings');
    path = Buffer.from(value).toString();
  }
  if (typeof path !== 'string') throw invalidTypeError(name, 'of type string or an instance of Buffer or URL', value);
  if (path.includes('\0'))
    throw invalidValueError(name, path, 'must be a string, Uint8Array, or URL without null bytes');
  return path;
}

export function parseInteger(value: unknown, name: string, min = 0, max = Number.MAX_SAFE_INTEGER): number {
  if (typeof value !== 'number') throw invalidTypeError(name, 'of type number', value);
  if (!Number.isInteger(value)) throw outOfRangeError(name, 'an integer', value);
  if (value < min || value > max) throw outOfRangeError(name, `>= ${min} && <= ${max}`, value);
  return value;
}

export function parseFd(value: unknown): number {
  return parseInteger(value, 'fd', 0, INT32_MAX);
}

export function parseBoolean(value: unknown, name: string, fallback = false): boolean {
  if (value === undefined) return fallback;
  if (typeof value !== 'boolean') throw invalidTypeError(name, 'of type boolean', value);
  return value;
}

export function parseMode(value: unknown, fallback?: number): number {
  if (typeof value !== 'string') return parseInteger(value ?? fallback ?? value, 'mode', 0, 2 ** 32 - 1) & 0o7777;
  if (!/^[0-7]+$/.test(value))
    throw invalidValueError('mode', value, 'must be a 32-bit unsigned integer or an octal string');
  return Number.parseInt(value, 8) & 0o7777;
}

/** Converts flags such as `r+` or `wx` to their numeric form. */
export function parseFlags(flags: unknown): number {
  if (flags === undefined || flags === null) return 0;
  if (typeof flags === 'number') return parseInteger(flags, 'flags', -INT32_MAX - 1, INT32_MAX);
  if (typeof flags !== 'string' || !FLAGS_PATTERN.test(flags)) throw invalidValueError('flags', flags);
  const bitsIf = (letter: string, bits: number): number => (flags.includes(letter) ? bits : 0);
  const access = bitsIf('+', O_RDWR) || (flags.includes('r') ? 0 : O_WRONLY);
  return (
    access |
    bitsIf('w', O_CREAT | O_TRUNC) |
    bitsIf('a', O_CREAT | O_APPEND) |
    bitsIf('x', O_EXCL) |
    bitsIf('s', O_SYNC)
  );
}

/** Parses an options argument, which may also be just the name of an encoding. */
export function parseOptions(value: unknown): Options {
  if (value === undefined || value === null || typeof value === 'function') return {};
  if (typeof value !== 'string' && typeof value !== 'object') {
    throw invalidTypeError('options', 'one of type string or object', value);
  }
  const options = (typeof value === 'string' ? { encoding: value } : value) as Options;
  const { encoding, signal } = options;
  if (encoding && encoding !== 'buffer' && !Buffer.isEncoding(encoding)) {
    throw invalidValueError('encoding', encoding, 'is invalid encoding');
  }
  if (signal !== undefined && !('aborted' in Object(signal))) {
    throw invalidTypeError('options.signal', 'an instance of AbortSignal', signal);
  }
  return options;
}

export function throwIfAborted({ signal }: Options): void {
  if (signal?.aborted) throw abortError(signal);
}

/** Returns a file name in the requested encoding. */
export function encodeName(name: string, { encoding }: Options): string | Buffer {
  return encoding === 'buffer' ? Buffer.from(name) : Buffer.from(name).toString(encoding ?? 'utf8');
}

export function toBytes(data: unknown, encoding?: unknown, name = 'data'): Uint8Array {
  if (typeof data === 'string') return Buffer.from(data, (encoding || 'utf8') as BufferEncoding);
  if (!ArrayBuffer.isView(data)) throw invalidTypeError(name, `of type string or ${EXPECTED_VIEW_TYPE}`, data);
  return new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
}

export function parseBuffers(buffers: unknown): Uint8Array[] {
  if (Array.isArray(buffers) && buffers.every((each) => ArrayBuffer.isView(each)))
    return buffers.map((each) => toBytes(each));
  throw invalidTypeError('buffers', 'an ArrayBufferView[]', buffers);
}

/** Converts a date, or a number of seconds, to Unix time in milliseconds. */
export function parseTime(value: unknown, name: string, nowMs: number): number {
  if (value instanceof Date) return value.getTime();
  const seconds = typeof value === 'string' ? Number(value) : value;
  if (typeof seconds !== 'number' || !Number.isFinite(seconds)) {
    throw invalidTypeError(name, 'an instance of Date or an Time in seconds', value);
  }
  return seconds < 0 && typeof value === 'number' ? nowMs : seconds * 1_000;
}

/**
 * Parses the arguments that follow the descriptor in `fs.read`: a buffer, then `offset`, `length` and `position`. The
 * last three may also come as an options object.
 */
export function parseReadArguments(buffer: unknown, rest: readonly unknown[]): Transfer {
  if (!ArrayBuffer.isView(buffer)) throw invalidTypeError('buffer', EXPECTED_VIEW_TYPE, buffer);
  const [first] = rest;
  if (rest.length === 1 && first !== undefined && (typeof first !== 'object' || Array.isArray(first))) {
    throw invalidTypeError('options', 'of type object', first);
  }
  const { offset, length, position } = parseRange(rest);
  if (buffer.byteLength === 0 && Number(length) > 0)
    throw invalidValueError('buffer', buffer, 'is empty and cannot be written');
  const bytes = sliceBytes(
    toBytes(buffer),
    offset,
    length === undefined || length === null ? undefined : Number(length) | 0,
  );
  if (position === undefined || position === null) return { bytes, position: null };
  if (typeof position !== 'number' && typeof position !== 'bigint') {
    throw invalidTypeError('position', 'of type bigint or integer', position);
  }
  return { bytes, position: parsePosition(parseInteger(Number(position), 'position', -1)) };
}

/**
 * Parses the arguments that follow the descriptor in `fs.write`: either `(string, position, encoding)` or `(buffer,
 * offset, length, position)`.
 */
export function parseWriteArguments(data: unknown, rest: readonly unknown[]): Transfer {
  if (typeof data === 'string') return { bytes: toBytes(data, rest[1]), position: parsePosition(rest[0]) };
  const wholeBuffer = toBytes(data, null, 'buffer');
  const { offset, length, position } = parseRange(rest);
  return {
    bytes: sliceBytes(wholeBuffer, offset, typeof length === 'number' ? length : undefined),
    position: parsePosition(position),
  };
}

export function parsePosition(value: unknown): number | null {
  const position = typeof value === 'bigint' ? Number(value) : value;
  return Number.isSafeInteger(position) && (position as number) >= 0 ? (position as number) : null;
}

function parseRange([offset, length, position]: readonly unknown[]): Readonly<Record<string, unknown>> {
  return typeof offset === 'object' && offset !== null ? (offset as Options) : { offset, length, position };
}

function sliceBytes(wholeBuffer: Uint8Array, offset: unknown, length: number | undefined): Uint8Array {
  const start = parseInteger(offset ?? 0, 'offset');
  if (length === 0) return wholeBuffer.subarray(0, 0);
  if (start > wholeBuffer.length) throw outOfRangeError('offset', `<= ${wholeBuffer.length}`, start);
  const maxLength = wholeBuffer.length - start;
  if (length === undefined) return wholeBuffer.subarray(start);
  if (length < 0 || length > maxLength)
    throw outOfRangeError('length', length < 0 ? '>= 0' : `<= ${maxLength}`, length);
  return wholeBuffer.subarray(start, start + length);
}
