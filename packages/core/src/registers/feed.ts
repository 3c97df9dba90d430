/**
 * The keys of a store in the order of their last change. Peers read it page by page to fetch the versions that they
 * missed, and a checkpoint reads it to write the whole store.
 */
import { defined } from '../base/assert.ts';
import type { VectorClock } from '../clocks/index.ts';
import { type Archive, Archived, list, orNull, part, string, varint } from '../consensus/codecs.ts';
import { HELD, type Held, type Slot, STANDING, type StoreMetadata } from './record.ts';
import type { Siblings } from './siblings.ts';
import { counts, PAGE_BYTES, sizeOfVersion, VERSION, type Version } from './version.ts';

/** A page of versions that have changed. */
export interface FeedPage {
  readonly versions: readonly Version[];
  /** The position where the next page starts. */
  readonly next: number;
  /** Whether this is the last page. A peer with all pages has everything that the store's version vector covers. */
  readonly last: boolean;
}

/** Number of extra stale positions tolerated before the feed is compacted. */
const COMPACT_SLACK = 64;

export class Feed extends Archived {
  readonly #slots: ReadonlyMap<string, Slot>;
  /** A key occurs once for each change. Only the position in its slot is current. */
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

  /** Returns null if the key has changed again or is gone. */
  slotAt(at: number): Slot | null {
    const slot = this.#slots.get(this.#keys[at] as string);
    return slot?.at === at ? slot : null;
  }

  /** Moves a key to the end. */
  append(key: string, slot: Slot): void {
    slot.at = this.#keys.length;
    this.#keys.push(key);
  }

  get needsCompaction(): boolean {
    return this.#keys.length > 2 * this.#slots.size + COMPACT_SLACK;
  }

  /** Removes the stale positions and renumbers the rest from 0. */
  compact(): void {
    this.#keys = this.#keys.filter((_, at) => this.slotAt(at) !== null);
    for (const [at, key] of this.#keys.entries())
      defined(this.#slots.get(key), 'a current position has a slot').at = at;
    this.#epoch++;
  }

  /** Returns the versions at or after `from` that `seen` does not cover, up to about `limit` or `PAGE_BYTES`. */
  page(from: number, seen: VectorClock, limit: number): FeedPage {
    const versions: Version[] = [];
    let sizeBytes = 0;
    let at = from;
    for (; at < this.#keys.length && versions.length < limit && sizeBytes < PAGE_BYTES; at++) {
      for (const version of changedIn(this.slotAt(at))) {
        if (counts(seen, version)) continue;
        versions.push(version);
        sizeBytes += sizeOfVersion(version);
      }
    }
    return { versions, next: at, last: at >= this.#keys.length };
  }

  archive(field: Archive): void {
    this.#keys = field(list(string), this.#keys);
    this.#epoch = field(varint, this.#epoch);
  }
}

/** Returns a slot's versions, the causally visible ones first, because a peer can expose those immediately. */
function changedIn(slot: Slot | null): Version[] {
  if (slot === null) return [];
  const { newest, visible, siblings, visibleSiblings } = slot;
  const all = [...visibleFirst(visibleSiblings, siblings), visible === newest ? null : visible, newest];
  return all.filter((version) => version !== null);
}

function visibleFirst(visible: Siblings, all: Siblings): Version[] {
  return [...visible, ...all.filter((version) => !visible.includes(version))];
}

// ── checkpoints ───────────────────────────────────────────────────────────────────────────────────────────

export interface CheckpointPiece {
  /** The store's metadata. Set only in the first piece. */
  readonly standing: StoreMetadata | null;
  /** Versions that were still waiting for a dependency. */
  readonly uncovered: readonly Version[];
  /** The versions of some keys, one element per key. */
  readonly held: readonly Held[];
}

/** Nominal cost of reading a feed position, which bounds the work for a piece whose positions are mostly stale. */
const POSITION_BYTES = 8;

/**
 * Reads the store as it was at one moment, piece by piece, while the store keeps changing. Before a key changes, the
 * store hands its old content to `keep`. So no step has to copy the whole store.
 *
 *   feed   ├── read ──┤◄── at ── unread, or changed since and kept ──► end ├── changed since ──┤
 */
export class Checkpoint extends Archived {
  /** The store's metadata, or null once it has been read. */
  #standing: StoreMetadata | null;
  #uncovered: readonly Version[];
  #uncoveredAt = 0;
  /** Unread keys that have changed since, with their old content. */
  #kept: Held[] = [];
  /** The next position to read, and the position where the feed ended when the checkpoint started. */
  #at = 0;
  #end: number;

  constructor(standing: StoreMetadata | null, uncovered: readonly Version[], end: number) {
    super();
    this.#standing = standing;
    this.#uncovered = uncovered;
    this.#end = end;
  }

  /** Must be called before the key at this position of the feed changes or disappears. */
  keep(at: number, held: Held): void {
    if (at >= this.#at && at < this.#end) this.#kept.push(copyOf(held));
  }

  /** Must be called just before the feed removes its outdated positions. */
  onFeedCompacted(feed: Feed): void {
    let [before, inside] = [0, 0];
    for (let at = 0; at < this.#end; at++) {
      if (feed.slotAt(at) === null) continue;
      if (at < this.#at) before++;
      else inside++;
    }
    this.#at = before;
    this.#end = before + inside;
  }

  get isRead(): boolean {
    const isAllRead = this.#uncoveredAt >= this.#uncovered.length && this.#kept.length === 0 && this.#at >= this.#end;
    return this.#standing === null && isAllRead;
  }

  /** Returns the next piece, of about `sizeBytes`. */
  read(sizeBytes: number, feed: Feed): CheckpointPiece {
    const standing = this.#standing;
    this.#standing = null;
    const uncovered: Version[] = [];
    const held: Held[] = [];
    let left = sizeBytes;
    for (; left > 0 && this.#uncoveredAt < this.#uncovered.length; this.#uncoveredAt++) {
      const version = this.#uncovered[this.#uncoveredAt] as Version;
      uncovered.push(version);
      left -= sizeOfVersion(version);
    }
    while (left > 0 && (this.#kept.length > 0 || this.#at < this.#end)) {
      const next = this.#kept.pop() ?? feed.slotAt(this.#at++);
      left -= POSITION_BYTES;
      if (next === null) continue;
      held.push(copyOf(next));
      for (const version of versionsOf(next)) left -= sizeOfVersion(version);
    }
    return { standing, uncovered, held };
  }

  archive(field: Archive): void {
    this.#standing = field(orNull(STANDING), this.#standing);
    this.#uncovered = field(list(VERSION), this.#uncovered.slice(this.#uncoveredAt));
    this.#uncoveredAt = 0;
    this.#kept = field(list(HELD), this.#kept);
    this.#at = field(varint, this.#at);
    this.#end = field(varint, this.#end);
  }
}

export const CHECKPOINT = part(() => new Checkpoint(null, [], 0));

/** Copies the content of a slot, which the store changes in place. */
function copyOf({ newest, visible, siblings, visibleSiblings }: Held): Held {
  return { newest, visible, siblings, visibleSiblings };
}

function versionsOf({ newest, visible, siblings, visibleSiblings }: Held): Set<Version> {
  const all = [newest, visible, ...siblings, ...visibleSiblings];
  return new Set(all.filter((version) => version !== null));
}
