/**
 * Holds each version once, encoded, outside the heap, in the order of arrival. That order is the change feed. A version
 * is named by its row, and lives while it has a role or is pinned. No view of a page leaves this file.
 */
import { ByteReader, ByteWriter, EMPTY_BYTES } from '../base/bytes.ts';
import { compareUtf8 } from './code-unit-order.ts';
import { Pages } from './pages.ts';
import { NONE, Rows } from './rows.ts';
import { type Dot, TAG, type Tag, VERSION, type Version } from './version.ts';

/** The version is its key's newest one, or one of its siblings. */
export const CURRENT = 1;
/** Causal reads see the version. */
export const VISIBLE = 2;
/** The version is in the delivery queue. */
export const QUEUED = 4;
const ROLES = CURRENT | VISIBLE | QUEUED;
const HAS_SIBLINGS = 8;
const IS_LARGE = 16;
/** The higher bits of the flags count the UTF-8 bytes of the key beyond its length, and then the pins. */
const KEY_EXCESS_SHIFT = 5;
const KEY_EXCESS_MASK = 2 ** 14 - 1;
const ONE_PIN = 2 ** 19;

// The columns of a row. The first two belong to `Pages`.
const FLAGS = 2;
const ORIGIN = 3;
/** These two columns belong to the table: the slot of the version's key, and the key's next version. */
export const SLOT = 4;
export const NEXT = 5;
const SEQUENCE_FLOAT = 3;

export const DEFAULT_ARENA_PAGE_BYTES = 64 * 1_024;
/** A larger version has a buffer of its own, and an empty record in a page. */
const MAX_INLINE_BYTES = 4 * 1_024;
/** Pages are about two thirds full when keys are overwritten at random. */
const PAGE_OVERHEAD_FACTOR = 1.5;
/** Earlier releases did not count a key's excess. With a higher factor, some of their stores would no longer fit. */
const KEY_EXCESS_FACTOR = 0.25;

const writer = new ByteWriter(2 * MAX_INLINE_BYTES);

/** Decoded values are views of a slab, because allocating each one takes ten times as long. A kept value keeps its slab. */
let slab = EMPTY_BYTES;
let slabOffset = 0;

export class Arena {
  readonly rows = new Rows();
  readonly #pages: Pages;
  readonly #maxInlineBytes: number;
  readonly #largeVersions = new Map<number, Uint8Array>();
  readonly #origins: string[] = [];
  readonly #originNumbers = new Map<string, number>();
  /** The last version that was added or decoded. One record or request looks at its version several times. */
  #recentRow = NONE;
  #recentVersion: Version | null = null;

  constructor(pageBytes: number) {
    this.#pages = new Pages(this.rows, pageBytes);
    this.#maxInlineBytes = Math.min(MAX_INLINE_BYTES, pageBytes / 4);
  }

  /** The next position. */
  get end(): number {
    return this.#pages.end;
  }

  get pageCount(): number {
    return this.#pages.count;
  }

  /** Returns a position that no version will have. */
  skipPosition(): number {
    return this.#pages.end++;
  }

