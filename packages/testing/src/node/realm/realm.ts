/**
 * Gives each simulated process its own state of the built-in objects, which physically it shares with all others. Like
 * a context switch, a change of the running process saves the values of one realm and restores those of the next.
 * Contexts of `node:vm` would do that by themselves, but Node's own errors, buffers and promises fail `instanceof`
 * there.
 *
 * Settings and properties defined with `defineProperty` are always exact. A plain assignment to a built-in object can
 * only be found by comparing all of them, which is too slow for each switch. That scan runs around the events in which
 * a process loads modules, and at its end. What it finds belongs to all processes that have run since the last scan.
 */
import buffer from 'node:buffer';
import { EventEmitter } from 'node:events';
import { getDefaultHighWaterMark, setDefaultHighWaterMark } from 'node:stream';
import { inspect } from 'node:util';
import type { Clock } from '../clock.ts';
import type { Handle } from '../network/context.ts';
import { findDifferences, isWatched, takeSnapshot, watch, watchMembers } from './snapshots.ts';

/** A piece of shared state of which each realm has its own value. */
interface Slot {
  readonly read: () => unknown;
  readonly write: (value: unknown) => void;
}

// Programs may replace these.
const { defineProperty, deleteProperty, getOwnPropertyDescriptor } = Reflect;

/** The slots of properties, by their object and key. */
const properties = new Map<object, Map<PropertyKey, Slot>>();
/** The slots that programs have caused. They are dropped when the last realm ends, so no run influences the next. */
const discovered = new Map<Slot, readonly [object, PropertyKey]>();
const slots = new Set<Slot>();
/** The values of the real process, which also the clients of a scenario and simulated databases have. */
const outside = new Map<Slot, unknown>();
const ranSinceScan = new Set<Realm>();
let current: Realm | null = null;
let living = 0;
/** Whether the current realm has loaded a module since it became current. */
let hasLoaded = false;

export function currentRealm(): Realm | null {
  return current;
}

export class Realm implements Handle {
  readonly clock: Clock;
  /** Called with the name of each call that the simulator rejects, because the program may catch the error. */
  readonly onRejected: (what: string) => void;
  readonly #values = new Map<Slot, unknown>();
  readonly #cleanups = new Set<() => void>();
  #state: 'unused' | 'living' | 'ended' = 'unused';

  constructor(clock: Clock, onRejected: Realm['onRejected']) {
    this.onRejected = onRejected;
    this.clock = clock;
  }

  /**
   * Makes a realm current before an event of its process. Null, and a process that loads no modules, get the real
   * state.
   */
  static enter(realm: Realm | null): void {
    const next = realm !== null && realm.#state === 'living' ? realm : null;
    Realm.#switchTo(next);
    if (next !== null) ranSinceScan.add(next);
  }

