/**
 * The layout of the storage engine's metadata record, from state machine ("rules") version 4 on:
 *
 * - the state machine's own record (the "state record");
 * - the watermark;
 * - for each tree, the number of keys (varint) and the digest (4 bytes);
 * - a trailer: the state record's length (4 bytes), a CRC-32C of all preceding bytes (4 bytes), and `MAGIC` (8 bytes).
 *
 * The state record comes first and contains the version, so older programs reject it with `UnsupportedRules`. The
 * older format has no checksum. Either the version or the magic is enough to identify the new format, so damage to one
 * of them cannot cause the checksum to be skipped.
 */
import { ByteReader, ByteWriter, EMPTY_BYTES, equalBytes, utf8 } from '../../base/bytes.ts';
import { crc32c } from '../../base/crc32c.ts';

const MAGIC = utf8('PLDR-SUM');
const TRAILER_BYTES = 8 + MAGIC.length;

/** A position in the store, ordered by tree and then by key. Only the entries before it have checksums. */
export interface Watermark {
  /** Index of a tree. It equals the number of trees once all entries have checksums. */
  readonly tree: number;
  readonly key: Uint8Array;
}

export const NO_CHECKSUMS: Watermark = { tree: 0, key: EMPTY_BYTES };

export interface StoreRecord {
  readonly state: Uint8Array;
  readonly watermark: Watermark;
  /** Number of keys in each tree. */
  readonly keyCounts: readonly number[];
  /** Digest of the entries before the watermark in each tree (`tally.ts`). */
  readonly digests: readonly number[];
}

export function encodeRecord({ state, watermark, keyCounts, digests }: StoreRecord): Uint8Array {
  const writer = new ByteWriter(state.length + watermark.key.length + 96);
  writer.raw(state);
  writeWatermark(writer, watermark);
  for (const [tree, keyCount] of keyCounts.entries()) {
    writer.varint(keyCount);
    writer.u32((digests[tree] as number) >>> 0);
  }
  writer.u32(state.length);
  writer.u32(crc32c(writer.finish()));
  writer.raw(MAGIC);
  return writer.finish();
}

export function hasTrailer(record: Uint8Array): boolean {
  return record.length >= TRAILER_BYTES && equalBytes(record.subarray(-MAGIC.length), MAGIC);
}

/** Decodes a record, or returns null if it is damaged. */
export function decodeRecord(record: Uint8Array): StoreRecord | null {
  if (!hasTrailer(record)) return null;
  const end = record.length - TRAILER_BYTES;
  const trailer = new ByteReader(record.subarray(end));
  const stateLength = trailer.u32();
  if (trailer.u32() !== crc32c(record, 0, end + 4)) return null;
  const reader = new ByteReader(record.subarray(stateLength, end));
  const watermark = readWatermark(reader);
  const keyCounts: number[] = [];
  const digests: number[] = [];
  while (reader.remaining > 0) {
    keyCounts.push(reader.varint());
    digests.push(reader.u32() | 0);
  }
  return { state: record.subarray(0, stateLength), watermark, keyCounts, digests };
}

export function writeWatermark(writer: ByteWriter, { tree, key }: Watermark): void {
  writer.varint(tree);
  writer.bytes(key);
}

export function readWatermark(reader: ByteReader): Watermark {
  return { tree: reader.varint(), key: reader.bytes() };
}
