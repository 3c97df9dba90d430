import { expect, test } from 'vitest';
import { crc32c } from '../base/crc32c.ts';
import { checkPiece } from './snapshot-file.ts';

const BYTES = Uint8Array.from({ length: 10 }, (_, position) => position);
const checksums = [0, 4, 8].map((position) => crc32c(BYTES.subarray(position, position + 4)));
const SNAPSHOT = { index: 1, term: 1, sizeBytes: BYTES.length, chunkBytes: 4, checksums };
const CORRUPT = expect.objectContaining({ code: 'CorruptSnapshot' });

test.each([0, 4, 8])('checkPiece accepts intact bytes at offset %i, and throws if any byte has changed', (offset) => {
  expect(() => checkPiece(SNAPSHOT, offset, BYTES.subarray(offset))).not.toThrow();
  for (let position = offset; position < BYTES.length; position++) {
    expect(() => checkPiece(SNAPSHOT, offset, BYTES.with(position, 0xff).subarray(offset)), `byte ${position}`).toThrow(
      CORRUPT,
    );
  }
});

test('checkPiece reports a truncated file as corrupt', () => {
  expect(() => checkPiece(SNAPSHOT, 4, new Uint8Array(0))).toThrow(CORRUPT);
});
