/**
 * Encodes a state as JSON in small steps, so that the process can do other work in between. The bytes are the same as
 * those of `JSON.stringify`, but there is no limit to their number: V8 has no string above 512 MiB.
 *
 * A state is a user's object, which the next command may change. So it is first copied, which takes about a fifth of
 * the time of encoding it. Strings are shared, not copied. If memory is scarce, each copied part is encoded at once.
 */
import { types } from 'node:util';
import { utf8 } from '@polder/core';
import { isHeapAbove } from '../heap-budget.ts';

export const EMPTY_BYTES = new Uint8Array(0);

/** An encoding in progress. */
export interface StateEncoding {
  /** Whether the state has been copied, so that it may be mutated without affecting the encoding. */
  readonly isCopied: boolean;
  /** Does the next step. Returns the next bytes, which may be none yet, and null at the end. */
  next(): Uint8Array | null;
}

/** Approximate size of a part, in characters. */
const PART_LENGTH = 2 ** 16;
/** Parts that are copied, and encoded, in one step. Each step then takes about 10 ms. */
const COPIED_PARTS = 64;
const ENCODED_PARTS = 16;
/** Fraction of the heap above which copied parts are encoded immediately instead of buffered. */
const SCARCE = 0.6;
/** Estimated length of a value, in addition to its characters. */
const VALUE_LENGTH = 8;
/** Deeper values are copied in parts, to avoid a stack overflow. */
const DEPTH_MAX = 200;
const TOO_LARGE = Symbol('too large');

type Part =
  | { readonly type: 'open' | 'close' | 'name'; readonly text: string }
  /** `names`: null for elements of an array. */
  | { readonly type: 'values'; readonly names: readonly string[] | null; readonly copies: readonly unknown[] }
  | { readonly type: 'string'; readonly value: string };

/** An array or object that is copied in parts. */
interface Container {
  readonly value: object;
  readonly names: readonly string[] | null;
  readonly size: number;
  /** Position of the next element. */
  at: number;
  /** The elements of the present part. */
  copies: unknown[];
  length: number;
}

export class JsonEncoding implements StateEncoding {
  readonly #partLength: number;
  readonly #isScarce: () => boolean;
  readonly #containers: Container[];
  /** The open containers, for detecting cycles. */
  readonly #opened = new Set<object>();
  #parts: Part[] = [];
  /** The next part to encode, and the position in it if it is a long string. */
  #at = 0;
  #stringAt = 0;
  #needsComma = false;
  /** Cached keys of the last object that was too large. `Object.keys` takes 0.3 µs per key and cannot be split up. */
  #names: { readonly of: object; readonly names: readonly string[] } | null = null;
  /** Remaining length budget for the copy of the current element. */
  #left = 0;

  constructor(value: unknown, partLength: number = PART_LENGTH, isScarce = () => isHeapAbove(SCARCE)) {
    this.#partLength = partLength;
    this.#isScarce = isScarce;
    this.#containers = [containerOf([value], null)];
  }

  get isCopied(): boolean {
    return this.#containers.length === 0;
  }

  /** Throws the errors of `JSON.stringify`. */
  next(): Uint8Array | null {
    const hasParts = this.#at < this.#parts.length;
    if (!this.isCopied && !(hasParts && this.#isScarce())) {
      this.#copy();
      return EMPTY_BYTES;
    }
    if (!hasParts) return null;
    const texts: string[] = [];
    for (let left = ENCODED_PARTS; left > 0 && this.#at < this.#parts.length; left--) texts.push(this.#encode());
    return utf8(texts.join(''));
  }

  // ── copying ───────────────────────────────────────────────────────────────────────────────────────────────

  #copy(): void {
    let left = COPIED_PARTS * this.#partLength;
    for (let last = this.#containers.at(-1); last !== undefined && left > 0; last = this.#containers.at(-1)) {
      left -= last.at < last.size ? this.#copyElement(last) : this.#close(last);
    }
  }

  /** Returns the approximate length of the element. */
  #copyElement(container: Container): number {
    const { value, names } = container;
    const name = names === null ? String(container.at) : (names[container.at] as string);
    const element = jsonValue((value as Record<string, unknown>)[name], name);
    this.#left = this.#partLength;
    const copy = this.#copyOf(element, 0);
    if (copy === TOO_LARGE) {
      this.#endPart(container);
      container.at++;
      if (names !== null) this.#parts.push({ type: 'name', text: `${JSON.stringify(name)}:` });
      this.#open(element as object | string);
      return this.#partLength;
    }
    container.at++;
    container.copies.push(copy);
    const length = this.#partLength - this.#left + (names === null ? 0 : name.length);
    container.length += length;
    if (container.length >= this.#partLength) this.#endPart(container);
    return length;
  }

  #open(element: object | string): void {
    if (typeof element === 'string') {
      this.#parts.push({ type: 'string', value: element });
      return;
    }
    if (this.#opened.has(element)) throw new TypeError('Converting circular structure to JSON');
    this.#opened.add(element);
    this.#parts.push({ type: 'open', text: Array.isArray(element) ? '[' : '{' });
    const names = this.#names?.of === element ? this.#names.names : Object.keys(element);
    this.#containers.push(containerOf(element, Array.isArray(element) ? null : names));
  }

  #close(container: Container): number {
    this.#endPart(container);
    this.#containers.pop();
    this.#opened.delete(container.value);
    // The outermost container only holds the state.
    if (this.#containers.length > 0) this.#parts.push({ type: 'close', text: container.names === null ? ']' : '}' });
    return VALUE_LENGTH;
  }

  #endPart(container: Container): void {
    const { names, at, copies } = container;
    if (copies.length === 0) return;
    this.#parts.push({ type: 'values', names: names?.slice(at - copies.length, at) ?? null, copies });
    container.copies = [];
    container.length = 0;
  }

