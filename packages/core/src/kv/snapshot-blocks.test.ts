import { expect, test } from 'vitest';
import { BlockReader, encodeBlock } from './snapshot-blocks.ts';

const first = encodeBlock(Uint8Array.of(1, 2, 3), 0);
const second = encodeBlock(Uint8Array.of(4, 5, 6), first.crc);

function read(...blocks: readonly Uint8Array[]): number[] {
  const reader = new BlockReader();
  const contents: number[] = [];
  for (const block of blocks) reader.write(block, (content) => contents.push(...content));
  return contents;
}

test('blocks are read in order, and a missing or duplicate block is rejected', () => {
  expect(read(first.block, second.block)).toEqual([1, 2, 3, 4, 5, 6]);
  expect(() => read(second.block)).toThrow('checksum');
  expect(() => read(first.block, first.block)).toThrow('checksum');
});

test('a block is rejected if any byte of its checksum or content has changed', () => {
  for (let offset = 4; offset < first.block.length; offset++) {
    expect(() => read(first.block.map((byte, i) => (i === offset ? byte ^ 1 : byte))), `byte ${offset}`).toThrow(
      'checksum',
    );
  }
});

test('a block header may declare up to 64 MiB, and a larger size is rejected before any buffering', () => {
  expect(read(Uint8Array.of(0, 0, 0, 4, 0, 0, 0, 0))).toEqual([]);
  expect(() => read(Uint8Array.of(1, 0, 0, 4, 0, 0, 0, 0))).toThrow('impossible size');
});
