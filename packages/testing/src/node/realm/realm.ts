/**
 * A realm is one simulated process's private view of the built-in objects, which all processes physically share.
 * Switching processes works like a context switch: one realm's values are saved, and the next realm's are restored.
 * `node:vm` contexts would isolate processes too, but Node's errors, buffers and promises fail `instanceof` inside
 * them.
 *
 * Two kinds of changes are tracked exactly: known settings such as `Error.stackTraceLimit`, and calls to
 * `defineProperty`. A plain assignment can be found only by scanning all built-in objects, which is too slow for every
 * switch. The scan therefore runs only around events that load modules, and when a process ends. Any change found is
 * attributed to all processes that have run since the previous scan.
 */
import buffer from 'node:buffer';
import { EventEmitter } from 'node:events';
import { getDefaultHighWaterMark, setDefaultHighWaterMark } from 'node:stream';
import { inspect } from 'node:util';
import type { Clock } from '../clock.ts';
import type { Handle } from '../network/context.ts';
import { findDifferences, isWatched, takeSnapshot, watchMembers, watchObject } from './snapshots.ts';

/** A piece of shared state, such as a property of a built-in object. Each realm has its own value for it. */
interface Slot {
  readonly read: () => unknown;
  readonly write: (value: unknown) => void;
}

// Captured at load time, because programs may replace them.
const { defineProperty, deleteProperty, getOwnPropertyDescriptor } = Reflect;

/** The slots of properties, by their object and key. */
const propertySlots = new Map<object, Map<PropertyKey, Slot>>();
/**
 * The slots of properties that programs have changed. These slots are dropped when the last realm ends, so no run
 * influences the next.
 */
const discoveredSlots = new Map<Slot, readonly [object, PropertyKey]>();
const slots = new Set<Slot>();
/** The real process's values, which scenario clients and simulated databases also see. */
const realValues = new Map<Slot, unknown>();
const realmsRunSinceScan = new Set<Realm>();
let current: Realm | null = null;
let liveRealmCount = 0;
/** Whether the current realm has loaded a module since it became current. */
let hasLoadedModule = false;

export function currentRealm(): Realm | null {
  return current;
}

export class Realm implements Handle {
  readonly clock: Clock;
  /** Called with the name of each unsupported call, so that it is recorded even if the program catches the error. */
  readonly onUnsupportedCall: (apiName: string) => void;
  readonly #values = new Map<Slot, unknown>();
  readonly #cleanups = new Set<() => void>();
  #state: 'unused' | 'live' | 'ended' = 'unused';

  constructor(clock: Clock, onUnsupportedCall: Realm['onUnsupportedCall']) {
    this.onUnsupportedCall = onUnsupportedCall;
    this.clock = clock;
  }

  /**
   * Makes a realm current. Called before each event of the realm's process. Restores the real process's state instead
   * if `realm` is null or has loaded no modules.
   */
  static enter(realm: Realm | null): void {
    const next = realm !== null && realm.#state === 'live' ? realm : null;
    Realm.#switchTo(next);
    if (next !== null) realmsRunSinceScan.add(next);
  }