  /** Returns `TOO_LARGE` if the value must be copied in parts. */
  #copyOf(value: unknown, depth: number): unknown {
    this.#left -= VALUE_LENGTH;
    if (typeof value === 'string') {
      this.#left -= value.length;
      return this.#left < 0 ? TOO_LARGE : value;
    }
    if (typeof value === 'function') return undefined;
    if (typeof value !== 'object' || value === null || isAtom(value)) return value;
    if (this.#left < 0 || depth === DEPTH_MAX) return TOO_LARGE;
    return Array.isArray(value) ? this.#copyOfArray(value, depth) : this.#copyOfObject(value, depth);
  }

  #copyOfArray(value: readonly unknown[], depth: number): unknown {
    if (value.length * VALUE_LENGTH > this.#left) return TOO_LARGE;
    const copy: unknown[] = [];
    for (let at = 0; at < value.length; at++) {
      const element = this.#copyOf(jsonValue(value[at], at), depth + 1);
      if (element === TOO_LARGE) return TOO_LARGE;
      copy.push(element);
    }
    return copy;
  }

  #copyOfObject(value: object, depth: number): unknown {
    const names = Object.keys(value);
    if (names.length * VALUE_LENGTH > this.#left) {
      this.#names = { of: value, names };
      return TOO_LARGE;
    }
    const copy = { ...value } as Record<string, unknown>;
    for (const name of names) {
      const field = copy[name];
      const fieldCopy = this.#copyOf(jsonValue(field, name), depth + 1);
      if (fieldCopy === TOO_LARGE) return TOO_LARGE;
      this.#left -= name.length;
      if (fieldCopy !== field) copy[name] = fieldCopy;
    }
    return copy;
  }

  // ── encoding ──────────────────────────────────────────────────────────────────────────────────────────────

  /** Returns the JSON of the next part, or of the next piece of a long string. */
  #encode(): string {
    const part = this.#parts[this.#at] as Part;
    if (part.type === 'string') return this.#encodePiece(part.value);
    const text = part.type === 'values' ? textOfValues(part) : part.text;
    this.#endEncoding();
    if (text === '') return '';
    const comma = this.#needsComma && part.type !== 'close' ? ',' : '';
    this.#needsComma = part.type === 'values' || part.type === 'close';
    return comma + text;
  }

  #encodePiece(value: string): string {
    const start = this.#stringAt;
    let end = Math.min(value.length, start + Math.max(2, this.#partLength));
    // Both halves of a surrogate pair belong together.
    if (end < value.length && isHighSurrogate(value.charCodeAt(end - 1))) end--;
    this.#stringAt = end;
    const opening = start > 0 ? '' : `${this.#needsComma ? ',' : ''}"`;
    const piece = JSON.stringify(value.slice(start, end)).slice(1, -1);
    if (end < value.length) return opening + piece;
    this.#endEncoding();
    this.#needsComma = true;
    return `${opening}${piece}"`;
  }

  /** Releases the part's memory. */
  #endEncoding(): void {
    this.#parts[this.#at++] = { type: 'name', text: '' };
    this.#stringAt = 0;
  }
}

function containerOf(value: object, names: readonly string[] | null): Container {
  return { value, names, size: (names ?? (value as unknown[])).length, at: 0, copies: [], length: 0 };
}

function textOfValues({ names, copies }: Extract<Part, { type: 'values' }>): string {
  if (names === null) return JSON.stringify(copies).slice(1, -1);
  const fields: string[] = [];
  for (const [at, copy] of copies.entries()) {
    const json = JSON.stringify(copy) as string | undefined;
    if (json !== undefined) fields.push(`${JSON.stringify(names[at])}:${json}`);
  }
  return fields.join();
}

/** Returns what `JSON.stringify` encodes in place of the value. */
function jsonValue(value: unknown, name: string | number): unknown {
  if (typeof value !== 'object' || value === null) return value;
  const { toJSON } = value as { toJSON?: unknown };
  return typeof toJSON === 'function' ? (toJSON.call(value, String(name)) as unknown) : value;
}

/** Whether `JSON.stringify` treats the object as one value, such as `new Number(1)`. */
function isAtom(value: object): boolean {
  if (Object.getPrototypeOf(value) === Object.prototype || Array.isArray(value)) return false;
  return types.isBoxedPrimitive(value) || (JSON as { isRawJSON?(it: object): boolean }).isRawJSON?.(value) === true;
}

function isHighSurrogate(unit: number): boolean {
  return unit >= 0xd800 && unit < 0xdc00;
}
