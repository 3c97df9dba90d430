/**
 * The change feed: a store's keys in the order of their last change. Peers read the feed page by page to fetch the
 * versions that they missed. Checkpoints use it to iterate over the whole store.
 */
import { defined } from '../base/assert.ts';
import type { VectorClock } from '../clocks/index.ts';
import {
  type FieldSerializer,
  list,
  objectCodec,
  orNull,
  SerializableState,
  string,
  varint,
} from '../consensus/codecs.ts';
import { KEY_STATE, type KeyState, type Slot, STORE_METADATA, type StoreMetadata } from './record.ts';
import type { Siblings } from './siblings.ts';
import { coversVersion, PAGE_BYTES, sizeOfVersion, VERSION, type Version } from './version.ts';

/** A page of versions that have changed. */
export interface FeedPage {
  readonly versions: readonly Version[];
  /** The position where the next page starts. */
  readonly nextPosition: number;
  /** Whether this is the last page. A peer with all pages has everything that the store's version vector covers. */
  readonly isLast: boolean;
}

/** The feed is compacted once it has more than `2 * keyCount + COMPACT_SLACK` positions. */
const COMPACT_SLACK = 64;

export class Feed extends SerializableState {
  /** The store's slots, by key. A slot holds a key's versions and its current position in the feed. */
  readonly #slots: ReadonlyMap<string, Slot>;
  /** The keys in change order. A key appears once per change, but only the position recorded in its slot is current. */
  #keys: string[] = [];
  #epoch = 1;

  constructor(slots: ReadonlyMap<string, Slot>) {
    super();
    this.#slots = slots;
  }

  get length(): number {
    return this.#keys.length;
  }

  /** Incremented by each compaction. Positions from an earlier epoch are invalid. */
  get epoch(): number {
    return this.#epoch;
  }

  /** Returns the slot of the key at this position, or null if the key has since changed again or been removed. */
  slotAt(position: number): Slot | null {
    const slot = this.#slots.get(this.#keys[position] as string);
    return slot?.feedPosition === position ? slot : null;
  }

  /** Moves a key to the end. */
  append(key: string, slot: Slot): void {
    slot.feedPosition = this.#keys.length;
    this.#keys.push(key);
  }

  get needsCompaction(): boolean {
    return this.#keys.length > 2 * this.#slots.size + COMPACT_SLACK;
  }

