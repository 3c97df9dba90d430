/**
 * Key-value separation. A large value is stored once, in a separate store, keyed by the revision that wrote it. The
 * key's version holds only a placeholder. When a put supersedes that version, only the placeholder moves to the store
 * of past versions; the value is neither read nor rewritten. Compaction removes the value together with its version.
 *
 * Versions from a peer's snapshot or from an older release contain their values inline, whatever the size.
 */
import { assert, defined } from '../base/assert.ts';
import type { OrderedStore, PartialCount, ScanVisitor } from './ordered-store.ts';
import type { OverlayStore, ValueCodec } from './overlay-store.ts';
import { extractRevisionKey, revisionKey } from './past-key.ts';
import { LARGE_VALUE_PLACEHOLDER, type Version, type VersionStores } from './version.ts';

/** Minimum size of a separately stored value. At about this size, LMDB moves a value to overflow pages anyway. */
export const LARGE_VALUE_BYTES = 2_048;

export const largeValueCodec: ValueCodec<Uint8Array> = {
  encode: (value) => value,
  decode: (_, bytes) => bytes,
  sizeOf: (value) => value.length,
};

/**
 * A store of versions (`current` or `past`), combined with the large-value store that both share. Readers get versions
 * with their full values.
 */
export class VersionsWithValues implements OrderedStore<Version> {
  readonly #name: keyof VersionStores;
  readonly #versions: OrderedStore<Version>;
  readonly #values: OverlayStore<Uint8Array>;
  readonly #maySeparateValues: () => boolean;

  /** `maySeparateValues` returns false while an older release may still have to open the store. */
  constructor(
    name: keyof VersionStores,
    versions: OrderedStore<Version>,
    values: OverlayStore<Uint8Array>,
    maySeparateValues = () => false,
  ) {
    this.#name = name;
    this.#versions = versions;
    this.#values = values;
    this.#maySeparateValues = maySeparateValues;
  }

  get size(): number {
    return this.#versions.size;
  }

  get(key: Uint8Array): Version | undefined {
    const version = this.#versions.get(key);
    return version === undefined ? undefined : this.#resolveValue(version);
  }

  put(key: Uint8Array, version: Version): void {
    this.#versions.put(key, version);
  }

  /** Adds a superseded version. A separately stored value stays in the large-value store. */
  add(key: Uint8Array, version: Version): void {
    const isStoredSeparately = isLarge(version) && this.#values.has(valueKey(version));
    this.#versions.add(key, isStoredSeparately ? withValue(version, LARGE_VALUE_PLACEHOLDER) : version);
  }

  /** Stores a new version. The previous value is not loaded, so the `change` callback may see a placeholder. */
  update(key: Uint8Array, change: (previous: Version | undefined) => Version): void {
    this.#versions.update(key, (previous) => {
      const version = change(previous);
      if (!isLarge(version) || !this.#maySeparateValues()) return version;
      this.#values.add(valueKey(version), version.value);
      return withValue(version, LARGE_VALUE_PLACEHOLDER);
    });
  }

  delete(key: Uint8Array): boolean {
    const exists = this.#versions.get(key) !== undefined;
    if (exists) this.remove(key);
    return exists;
  }

  /**
   * Removes a version. Its large value is deleted only on removal from `past`. A version removed from `current` has
   * moved to `past`, and still needs its value.
   */
  remove(key: Uint8Array): void {
    this.#versions.remove(key);
    if (this.#name === 'past' && this.#values.size > 0) this.#values.delete(extractRevisionKey(key));
  }

  scan(from: Uint8Array, to: Uint8Array | null, visit: ScanVisitor<Version>): void {
    this.#versions.scan(from, to, this.#resolvingVisitor(visit));
  }

  scanBackward(from: Uint8Array, to: Uint8Array | null, visit: ScanVisitor<Version>): void {
    this.#versions.scanBackward(from, to, this.#resolvingVisitor(visit));
  }

  count(from: Uint8Array, to: Uint8Array | null): number {
    return this.#versions.count(from, to);
  }

  countSome(from: Uint8Array, to: Uint8Array | null, maxCount: number): PartialCount {
    return this.#versions.countSome(from, to, maxCount);
  }

  snapshot(): VersionsWithValues {
    return new VersionsWithValues(this.#name, this.#versions.snapshot(), this.#values.snapshot());
  }

  /** A fork stores all values inline, so `join` has no separate values to merge. */
  fork(): VersionsWithValues {
    return new VersionsWithValues(this.#name, this.#versions.fork(), this.#values.snapshot());
  }

  join(fork: OrderedStore<Version>): void {
    assert(fork instanceof VersionsWithValues, 'a fork is of the same kind');
    this.#versions.join(fork.#versions);
    fork.#values.close();
  }

  /** Call only on snapshots and forks. The original's underlying stores are closed by their owner. */
  close(): void {
    this.#versions.close();
    this.#values.close();
  }

  #resolvingVisitor(visit: ScanVisitor<Version>): ScanVisitor<Version> {
    return this.#values.size === 0 ? visit : (key, version) => visit(key, this.#resolveValue(version));
  }

  #resolveValue(version: Version): Version {
    if (version.value !== LARGE_VALUE_PLACEHOLDER) return version;
    return withValue(
      version,
      defined(this.#values.get(valueKey(version)), 'every placeholder has a value in the large-value store'),
    );
  }
}

function isLarge(version: Version): version is Version & { readonly value: Uint8Array } {
  return version.value !== null && version.value.length >= LARGE_VALUE_BYTES;
}

function valueKey({ modRevision, sub }: Version): Uint8Array {
  return revisionKey(modRevision, sub);
}

function withValue(source: Version, value: Uint8Array): Version {
  const { key, createRevision, modRevision, sub, endRevision, version, lease } = source;
  return { key, createRevision, modRevision, sub, endRevision, version, value, lease };
}
