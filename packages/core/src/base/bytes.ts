import { BYTES, checkArgument, STRING } from './argument-checks.ts';
import { assert } from './assert.ts';
import { PolderError } from './error.ts';
import { readLatin1 } from './latin1.ts';

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

export const EMPTY_BYTES = new Uint8Array(0);

/**
 * V8 stores typed arrays up to this size on its own heap. A longer array needs the system allocator, which takes ten
 * times as long. So does creating a view of a short array, because V8 then moves that array off its heap.
 */
const SMALL_BYTES = 64;

export function utf8(text: string): Uint8Array {
  if (typeof text !== 'string') checkArgument(STRING, text, 'text', "utf8('hello')");
  if (text.length > SMALL_BYTES) return encoder.encode(text);
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit >= 0x80) return encoder.encode(text);
    bytes[i] = unit;
  }
  return bytes;
}

export function text(bytes: Uint8Array): string {
  if (!ArrayBuffer.isView(bytes))
    checkArgument(BYTES, bytes, 'bytes', 'text(entry.value), if the entry and its value exist');
  if (bytes.length > SMALL_BYTES || !isAscii(bytes)) return decoder.decode(bytes);
  return String.fromCharCode.apply(null, bytes as unknown as number[]);
}

function isAscii(bytes: Uint8Array): boolean {
  for (let i = 0; i < bytes.length; i++) if ((bytes[i] as number) >= 0x80) return false;
  return true;
}

/** Compares lexicographically as unsigned bytes; a prefix sorts first. Keys are ordered this way everywhere. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const length = a.length < b.length ? a.length : b.length;
  for (let i = 0; i < length; i++) {
    const difference = (a[i] as number) - (b[i] as number);
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let offset = 0;
  for (const part of parts) {
    bytes.set(part, offset);
    offset += part.length;
  }
  return bytes;
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a === b) return true;
  if (a.length !== b.length) return false;
  return a.length < MIN_DATA_VIEW_BYTES ? compareBytes(a, b) === 0 : equalWords(a, b);
}

/** Minimum length for comparing through a `DataView`. Below it, creating the views costs more than it saves. */
const MIN_DATA_VIEW_BYTES = 256;

/** Compares eight bytes at a time, which is five times as fast for large values. */
function equalWords(a: Uint8Array, b: Uint8Array): boolean {
  const viewA = new DataView(a.buffer, a.byteOffset, a.length);
  const viewB = new DataView(b.buffer, b.byteOffset, b.length);
  const wordsEnd = a.length - (a.length % 8);
  for (let i = 0; i < wordsEnd; i += 8) if (viewA.getBigInt64(i) !== viewB.getBigInt64(i)) return false;
  return compareBytes(a.subarray(wordsEnd), b.subarray(wordsEnd)) === 0;
}

/** Maximum length of strings on the ASCII fast path. Their length prefix fits in one byte. */
const MAX_SHORT_STRING_LENGTH = 40;

/**
 * Extra capacity added when the buffer grows. Without it, the first field after a large value would double the buffer.
 */
const HEADROOM_BYTES = 64;

/** Writes values to a buffer that grows as needed. Numbers are little-endian and at most 2^53. */
export class ByteWriter {
  readonly #initialCapacity: number;
  #bytes: Uint8Array<ArrayBuffer>;
  /** The current message is in [start, end). Earlier bytes belong to results of `take`. */
  #start = 0;
  #end = 0;

  constructor(capacity = 64) {
    this.#initialCapacity = capacity;
    this.#bytes = new Uint8Array(capacity);
  }

  /** Drops the current message and reuses its memory. */
  clear(): void {
    this.#end = this.#start;
  }

  /** Resets to the start of the buffer, which invalidates earlier results of `take`. */
  rewind(): void {
    this.#start = 0;
    this.#end = 0;
  }

  get length(): number {
    return this.#end - this.#start;
  }

  /** The size of the buffer. */
  get capacity(): number {
    return this.#bytes.length;
  }

  u8(value: number): void {
    this.#reserve(1);
    this.#bytes[this.#end++] = value;
  }

  bool(value: boolean): void {
    this.u8(value ? 1 : 0);
  }

  u32(value: number): void {
    assert(value >= 0 && value <= 0xffffffff, 'u32 out of range');
    this.#reserve(4);
    this.#bytes[this.#end++] = value & 0xff;
    this.#bytes[this.#end++] = (value >>> 8) & 0xff;
    this.#bytes[this.#end++] = (value >>> 16) & 0xff;
    this.#bytes[this.#end++] = value >>> 24;
  }

