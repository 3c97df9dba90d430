/**
 * Versions by key. A store has one table for durable versions and one for weak versions. Each key has a slot, from which
 * a chain leads through its current and visible versions, in the order of the feed. Nothing here has an object for
 * each key. Rows and slots are numbered differently after `load`, so no order may depend on their numbers.
 */
import type { ByteReader, ByteWriter } from '../base/bytes.ts';
import { Arena, CURRENT, NEXT, SLOT, VISIBLE } from './arena.ts';
import { KeyOrder } from './key-order.ts';
import { EMPTY_KEY_STATE, type KeyState } from './record.ts';
import { NONE, Rows } from './rows.ts';
import { isSubsumedBy, siblingsDeadlineMs } from './siblings.ts';
import { SortedIndex } from './sorted-index.ts';
import { hashKey, hashTag, Stripes } from './stripes.ts';
import { hasValue, type Tag, type Version } from './version.ts';

/** A version is in the table while it has one of these roles. */
export const TABLE_ROLES = CURRENT | VISIBLE;
export const TOMBSTONE_DUE_MS = 0;
const NEVER_DUE_MS = Number.POSITIVE_INFINITY;
/** What a checkpoint adds to the versions of a key. */
const KEY_CHECKPOINT_BYTES = 4;
/** The memory of a slot, its entries in the indexes, and the row and header of one version. */
const KEY_MEMORY_BYTES = 100;

// The columns of a slot.
const KEY_HASH = 0;
const FIRST_ROW = 1;
const CHECKSUM = 2;
const CHANGED_AT_FLOAT = 2;
const DUE_MS_FLOAT = 3;

export interface TableOptions {
  readonly pageBytes: number;
  readonly hashSeed: number;
  readonly compareTags: (a: Tag, b: Tag) => number;
  readonly keepsSiblings: (key: string) => boolean;
  /** Called before the versions of a key, or their roles, change. */
  readonly beforeChange: (slot: number) => void;
}

export class Table {
  readonly arena: Arena;
  /** The slots at which the sweep has work, by due time and then by `getChangedAt`. */
  readonly due = new SortedIndex<number>((slot, changedAt) => this.getChangedAt(slot) - changedAt);
  tombstoneCount = 0;
  readonly #options: TableOptions;
  readonly #slots = new Rows();
  readonly #compareKey = (slot: number, key: string): number => this.arena.compareKey(this.getFirstRow(slot), key);
  readonly #stripes: Stripes;
  readonly #slotsByKey = new KeyOrder((slot) => this.getKey(slot), this.#compareKey);
  /** The keys whose values are all of the kind (plain or siblings) that their bucket does not serve. */
  readonly #mismatchedSlots = new SortedIndex(this.#compareKey);
  #versionBytes = 0;
  #versionQuotaBytes = 0;
  #versionMemoryBytes = 0;
  /** The last key that was used. One request or record looks its key up several times. */
  #recentKey: string | null = null;
  #recentSlot = NONE;
  #recentState: KeyState | null = null;

  constructor(options: TableOptions) {
    this.arena = new Arena(options.pageBytes);
    this.#options = options;
    this.#stripes = new Stripes(options.hashSeed, (slot, key) => this.#compareKey(slot, key) === 0);
  }

  get size(): number {
    return this.#slotsByKey.size;
  }

  get sizeBytes(): number {
    return this.#versionBytes + this.size * KEY_CHECKPOINT_BYTES;
  }

  get quotaBytes(): number {
    return this.#versionQuotaBytes + this.size * KEY_CHECKPOINT_BYTES;
  }

