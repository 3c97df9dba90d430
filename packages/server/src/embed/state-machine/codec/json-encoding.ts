/**
 * Encodes a state as JSON in small steps, so that the process can do other work in between. The output equals that of
 * `JSON.stringify`, but is not bounded by V8's maximum string length of 512 MiB.
 *
 * The state is a user's object, which commands must not mutate while it is being read. To keep that period short, the
 * encoder first copies the state, which is about five times faster than encoding it. The copy is a list of small
 * *parts*, and shares its strings with the original. If memory is low, each part is encoded as soon as it is copied.
 */
import { types } from 'node:util';
import { utf8 } from '@polder/core/internal';
import { isHeapAbove } from '../../../base/heap-budget.ts';

export const EMPTY_BYTES = new Uint8Array(0);

/** An encoding in progress. */
export interface StateEncoding {
  /** Whether the state has been copied, so that it may be mutated without affecting the encoding. */
  readonly isStateCopied: boolean;
  /** Runs one step. Returns the next bytes, which may be empty, or null at the end. */
  next(): Uint8Array | null;
}

/** Approximate size of a part, in characters. */
const PART_LENGTH = 2 ** 16;
/** Number of parts that one step copies or encodes. Each step then takes about 10 ms. */
const COPY_PARTS_PER_STEP = 64;
const ENCODE_PARTS_PER_STEP = 16;
/** If heap usage exceeds this fraction of the limit, copied parts are encoded immediately instead of being buffered. */
const LOW_MEMORY_FRACTION = 0.6;
/** Estimated overhead per value in characters, on top of any string content. */
const VALUE_OVERHEAD = 8;
/** Deeper values are copied in parts, to avoid a stack overflow. */
const MAX_DEPTH = 200;
const TOO_LARGE = Symbol('too large');

type Part =
  | { readonly type: 'open' | 'close' | 'name'; readonly text: string }
  /** Copied elements of a container. `names` has their field names, or is null for an array. */
  | { readonly type: 'values'; readonly names: readonly string[] | null; readonly copies: readonly unknown[] }
  | { readonly type: 'string'; readonly value: string };

/** An array or object that is copied in parts. */
interface Container {
  readonly value: object;
  readonly names: readonly string[] | null;
  readonly elementCount: number;
  /** Position of the next element. */
  nextIndex: number;
  /** Copies of the elements in the current part. */
  copies: unknown[];
  currentPartLength: number;
}

export class JsonEncoding implements StateEncoding {
  readonly #partLength: number;
  readonly #isMemoryLow: () => boolean;
  readonly #containers: Container[];
  /** The open containers, for detecting cycles. */
  readonly #openContainers = new Set<object>();
  #parts: Part[] = [];
  /** The next part to encode, and the position in it if it is a long string. */
  #partIndex = 0;
  #stringOffset = 0;
  #needsComma = false;
  /**
   * The keys of the last object that was too large for one part. They are cached to avoid a second `Object.keys` call,
   * which blocks for 0.3 µs per key.
   */
  #cachedKeys: { readonly source: object; readonly names: readonly string[] } | null = null;
  /** Remaining length budget for the copy of the current element. */
  #budget = 0;

  constructor(value: unknown, partLength: number = PART_LENGTH, isMemoryLow = isHeapLow) {
    this.#partLength = partLength;
    this.#isMemoryLow = isMemoryLow;
    this.#containers = [createContainer([value], null)];
  }

  get isStateCopied(): boolean {
    return this.#containers.length === 0;
  }

