/**
 * A tree's digest is the sum of `mix(fingerprint)` over its entries, modulo 2^32. A fingerprint is a CRC of one
 * entry (see entry-format.ts). The sum does not depend on order, so a transaction can update it without reading other
 * entries. Unlike per-entry checksums, the digest reveals missing and stale entries.
 */
import { type ByteReader, type ByteWriter, compareBytes, EMPTY_BYTES } from '../../base/bytes.ts';
import { successor } from '../bounds.ts';

/** What a transaction does to one key. */
export interface EntryChange {
  readonly key: Uint8Array;
  /** 1 if the key is added, -1 if it is deleted, otherwise 0. */
  readonly keyCountDelta: number;
  /** The entry's fingerprint before and after the change; null if the entry does not exist or has no checksum. */
  readonly before: number | null;
  readonly after: number | null;
}

/** Returns the digest after an entry's fingerprint has changed. */
export function updateDigest(digest: number, oldFingerprint: number | null, newFingerprint: number | null): number {
  return (digest - mix(oldFingerprint) + mix(newFingerprint)) | 0;
}

/** Scrambles a fingerprint. CRCs are linear, so similar changes to two entries could otherwise cancel out. */
function mix(fingerprint: number | null): number {
  if (fingerprint === null) return 0;
  const firstRound = Math.imul(fingerprint ^ (fingerprint >>> 16), 0x85ebca6b);
  const secondRound = Math.imul(firstRound ^ (firstRound >>> 13), 0xc2b2ae35);
  return secondRound ^ (secondRound >>> 16);
}

/** A running count and digest of a tree's entries up to a cursor. */
export class Tally {
  /** The number of keys counted so far. */
  keys = 0;
  digest = 0;
  /** The cursor: the last key that was counted, or empty. */
  #lastKey: Uint8Array = EMPTY_BYTES;

  /** Where to continue reading. */
  get nextKey(): Uint8Array {
    return this.#lastKey.length === 0 ? EMPTY_BYTES : successor(this.#lastKey);
  }

  isBehindCursor(key: Uint8Array): boolean {
    return compareBytes(key, this.#lastKey) <= 0;
  }

  add(key: Uint8Array, fingerprint: number | null): void {
    this.#lastKey = key;
    this.keys++;
    this.digest = updateDigest(this.digest, null, fingerprint);
  }

  /** Accounts for a change to a key that the cursor has already passed. */
  apply({ keyCountDelta, before, after }: EntryChange): void {
    this.keys += keyCountDelta;
    this.digest = updateDigest(this.digest, before, after);
  }

  clone(): Tally {
    const copy = new Tally();
    copy.keys = this.keys;
    copy.digest = this.digest;
    copy.#lastKey = this.#lastKey;
    return copy;
  }

  static save(writer: ByteWriter, tally: Tally | null): void {
    writer.bool(tally !== null);
    if (tally === null) return;
    writer.u32(tally.keys >>> 0);
    writer.u32(tally.digest >>> 0);
    writer.bytes(tally.#lastKey);
  }

  static load(reader: ByteReader): Tally | null {
    if (!reader.bool()) return null;
    const tally = new Tally();
    tally.keys = reader.u32() | 0;
    tally.digest = reader.u32() | 0;
    tally.#lastKey = reader.bytes();
    return tally;
  }
}
