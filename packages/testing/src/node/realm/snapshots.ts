/** Finds what has changed in the built-in objects that all simulated processes share with the real process. */
import { types } from 'node:util';

interface Snapshot {
  readonly descriptors: ReadonlyMap<PropertyKey, PropertyDescriptor>;
  /** The keys that an assignment can change, and their values. */
  readonly writableKeys: readonly PropertyKey[];
  readonly values: readonly unknown[];
  /**
   * The keys of accessor properties, which are checked only for deletion. Replacing an accessor takes a call to
   * `defineProperty`, and realm.ts intercepts those calls.
   */
  readonly accessorKeys: readonly PropertyKey[];
  readonly keyCount: number;
}

/** Called for each property that differs from the snapshot, with its descriptor in the snapshot. */
type OnDifference = (object: object, key: PropertyKey, snapshotDescriptor: PropertyDescriptor | undefined) => void;

// Captured at load time, because programs may replace them.
const { getOwnPropertyDescriptor, getPrototypeOf, ownKeys } = Reflect;
const { getOwnPropertySymbols, hasOwn, is, isFrozen, keys: enumerableKeys } = Object;

/**
 * The objects to check for changes. Some are classes that belong to the simulated process that first loaded their
 * module. The references are weak, so that such a process can be garbage-collected.
 */
const watchedObjects = new Set<WeakRef<object>>();
const snapshots = new WeakMap<object, Snapshot>();

/** Whether the object is watched, or is a per-process proxy for a watched class. */
export function isWatched(object: unknown): boolean {
  if (snapshots.has(object as object)) return true;
  return typeof object === 'function' && types.isProxy(object) && snapshots.has(object.prototype);
}

/** Watches an object and its prototype chain. For a class, it also watches the prototype chain of its instances. */
export function watchObject(object: unknown): void {
  if (Object(object) !== object || snapshots.has(object as object) || isFrozen(object)) return;
  watchedObjects.add(new WeakRef(object as object));
  takeSnapshot(object as object);
  watchObject(getPrototypeOf(object as object));
  if (typeof object === 'function') watchObject(object.prototype);
}

/** Watches a namespace's classes, and the objects that the namespace shares with `realNamespace`. */
export function watchMembers(namespace: object, realNamespace: object = namespace): void {
  for (const key of Object.getOwnPropertyNames(namespace)) {
    const isClassName = /^[A-Z]/.test(key);
    const { value } = isClassName
      ? { value: Reflect.get(namespace, key) }
      : (getOwnPropertyDescriptor(namespace, key) ?? {});
    if (typeof value === 'object' && value === Reflect.get(realNamespace, key)) watchObject(value);
    if (typeof value !== 'function' || !isClassName) continue;
    // A proxy passes changes on to the real class, and is collected with its process. So watch the real class.
    const isProxyOfReal = types.isProxy(value) && value.prototype === Reflect.get(realNamespace, key)?.prototype;
    watchObject(isProxyOfReal ? Reflect.get(realNamespace, key) : value);
  }
}

/** Reports the properties that were added, assigned or deleted since the last call. */
export function findDifferences(onDifference: OnDifference): void {
  for (const reference of watchedObjects) {
    const object = reference.deref() as Record<PropertyKey, unknown> | undefined;
    if (object === undefined) watchedObjects.delete(reference);
    else if (mayDiffer(object, snapshots.get(object) as Snapshot)) reportDifferences(object, onDifference);
  }
}

/** A quick check for changes. This function dominates a process's startup time, so keep it fast. */
function mayDiffer(
  object: Record<PropertyKey, unknown>,
  { writableKeys, values, accessorKeys, keyCount }: Snapshot,
): boolean {
  if (countKeys(object) !== keyCount) return true;
  for (let index = 0; index < writableKeys.length; index++)
    if (!is(object[writableKeys[index] as PropertyKey], values[index])) return true;
  for (const key of accessorKeys) if (!hasOwn(object, key)) return true;
  return false;
}

/**
 * Counts enumerable keys and symbols, the only kinds that an assignment can add. This is twice as fast as `ownKeys`.
 */
function countKeys(object: object): number {
  return enumerableKeys(object).length + getOwnPropertySymbols(object).length;
}

function reportDifferences(object: object, onDifference: OnDifference): void {
  const { descriptors } = snapshots.get(object) as Snapshot;
  for (const key of new Set([...descriptors.keys(), ...ownKeys(object)])) {
    const [snapshotDescriptor, currentDescriptor] = [descriptors.get(key), getOwnPropertyDescriptor(object, key)];
    if (
      !snapshotDescriptor ||
      !currentDescriptor ||
      (snapshotDescriptor.writable && !is(snapshotDescriptor.value, currentDescriptor.value))
    )
      onDifference(object, key, snapshotDescriptor);
  }
  takeSnapshot(object);
}

export function takeSnapshot(object: object): void {
  const keys = ownKeys(object);
  const descriptors = new Map(keys.map((key) => [key, getOwnPropertyDescriptor(object, key) as PropertyDescriptor]));
  const writableKeys = keys.filter((key) => descriptors.get(key)?.writable);
  const values = writableKeys.map((key) => descriptors.get(key)?.value);
  const accessorKeys = keys.filter((key) => 'get' in Object(descriptors.get(key)));
  snapshots.set(object, { descriptors, writableKeys, values, accessorKeys, keyCount: countKeys(object) });
}
