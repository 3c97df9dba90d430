/**
 * An incremental JSON decoder. It handles input of any size without blocking for long. Large values are assembled from
 * parts, and `JSON.parse` decodes each part.
 */

import { concatBytes, text } from '@polder/core/internal';
import { EMPTY_BYTES } from './json-encoding.ts';

/** An incremental decoder for one value. */
export interface StateDecoding<State> {
  /** Consumes the next bytes, in chunks of any size. */
  write(bytes: Uint8Array): void;
  /** Returns the value. Throws if it is incomplete. */
  end(): State;
}

/** Values above this size are decoded in parts. */
const PART_BYTES = 2 ** 18;

const [QUOTE, BACKSLASH, COMMA] = [0x22, 0x5c, 0x2c];
const [OPEN_BRACKET, OPEN_BRACE] = [0x5b, 0x7b];
const [CLOSE_BRACKET, CLOSE_BRACE] = [0x5d, 0x7d];
/** Longest escape sequence in a string: `\ud83d`. */
const MAX_ESCAPE_BYTES = 6;

/** An unfinished large value that is being assembled from parts. */
interface OpenValue {
  readonly value: unknown[] | Record<string, unknown>;
  /** Decoded fragments of a long string, or null for a container. If set, `value` is unused. */
  readonly stringFragments: string[] | null;
  /** This value's field name in its parent. */
  readonly name: string;
}

/** Incrementally decodes unindented `JSON.stringify` output. */
export class JsonDecoding implements StateDecoding<unknown> {
  readonly #partBytes: number;
  /** The stack of open values. The outermost is an array that receives the result. */
  readonly #openValues: OpenValue[] = [{ value: [], stringFragments: null, name: '' }];
  /** Bytes that are not decoded yet. They begin with an element of the innermost open value. */
  #undecodedBytes: Uint8Array = EMPTY_BYTES;
  /**
   * The offset at which to resume scanning for the end of the first undecoded element. `#depth` is the bracket depth at
   * this offset.
   */
  #scanOffset = 0;
  #depth = 0;

  constructor(partBytes: number = PART_BYTES) {
    this.#partBytes = partBytes;
  }

  write(bytes: Uint8Array): void {
    for (let from = 0; from < bytes.length; from += this.#partBytes) {
      const part = bytes.subarray(from, from + this.#partBytes);
      this.#undecodedBytes = this.#undecodedBytes.length === 0 ? part : concatBytes([this.#undecodedBytes, part]);
      while (
        this.#innermost.stringFragments === null
          ? this.#readElements()
          : this.#readString(this.#innermost.stringFragments)
      ) {
        // The loop condition does the work. It is true whenever a value was opened or closed.
      }
    }
    // Copy the bytes, because the caller may reuse its buffer.
    this.#undecodedBytes = new Uint8Array(this.#undecodedBytes);
  }

  /** Returns undefined if there were no bytes. */
  end(): unknown {
    if (this.#openValues.length > 1) throw new SyntaxError('The JSON is incomplete.');
    this.#addElements(this.#undecodedBytes);
    return (this.#innermost.value as unknown[])[0];
  }

  get #innermost(): OpenValue {
    return this.#openValues.at(-1) as OpenValue;
  }

  /** Decodes complete elements. Returns whether a value was opened or closed. */
  #readElements(): boolean {
    const bytes = this.#undecodedBytes;
    /** End of the last complete element. */
    let end = 0;
    let offset = this.#scanOffset;
    for (; offset < bytes.length; offset++) {
      const byte = bytes[offset];
      if (byte === QUOTE) {
        const closingQuote = endOfString(bytes, offset);
        if (closingQuote === -1) break;
        offset = closingQuote;
      } else if (byte === OPEN_BRACKET || byte === OPEN_BRACE) this.#depth++;
      else if (byte === CLOSE_BRACKET || byte === CLOSE_BRACE) {
        if (this.#depth === 0) return this.#closeContainer(offset);
        this.#depth--;
      } else if (byte === COMMA && this.#depth === 0) end = offset;
    }
    this.#scanOffset = offset;
    if (end > 0 || bytes[0] === COMMA) {
      this.#addElements(bytes.subarray(0, end));
      this.#skip(end + 1);
    }
    return this.#undecodedBytes.length > this.#partBytes && this.#openElement();
  }

  /** Discards decoded bytes. */
  #skip(count: number): void {
    this.#undecodedBytes = this.#undecodedBytes.subarray(count);
    this.#scanOffset -= count;
  }

  /** Decodes complete elements and adds them to the innermost open value. */
  #addElements(bytes: Uint8Array): void {
    // A leading comma is left over from an element that was assembled from parts.
    const elements = text(bytes[0] === COMMA ? bytes.subarray(1) : bytes);
    const { value } = this.#innermost;
    if (Array.isArray(value)) for (const each of JSON.parse(`[${elements}]`) as unknown[]) value.push(each);
    else for (const [name, each] of Object.entries(JSON.parse(`{${elements}}`) as object)) setField(value, name, each);
  }

  #closeContainer(offset: number): boolean {
    this.#addElements(this.#undecodedBytes.subarray(0, offset));
    this.#undecodedBytes = this.#undecodedBytes.subarray(offset + 1);
    const { value, name } = this.#openValues.pop() as OpenValue;
    this.#addToParent(value, name);
    return true;
  }

