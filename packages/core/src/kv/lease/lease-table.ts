/**
 * The leases in the replicated state, and their keys. The table has no clock; the leader's lessor decides when a lease
 * expires.
 */
import { assert } from '../../base/assert.ts';
import { ByteReader, ByteWriter, EMPTY_BYTES } from '../../base/bytes.ts';
import { successor } from '../bounds.ts';
import type { KeyIntervals } from '../key-intervals.ts';
import { MemoryStore } from '../memory-store.ts';
import type { OrderedStore } from '../ordered-store.ts';
import type { ValueCodec } from '../overlay-store.ts';
import { allocateSmall } from '../small-bytes.ts';
import { encodeLeaseId, LEASE_ID_BYTES, type Lease, type LeaseId, leaseCodec, NO_LEASE } from './lease.ts';

export interface LeaseStores {
  /** Leases by id. */
  readonly leases: OrderedStore<Lease>;
  /** Keys that have a lease, sorted by the lease's id and the key. */
  readonly leased: OrderedStore<Uint8Array>;
}

/** Approximate size of a lease. */
export const LEASE_BYTES = 32;

export const leaseValueCodec: ValueCodec<Lease> = {
  encode: (lease) => {
    const writer = new ByteWriter(LEASE_BYTES);
    leaseCodec.encode(writer, lease);
    return writer.finish();
  },
  decode: (_, bytes) => leaseCodec.decode(new ByteReader(bytes)),
  sizeOf: () => LEASE_BYTES,
};

/** The codec of `leased`. Stored values are empty, because each entry's key holds the lease id and the leased key. */
export const leasedKeyCodec: ValueCodec<Uint8Array> = {
  encode: () => EMPTY_BYTES,
  decode: (treeKey) => treeKey.subarray(LEASE_ID_BYTES),
  sizeOf: () => LEASE_BYTES,
};

export function leaseStoresInMemory(): LeaseStores {
  return { leases: new MemoryStore<Lease>(), leased: new MemoryStore<Uint8Array>() };
}

export class LeaseTable {
  #stores: LeaseStores;

  constructor(stores: LeaseStores) {
    this.#stores = stores;
  }

  get size(): number {
    return this.#stores.leases.size;
  }

  get sizeBytes(): number {
    return this.size * LEASE_BYTES;
  }

  get(id: LeaseId): Lease | undefined {
    return id === NO_LEASE ? undefined : this.#stores.leases.get(encodeLeaseId(id));
  }

  all(): Lease[] {
    const leases: Lease[] = [];
    this.#stores.leases.scan(EMPTY_BYTES, null, (_, lease) => leases.push(lease) > 0);
    return leases;
  }

  add(lease: Lease): void {
    assert(lease.id !== NO_LEASE, 'a lease has an id');
    this.#stores.leases.put(encodeLeaseId(lease.id), lease);
  }

  /** Returns up to `maxCount` of the lease's keys in order, starting at `from`. */
  keysOf(id: LeaseId, from: Uint8Array = EMPTY_BYTES, maxCount = Number.POSITIVE_INFINITY): Uint8Array[] {
    const keys: Uint8Array[] = [];
    const end = prefixEnd(encodeLeaseId(id));
    this.#stores.leased.scan(leasedKey(id, from), end, (_, key) => keys.push(key) < maxCount);
    return keys;
  }

  /** Returns up to `maxCount` leases after `afterId`, or from the first lease if `afterId` is null. */
  allAfter(afterId: LeaseId | null, maxCount: number): Lease[] {
    const leases: Lease[] = [];
    const from = afterId === null ? EMPTY_BYTES : successor(encodeLeaseId(afterId));
    this.#stores.leases.scan(from, null, (_, lease) => leases.push(lease) < maxCount);
    return leases;
  }

  /** Whether all of the lease's keys lie within `intervals`. Needs one lookup per interval, not one per key. */
  hasKeysOnlyIn(intervals: KeyIntervals, id: LeaseId): boolean {
    let from: Uint8Array | null = EMPTY_BYTES;
    while (from !== null) {
      const [first] = this.keysOf(id, from, 1);
      if (first === undefined) return true;
      const intervalEnd = intervals.findIntervalEnd(first);
      if (intervalEnd === undefined) return false;
      from = intervalEnd;
    }
    return true;
  }

  /** Removes a lease. All its keys must already have been detached. */
  remove(id: LeaseId): void {
    assert(this.#stores.leases.delete(encodeLeaseId(id)), 'only existing leases are removed');
  }

  /** Moves a key from one lease to another. Either may be `NO_LEASE`. */
  moveKey(key: Uint8Array, from: LeaseId, to: LeaseId): void {
    if (from === to) return;
    if (from !== NO_LEASE) this.#stores.leased.remove(leasedKey(from, key));
    if (to === NO_LEASE) return;
    const bytes = leasedKey(to, key);
    this.#stores.leased.put(bytes, bytes.subarray(LEASE_ID_BYTES));
  }

  /**
   * Returns a snapshot of the leases. The caller must close it. Attached keys are omitted, because each key's version
   * records its lease.
   */
  snapshotWithoutKeys(): OrderedStore<Lease> {
    return this.#stores.leases.snapshot();
  }

  /** Returns the leases and their keys as they are now. The caller closes the result. */
  snapshot(): LeaseTable {
    const { leases, leased } = this.#stores;
    return new LeaseTable({ leases: leases.snapshot(), leased: leased.snapshot() });
  }

  /**
   * Returns a copy in which keys can be moved. If this table does not change meanwhile, `mergeFork` can apply the
   * copy's changes to it.
   */
  fork(): LeaseTable {
    return new LeaseTable({ leases: this.#stores.leases.fork(), leased: this.#stores.leased.fork() });
  }

  mergeFork(fork: LeaseTable): void {
    this.#stores.leases.join(fork.#stores.leases);
    this.#stores.leased.join(fork.#stores.leased);
  }

  /** Replaces this table's contents with those of `staged`. */
  adopt(staged: LeaseTable): void {
    this.#stores = staged.#stores;
  }

  close(): void {
    this.#stores.leases.close();
    this.#stores.leased.close();
  }
}

function leasedKey(id: LeaseId, key: Uint8Array): Uint8Array {
  const bytes = allocateSmall(LEASE_ID_BYTES + key.length);
  bytes.set(encodeLeaseId(id));
  bytes.set(key, LEASE_ID_BYTES);
  return bytes;
}

/** Returns the lowest key above all keys that start with `prefix`, or null if there is none. */
function prefixEnd(prefix: Uint8Array): Uint8Array | null {
  const end = prefix.slice();
  for (let index = end.length - 1; index >= 0; index--) {
    end[index] = ((end[index] as number) + 1) & 0xff;
    if (end[index] !== 0) return end;
  }
  return null;
}