  /** Call it before the top level of a module runs. */
  onLoad(): void {
    if (this.#state === 'ended') return;
    if (living === 0 || [...ranSinceScan].some((realm) => realm !== this)) Realm.#scan();
    if (this.#state === 'unused') living++;
    this.#state = 'living';
    Realm.enter(this);
    hasLoaded = true;
  }

  /** Calls a function of the program that changes nothing, between its events. */
  inspect<T>(read: () => T): T {
    const previous = current;
    Realm.#switchTo(this.#state === 'living' ? this : null);
    try {
      return read();
    } finally {
      Realm.#switchTo(previous);
    }
  }

  /** Lets the instances of a built-in class name this process's version of it as their `constructor`. */
  setConstructor(own: { readonly prototype: object }): void {
    this.#values.set(properties.get(own.prototype)?.get('constructor') as Slot, own);
  }

  /**
   * Makes a new property of the process's `globalThis` visible as a bare name. `isForeign`: real code has assigned it,
   * too.
   */
  declareGlobal(own: Record<string, unknown>, name: string, isForeign: boolean): void {
    const isBuiltIn = !isForeign && name in globalThis && !properties.get(globalThis)?.has(name);
    if (current !== this || isBuiltIn) return;
    const slot = discover(globalThis, name, getOwnPropertyDescriptor(globalThis, name));
    const accessor = {
      get: () => own[name],
      set: (value: unknown) => Reflect.set(own, name, value),
      configurable: true,
    };
    slot.write(Object.hasOwn(own, name) ? accessor : undefined);
  }

  /** Registers what removes a reference from the real process to this one. */
  onEnd(cleanup: () => void): void {
    this.#cleanups.add(cleanup);
  }

  keepsAlive(): boolean {
    return false;
  }

  release(): void {}

  free(): void {
    for (const cleanup of this.#cleanups) cleanup();
    this.#cleanups.clear();
    if (this.#state !== 'living') return;
    if (current === this) Realm.#switchTo(null);
    if (ranSinceScan.has(this)) Realm.#scan();
    this.#state = 'ended';
    if (--living > 0) return;
    // A snapshot must not keep a function of an ended process alive.
    for (const object of properties.keys()) if (isWatched(object)) takeSnapshot(object);
    for (const [slot, [object, key]] of discovered) {
      slots.delete(slot);
      outside.delete(slot);
      properties.get(object)?.delete(key);
      if (properties.get(object)?.size === 0) properties.delete(object);
    }
    discovered.clear();
  }

  static #switchTo(next: Realm | null): void {
    if (next === current) return;
    if (hasLoaded) Realm.#scan();
    hasLoaded = false;
    const [saved, restored] = [current === null ? outside : current.#values, next === null ? outside : next.#values];
    // All are saved first, because a class and a proxy for it can have two slots for one property.
    for (const slot of slots) saved.set(slot, slot.read());
    for (const slot of slots) {
      const wanted = (restored.has(slot) ? restored : outside).get(slot);
      if (wanted !== saved.get(slot)) slot.write(wanted);
    }
    current = next;
  }

  static #scan(): void {
    findDifferences((object, key, before) => {
      // Programs have their own `globalThis`, and reach the real one by assigning to undeclared variables.
      const isForeign = object === globalThis && (before !== undefined || typeof key === 'symbol');
      if (ranSinceScan.size === 0 || isForeign || properties.get(object)?.has(key)) return;
      const slot = discover(object, key, before);
      for (const realm of ranSinceScan) realm.#values.set(slot, slot.read());
      if (current === null || !ranSinceScan.has(current)) slot.write(before);
    });
    const isRunning = current !== null && ranSinceScan.has(current);
    ranSinceScan.clear();
    if (current !== null && isRunning) ranSinceScan.add(current);
  }
}

function register(object: object, key: PropertyKey, slot: Slot): Slot {
  properties.set(object, (properties.get(object) ?? new Map()).set(key, slot));
  slots.add(slot);
  return slot;
}

/** Returns the slot of a property that a program changes. `before` is the real process's descriptor. */
function discover(object: object, key: PropertyKey, before: PropertyDescriptor | undefined): Slot {
  const known = properties.get(object)?.get(key);
  if (known !== undefined) return known;
  const slot = register(object, key, {
    read: () => getOwnPropertyDescriptor(object, key),
    write: (descriptor) =>
      descriptor === undefined
        ? deleteProperty(object, key)
        : defineProperty(object, key, descriptor as PropertyDescriptor),
  });
  discovered.set(slot, [object, key]);
  outside.set(slot, before);
  return slot;
}

/** Notes a definition on a built-in object, and returns a descriptor that can be undone. */
export function interceptDefinition(
  object: unknown,
  key: PropertyKey,
  descriptor: PropertyDescriptor,
): PropertyDescriptor {
  if (current === null || !isWatched(object)) return descriptor;
  const before = getOwnPropertyDescriptor(object as object, key);
  discover(object as object, key, before);
  return before?.configurable === false ? descriptor : { ...descriptor, configurable: true };
}

/** The constructors that compile strings. Only the first has a global name. */
export const COMPILERS = [function () {}, async function () {}, function* () {}, async function* () {}].map(
  (sample) => sample.constructor as FunctionConstructor,
);

/** Call it once, before the first realm is created. */
export function watchBuiltins(): void {
  const settings: readonly (readonly [object, ...string[]])[] = [
    [Error, 'prepareStackTrace', 'stackTraceLimit'],
    [EventEmitter, 'captureRejections', 'defaultMaxListeners'],
    [Buffer, 'poolSize'],
    [buffer, 'INSPECT_MAX_BYTES'],
    [inspect.defaultOptions, ...Object.keys(inspect.defaultOptions)],
  ];
  for (const [object, ...keys] of settings) {
    const values = object as Record<string, unknown>;
    for (const key of keys)
      register(object, key, { read: () => values[key], write: (value) => Reflect.set(object, key, value) });
  }
  for (const objectMode of [false, true]) {
    slots.add({
      read: () => getDefaultHighWaterMark(objectMode),
      write: (value) => setDefaultHighWaterMark(objectMode, value as number),
    });
  }
  for (const { prototype } of [Date, ...COMPILERS]) {
    register(prototype, 'constructor', {
      read: () => prototype.constructor,
      write: (value) => defineProperty(prototype, 'constructor', { value }),
    });
  }
  // Reading Web Storage prints a warning. Its names are in lower case, as are those of which each process has its own.
  const names = Object.getOwnPropertyNames(globalThis).filter((name) => /^[A-Z]/.test(name));
  const values = names.map((name) => Reflect.get(globalThis, name));
  for (const value of [...values, ...COMPILERS, globalThis]) watch(value);
  for (const value of values) if (typeof value === 'object' && value !== null) watchMembers(value);
}
