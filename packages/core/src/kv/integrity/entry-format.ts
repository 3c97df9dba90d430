/** Each value is followed by a CRC-32 of its tree index, key and value, so a misplaced entry fails verification. */
import { ByteWriter, compareBytes } from '../../base/bytes.ts';
import { crc32 } from '../../base/crc32c.ts';
import type { Engine } from '../engine.ts';
import type { IntegrityRules } from './rules.ts';
import type { Watermark } from './store-record.ts';

const CHECKSUM_BYTES = 4;
/** Minimum value size at which the native CRC is worth its call overhead. */
const MIN_NATIVE_CRC_BYTES = 256;

/** Returns the checksum at the end of an entry, as a signed integer. */
export function storedChecksum(entryBytes: Uint8Array): number {
  const offset = entryBytes.length - CHECKSUM_BYTES;
  const low = (entryBytes[offset] as number) | ((entryBytes[offset + 1] as number) << 8);
  return low | ((entryBytes[offset + 2] as number) << 16) | ((entryBytes[offset + 3] as number) << 24);
}

/**
 * Returns an entry's contribution to its tree's digest, or null if the entry has no checksum. In a mutable tree (one
 * whose values can be overwritten), the fingerprint covers key and value. In other trees it covers only the key, so
 * that a key can be deleted without reading its value.
 */
export function computeFingerprint(
  format: EntryFormat,
  isMutable: boolean,
  key: Uint8Array,
  entryBytes: Uint8Array,
): number | null {
  if (!format.hasChecksum(key)) return null;
  return isMutable ? storedChecksum(entryBytes) : format.keyChecksum(key) | 0;
}

/** The format of one tree's entries. Only entries before the watermark (a position in the store) have checksums. */
export class EntryFormat {
  readonly #treeIndex: number;
  readonly #watermark: Watermark;
  readonly #engine: Pick<Engine, 'crc32' | 'memory'>;
  /** The integrity checks. Tests replace them to inject bugs. */
  readonly #rules: IntegrityRules;

  constructor(
    treeIndex: number,
    watermark: Watermark,
    engine: Pick<Engine, 'crc32' | 'memory'>,
    rules: IntegrityRules,
  ) {
    this.#treeIndex = treeIndex;
    this.#watermark = watermark;
    this.#engine = engine;
    this.#rules = rules;
  }

  /** Whether any entry of the tree has a checksum. */
  get hasChecksums(): boolean {
    const { tree, key } = this.#watermark;
    return this.#treeIndex < tree || (this.#treeIndex === tree && key.length > 0);
  }

  encode(key: Uint8Array, value: Uint8Array): Uint8Array {
    if (!this.hasChecksum(key)) return value;
    const writer = this.#engine.memory ?? new ByteWriter(value.length + CHECKSUM_BYTES);
    writer.clear();
    writer.raw(value);
    writer.u32(this.#checksum(key, value));
    return writer.take();
  }

  /** Verifies an entry and returns its value, or null if it is damaged. */
  decode(key: Uint8Array, entryBytes: Uint8Array): Uint8Array | null {
    if (!this.hasChecksum(key)) return entryBytes;
    const end = entryBytes.length - CHECKSUM_BYTES;
    if (end < 0) return null;
    const value = entryBytes.subarray(0, end);
    return this.#rules.isIntact(storedChecksum(entryBytes) >>> 0, this.#checksum(key, value)) ? value : null;
  }

  /** Whether the entry with this key has a checksum. */
  hasChecksum(key: Uint8Array): boolean {
    const { tree } = this.#watermark;
    return this.#treeIndex < tree || (this.#treeIndex === tree && compareBytes(key, this.#watermark.key) < 0);
  }

  keyChecksum(key: Uint8Array): number {
    // The length of the key is part of the seed, so the boundary between key and value cannot move unnoticed.
    return crc32(key, 0, key.length, ((this.#treeIndex + 1) << 24) ^ key.length);
  }

  #checksum(key: Uint8Array, value: Uint8Array): number {
    const keyCrc = this.keyChecksum(key);
    const nativeCrc = value.length >= MIN_NATIVE_CRC_BYTES ? this.#engine.crc32 : undefined;
    return nativeCrc === undefined ? crc32(value, 0, value.length, keyCrc) : nativeCrc(value, keyCrc);
  }
}