  /** Writes a non-negative safe integer in 1 to 8 bytes, seven bits each (LEB128). */
  varint(value: number): void {
    assert(Number.isSafeInteger(value) && value >= 0, 'varint must be a non-negative safe integer');
    this.#reserve(8);
    let rest = value;
    while (rest > 0x7fffffff) {
      this.#bytes[this.#end++] = (rest & 0x7f) | 0x80;
      rest = Math.floor(rest / 0x80);
    }
    // Shifting is several times faster than dividing, but works only for 31 bits.
    while (rest >= 0x80) {
      this.#bytes[this.#end++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    this.#bytes[this.#end++] = rest;
  }

  bytes(value: Uint8Array): void {
    this.varint(value.length);
    this.raw(value);
  }

  string(value: string): void {
    if (value.length > MAX_SHORT_STRING_LENGTH || !this.#tryWriteAscii(value)) this.bytes(encoder.encode(value));
  }

  /**
   * Fast path for ASCII strings, such as most names: it is several times faster than `TextEncoder`. If the string is
   * not ASCII, writes nothing and returns false.
   */
  #tryWriteAscii(value: string): boolean {
    this.#reserve(1 + value.length);
    let offset = this.#end;
    this.#bytes[offset++] = value.length;
    for (let i = 0; i < value.length; i++) {
      const unit = value.charCodeAt(i);
      if (unit >= 0x80) return false;
      this.#bytes[offset++] = unit;
    }
    this.#end = offset;
    return true;
  }

  raw(value: Uint8Array): void {
    this.#reserve(value.length);
    this.#bytes.set(value, this.#end);
    this.#end += value.length;
  }

  /** Returns a copy of the current message. */
  finish(): Uint8Array {
    return this.#bytes.slice(this.#start, this.#end);
  }

  /**
   * Returns the current message without copying it, and starts the next message after it. Useful for many small messages
   * with similar lifetimes: they share one buffer, which is freed only when all of them are unreachable.
   */
  take(): Uint8Array {
    const message = this.#bytes.subarray(this.#start, this.#end);
    this.#start = this.#end;
    return message;
  }

  #reserve(extraBytes: number): void {
    if (this.#end + extraBytes <= this.#bytes.length) return;
    const { length } = this;
    const newBuffer = new Uint8Array(Math.max(this.#initialCapacity, length + extraBytes + HEADROOM_BYTES, length * 2));
    newBuffer.set(this.#start === 0 ? this.#bytes : this.#bytes.subarray(this.#start, this.#end));
    this.#bytes = newBuffer;
    this.#start = 0;
    this.#end = length;
  }
}

/** Maximum size of a writer that `encodeToBytes` keeps for its next call. */
const MAX_POOLED_BYTES = 64 * 1_024;
let pooledWriter: ByteWriter | null = null;

/**
 * Runs the `write` callback and returns its output. The writer is pooled, which is faster than creating one per call.
 */
export function encodeToBytes(write: (writer: ByteWriter) => void): Uint8Array {
  const writer = pooledWriter ?? new ByteWriter(1_024);
  // If `write` calls `encodeToBytes` itself, the inner call gets another writer.
  pooledWriter = null;
  writer.clear();
  write(writer);
  if (writer.capacity <= MAX_POOLED_BYTES) pooledWriter = writer;
  return writer.finish();
}

/** Size of the buffer shared by the results of `encodeShortLived`. */
const SLAB_BYTES = 16 * 1_024;
let slabWriter: ByteWriter | null = null;

/** Like `encodeToBytes`, for short-lived bytes. It is faster, because results share memory (see `ByteWriter.take`). */
export function encodeShortLived(write: (writer: ByteWriter) => void): Uint8Array {
  const writer = slabWriter ?? new ByteWriter(SLAB_BYTES);
  slabWriter = null;
  writer.clear();
  write(writer);
  if (writer.capacity <= MAX_POOLED_BYTES) slabWriter = writer;
  return writer.take();
}

/**
 * Size of the cache of recently decoded short strings. These are mostly recurring names, so most reads allocate
 * nothing.
 */
const NAME_CACHE_SIZE = 256;
const nameCache: string[] = Array.from({ length: NAME_CACHE_SIZE }, () => '');

/**
 * Reads what a `ByteWriter` has written. The bytes may come from a hostile peer, so every read validates them, and
 * throws `MalformedBytes` if they are invalid.
 */
export class ByteReader {
  readonly #bytes: Uint8Array;
  readonly #returnsViews: boolean;
  #offset = 0;

  /**
   * With `copied`, returned byte arrays are copies. With `shared`, they may be views of `bytes`, which must not change
   * afterwards.
   */
  constructor(bytes: Uint8Array, memory: 'copied' | 'shared' = 'copied') {
    this.#bytes = bytes;
    this.#returnsViews = memory === 'shared';
  }

  get remaining(): number {
    return this.#bytes.length - this.#offset;
  }

  u8(): number {
    const value = this.#bytes[this.#offset];
    if (value === undefined) throw malformedError('ends early');
    this.#offset++;
    return value;
  }

  bool(): boolean {
    const value = this.u8();
    if (value > 1) throw malformedError('holds a boolean that is neither 0 nor 1');
    return value === 1;
  }

  u32(): number {
    const a = this.u8();
    const b = this.u8();
    const c = this.u8();
    return a + b * 0x100 + c * 0x10000 + this.u8() * 0x1000000;
  }

  varint(): number {
    const first = this.#bytes[this.#offset];
    if (first !== undefined && first < 0x80) {
      this.#offset++;
      return first;
    }
    let value = 0;
    let scale = 1;
    for (let i = 0; i < 8; i++) {
      const byte = this.u8();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (!Number.isSafeInteger(value)) break;
        return value;
      }
      scale *= 0x80;
    }
    throw malformedError('holds an integer above 2^53');
  }

  bytes(): Uint8Array {
    return this.raw(this.varint());
  }

  string(): string {
    const length = this.#bytes[this.#offset];
    if (length !== undefined && length <= MAX_SHORT_STRING_LENGTH) {
      const ascii = this.#tryReadAscii(length);
      if (ascii !== null) return ascii;
    }
    const bytes = this.bytes();
    try {
      return decoder.decode(bytes);
    } catch (cause) {
      throw malformedError('holds text that is not UTF-8', cause);
    }
  }

  /** Returns null, and reads nothing, if the text is incomplete or not ASCII. */
  #tryReadAscii(length: number): string | null {
    const from = this.#offset + 1;
    const to = from + length;
    if (to > this.#bytes.length) return null;
    let hash = length;
    for (let i = from; i < to; i++) {
      const byte = this.#bytes[i] as number;
      if (byte >= 0x80) return null;
      hash = Math.imul(hash, 31) + byte;
    }
    this.#offset = to;
    const slot = hash & (NAME_CACHE_SIZE - 1);
    const cached = nameCache[slot] as string;
    if (this.#matches(cached, from, length)) return cached;
    const name = readLatin1(this.#bytes, from, to);
    nameCache[slot] = name;
    return name;
  }

  #matches(name: string, from: number, length: number): boolean {
    if (name.length !== length) return false;
    for (let i = 0; i < length; i++) if (name.charCodeAt(i) !== this.#bytes[from + i]) return false;
    return true;
  }

  raw(length: number): Uint8Array {
    if (length > this.remaining) throw malformedError('ends early');
    const end = this.#offset + length;
    const isView = this.#returnsViews && this.#bytes.length > SMALL_BYTES;
    // Copy with Uint8Array's `slice`, because the input may be a Buffer, whose own `slice` returns a view.
    const value = isView
      ? this.#bytes.subarray(this.#offset, end)
      : Uint8Array.prototype.slice.call(this.#bytes, this.#offset, end);
    this.#offset = end;
    return value;
  }

  /** Returns the unread bytes without copying them. */
  rest(): Uint8Array {
    const value = this.#bytes.subarray(this.#offset);
    this.#offset = this.#bytes.length;
    return value;
  }

  /** Throws if any bytes are unread, which means that the writer and the reader disagree about the format. */
  end(): void {
    if (this.remaining !== 0) throw malformedError('has bytes left over');
  }
}

function malformedError(problem: string, cause?: unknown): PolderError {
  const message = `A message ${problem}. It is damaged, or another version of Polder wrote it.`;
  return new PolderError('MalformedBytes', message, { cause });
}

export function arePresentAndEqual(a: Uint8Array | null, b: Uint8Array | null): boolean {
  return a !== null && b !== null && equalBytes(a, b);
}