  /** Throws the same errors as `JSON.stringify`. */
  next(): Uint8Array | null {
    const hasParts = this.#partIndex < this.#parts.length;
    if (!this.isStateCopied && !(hasParts && this.#isMemoryLow())) {
      this.#copyNextParts();
      return EMPTY_BYTES;
    }
    if (!hasParts) return null;
    const fragments: string[] = [];
    for (let remaining = ENCODE_PARTS_PER_STEP; remaining > 0 && this.#partIndex < this.#parts.length; remaining--)
      fragments.push(this.#encodeNextPart());
    return utf8(fragments.join(''));
  }

  // ── copying ───────────────────────────────────────────────────────────────────────────────────────────────

  #copyNextParts(): void {
    let remainingLength = COPY_PARTS_PER_STEP * this.#partLength;
    for (
      let last = this.#containers.at(-1);
      last !== undefined && remainingLength > 0;
      last = this.#containers.at(-1)
    ) {
      remainingLength -= last.nextIndex < last.elementCount ? this.#copyElement(last) : this.#close(last);
    }
  }

  /** Copies the container's next element, and returns the approximate number of characters processed. */
  #copyElement(container: Container): number {
    const { value, names } = container;
    const name = names === null ? String(container.nextIndex) : (names[container.nextIndex] as string);
    const element = callToJsonIfDefined((value as Record<string, unknown>)[name], name);
    this.#budget = this.#partLength;
    const copy = this.#copyValue(element, 0);
    if (copy === TOO_LARGE) {
      this.#endPart(container);
      container.nextIndex++;
      if (names !== null) this.#parts.push({ type: 'name', text: `${JSON.stringify(name)}:` });
      this.#open(element as object | string);
      return this.#partLength;
    }
    container.nextIndex++;
    container.copies.push(copy);
    const length = this.#partLength - this.#budget + (names === null ? 0 : name.length);
    container.currentPartLength += length;
    if (container.currentPartLength >= this.#partLength) this.#endPart(container);
    return length;
  }

  #open(element: object | string): void {
    if (typeof element === 'string') {
      this.#parts.push({ type: 'string', value: element });
      return;
    }
    if (this.#openContainers.has(element)) throw new TypeError('Converting circular structure to JSON');
    this.#openContainers.add(element);
    this.#parts.push({ type: 'open', text: Array.isArray(element) ? '[' : '{' });
    const cachedNames = this.#cachedKeys?.source === element ? this.#cachedKeys.names : null;
    this.#containers.push(
      createContainer(element, Array.isArray(element) ? null : (cachedNames ?? Object.keys(element))),
    );
  }

  #close(container: Container): number {
    this.#endPart(container);
    this.#containers.pop();
    this.#openContainers.delete(container.value);
    // The outermost container is only a wrapper around the state, so it has no brackets.
    if (this.#containers.length > 0) this.#parts.push({ type: 'close', text: container.names === null ? ']' : '}' });
    return VALUE_OVERHEAD;
  }

  #endPart(container: Container): void {
    const { names, nextIndex, copies } = container;
    if (copies.length === 0) return;
    this.#parts.push({ type: 'values', names: names?.slice(nextIndex - copies.length, nextIndex) ?? null, copies });
    container.copies = [];
    container.currentPartLength = 0;
  }

  /** Returns `TOO_LARGE` if the value must be copied in parts. */
  #copyValue(value: unknown, depth: number): unknown {
    this.#budget -= VALUE_OVERHEAD;
    if (typeof value === 'string') {
      this.#budget -= value.length;
      return this.#budget < 0 ? TOO_LARGE : value;
    }
    if (typeof value === 'function') return undefined;
    if (typeof value !== 'object' || value === null || isEncodedAsPrimitive(value)) return value;
    if (this.#budget < 0 || depth === MAX_DEPTH) return TOO_LARGE;
    return Array.isArray(value) ? this.#copyArray(value, depth) : this.#copyObject(value, depth);
  }

  #copyArray(value: readonly unknown[], depth: number): unknown {
    if (value.length * VALUE_OVERHEAD > this.#budget) return TOO_LARGE;
    const copy: unknown[] = [];
    for (let index = 0; index < value.length; index++) {
      const element = this.#copyValue(callToJsonIfDefined(value[index], index), depth + 1);
      if (element === TOO_LARGE) return TOO_LARGE;
      copy.push(element);
    }
    return copy;
  }

