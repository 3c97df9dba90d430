/**
 * Encodes the difference between two versions of a page as byte ranges:
 *
 *   (length, gap since the previous range, bytes)*  0
 */
import type { ByteReader, ByteWriter } from '@polder/core';

const WORD_BYTES = 4;

/** Writes the patch that turns `before` into `after`. Both pages must be 4-byte aligned. */
export function writePatch(writer: ByteWriter, before: Uint8Array, after: Uint8Array): void {
  const words = after.length / WORD_BYTES;
  const old = new Int32Array(before.buffer, before.byteOffset, words);
  const next = new Int32Array(after.buffer, after.byteOffset, words);
  let previousEnd = 0;
  for (let at = 0; at < words; at++) {
    if (old[at] === next[at]) continue;
    const start = at * WORD_BYTES;
    while (at < words && old[at] !== next[at]) at++;
    const end = at * WORD_BYTES;
    writer.varint(end - start);
    writer.varint(start - previousEnd);
    writer.raw(after.subarray(start, end));
    previousEnd = end;
  }
  writer.varint(0);
}

/** Applies a patch to `page` in place. */
export function applyPatch(reader: ByteReader, page: Uint8Array): void {
  let at = 0;
  for (let length = reader.varint(); length > 0; length = reader.varint()) {
    at += reader.varint();
    page.set(reader.raw(length), at);
    at += length;
  }
}
