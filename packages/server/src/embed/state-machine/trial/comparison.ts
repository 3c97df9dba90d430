/**
 * Compares a state with the one that a trial has restored. Only the values that JSON changes count, with all that they
 * contain: a snapshot hands everything else to `restore` as it is, which may then migrate or drop it.
 */
import { types } from 'node:util';
import {
  DICTIONARY,
  describeChange,
  describeProperties,
  EXACT_KINDS,
  formatField,
  getClassName,
  isAccessor,
  isMap,
  isSet,
  SECOND_REFERENCE,
  SECOND_VIEW,
  UNDEFINED_ELEMENT,
} from '../codec/changes.ts';
import { EMPTY_BYTES } from '../codec/json-encoding.ts';
import { OverlapDetector } from '../codec/overlap-detector.ts';
import { PrivateFieldReader } from './private-fields.ts';

const VALUES_PER_STEP = 2 ** 13;
/** Reading the private fields of two objects costs as much as comparing this many values. */
const PRIVATE_READ_COST = 2 ** 8;
const MAX_PRIVATE_READS_PER_CLASS = 1_000;
/** V8 limits a Map to 2^24 entries. */
const MAX_TRACKED_OBJECTS = 2 ** 24 - 1;

export interface Difference {
  /** The kind of the value that did not come back, and its path. */
  readonly kind: string;
  readonly path: string;
  /** The path of the part of it that differs. */
  readonly partPath: string;
  /** Whether the value and all around it are of `EXACT_KINDS`, or plain. */
  readonly isOfExactKind: boolean;
}

/** A field's name, or an item's position. */
type Label = string | symbol | number;
type Pair = readonly [label: Label, original: unknown, restored: unknown];

interface OpenPair {
  readonly children: Iterator<Pair>;
  readonly isList: boolean;
  /** The child that is being compared. */
  label: Label;
  readonly owner: Owner | null;
}

/** The kind and the depth of a value that JSON changes: the current one, or one around it. */
interface Owner {
  readonly kind: string;
  readonly depth: number;
}

export class Comparison {
  /** The kinds that the original has. */
  readonly kinds = new Set<string>();
  hasPrivateFields = false;
  /** The first difference, or the first that is not of `EXACT_KINDS` if there is one. */
  difference: Difference | null = null;
  differenceCount = 0;
  readonly #stack: OpenPair[] = [];
  readonly #counterparts = new Map<object, unknown>();
  readonly #originalOverlaps = new OverlapDetector();
  readonly #restoredOverlaps = new OverlapDetector();
  readonly #privateFields = new PrivateFieldReader();
  /** How many more instances of each prototype have their private fields compared. */
  readonly #remainingReads = new Map<unknown, number>();
  #budget = VALUES_PER_STEP;

  /** Compares in small steps. Neither value may change meanwhile. */
  *run(original: unknown, restored: unknown): Generator<Uint8Array, void> {
    using _reader = this.#privateFields;
    this.#visit(original, restored);
    for (let open = this.#stack.at(-1); open !== undefined; open = this.#stack.at(-1)) {
      const next = open.children.next();
      if (next.done === true) this.#stack.pop();
      else {
        open.label = next.value[0];
        this.#visit(next.value[1], next.value[2]);
      }
      if (--this.#budget > 0) continue;
      this.#budget = VALUES_PER_STEP;
      yield EMPTY_BYTES;
    }
  }

  #visit(original: unknown, restored: unknown): void {
    const parent = this.#stack.at(-1);
    const owner = this.#findOwner(describe(original, parent?.isList === true));
    if (!isEqualShallow(original, restored)) this.#report(owner);
    if (typeof original !== 'object' || original === null) return;
    if (this.#counterparts.has(original)) {
      const reference = this.#findOwner(SECOND_REFERENCE);
      if (this.#counterparts.get(original) !== restored && hasIdentity(original))
        this.#report(owner ?? reference, SECOND_REFERENCE);
      return;
    }
    if (this.#counterparts.size < MAX_TRACKED_OBJECTS) this.#counterparts.set(original, restored);
    const counterpart = Object(restored) as object;
    const overlap = this.#originalOverlaps.record(original) ? this.#findOwner(SECOND_VIEW) : null;
    if (!this.#restoredOverlaps.record(counterpart)) this.#report(overlap);
    const children = this.#pairChildren(original, counterpart, owner !== null);
    this.#stack.push({ children, isList: Array.isArray(original), label: 0, owner });
  }

  /** A difference belongs to the innermost value around it that no snapshot preserves, or else to one that JSON changes. */
  #findOwner(kind: string | null): Owner | null {
    const outer = this.#stack.at(-1)?.owner ?? null;
    if (kind === null) return outer;
    this.kinds.add(kind);
    return outer !== null && EXACT_KINDS.has(kind) ? outer : { kind, depth: this.#stack.length };
  }

  /** `ownKind` describes the current value itself, instead of its owner. */
  #report(owner: Owner | null, ownKind?: string): void {
    if (owner === null) return;
    this.differenceCount++;
    const isOfExactKind = EXACT_KINDS.has(owner.kind);
    if (this.difference !== null && (isOfExactKind || !this.difference.isOfExactKind)) return;
    const parts = this.#stack.map(({ label }) =>
      typeof label === 'string' ? formatField(label) : `[${String(label)}]`,
    );
    const path = parts.slice(0, ownKind === undefined ? owner.depth : parts.length).join('');
    this.difference = { kind: ownKind ?? owner.kind, path, partPath: parts.join(''), isOfExactKind };
  }

  *#pairChildren(original: object, restored: object, isStrict: boolean): Generator<Pair> {
    if (ArrayBuffer.isView(original)) return;
    yield* pairItems(original, restored);
    const isList = Array.isArray(original);
    if (isList && describeProperties(original, original.length) === null) return;
    const keys = isStrict
      ? new Set([...Reflect.ownKeys(original), ...Reflect.ownKeys(restored)])
      : Object.keys(original);
    for (const key of keys) {
      if (key === 'stack' && types.isNativeError(original)) continue;
      // A getter may depend on the clock, so it only has to come back.
      if (isStrict && isAccessor(original, key)) yield [key, true, isAccessor(restored, key)];
      else yield [key, Reflect.get(original, key), Reflect.get(restored, key)];
    }
    if (isStrict) yield* this.#pairPrivateFields(original, restored);
  }