  /** Must be called before the top level of a module runs. */
  beforeModuleLoad(): void {
    if (this.#state === 'ended') return;
    if (liveRealmCount === 0 || [...realmsRunSinceScan].some((realm) => realm !== this)) Realm.#scanForChanges();
    if (this.#state === 'unused') liveRealmCount++;
    this.#state = 'live';
    Realm.enter(this);
    hasLoadedModule = true;
  }

  /** Runs a read-only function of the program inside this realm, between the process's events. */
  runReadOnly<T>(read: () => T): T {
    const previous = current;
    Realm.#switchTo(this.#state === 'live' ? this : null);
    try {
      return read();
    } finally {
      Realm.#switchTo(previous);
    }
  }

  /** Sets `prototype.constructor` of a built-in class to this process's own version of the class. */
  setConstructor(processClass: { readonly prototype: object }): void {
    this.#values.set(propertySlots.get(processClass.prototype)?.get('constructor') as Slot, processClass);
  }

  /**
   * Makes a new property of the process's `globalThis` accessible as a global variable. `shadowsRealGlobal` means that
   * the real process has added a global of the same name.
   */
  declareGlobal(processGlobals: Record<string, unknown>, name: string, shadowsRealGlobal: boolean): void {
    const isBuiltIn = !shadowsRealGlobal && name in globalThis && !propertySlots.get(globalThis)?.has(name);
    if (current !== this || isBuiltIn) return;
    const slot = getOrCreateSlot(globalThis, name, getOwnPropertyDescriptor(globalThis, name));
    const accessor = {
      get: () => processGlobals[name],
      set: (value: unknown) => Reflect.set(processGlobals, name, value),
      configurable: true,
    };
    slot.write(Object.hasOwn(processGlobals, name) ? accessor : undefined);
  }

  /**
   * Registers a callback to run when the realm ends. Use it to drop references that the real process holds to this
   * realm.
   */
  onEnd(cleanup: () => void): void {
    this.#cleanups.add(cleanup);
  }

  keepsAlive(): boolean {
    return false;
  }

  closeResource(): void {}

  freeNativeResources(): void {
    for (const cleanup of this.#cleanups) cleanup();
    this.#cleanups.clear();
    if (this.#state !== 'live') return;
    if (current === this) Realm.#switchTo(null);
    if (realmsRunSinceScan.has(this)) Realm.#scanForChanges();
    this.#state = 'ended';
    if (--liveRealmCount > 0) return;
    // Retake the snapshots that scans compare against, so that they do not keep an ended process's functions alive.
    for (const object of propertySlots.keys()) if (isWatched(object)) takeSnapshot(object);
    for (const [slot, [object, key]] of discoveredSlots) {
      slots.delete(slot);
      realValues.delete(slot);
      propertySlots.get(object)?.delete(key);
      if (propertySlots.get(object)?.size === 0) propertySlots.delete(object);
    }
    discoveredSlots.clear();
  }

  static #switchTo(next: Realm | null): void {
    if (next === current) return;
    if (hasLoadedModule) Realm.#scanForChanges();
    hasLoadedModule = false;
    const [outgoingValues, incomingValues] = [
      current === null ? realValues : current.#values,
      next === null ? realValues : next.#values,
    ];
    // Save all slots before writing any, because a class and its proxy can have two slots for one property.
    for (const slot of slots) outgoingValues.set(slot, slot.read());
    for (const slot of slots) {
      const nextValue = (incomingValues.has(slot) ? incomingValues : realValues).get(slot);
      if (nextValue !== outgoingValues.get(slot)) slot.write(nextValue);
    }
    current = next;
  }

  static #scanForChanges(): void {
    findDifferences((object, key, originalDescriptor) => {
      // Programs have their own `globalThis`, and can modify the real one only by assigning to undeclared variables.
      // Any other change to it was made by the real process.
      const isExternalChange = object === globalThis && (originalDescriptor !== undefined || typeof key === 'symbol');
      if (realmsRunSinceScan.size === 0 || isExternalChange || propertySlots.get(object)?.has(key)) return;
      const slot = getOrCreateSlot(object, key, originalDescriptor);
      for (const realm of realmsRunSinceScan) realm.#values.set(slot, slot.read());
      if (current === null || !realmsRunSinceScan.has(current)) slot.write(originalDescriptor);
    });
    const includesCurrent = current !== null && realmsRunSinceScan.has(current);
    realmsRunSinceScan.clear();
    if (current !== null && includesCurrent) realmsRunSinceScan.add(current);
  }
}

function registerSlot(object: object, key: PropertyKey, slot: Slot): Slot {
  propertySlots.set(object, (propertySlots.get(object) ?? new Map()).set(key, slot));
  slots.add(slot);
  return slot;
}

/** Returns or creates the slot for a property that a program changes. */
function getOrCreateSlot(object: object, key: PropertyKey, originalDescriptor: PropertyDescriptor | undefined): Slot {
  const existing = propertySlots.get(object)?.get(key);
  if (existing !== undefined) return existing;
  const slot = registerSlot(object, key, {
    read: () => getOwnPropertyDescriptor(object, key),
    write: (descriptor) =>
      descriptor === undefined
        ? deleteProperty(object, key)
        : defineProperty(object, key, descriptor as PropertyDescriptor),
  });
  discoveredSlots.set(slot, [object, key]);
  realValues.set(slot, originalDescriptor);
  return slot;
}

/**
 * Records a property definition on a built-in object. Returns the descriptor to use, made configurable so that the
 * definition can be undone.
 */
export function interceptDefinition(
  object: unknown,
  key: PropertyKey,
  descriptor: PropertyDescriptor,
): PropertyDescriptor {
  if (current === null || !isWatched(object)) return descriptor;
  const originalDescriptor = getOwnPropertyDescriptor(object as object, key);
  getOrCreateSlot(object as object, key, originalDescriptor);
  return originalDescriptor?.configurable === false ? descriptor : { ...descriptor, configurable: true };
}

/** The constructors that compile strings into functions. Only the first, `Function`, is a global. */
export const FUNCTION_CONSTRUCTORS = [function () {}, async function () {}, function* () {}, async function* () {}].map(
  (sample) => sample.constructor as FunctionConstructor,
);

/** Starts tracking the shared built-ins. Must be called once, before the first realm is created. */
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
      registerSlot(object, key, { read: () => values[key], write: (value) => Reflect.set(object, key, value) });
  }
  for (const objectMode of [false, true]) {
    slots.add({
      read: () => getDefaultHighWaterMark(objectMode),
      write: (value) => setDefaultHighWaterMark(objectMode, value as number),
    });
  }
  for (const { prototype } of [Date, ...FUNCTION_CONSTRUCTORS]) {
    registerSlot(prototype, 'constructor', {
      read: () => prototype.constructor,
      write: (value) => defineProperty(prototype, 'constructor', { value }),
    });
  }
  // Track only capitalized globals. Most lowercase globals are per-process already, and reading `localStorage` prints a
  // warning.
  const names = Object.getOwnPropertyNames(globalThis).filter((name) => /^[A-Z]/.test(name));
  const values = names.map((name) => Reflect.get(globalThis, name));
  for (const value of [...values, ...FUNCTION_CONSTRUCTORS, globalThis]) watchObject(value);
  for (const value of values) if (typeof value === 'object' && value !== null) watchMembers(value);
}
