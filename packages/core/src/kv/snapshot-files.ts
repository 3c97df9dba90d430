/** Inspects and changes snapshots of the key-value state without loading them, in one pass, block by block. */
import { AssertionError, assert } from '../base/assert.ts';
import { ByteReader, EMPTY_BYTES } from '../base/bytes.ts';
import { SessionTable } from '../consensus/sessions.ts';
import type { SnapshotStage } from '../consensus/state-machine.ts';
import { type Lease, leaseCodec } from './lease/lease.ts';
import type { OrderedStore } from './ordered-store.ts';
import { decodeHead, encodeHead, readVersion } from './snapshot.ts';
import { BlockReader, encodeBlock } from './snapshot-blocks.ts';
import { KvStateMachine } from './state-machine.ts';
import type { Version } from './version.ts';

type Sink = Pick<SnapshotStage, 'write' | 'whole'>;

export interface KvSnapshotSummary {
  readonly appliedIndex: number;
  readonly revision: number;
  /** The compacted revision, or 0 if the store was never compacted. */
  readonly compactRevision: number;
  readonly keys: number;
  /** Number of superseded versions and tombstones. */
  readonly pastVersions: number;
  /** Size of the keys and values of all versions. */
  readonly sizeBytes: number;
}

/** Receives the contents of a snapshot: leases, then the current versions by key, then past versions and tombstones. */
export interface KvSnapshotVisitor {
  onLease(lease: Lease): void;
  onVersion(version: Version): void;
}

/** Validates a snapshot as a member would when loading it, but keeps only statistics. */
export class KvSnapshotInspector implements Sink {
  readonly #pastVersions: CountingStore<Version>;
  readonly #machine: KvStateMachine;
  readonly #stage: SnapshotStage;

  constructor(visitor: KvSnapshotVisitor = { onLease: () => {}, onVersion: () => {} }) {
    const onVersion = (version: Version): void => visitor.onVersion(version);
    this.#pastVersions = new CountingStore(onVersion);
    this.#machine = new KvStateMachine(() => ({
      current: new CountingStore(onVersion),
      past: this.#pastVersions,
      leases: new CountingStore((lease: Lease) => visitor.onLease(lease)),
      leased: new CountingStore(() => {}),
    }));
    this.#stage = this.#machine.stageSnapshot();
  }

  /** Whether the complete snapshot has been received. */
  get whole(): boolean {
    return this.#stage.whole;
  }

  /** Consumes the next bytes of the snapshot. Throws `MalformedBytes`. */
  write(bytes: Uint8Array): void {
    this.#stage.write(bytes);
  }

  /** Returns the statistics. The snapshot must be complete. */
  summary(): KvSnapshotSummary {
    this.#stage.install();
    const machine = this.#machine;
    return {
      appliedIndex: machine.appliedIndex(),
      revision: machine.revision(),
      compactRevision: machine.compactRevision(),
      keys: machine.keyCount(),
      pastVersions: this.#pastVersions.size,
      sizeBytes: machine.sizeBytes(),
    };
  }
}

/**
 * Turns a snapshot into the initial state of a new cluster, with the same data and users. The new state starts at index
 * 1. The old cluster's sessions and members are dropped.
 *
 * Clients may have seen revisions that the old cluster created after the snapshot. To avoid reusing those numbers,
 * the restorer advances the revision by `skippedRevisions`, which must be large enough to pass them all. It then marks
 * the store as compacted up to the new revision, so a client that requests an earlier one gets an error and must
 * read again.
 */
export class KvSnapshotRestorer implements Sink {
  readonly #target: Sink;
  readonly #blocks = new BlockReader();
  readonly #skippedRevisions: number;
  #crc = 0;
  #hasHead = false;
  /** Number of leases and current versions that are still to come. Past versions follow them. */
  #leasesLeft = 0;
  #keysLeft = 0;

  constructor(target: Sink, { skippedRevisions = 0 }: { readonly skippedRevisions?: number } = {}) {
    this.#target = target;
    this.#skippedRevisions = skippedRevisions;
  }

  /** Whether the complete snapshot has been received. */
  get whole(): boolean {
    return this.#blocks.isEmpty && this.#target.whole;
  }

  /** Consumes the next bytes of the snapshot. Throws `MalformedBytes`. */
  write(bytes: Uint8Array): void {
    this.#blocks.write(bytes, (content) => {
      if (!this.#hasHead) this.#forward(this.#rewriteHead(content));
      else if (this.#skippedRevisions === 0 || this.#isLiveBlock(content)) this.#forward(content);
      this.#hasHead = true;
    });
  }

  #forward(content: Uint8Array): void {
    const { block, crc } = encodeBlock(content, this.#crc);
    this.#crc = crc;
    this.#target.write(block);
  }

  #rewriteHead(head: Uint8Array): Uint8Array {
    const oldHead = decodeHead(head);
    const sessions = new SessionTable();
    const scalars = { ...oldHead.scalars, appliedIndex: 1, configuration: EMPTY_BYTES, registers: null, sessions };
    this.#leasesLeft = oldHead.leaseCount;
    this.#keysLeft = oldHead.currentCount;
    if (this.#skippedRevisions === 0) return encodeHead({ ...oldHead, scalars });
    const revision = oldHead.revision + this.#skippedRevisions;
    return encodeHead({ ...oldHead, scalars, revision, compactRevision: revision, pastCount: 0 });
  }

  /**
   * Whether a block holds live data (leases or current versions). No block mixes live data with past versions. Call
   * this once per block, in order, because it counts down the remaining leases and keys.
   */
  #isLiveBlock(content: Uint8Array): boolean {
    if (this.#leasesLeft + this.#keysLeft === 0) return false;
    for (const reader = new ByteReader(content); reader.remaining > 0;) {
      if (this.#leasesLeft > 0) {
        leaseCodec.decode(reader);
        this.#leasesLeft--;
      } else {
        readVersion(reader);
        this.#keysLeft--;
      }
    }
    return true;
  }
}

/** A write-only store that counts values and passes each to a callback, without keeping any. */
class CountingStore<Value> implements OrderedStore<Value> {
  readonly #visit: (value: Value) => void;
  size = 0;

  constructor(visit: (value: Value) => void) {
    this.#visit = visit;
  }

  put(key: Uint8Array, value: Value): void {
    assert(key.length > 0, 'no key is empty');
    this.size++;
    this.#visit(value);
  }

  add(key: Uint8Array, value: Value): void {
    this.put(key, value);
  }

  update(): never {
    return this.get();
  }

  get(): never {
    throw new AssertionError('a store that only counts cannot be read');
  }

  delete(): never {
    return this.get();
  }

  remove(): never {
    return this.get();
  }

  scan(): never {
    return this.get();
  }

  scanBackward(): never {
    return this.get();
  }

  count(): never {
    return this.get();
  }

  countSome(): never {
    return this.get();
  }

  snapshot(): never {
    return this.get();
  }

  fork(): never {
    return this.get();
  }

  join(): never {
    return this.get();
  }

  close(): void {
    // There is nothing to release.
  }
}
