/** Walks a value in small steps, to find what JSON would change and to copy the value into tokens (see tokens.ts). */
import { types } from 'node:util';
import {
  describeChange,
  describeProperties,
  formatField,
  getClassName,
  isMap,
  isSet,
  SECOND_REFERENCE,
  SECOND_VIEW,
  UNDEFINED_ELEMENT,
} from './changes.ts';
import { isHeapLow } from './json-encoding.ts';
import { OverlapDetector } from './overlap-detector.ts';
import { BUILT_IN_TYPES, type BuiltInTag, ERROR_CLASSES, type OpeningTag, type Token, VIEW_CLASSES } from './tokens.ts';

/**
 * - `json` produces no tokens, and gives up at the first value that JSON destroys.
 * - `tree` gives equal tokens for equal values: it repeats shared objects and omits stack traces. It gives up at a
 *   cycle, or if the repetitions dwarf the value.
 * - `graph` preserves shared references, cycles and undefined fields, and never gives up.
 * - `exact` is like `graph`, but also preserves what has a `BuiltInTag`, and undefined elements.
 */
export type WalkMode = 'json' | 'tree' | 'graph' | 'exact';

/** Called for a value that `describeChange` names, even if this mode preserves it. `getPath` is valid only during the call. */
export type ChangeListener = (description: string, getPath: () => string) => void;

const VALUES_PER_STEP = 2 ** 15;
const SLICE_BYTES = 3 * 2 ** 14;
/** Only this many objects are checked for unusual properties, because that costs more than encoding. */
const MAX_INSPECTED_OBJECTS = 2 ** 14;
/** V8 limits a Map to 2^24 entries, and blocks while it rehashes one. */
const MAX_SHARD_SIZE = 2 ** 22;
/** In `tree` mode, the allowed number of repeated objects: a base, plus a factor of the distinct ones. */
const REPEAT_ALLOWANCE = 2 ** 16;
const REPEAT_FACTOR = 16;

/** The fast path applies to the children of large containers, and gives up below this depth. */
const FAST_PATH_MIN_SIBLINGS = 16;
const FAST_PATH_DEPTH = 6;

const OBJECT: OpeningTag = ['{'];
const FIELDS: Token = ['fields'];
const END: Token = [];

interface OpenObject {
  /** The object in the user's value. */
  readonly original: unknown;
  /** The result of its `toJSON`, or else the original. */
  readonly value: object;
  readonly type: OpeningTag[0];
  readonly items: Iterator<unknown> | null;
  /** The field names, or null while the items are being visited. */
  names: readonly string[] | null;
  /** Position of the next item or field. */
  nextIndex: number;
}

/** The value must not be mutated while `status` is `walking`. */
export class ValueWalk {
  status: 'walking' | 'done' | 'gaveUp' = 'walking';
  /** The path of the first value that got a `BuiltInTag`. */
  builtInPath: string | null = null;
  readonly #mode: WalkMode;
  readonly #keepsReferences: boolean;
  readonly #isThorough: boolean;
  readonly #onChange: ChangeListener | undefined;
  readonly #stack: OpenObject[] = [];
  readonly #ordinalShards = [new Map<unknown, number>()];
  readonly #overlaps = new OverlapDetector();
  /** The objects that the fast path has seen in the current value. */
  readonly #fastPathObjects: object[] = [];
  /** False while the heap has no room for more ordinals in `json` mode. Known objects are still recognized. */
  #assignsOrdinals = true;
  #objectCount = 0;
  #repeatCount = 0;
  #tokens: Token[] = [];
  #budget = 0;

  /** A thorough walk also reports shared references, overlapping views and unusual properties. */
  constructor(root: unknown, mode: WalkMode, onChange?: ChangeListener, isThorough = onChange !== undefined) {
    this.#mode = mode;
    this.#keepsReferences = mode === 'graph' || mode === 'exact';
    this.#isThorough = isThorough;
    this.#onChange = onChange;
    this.#visit(root, '', 'item');
  }

