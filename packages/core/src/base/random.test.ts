import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { randomAt, scaleRandom } from './random.ts';

const u32 = fc.nat(0xffffffff);

test('randomAt() depends only on its arguments, not on earlier calls (D1)', async () => {
  await fc.assert(
    fc.property(
      u32,
      u32,
      u32,
      fc.maxSafeNat(),
      fc.array(u32, { maxLength: 10 }),
      (seed, streamId, key, n, otherSeeds) => {
        const firstValue = randomAt(seed, streamId, key, n);
        for (const other of otherSeeds) randomAt(other, streamId, key, n);
        expect(randomAt(seed, streamId, key, n)).toBe(firstValue);
        expect(Number.isInteger(firstValue) && firstValue >= 0 && firstValue <= 0xffffffff).toBe(true);
      },
    ),
  );
});

test('the random values for a seed are stable across versions (D1)', () => {
  expect([randomAt(0, 0, 0, 0), randomAt(1, 2, 3, 4), randomAt(0xffffffff, 1, 1, 2 ** 40)]).toMatchInlineSnapshot(`
    [
      547014495,
      342406187,
      2437384136,
    ]
  `);
});

test('changing any argument, or the high bits of the counter, flips about half of the output bits (D1)', () => {
  const base = [7, 11, 13, 17] as const;
  const varySeed = (i: number): [number, number, number, number] => [7 + i, 11, 13, 17];
  const variations: [string, (i: number) => readonly [number, number, number, number]][] = [
    ['seed', varySeed],
    ['stream id', (i) => [7, 11 + i, 13, 17]],
    ['key', (i) => [7, 11, 13 + i, 17]],
    ['n', (i) => [7, 11, 13, 17 + i]],
    ['n above 2^32', (i) => [7, 11, 13, 17 + i * 0x100000000]],
  ];
  for (const [name, vary] of variations) {
    let flippedBits = 0;
    for (let i = 1; i <= 1000; i++) {
      for (let x = (randomAt(...base) ^ randomAt(...vary(i))) >>> 0; x !== 0; x >>>= 1) flippedBits += x & 1;
    }
    expect(flippedBits / 1000, name).toBeGreaterThan(15);
    expect(flippedBits / 1000, name).toBeLessThan(17);
  }
});

test('neighbouring streams are independent (D1)', () => {
  let matchCount = 0;
  for (let n = 0; n < 10_000; n++) {
    if (scaleRandom(randomAt(1, 1, 1, n), 2) === scaleRandom(randomAt(1, 1, 2, n), 2)) matchCount++;
  }
  expect(Math.abs(matchCount - 5000)).toBeLessThan(250);
});

test('the values of one stream are uniformly distributed', () => {
  const buckets = new Array<number>(16).fill(0);
  for (let n = 0; n < 16_000; n++) {
    const bucket = scaleRandom(randomAt(42, 1, 0, n), 16);
    buckets[bucket] = (buckets[bucket] ?? 0) + 1;
  }
  for (const size of buckets) expect(Math.abs(size - 1000)).toBeLessThan(150);
});

test('scaleRandom() returns an integer below the bound, and reaches both ends of the range', async () => {
  await fc.assert(
    fc.property(u32, fc.integer({ min: 1, max: 2 ** 21 }), (value, bound) => {
      const result = scaleRandom(value, bound);
      expect(Number.isInteger(result) && result >= 0 && result < bound).toBe(true);
      expect(scaleRandom(0, bound)).toBe(0);
      expect(scaleRandom(0xffffffff, bound)).toBe(bound - 1);
    }),
  );
});