  /** Removes the stale positions and renumbers the rest from 0. */
  compact(): void {
    this.#keys = this.#keys.filter((_, position) => this.slotAt(position) !== null);
    for (const [position, key] of this.#keys.entries())
      defined(this.#slots.get(key), 'a current position has a slot').feedPosition = position;
    this.#epoch++;
  }

  /**
   * Returns a page that starts at position `from`, skipping versions covered by `peerVector`. The page ends at about
   * `limit` versions or `PAGE_BYTES`.
   */
  page(from: number, peerVector: VectorClock, limit: number): FeedPage {
    const versions: Version[] = [];
    let sizeBytes = 0;
    let position = from;
    for (; position < this.#keys.length && versions.length < limit && sizeBytes < PAGE_BYTES; position++) {
      for (const version of slotVersions(this.slotAt(position))) {
        if (coversVersion(peerVector, version)) continue;
        versions.push(version);
        sizeBytes += sizeOfVersion(version);
      }
    }
    return { versions, nextPosition: position, isLast: position >= this.#keys.length };
  }

  serializeFields(field: FieldSerializer): void {
    this.#keys = field(list(string), this.#keys);
    this.#epoch = field(varint, this.#epoch);
  }
}

/**
 * Returns a slot's versions. Causally visible versions come first, because the receiving peer can expose them
 * immediately.
 */
function slotVersions(slot: Slot | null): Version[] {
  if (slot === null) return [];
  const { newest, visible, siblings, visibleSiblings } = slot;
  const versions = [...visibleFirst(visibleSiblings, siblings), visible === newest ? null : visible, newest];
  return versions.filter((version) => version !== null);
}

function visibleFirst(visible: Siblings, versions: Siblings): Version[] {
  return [...visible, ...versions.filter((version) => !visible.includes(version))];
}

// ── checkpoints ───────────────────────────────────────────────────────────────────────────────────────────

export interface CheckpointPiece {
  /** The store's metadata. Set only in the first piece. */
  readonly standing: StoreMetadata | null;
  /** Versions whose causal dependencies had not all arrived when the checkpoint started. */
  readonly uncovered: readonly Version[];
  /** The versions of some keys, one element per key. */
  readonly held: readonly KeyState[];
}

/** Nominal cost of reading one feed position. It bounds the work per piece even if most positions are stale. */
const POSITION_COST_BYTES = 8;

/**
 * Reads a point-in-time view of the store, piece by piece, while the store keeps changing. Before a key changes, the
 * store passes the key's old contents to `savePreimage` (copy-on-write), so no step has to copy the whole store.
 *
 *   feed:  [already read]  #position  [unread, or saved as a preimage]  #end  [later changes]
 */
export class Checkpoint extends SerializableState {
  /** The store's metadata, or null once it has been read. */
  #metadata: StoreMetadata | null;
  /** Versions whose causal dependencies had not all arrived when the checkpoint started. */
  #blockedVersions: readonly Version[];
  #nextBlockedIndex = 0;
  /** The old contents of keys that changed before the checkpoint read them. */
  #preimages: KeyState[] = [];
  /** The next feed position to read. */
  #position = 0;
  /** The length of the feed when the checkpoint started. */
  #end: number;

  constructor(metadata: StoreMetadata | null, blockedVersions: readonly Version[], end: number) {
    super();
    this.#metadata = metadata;
    this.#blockedVersions = blockedVersions;
    this.#end = end;
  }

  /**
   * Saves a key's old contents if the checkpoint still needs them. Must be called before the key at this feed position
   * changes or is removed.
   */
  savePreimage(position: number, keyState: KeyState): void {
    if (position >= this.#position && position < this.#end) this.#preimages.push(copyKeyState(keyState));
  }

  /** Translates the checkpoint's positions into the numbering that the feed will have after compaction. */
  beforeFeedCompaction(feed: Feed): void {
    let [readCount, unreadCount] = [0, 0];
    for (let position = 0; position < this.#end; position++) {
      if (feed.slotAt(position) === null) continue;
      if (position < this.#position) readCount++;
      else unreadCount++;
    }
    this.#position = readCount;
    this.#end = readCount + unreadCount;
  }

  get isDone(): boolean {
    const isAllRead =
      this.#nextBlockedIndex >= this.#blockedVersions.length &&
      this.#preimages.length === 0 &&
      this.#position >= this.#end;
    return this.#metadata === null && isAllRead;
  }

  /** Returns the next piece, of about `sizeBytes`. */
  read(sizeBytes: number, feed: Feed): CheckpointPiece {
    const metadata = this.#metadata;
    this.#metadata = null;
    const blockedVersions: Version[] = [];
    const keyStates: KeyState[] = [];
    let remainingBytes = sizeBytes;
    for (; remainingBytes > 0 && this.#nextBlockedIndex < this.#blockedVersions.length; this.#nextBlockedIndex++) {
      const version = this.#blockedVersions[this.#nextBlockedIndex] as Version;
      blockedVersions.push(version);
      remainingBytes -= sizeOfVersion(version);
    }
    while (remainingBytes > 0 && (this.#preimages.length > 0 || this.#position < this.#end)) {
      const next = this.#preimages.pop() ?? feed.slotAt(this.#position++);
      remainingBytes -= POSITION_COST_BYTES;
      if (next === null) continue;
      keyStates.push(copyKeyState(next));
      for (const version of collectVersions(next)) remainingBytes -= sizeOfVersion(version);
    }
    return { standing: metadata, uncovered: blockedVersions, held: keyStates };
  }

  serializeFields(field: FieldSerializer): void {
    this.#metadata = field(orNull(STORE_METADATA), this.#metadata);
    this.#blockedVersions = field(list(VERSION), this.#blockedVersions.slice(this.#nextBlockedIndex));
    this.#nextBlockedIndex = 0;
    this.#preimages = field(list(KEY_STATE), this.#preimages);
    this.#position = field(varint, this.#position);
    this.#end = field(varint, this.#end);
  }
}

export const CHECKPOINT = objectCodec(() => new Checkpoint(null, [], 0));

/** Copies the content of a slot, which the store changes in place. */
function copyKeyState({ newest, visible, siblings, visibleSiblings }: KeyState): KeyState {
  return { newest, visible, siblings, visibleSiblings };
}

function collectVersions({ newest, visible, siblings, visibleSiblings }: KeyState): Set<Version> {
  const versions = [newest, visible, ...siblings, ...visibleSiblings];
  return new Set(versions.filter((version) => version !== null));
}
