/** Parses the arguments of `node:fs` in all their forms, and rejects what Node rejects. */
import { isUtf8 } from 'node:buffer';
import { constants } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { abortError, outOfRange, wrongType, wrongValue } from '../errors.ts';
import { NotSimulated } from '../not-simulated.ts';

const { O_APPEND, O_CREAT, O_EXCL, O_RDWR, O_SYNC, O_TRUNC, O_WRONLY } = constants;
const INT32_MAX = 2 ** 31 - 1;
const VIEW = 'an instance of Buffer, TypedArray, or DataView';
const FLAGS = /^(?:r|rs|sr|w|wx|xw|a|ax|xa|as|sa)\+?$/;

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

export function pathOf(value: unknown, name = 'path'): string {
  let path = value;
  if (value instanceof URL) path = fileURLToPath(value);
  if (value instanceof Uint8Array) {
    if (!isUtf8(value))
      throw new NotSimulated('A file name that is not UTF-8', 'the simulated disk stores names as strings');
    path = Buffer.from(value).toString();
  }
  if (typeof path !== 'string') throw wrongType(name, 'of type string or an instance of Buffer or URL', value);
  if (path.includes('\0')) throw wrongValue(name, path, 'must be a string, Uint8Array, or URL without null bytes');
  return path;
}

export function integerOf(value: unknown, name: string, min = 0, max = Number.MAX_SAFE_INTEGER): number {
  if (typeof value !== 'number') throw wrongType(name, 'of type number', value);
  if (!Number.isInteger(value)) throw outOfRange(name, 'an integer', value);
  if (value < min || value > max) throw outOfRange(name, `>= ${min} && <= ${max}`, value);
  return value;
}

export function fdOf(value: unknown): number {
  return integerOf(value, 'fd', 0, INT32_MAX);
}

export function booleanOf(value: unknown, name: string, otherwise = false): boolean {
  if (value === undefined) return otherwise;
  if (typeof value !== 'boolean') throw wrongType(name, 'of type boolean', value);
  return value;
}

export function modeOf(value: unknown, otherwise?: number): number {
  if (typeof value !== 'string') return integerOf(value ?? otherwise ?? value, 'mode', 0, 2 ** 32 - 1) & 0o7777;
  if (!/^[0-7]+$/.test(value)) throw wrongValue('mode', value, 'must be a 32-bit unsigned integer or an octal string');
  return Number.parseInt(value, 8) & 0o7777;
}

/** Returns Node's number for flags such as `r+` or `wx`. */
export function flagsOf(flags: unknown): number {
  if (flags === undefined || flags === null) return 0;
  if (typeof flags === 'number') return integerOf(flags, 'flags', -INT32_MAX - 1, INT32_MAX);
  if (typeof flags !== 'string' || !FLAGS.test(flags)) throw wrongValue('flags', flags);
  const has = (letter: string, bits: number): number => (flags.includes(letter) ? bits : 0);
  const access = has('+', O_RDWR) || (flags.includes('r') ? 0 : O_WRONLY);
  return access | has('w', O_CREAT | O_TRUNC) | has('a', O_CREAT | O_APPEND) | has('x', O_EXCL) | has('s', O_SYNC);
}

/** Returns options that may also be given as the name of an encoding. */
export function optionsOf(value: unknown): Options {
  if (value === undefined || value === null || typeof value === 'function') return {};
  if (typeof value !== 'string' && typeof value !== 'object') {
    throw wrongType('options', 'one of type string or object', value);
  }
  const options = (typeof value === 'string' ? { encoding: value } : value) as Options;
  const { encoding, signal } = options;
  if (encoding && encoding !== 'buffer' && !Buffer.isEncoding(encoding)) {
    throw wrongValue('encoding', encoding, 'is invalid encoding');
  }
  if (signal !== undefined && !('aborted' in Object(signal))) {
    throw wrongType('options.signal', 'an instance of AbortSignal', signal);
  }
  return options;
}

export function checkSignal({ signal }: Options): void {
  if (signal?.aborted) throw abortError(signal);
}