  *#pairPrivateFields(original: object, restored: object): Generator<Pair> {
    const kind = describeChange(original);
    const prototype: unknown = Object.getPrototypeOf(original);
    const remainingCount = this.#remainingReads.get(prototype) ?? MAX_PRIVATE_READS_PER_CLASS;
    // A URL's JSON form is all of it, and its private fields are caches.
    if (kind === null || EXACT_KINDS.has(kind) || remainingCount === 0 || getClassName(original) === 'URL') return;
    const fields = this.#privateFields.read(original);
    this.#remainingReads.set(prototype, fields.size === 0 ? 0 : remainingCount - 1);
    if (fields.size === 0) return;
    this.hasPrivateFields = true;
    this.#budget -= PRIVATE_READ_COST;
    const restoredFields = this.#privateFields.read(restored);
    for (const [name, value] of fields) yield [name, value, restoredFields.get(name)];
  }
}

function describe(value: unknown, isElement: boolean): string | null {
  if (value === undefined) return isElement ? UNDEFINED_ELEMENT : null;
  const kind = describeChange(value);
  if (kind !== null || typeof value !== 'object' || value === null) return kind;
  if (Array.isArray(value)) return describeProperties(value, value.length);
  return getClassName(value) === 'Object' ? describeProperties(value, Object.keys(value).length) : null;
}

function* pairItems(original: object, restored: object): Generator<Pair> {
  if (Array.isArray(original)) {
    for (const [index, item] of original.entries()) yield [index, item, Reflect.get(restored, index)];
  } else if (isMap(original) || isSet(original)) {
    const restoredItems = isMap(restored) || isSet(restored) ? restored : new Map();
    const restoredEntries = restoredItems.entries();
    let index = 0;
    for (const [key, item] of original.entries()) {
      const [keyInPlace, itemInPlace] = restoredEntries.next().value ?? [];
      // A primitive key is found even if `restore` has changed the order.
      const isFound = Object(key) !== key && restoredItems.has(key);
      const label = typeof key === 'string' ? key : index++;
      if (!isFound) yield [label, key, keyInPlace];
      if (isMap(original)) yield [label, item, isFound && isMap(restoredItems) ? restoredItems.get(key) : itemInPlace];
    }
  }
}

/** Compares all but the fields and items. Each machine may have classes and functions of its own. */
function isEqualShallow(original: unknown, restored: unknown): boolean {
  if (typeof original === 'function' || typeof original === 'symbol') return typeof restored === typeof original;
  if (typeof original !== 'object' || original === null) return original === restored || Object.is(original, restored);
  if (typeof restored !== 'object' || restored === null) return false;
  if (getClassName(original) !== getClassName(restored)) return false;
  if ((describeChange(original) === DICTIONARY) !== (describeChange(restored) === DICTIONARY)) return false;
  const originalBytes = toBytes(original);
  if (originalBytes !== null) return originalBytes.equals(toBytes(restored) ?? EMPTY_BYTES);
  return Object.is(summarize(original), summarize(restored));
}

function toBytes(value: object): Buffer | null {
  if (types.isAnyArrayBuffer(value)) return Buffer.from(value);
  return ArrayBuffer.isView(value) ? Buffer.from(value.buffer, value.byteOffset, value.byteLength) : null;
}

/** Returns a primitive for the contents that no field shows, such as a date's time. */
function summarize(value: object): unknown {
  if (Array.isArray(value)) return value.length;
  if (isMap(value) || isSet(value)) return value.size;
  if (types.isRegExp(value)) return String(value);
  if (types.isBoxedPrimitive(value)) return value.valueOf();
  return toJsonPrimitive(value);
}

/** Whether sharing matters. It does not for what is frozen, or stands for a primitive as a date or a decimal does. */
function hasIdentity(value: object): boolean {
  return !Object.isFrozen(value) && toJsonPrimitive(value) === null;
}

function toJsonPrimitive(value: object): unknown {
  const { toJSON } = value as { toJSON?: unknown };
  const json: unknown = typeof toJSON === 'function' && !ArrayBuffer.isView(value) ? toJSON.call(value, '') : null;
  return typeof json === 'object' ? null : json;
}