  /** Runs one step, and returns its tokens. */
  step(): Token[] {
    if (this.#mode === 'json' && this.#objectCount >= MAX_INSPECTED_OBJECTS) this.#assignsOrdinals = !isHeapLow();
    for (this.#budget = VALUES_PER_STEP; this.#budget > 0 && this.status === 'walking'; this.#budget--) {
      const open = this.#stack.at(-1);
      if (open === undefined) this.status = 'done';
      else if (open.names !== null) this.#visitNextField(open, open.names);
      else if (open.items !== null) this.#visitNextItem(open, open.items);
      else this.#visitNextElement(open);
    }
    const tokens = this.#tokens;
    this.#tokens = [];
    return tokens;
  }

  /** Returns the path of the value that was visited last, such as `.users[3].name`. */
  readonly getPath = (): string => this.#stack.map(formatPosition).join('');

  #visitNextField(open: OpenObject, names: readonly string[]): void {
    const name = names[open.nextIndex++];
    if (name === undefined) return this.#close();
    const value = (open.value as Record<string, unknown>)[name];
    if (open.type === '[') this.#emit(name);
    this.#visit(value, name, open.type === '[' ? 'element' : 'field');
  }

  #visitNextItem(open: OpenObject, items: Iterator<unknown>): void {
    const item = items.next();
    if (item.done === true)
      return this.#startFields(open, ArrayBuffer.isView(open.value) ? [] : Object.keys(open.value));
    if (open.type === 'ArrayBuffer' || ArrayBuffer.isView(open.value)) this.#budget -= SLICE_BYTES / 64;
    this.#visit(item.value, open.nextIndex++, 'item');
  }

  #visitNextElement(open: OpenObject): void {
    const array = open.value as unknown[];
    const index = open.nextIndex++;
    if (index >= array.length) return this.#close();
    if (array[index] !== undefined || index in array) return this.#visit(array[index], index, 'element');
    if (this.#mode === 'json') this.status = 'gaveUp';
    else this.#startFields(open, Object.keys(array).slice(index));
  }

  #startFields(open: OpenObject, names: readonly string[]): void {
    if (names.length > 0) this.#emit(FIELDS);
    open.names = names;
    open.nextIndex = 0;
  }

  #close(): void {
    this.#stack.pop();
    this.#emit(END);
  }

  #visit(original: unknown, key: string | number, position: 'field' | 'element' | 'item'): void {
    const hasManySiblings = (this.#stack.at(-1)?.nextIndex ?? 0) > FAST_PATH_MIN_SIBLINGS;
    if (hasManySiblings && this.#mode === 'json' && !this.#inspectsProperties && this.#takeFastPath(original)) return;
    if (this.#onChange !== undefined) this.#reportChanges(original, position === 'element', this.#onChange);
    if (this.#mode === 'json' && isJsonLeaf(original)) return;
    const builtInTag = this.#mode === 'exact' ? createBuiltInTag(original) : null;
    if (builtInTag !== null) this.builtInPath ??= this.getPath();
    const value = builtInTag === null ? convertLikeJson(original, key) : original;
    if (position === 'field') {
      if (value === undefined && !(this.#keepsReferences && original === undefined)) return;
      this.#emit(key);
    }
    const becomesNull = position === 'element' && !(this.#mode === 'exact' && original === undefined);
    if (value === undefined) this.#emit(becomesNull ? null : ['undefined']);
    else if (typeof value === 'bigint') this.#emitExtended(['bigint', String(value)]);
    else if (typeof value === 'number' && !Number.isFinite(value)) this.#emitExtended(['number', String(value)]);
    else if (typeof value === 'object' && value !== null) this.#open(original, value, builtInTag);
    else this.#emit(value as Token);
  }

  #reportChanges(value: unknown, isElement: boolean, onChange: ChangeListener): void {
    const change = isElement && value === undefined ? UNDEFINED_ELEMENT : describeChange(value);
    if (change !== null) onChange(change, this.getPath);
    if (!this.#isThorough || typeof value !== 'object' || value === null) return;
    if (!isPlain(value) && this.#overlaps.record(value)) onChange(SECOND_VIEW, this.getPath);
  }

  /** The fast path of `json` mode. It returns false when in doubt, and then forgets the objects that it has seen. */
  #takeFastPath(value: unknown): boolean {
    const isDone = this.#isSmallPlainJson(value, FAST_PATH_DEPTH);
    if (!isDone)
      for (const object of this.#fastPathObjects) for (const shard of this.#ordinalShards) shard.delete(object);
    this.#fastPathObjects.length = 0;
    return isDone;
  }

  #isSmallPlainJson(value: unknown, depth: number): boolean {
    if (this.#budget-- <= 0) return false;
    if (typeof value === 'number') return Number.isFinite(value) && !Object.is(value, -0);
    if (typeof value !== 'object') return typeof value === 'string' || typeof value === 'boolean';
    if (value === null) return true;
    if (depth === 0 || 'toJSON' in value) return false;
    if (this.#isThorough) {
      if (this.#findOrAssignOrdinal(value) !== null) return false;
      this.#fastPathObjects.push(value);
    }
    if (Array.isArray(value) && value.constructor === Array) {
      for (const element of value) if (!this.#isSmallPlainJson(element, depth - 1)) return false;
      return true;
    }
    if (value.constructor !== Object) return false;
    const fields = value as Record<string, unknown>;
    for (const name in fields) if (!this.#isSmallPlainJson(fields[name], depth - 1)) return false;
    return true;
  }

  get #inspectsProperties(): boolean {
    return this.#isThorough && this.#objectCount < MAX_INSPECTED_OBJECTS;
  }

  #open(original: unknown, value: object, builtInTag: BuiltInTag | null): void {
    const ordinal = this.#mode === 'json' && !this.#isThorough ? null : this.#findOrAssignOrdinal(original);
    if (ordinal !== null && this.#keepsReferences) return this.#emit(['ref', ordinal]);
    if (ordinal !== null) this.#repeatCount++;
    const tag = builtInTag ?? createOpeningTag(value);
    const [type] = tag;
    const isJson = type === '{' || type === '[';
    // Floyd's cycle detection: inside a cycle the stack becomes periodic, so its middle eventually equals its top.
    const isCycle = this.#stack[this.#stack.length >> 1]?.original === original;
    const isUnfit =
      this.#mode === 'json' ? !isJson : this.#repeatCount > REPEAT_ALLOWANCE + REPEAT_FACTOR * this.#objectCount;
    if (isCycle || isUnfit) {
      this.status = 'gaveUp';
      return;
    }
    if (ordinal !== null && !Object.isFrozen(original)) this.#onChange?.(SECOND_REFERENCE, this.getPath);
    this.#emit(tag);
    const items = isJson ? null : iterateItems(value, this.#keepsReferences);
    const names = type === '{' ? Object.keys(value) : null;
    if (isJson && this.#inspectsProperties) {
      const change = describeProperties(value, (names ?? (value as unknown[])).length);
      if (change !== null) this.#onChange?.(change, this.getPath);
    }
    this.#stack.push({ original, value, type, items, names, nextIndex: 0 });
  }

  /** Returns null at the first visit of an object. */
  #findOrAssignOrdinal(object: unknown): number | null {
    for (const shard of this.#ordinalShards) {
      const ordinal = shard.get(object);
      if (ordinal !== undefined) return ordinal;
    }
    if (!this.#assignsOrdinals) return null;
    this.#ordinalShards.at(-1)?.set(object, this.#objectCount++);
    if (this.#objectCount % MAX_SHARD_SIZE === 0) this.#ordinalShards.push(new Map());
    return null;
  }

  #emit(token: Token): void {
    if (this.#mode !== 'json') this.#tokens.push(token);
  }

  #emitExtended(token: Token): void {
    if (this.#mode === 'json') this.status = 'gaveUp';
    this.#emit(token);
  }
}

/** Whether the value keeps its JSON form whatever it contains, so that the slow conversion can be skipped. */
function isJsonLeaf(value: unknown): boolean {
  if (!ArrayBuffer.isView(value)) return value instanceof Date;
  return !(getViewType(value) in VIEW_CLASSES);
}

function getViewType(view: ArrayBufferView): string {
  return Reflect.get(view, Symbol.toStringTag) as string;
}

/** Applies the conversions of `JSON.stringify` on which programs may rely. */
function convertLikeJson(original: unknown, key: string | number): unknown {
  let value = original;
  if ((typeof value === 'object' && value !== null) || typeof value === 'bigint') {
    const { toJSON } = value as { toJSON?: unknown };
    if (typeof toJSON === 'function') value = toJSON.call(value, String(key));
  }
  if (typeof value === 'object' && value !== null && !isPlain(value)) {
    if (types.isBoxedPrimitive(value)) value = value.valueOf();
    else if (isJsonLeaf(value)) value = JSON.parse(JSON.stringify(value));
  }
  return typeof value === 'function' || typeof value === 'symbol' ? undefined : value;
}

function isPlain(value: object): boolean {
  return Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype;
}

/** Returns null for any other value, such as an instance of a subclass. */
function createBuiltInTag(value: unknown): BuiltInTag | null {
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) === Object.prototype) return null;
  if (Object.getPrototypeOf(value) === null) return Array.isArray(value) ? null : ['Dictionary'];
  const className = getClassName(value);
  if (types.isDate(value) && className === 'Date') return ['Date', Number.isNaN(+value) ? null : +value];
  if (!ArrayBuffer.isView(value) || !BUILT_IN_TYPES.has(className)) return null;
  return [className as 'Buffer', value.byteLength];
}

function createOpeningTag(value: object): OpeningTag {
  if (isPlain(value)) return Array.isArray(value) ? ['[', value.length] : OBJECT;
  if (isMap(value)) return ['Map'];
  if (isSet(value)) return ['Set'];
  if (types.isRegExp(value)) return ['RegExp', value.source, value.flags];
  if (types.isAnyArrayBuffer(value)) return ['ArrayBuffer', value.byteLength];
  if (ArrayBuffer.isView(value)) return [getViewType(value) as keyof typeof VIEW_CLASSES, value.byteLength];
  if (!types.isNativeError(value)) return OBJECT;
  return ['Error', Object.hasOwn(ERROR_CLASSES, value.name) ? (value.name as keyof typeof ERROR_CLASSES) : 'Error'];
}

function* iterateItems(value: object, includesStack: boolean): Generator<unknown> {
  if (isSet(value)) yield* value;
  else if (isMap(value)) {
    for (const [key, item] of value) {
      yield key;
      yield item;
    }
  } else if (types.isNativeError(value)) {
    for (const name of ['name', 'message', 'cause', 'errors', ...(includesStack ? ['stack'] : [])]) {
      if (name in value && !Object.keys(value).includes(name)) yield* [name, Reflect.get(value, name)];
    }
  } else if (types.isAnyArrayBuffer(value)) yield* iterateSlices(Buffer.from(value));
  else if (ArrayBuffer.isView(value))
    yield* iterateSlices(Buffer.from(value.buffer, value.byteOffset, value.byteLength));
}

function* iterateSlices(bytes: Buffer): Generator<string> {
  for (let from = 0; from < bytes.length; from += SLICE_BYTES) yield bytes.toString('base64', from, from + SLICE_BYTES);
}

function formatPosition({ type, names, nextIndex }: OpenObject): string {
  const index = nextIndex - 1;
  const name = names?.[index];
  if (name !== undefined) return formatField(name);
  return type === 'Map' ? `.${index % 2 === 0 ? 'keys' : 'values'}()[${index >> 1}]` : `[${index}]`;
}