  /** Adds a version at the end. The caller must give it a role, or call `freeIfUnused`. */
  append(version: Version): number {
    writer.rewind();
    VERSION.encode(writer, version);
    const bytes = writer.take();
    const isLarge = bytes.length > this.#maxInlineBytes;
    const keyExcess = readKeyLength(bytes, 0) - version.key.length;
    const row = this.rows.allocate();
    if (isLarge) this.#largeVersions.set(row, bytes.slice());
    this.#pages.append(row, isLarge ? EMPTY_BYTES : bytes);
    const kind = (version.siblings === null ? 0 : HAS_SIBLINGS) | (isLarge ? IS_LARGE : 0);
    this.rows.setInt(row, FLAGS, kind | (keyExcess << KEY_EXCESS_SHIFT));
    this.rows.setInt(row, ORIGIN, this.#numberOrigin(version.dot?.origin ?? ''));
    this.rows.setFloat(row, SEQUENCE_FLOAT, version.dot?.sequence ?? 0);
    this.#recentRow = row;
    this.#recentVersion = version;
    return row;
  }

  moveToEnd(row: number): void {
    if (this.getPosition(row) === this.end - 1) return;
    const bytes = copyToSlab(this.#pages.getView(row));
    this.#pages.remove(row);
    this.#pages.append(row, bytes);
  }

  /** Visits the versions that have a role from a position on, like `Pages.scan`. */
  scan(from: number, visit: (row: number, position: number) => boolean): number | null {
    return this.#pages.scan(from, (row, position) => this.getRoles(row) === 0 || visit(row, position));
  }

  getRoles(row: number): number {
    return this.rows.getInt(row, FLAGS) & ROLES;
  }

  grant(row: number, roles: number): void {
    this.rows.setInt(row, FLAGS, this.rows.getInt(row, FLAGS) | roles);
  }

  /** A version is freed with its last role. */
  revoke(row: number, roles: number): void {
    this.rows.setInt(row, FLAGS, this.rows.getInt(row, FLAGS) & ~roles);
    this.freeIfUnused(row);
  }

  /** Keeps a version readable by its row until `unpin`, whatever happens to its roles. */
  pin(row: number): void {
    this.rows.setInt(row, FLAGS, this.rows.getInt(row, FLAGS) + ONE_PIN);
  }

  unpin(row: number): void {
    this.rows.setInt(row, FLAGS, this.rows.getInt(row, FLAGS) - ONE_PIN);
    this.freeIfUnused(row);
  }

  freeIfUnused(row: number): void {
    if (this.getRoles(row) !== 0 || this.rows.getInt(row, FLAGS) >= ONE_PIN) return;
    if (this.#isLarge(row)) this.#largeVersions.delete(row);
    this.#pages.remove(row);
    this.rows.free(row);
  }

  decode(row: number): Version {
    if (row !== this.#recentRow) {
      const bytes = this.#isLarge(row) ? this.#getBytes(row) : copyToSlab(this.#getBytes(row));
      this.#recentVersion = VERSION.decode(new ByteReader(bytes, 'shared'));
      this.#recentRow = row;
    }
    return this.#recentVersion as Version;
  }

  /** A version's encoding begins with its key. */
  getKey(row: number): string {
    return row === this.#recentRow ? this.decode(row).key : new ByteReader(this.#getBytes(row), 'shared').string();
  }

  /** The tag follows the key. */
  getTag(row: number): Tag {
    if (row === this.#recentRow) return this.decode(row).tag;
    const reader = new ByteReader(this.#getBytes(row), 'shared');
    reader.bytes();
    return TAG.decode(reader);
  }

  /** Orders the version's key and `key` by code units, which is not the order of their UTF-8. It allocates nothing. */
  compareKey(row: number, key: string): number {
    const isLarge = this.#isLarge(row);
    const bytes = isLarge ? this.#getBytes(row) : this.#pages.getPageBytes(row);
    const start = isLarge ? 0 : this.#pages.getStart(row);
    const length = readKeyLength(bytes, start);
    const textStart = start + (length < 0x80 ? 1 : 2);
    return compareUtf8(bytes, textStart, textStart + length, key);
  }

  getPosition(row: number): number {
    return this.#pages.getPosition(row);
  }

  getOrigin(row: number): string {
    return this.#origins[this.rows.getInt(row, ORIGIN)] as string;
  }

  getSequence(row: number): number {
    return this.rows.getFloat(row, SEQUENCE_FLOAT);
  }

  getDot(row: number): Dot {
    return { origin: this.getOrigin(row), sequence: this.getSequence(row) };
  }

  hasSiblings(row: number): boolean {
    return (this.rows.getInt(row, FLAGS) & HAS_SIBLINGS) !== 0;
  }

  /** Returns the size of the version's encoding. */
  getSizeBytes(row: number): number {
    return this.#isLarge(row) ? this.#getBytes(row).length : this.#pages.getLength(row);
  }

  /** Returns the size that counts towards the quota, in which a key has one byte for each code unit. */
  getQuotaBytes(row: number): number {
    return this.getSizeBytes(row) - this.#getKeyExcess(row);
  }

  /** Returns the size that counts towards the memory limit, with the version's share of the room that is left in pages. */
  getMemoryBytes(row: number): number {
    const pageBytes = this.getQuotaBytes(row) * (this.#isLarge(row) ? 1 : PAGE_OVERHEAD_FACTOR);
    return pageBytes + this.#getKeyExcess(row) * KEY_EXCESS_FACTOR;
  }

  save(output: ByteWriter): void {
    this.scan(0, (row, position) => {
      output.varint(position);
      output.u8(this.getRoles(row));
      output.raw(this.#getBytes(row));
      return true;
    });
    output.varint(this.end);
    output.u8(0);
  }

  /** The arena must be empty. */
  load(reader: ByteReader): void {
    for (;;) {
      this.#pages.end = reader.varint();
      const roles = reader.u8();
      if (roles === 0) return;
      this.grant(this.append(VERSION.decode(reader)), roles);
    }
  }

  #isLarge(row: number): boolean {
    return (this.rows.getInt(row, FLAGS) & IS_LARGE) !== 0;
  }

  #getKeyExcess(row: number): number {
    return (this.rows.getInt(row, FLAGS) >> KEY_EXCESS_SHIFT) & KEY_EXCESS_MASK;
  }

  #getBytes(row: number): Uint8Array {
    return this.#isLarge(row) ? (this.#largeVersions.get(row) as Uint8Array) : this.#pages.getView(row);
  }

  #numberOrigin(origin: string): number {
    const known = this.#originNumbers.get(origin);
    if (known !== undefined) return known;
    this.#originNumbers.set(origin, this.#origins.length);
    return this.#origins.push(origin) - 1;
  }
}

/** The length of the longest key is a varint of two bytes. */
function readKeyLength(bytes: Uint8Array, offset: number): number {
  const first = bytes[offset] as number;
  return first < 0x80 ? first : (first & 0x7f) + ((bytes[offset + 1] as number) << 7);
}

function copyToSlab(bytes: Uint8Array): Uint8Array {
  if (slabOffset + bytes.length > slab.length) {
    slab = new Uint8Array(2 * MAX_INLINE_BYTES);
    slabOffset = 0;
  }
  slab.set(bytes, slabOffset);
  slabOffset += bytes.length;
  return slab.subarray(slabOffset - bytes.length, slabOffset);
}

/** Returns a value that a client may keep and change, without the memory that it shares with others. */
export function detach(value: Uint8Array): Uint8Array {
  return value.length < value.buffer.byteLength ? new Uint8Array(value) : value;
}