  #addToParent(value: unknown, name: string): void {
    if (this.#openValues.length === 0) throw new SyntaxError('The JSON has an unmatched closing bracket.');
    const parent = this.#innermost.value;
    if (Array.isArray(parent)) parent.push(value);
    else setField(parent, name, value);
    [this.#scanOffset, this.#depth] = [0, 0];
  }

  /** Starts assembling the first undecoded element from parts. Returns false if it is not a container or a string. */
  #openElement(): boolean {
    let [start, name] = [0, ''];
    if (!Array.isArray(this.#innermost.value)) {
      const end = endOfString(this.#undecodedBytes, 0) + 1;
      if (end === 0) return false;
      name = JSON.parse(text(this.#undecodedBytes.subarray(0, end))) as string;
      // Skip the colon.
      start = end + 1;
    }
    const first = this.#undecodedBytes[start];
    if (first !== OPEN_BRACKET && first !== OPEN_BRACE && first !== QUOTE) return false;
    this.#openValues.push({
      value: first === OPEN_BRACE ? {} : [],
      stringFragments: first === QUOTE ? [] : null,
      name,
    });
    this.#undecodedBytes = this.#undecodedBytes.subarray(start + 1);
    [this.#scanOffset, this.#depth] = [0, 0];
    return true;
  }

  /** Decodes the next fragment of a long string. Returns whether the string is now complete. */
  #readString(fragments: string[]): boolean {
    const closingQuote = endOfString(this.#undecodedBytes, -1);
    const end = closingQuote === -1 ? findSafeSplitPoint(this.#undecodedBytes) : closingQuote;
    fragments.push(JSON.parse(`"${text(this.#undecodedBytes.subarray(0, end))}"`) as string);
    this.#undecodedBytes = this.#undecodedBytes.subarray(closingQuote === -1 ? end : end + 1);
    if (closingQuote === -1) return false;
    const { name } = this.#openValues.pop() as OpenValue;
    this.#addToParent(fragments.join(''), name);
    return true;
  }
}

/** Treats `__proto__` like any other field, as `JSON.parse` does. */
function setField(object: Record<string, unknown>, name: string, value: unknown): void {
  if (name !== '__proto__') object[name] = value;
  else Object.defineProperty(object, name, { value, writable: true, enumerable: true, configurable: true });
}

/** Returns the position of the closing quote, or -1 if the string is incomplete. */
function endOfString(bytes: Uint8Array, openingQuote: number): number {
  // Most strings are short, so a loop is faster than `indexOf`.
  for (let end = openingQuote + 1; end < bytes.length; end++) {
    if (bytes[end] === QUOTE) return end;
    if (bytes[end] === BACKSLASH) end++;
  }
  return -1;
}

function backslashesBefore(bytes: Uint8Array, offset: number): number {
  let count = 0;
  while (bytes[offset - 1 - count] === BACKSLASH) count++;
  return count;
}

/** Returns the last position at which a string can be split: not within a character or an escape sequence. */
function findSafeSplitPoint(bytes: Uint8Array): number {
  let end = bytes.length;
  while (end > 0 && ((bytes[end - 1] as number) & 0xc0) === 0x80) end--;
  if ((bytes[end - 1] as number) >= 0xc0) end--;
  for (let offset = end - 1; offset >= Math.max(0, end - MAX_ESCAPE_BYTES); offset--) {
    if (bytes[offset] === BACKSLASH) return backslashesBefore(bytes, offset) % 2 === 0 ? offset : end;
  }
  return end;
}