/** Returns a name in the encoding that the program has asked for. */
export function encoded(name: string, { encoding }: Options): string | Buffer {
  return encoding === 'buffer' ? Buffer.from(name) : Buffer.from(name).toString(encoding ?? 'utf8');
}

export function bytesOf(data: unknown, encoding?: unknown, name = 'data'): Uint8Array {
  if (typeof data === 'string') return Buffer.from(data, (encoding || 'utf8') as BufferEncoding);
  if (!ArrayBuffer.isView(data)) throw wrongType(name, `of type string or ${VIEW}`, data);
  return new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
}

export function viewsOf(buffers: unknown): Uint8Array[] {
  if (Array.isArray(buffers) && buffers.every((each) => ArrayBuffer.isView(each)))
    return buffers.map((each) => bytesOf(each));
  throw wrongType('buffers', 'an ArrayBufferView[]', buffers);
}

/** Returns a time as milliseconds since 1970. Numbers are seconds. */
export function timeOf(value: unknown, name: string, nowMs: number): number {
  if (value instanceof Date) return value.getTime();
  const seconds = typeof value === 'string' ? Number(value) : value;
  if (typeof seconds !== 'number' || !Number.isFinite(seconds)) {
    throw wrongType(name, 'an instance of Date or an Time in seconds', value);
  }
  return seconds < 0 && typeof value === 'number' ? nowMs : seconds * 1_000;
}

/** Reads what follows the descriptor of `read`: a buffer, and its range as options or as three numbers. */
export function readingOf(buffer: unknown, rest: readonly unknown[]): Transfer {
  if (!ArrayBuffer.isView(buffer)) throw wrongType('buffer', VIEW, buffer);
  const [first] = rest;
  if (rest.length === 1 && first !== undefined && (typeof first !== 'object' || Array.isArray(first))) {
    throw wrongType('options', 'of type object', first);
  }
  const { offset, length, position } = rangeOf(rest);
  if (buffer.byteLength === 0 && Number(length) > 0)
    throw wrongValue('buffer', buffer, 'is empty and cannot be written');
  const bytes = partOf(
    bytesOf(buffer),
    offset,
    length === undefined || length === null ? undefined : Number(length) | 0,
  );
  if (position === undefined || position === null) return { bytes, position: null };
  if (typeof position !== 'number' && typeof position !== 'bigint') {
    throw wrongType('position', 'of type bigint or integer', position);
  }
  return { bytes, position: positionOf(integerOf(Number(position), 'position', -1)) };
}

/** Parses what follows the descriptor of `write`: a string with position and encoding, or a buffer with its range. */
export function writingOf(data: unknown, rest: readonly unknown[]): Transfer {
  if (typeof data === 'string') return { bytes: bytesOf(data, rest[1]), position: positionOf(rest[0]) };
  const all = bytesOf(data, null, 'buffer');
  const { offset, length, position } = rangeOf(rest);
  return {
    bytes: partOf(all, offset, typeof length === 'number' ? length : undefined),
    position: positionOf(position),
  };
}

export function positionOf(value: unknown): number | null {
  const position = typeof value === 'bigint' ? Number(value) : value;
  return Number.isSafeInteger(position) && (position as number) >= 0 ? (position as number) : null;
}

function rangeOf([offset, length, position]: readonly unknown[]): Readonly<Record<string, unknown>> {
  return typeof offset === 'object' && offset !== null ? (offset as Options) : { offset, length, position };
}

function partOf(all: Uint8Array, offset: unknown, length: number | undefined): Uint8Array {
  const start = integerOf(offset ?? 0, 'offset');
  if (length === 0) return all.subarray(0, 0);
  if (start > all.length) throw outOfRange('offset', `<= ${all.length}`, start);
  const most = all.length - start;
  if (length === undefined) return all.subarray(start);
  if (length < 0 || length > most) throw outOfRange('length', length < 0 ? '>= 0' : `<= ${most}`, length);
  return all.subarray(start, start + length);
}
