/**
 * Encodes the difference between two versions of a page as byte ranges:
 *
 *   (length, gap since the previous range, bytes)*  0
 */
import type { ByteReader, ByteWriter } from '@polder/core/internal';

const WORD_BYTES = 4;

/** Writes the patch that turns `before` into `after`. Both pages must be 4-byte aligned. */
export function writePatch(writer: ByteWriter, before: Uint8Array, after: Uint8Array): void {
  const wordCount = after.length / WORD_BYTES;
  const oldWords = new Int32Array(before.buffer, before.byteOffset, wordCount);
  const newWords = new Int32Array(after.buffer, after.byteOffset, wordCount);
  let previousEnd = 0;
  for (let index = 0; index < wordCount; index++) {
    if (oldWords[index] === newWords[index]) continue;
    const start = index * WORD_BYTES;
    while (index < wordCount && oldWords[index] !== newWords[index]) index++;
    const end = index * WORD_BYTES;
    writer.varint(end - start);
    writer.varint(start - previousEnd);
    writer.raw(after.subarray(start, end));
    previousEnd = end;
  }
  writer.varint(0);
}

/** Applies a patch to `page` in place. */
export function applyPatch(reader: ByteReader, page: Uint8Array): void {
  let offset = 0;
  for (let length = reader.varint(); length > 0; length = reader.varint()) {
    offset += reader.varint();
    page.set(reader.raw(length), offset);
    offset += length;
  }
}