  #copyObject(value: object, depth: number): unknown {
    const names = Object.keys(value);
    if (names.length * VALUE_OVERHEAD > this.#budget) {
      this.#cachedKeys = { source: value, names };
      return TOO_LARGE;
    }
    const copy = { ...value } as Record<string, unknown>;
    for (const name of names) {
      const field = copy[name];
      const fieldCopy = this.#copyValue(callToJsonIfDefined(field, name), depth + 1);
      if (fieldCopy === TOO_LARGE) return TOO_LARGE;
      this.#budget -= name.length;
      if (fieldCopy !== field) copy[name] = fieldCopy;
    }
    return copy;
  }

  // ── encoding ──────────────────────────────────────────────────────────────────────────────────────────────

  /** Returns the JSON of the next part, or of the next fragment of a long string. */
  #encodeNextPart(): string {
    const part = this.#parts[this.#partIndex] as Part;
    if (part.type === 'string') return this.#encodeStringFragment(part.value);
    const text = part.type === 'values' ? stringifyValues(part) : part.text;
    this.#releasePart();
    if (text === '') return '';
    const comma = this.#needsComma && part.type !== 'close' ? ',' : '';
    this.#needsComma = part.type === 'values' || part.type === 'close';
    return comma + text;
  }

  #encodeStringFragment(value: string): string {
    const start = this.#stringOffset;
    let end = Math.min(value.length, start + Math.max(2, this.#partLength));
    // Do not split a surrogate pair.
    if (end < value.length && isHighSurrogate(value.charCodeAt(end - 1))) end--;
    this.#stringOffset = end;
    const opening = start > 0 ? '' : `${this.#needsComma ? ',' : ''}"`;
    const fragment = JSON.stringify(value.slice(start, end)).slice(1, -1);
    if (end < value.length) return opening + fragment;
    this.#releasePart();
    this.#needsComma = true;
    return `${opening}${fragment}"`;
  }

  /** Releases the part's memory. */
  #releasePart(): void {
    this.#parts[this.#partIndex++] = { type: 'name', text: '' };
    this.#stringOffset = 0;
  }
}

export function isHeapLow(): boolean {
  return isHeapAbove(LOW_MEMORY_FRACTION);
}

function createContainer(value: object, names: readonly string[] | null): Container {
  return {
    value,
    names,
    elementCount: (names ?? (value as unknown[])).length,
    nextIndex: 0,
    copies: [],
    currentPartLength: 0,
  };
}

function stringifyValues({ names, copies }: Extract<Part, { type: 'values' }>): string {
  if (names === null) return JSON.stringify(copies).slice(1, -1);
  const fields: string[] = [];
  for (const [index, copy] of copies.entries()) {
    const json = JSON.stringify(copy) as string | undefined;
    if (json !== undefined) fields.push(`${JSON.stringify(names[index])}:${json}`);
  }
  return fields.join();
}

/** Returns what `JSON.stringify` encodes in place of the value. */
function callToJsonIfDefined(value: unknown, name: string | number): unknown {
  if (typeof value !== 'object' || value === null) return value;
  const { toJSON } = value as { toJSON?: unknown };
  return typeof toJSON === 'function' ? (toJSON.call(value, String(name)) as unknown) : value;
}

/** Whether `JSON.stringify` treats the object as one value, such as `new Number(1)`. */
function isEncodedAsPrimitive(value: object): boolean {
  if (Object.getPrototypeOf(value) === Object.prototype || Array.isArray(value)) return false;
  return types.isBoxedPrimitive(value) || (JSON as { isRawJSON?(it: object): boolean }).isRawJSON?.(value) === true;
}

function isHighSurrogate(unit: number): boolean {
  return unit >= 0xd800 && unit < 0xdc00;
}