  /** Counts only current versions, so that deleting keys always makes room, and overwriting them takes none. */
  get memoryBytes(): number {
    return Math.ceil(this.#versionMemoryBytes) + this.size * KEY_MEMORY_BYTES;
  }

  // ── reading by key ────────────────────────────────────────────────────────────────────────────────────────

  has(key: string): boolean {
    return this.#findSlot(key) !== NONE;
  }

  get(key: string): KeyState {
    const slot = this.#findSlot(key);
    if (slot === NONE) return EMPTY_KEY_STATE;
    this.#recentState ??= this.getState(slot);
    return this.#recentState;
  }

  /** Returns the rows of the key's versions. */
  listRows(key: string): number[] {
    return this.listChain(this.#findSlot(key));
  }

  /** Returns the row of the key's newest version without siblings, or NONE. */
  findNewestRow(key: string): number {
    const { arena } = this;
    let row = this.getFirstRow(this.#findSlot(key));
    while (row !== NONE && (arena.hasSiblings(row) || !(arena.getRoles(row) & CURRENT))) row = this.#getNext(row);
    return row;
  }

  /** Cheaper than `get`. */
  getNewestTag(key: string): Tag | null {
    const row = this.findNewestRow(key);
    return row === NONE ? null : this.arena.getTag(row);
  }

  /** Yields the keys from `first` on, in order. The caller stops at the key after `maxKeys`. */
  *keysFrom(first: string, maxKeys: number): Generator<string> {
    for (const slot of this.#slotsByKey.from(first, maxKeys)) yield this.getKey(slot);
  }

  isMismatched(key: string): boolean {
    return this.#mismatchedSlots.find(0, key) !== NONE;
  }

  /** Returns the lowest mismatched key that is at least `first`, or null. */
  findMismatchedKey(first: string): string | null {
    const [slot] = this.#mismatchedSlots.from(0, first, 1);
    return slot === undefined ? null : this.getKey(slot);
  }

  checksums(): [stripe: number, checksum: number][] {
    return this.#stripes.checksums();
  }

  /** Returns the slots of a stripe from `key` on, in the order of their hashes and keys. The empty key comes first. */
  stripeFrom(stripe: number, key: string): number[] {
    const getHash = (slot: number): number => this.#slots.getInt(slot, KEY_HASH);
    const firstHash = hashKey(key);
    return this.#stripes
      .listSlots(stripe)
      .filter((slot) => (getHash(slot) - firstHash || this.#compareKey(slot, key)) >= 0)
      .sort((a, b) => getHash(a) - getHash(b) || this.#compareKey(a, this.getKey(b)));
  }

  // ── reading by slot ───────────────────────────────────────────────────────────────────────────────────────

  getKey(slot: number): string {
    return this.arena.getKey(this.getFirstRow(slot));
  }

  getState(slot: number): KeyState {
    let state = EMPTY_KEY_STATE;
    for (let row = this.getFirstRow(slot); row !== NONE; row = this.#getNext(row))
      state = addToState(state, this.arena.decode(row), this.arena.getRoles(row));
    return state;
  }

  /** Returns the approximate size of a key in a checkpoint. */
  getSizeBytes(slot: number): number {
    return this.listChain(slot).reduce((sum, row) => sum + this.arena.getSizeBytes(row), KEY_CHECKPOINT_BYTES);
  }

  /** Returns the rows of a key's current and visible versions. */
  listChain(slot: number): number[] {
    const rows: number[] = [];
    for (let row = this.getFirstRow(slot); row !== NONE; row = this.#getNext(row)) rows.push(row);
    return rows;
  }

  listCurrentRows(slot: number): number[] {
    return this.listChain(slot).filter((row) => this.arena.getRoles(row) & CURRENT);
  }

  getFirstRow(slot: number): number {
    return slot === NONE ? NONE : this.#slots.getInt(slot, FIRST_ROW);
  }

  /** Returns the slot whose first row this is, or NONE. A scan of the arena meets each key at that row. */
  findSlotStartingAt(row: number): number {
    const slot = this.#getSlotOfRow(row);
    return this.getFirstRow(slot) === row ? slot : NONE;
  }

  /** Returns the position in the feed that the key's last change used up. */
  getChangedAt(slot: number): number {
    return this.#slots.getFloat(slot, CHANGED_AT_FLOAT);
  }

  /** Returns when the sweep has work at the key: 0 for a tombstone, or the deadline of an expiring value. */
  getDueMs(slot: number): number {
    return this.#slots.getFloat(slot, DUE_MS_FLOAT);
  }

  // ── changing ──────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Gives a version each of `roles` that no newer version of its key holds, and takes those from the versions that it
   * replaces. Returns the roles that it got.
   */
  offer(row: number, roles: number): number {
    const { arena } = this;
    let slot = this.#getSlotOfRow(row);
    if (slot === NONE) slot = this.#findSlot(arena.getKey(row));
    // A key exists only while it has a current version. A queued one can outlive the key's tombstone.
    if (slot === NONE && !(roles & CURRENT)) return 0;
    let granted = roles;
    const replacedRows: number[] = [];
    for (let other = this.getFirstRow(slot); other !== NONE; other = this.#getNext(other)) {
      const order = other === row ? 'concurrent' : this.#compareVersions(row, other);
      if (order === 'older') granted &= ~arena.getRoles(other);
      else if (order === 'newer') replacedRows.push(other);
    }
    if (granted !== 0) this.#change(slot, row, granted, replacedRows);
    return granted;
  }

  /** Gives a version these roles, whatever else its key has. The first version of a key must be current. */
  restore(row: number, roles: number): void {
    this.#change(this.#findSlot(this.arena.getKey(row)), row, roles, []);
  }

  /** Passes the roles of a version on to another one of the same key. */
  replace(oldRow: number, row: number): void {
    this.#change(this.#getSlotOfRow(oldRow), row, this.arena.getRoles(oldRow) & TABLE_ROLES, [oldRow]);
  }

  /** Removes the key's versions that `isRemoved` accepts, and the whole key with its last current version. */
  remove(key: string, isRemoved: (row: number) => boolean = () => true): void {
    const slot = this.#findSlot(key);
    if (slot === NONE) return;
    const removesKey = this.listCurrentRows(slot).every(isRemoved);
    const rows = this.listChain(slot).filter((row) => removesKey || isRemoved(row));
    this.#beginChange(slot);
    if (removesKey) this.#unindexKey(slot, key);
    for (const row of rows) this.#revoke(slot, row, TABLE_ROLES);
    if (removesKey) return this.#slots.free(slot);
    this.#summarize(slot);
    this.#endChange(slot, this.arena.skipPosition());
  }

  save(writer: ByteWriter): void {
    this.arena.save(writer);
    this.arena.scan(0, (row) => {
      const slot = this.findSlotStartingAt(row);
      if (slot !== NONE) writer.varint(this.getChangedAt(slot));
      return true;
    });
  }

  /** The table must be empty. */
  load(reader: ByteReader): void {
    const slots = new Set<number>();
    this.arena.load(reader);
    this.arena.scan(0, (row) => {
      if (this.arena.getRoles(row) & CURRENT) this.#versionMemoryBytes += this.arena.getMemoryBytes(row);
      if (this.arena.getRoles(row) & TABLE_ROLES) slots.add(this.#link(this.#findSlot(this.arena.getKey(row)), row));
      return true;
    });
    for (const slot of slots) {
      this.#summarize(slot);
      this.#endChange(slot, reader.varint());
    }
  }

  /** Of two equal versions, the one that is already stored counts as the newer one. */
  #compareVersions(row: number, other: number): 'newer' | 'older' | 'concurrent' {
    const { arena } = this;
    if (arena.hasSiblings(row) !== arena.hasSiblings(other)) return 'concurrent';
    if (!arena.hasSiblings(row))
      return this.#options.compareTags(arena.getTag(row), arena.getTag(other)) > 0 ? 'newer' : 'older';
    const version = arena.decode(row);
    const otherVersion = arena.decode(other);
    if (isSubsumedBy(version, otherVersion)) return 'older';
    return isSubsumedBy(otherVersion, version) ? 'newer' : 'concurrent';
  }

  /** Moves roles from some rows of a key to `row`. The slot is NONE for a new key. */
  #change(knownSlot: number, row: number, roles: number, replacedRows: readonly number[]): void {
    let slot = knownSlot;
    if (slot !== NONE) this.#beginChange(slot);
    if (this.#getSlotOfRow(row) === NONE) {
      // Pulls skip a version that is only queued. So it enters the table at the end, where every pull has yet to look.
      this.arena.moveToEnd(row);
      slot = this.#link(slot, row);
    }
    if (roles & CURRENT & ~this.arena.getRoles(row)) this.#versionMemoryBytes += this.arena.getMemoryBytes(row);
    this.arena.grant(row, roles);
    for (const other of replacedRows) this.#revoke(slot, other, roles);
    if (roles & CURRENT) this.#summarize(slot);
    this.#endChange(slot, this.arena.skipPosition());
  }

  #beginChange(slot: number): void {
    this.#options.beforeChange(slot);
    this.#recentState = null;
    const dueMs = this.getDueMs(slot);
    if (dueMs === TOMBSTONE_DUE_MS) this.tombstoneCount--;
    if (dueMs !== NEVER_DUE_MS) this.due.delete(dueMs, this.getChangedAt(slot));
  }

  #endChange(slot: number, changedAt: number): void {
    this.#slots.setFloat(slot, CHANGED_AT_FLOAT, changedAt);
    const dueMs = this.getDueMs(slot);
    if (dueMs === TOMBSTONE_DUE_MS) this.tombstoneCount++;
    if (dueMs !== NEVER_DUE_MS) this.due.add(dueMs, changedAt, slot);
  }

  /** Derives a key's checksum, due time and mismatch from its current versions. */
  #summarize(slot: number): void {
    const keyHash = this.#slots.getInt(slot, KEY_HASH);
    let checksum = 0;
    let newest: Version | null = null;
    let { siblings } = EMPTY_KEY_STATE;
    for (let row = this.getFirstRow(slot); row !== NONE; row = this.#getNext(row)) {
      if (!(this.arena.getRoles(row) & CURRENT)) continue;
      const version = this.arena.decode(row);
      checksum ^= hashTag(keyHash, version.tag);
      if (version.siblings === null) newest = version;
      else siblings = [...siblings, version];
    }
    this.#setChecksum(slot, checksum);
    this.#slots.setFloat(slot, DUE_MS_FLOAT, computeDueMs(newest, siblings));
    const { key } = newest ?? (siblings[0] as Version);
    const isMismatched = this.#options.keepsSiblings(key)
      ? siblings.length === 0 && newest !== null && hasValue(newest)
      : newest === null && siblings.some(hasValue);
    this.#mismatchedSlots.delete(0, key);
    if (isMismatched) this.#mismatchedSlots.add(0, key, slot);
  }

  #setChecksum(slot: number, checksum: number): void {
    this.#stripes.toggle(this.#slots.getInt(slot, KEY_HASH), this.#slots.getInt(slot, CHECKSUM) ^ checksum);
    this.#slots.setInt(slot, CHECKSUM, checksum);
  }

  /** Adds a row to the end of its key's chain. Returns the slot, which is created if it is NONE. */
  #link(knownSlot: number, row: number): number {
    const slot = knownSlot === NONE ? this.#addSlot(row) : knownSlot;
    if (knownSlot !== NONE) this.arena.rows.setInt(this.#findPrevious(slot, NONE), NEXT, row);
    this.arena.rows.setInt(row, SLOT, slot);
    this.arena.rows.setInt(row, NEXT, NONE);
    this.#account(row, 1);
    return slot;
  }

  /** A row leaves the chain with its last role in the table. If it is queued, it stays in the arena. */
  #revoke(slot: number, row: number, roles: number): void {
    if (!(this.arena.getRoles(row) & TABLE_ROLES & ~roles)) {
      if (this.getFirstRow(slot) === row) this.#slots.setInt(slot, FIRST_ROW, this.#getNext(row));
      else this.arena.rows.setInt(this.#findPrevious(slot, row), NEXT, this.#getNext(row));
      this.#account(row, -1);
    }
    if (roles & CURRENT & this.arena.getRoles(row)) this.#versionMemoryBytes -= this.arena.getMemoryBytes(row);
    this.arena.revoke(row, roles);
  }

  #account(row: number, sign: 1 | -1): void {
    this.#versionBytes += sign * this.arena.getSizeBytes(row);
    this.#versionQuotaBytes += sign * this.arena.getQuotaBytes(row);
  }

  #addSlot(firstRow: number): number {
    const key = this.arena.getKey(firstRow);
    const keyHash = hashKey(key);
    const slot = this.#slots.allocate();
    this.#slots.setInt(slot, KEY_HASH, keyHash);
    this.#slots.setInt(slot, FIRST_ROW, firstRow);
    this.#slots.setInt(slot, CHECKSUM, 0);
    this.#stripes.add(keyHash, key, slot);
    this.#slotsByKey.add(key, slot);
    this.#remember(key, slot);
    return slot;
  }

  /** The indexes read a key from its first row, so it must still have one. */
  #unindexKey(slot: number, key: string): void {
    this.#setChecksum(slot, 0);
    this.#stripes.delete(this.#slots.getInt(slot, KEY_HASH), key, slot);
    this.#slotsByKey.delete(key);
    this.#mismatchedSlots.delete(0, key);
    this.#remember(key, NONE);
  }

  #findSlot(key: string): number {
    if (this.size === 0) return NONE;
    if (key !== this.#recentKey) this.#remember(key, this.#stripes.find(key));
    return this.#recentSlot;
  }

  #remember(key: string, slot: number): void {
    this.#recentKey = key;
    this.#recentSlot = slot;
    this.#recentState = null;
  }

  #getSlotOfRow(row: number): number {
    return this.arena.getRoles(row) & TABLE_ROLES ? this.arena.rows.getInt(row, SLOT) : NONE;
  }

  #getNext(row: number): number {
    return this.arena.rows.getInt(row, NEXT);
  }

  /** Returns the row that precedes `row` in the chain. The last one precedes NONE. */
  #findPrevious(slot: number, row: number): number {
    let previous = this.getFirstRow(slot);
    while (this.#getNext(previous) !== row) previous = this.#getNext(previous);
    return previous;
  }
}

/** Returns a key's state with one more version in these roles. */
export function addToState(state: KeyState, version: Version, roles: number): KeyState {
  let { newest, visible, siblings, visibleSiblings } = state;
  if (version.siblings === null) {
    if (roles & CURRENT) newest = version;
    if (roles & VISIBLE) visible = version;
  } else {
    if (roles & CURRENT) siblings = [...siblings, version];
    if (roles & VISIBLE) visibleSiblings = [...visibleSiblings, version];
  }
  return { newest, visible, siblings, visibleSiblings };
}

function computeDueMs(newest: Version | null, siblings: readonly Version[]): number {
  if (newest?.value === null || !siblings.every(hasValue)) return TOMBSTONE_DUE_MS;
  return Math.min(newest?.expiresAtMs ?? NEVER_DUE_MS, siblingsDeadlineMs(siblings));
}
