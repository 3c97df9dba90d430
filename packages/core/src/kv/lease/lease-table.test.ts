import { expect, test } from 'vitest';
import { utf8 } from '../../base/bytes.ts';
import { randomAt, scaleRandom } from '../../base/random.ts';
import { KeyIntervals } from '../key-intervals.ts';
import { NO_LEASE } from './lease.ts';
import { LeaseTable, leaseStoresInMemory } from './lease-table.ts';

const letter = (n: number): Uint8Array => utf8(String.fromCharCode(97 + n));

test('hasKeysOnlyIn tells whether a set of key intervals contains all keys of a lease (AU7)', () => {
  let randomCount = 0;
  const randomBelow = (bound: number): number => scaleRandom(randomAt(7, 0, 0, randomCount++), bound);
  const outcomeCounts = { true: 0, false: 0 };
  for (let round = 0; round < 300; round++) {
    const table = new LeaseTable(leaseStoresInMemory());
    for (let i = randomBelow(4); i >= 0; i--)
      table.moveKey(letter(randomBelow(12)), NO_LEASE, BigInt(-1 + randomBelow(3)));
    const intervals = new KeyIntervals();
    for (let i = randomBelow(4); i >= 0; i--) {
      const from = randomBelow(12);
      intervals.add(letter(from), randomBelow(4) === 0 ? null : letter(from + randomBelow(6)));
    }
    for (const lease of [-1n, 1n, 2n]) {
      const expected = table.keysOf(lease).every((key) => intervals.has(key));
      expect(table.hasKeysOnlyIn(intervals, lease), `round ${round}`).toBe(expected);
      outcomeCounts[`${expected}`]++;
    }
  }
  expect(Math.min(outcomeCounts.true, outcomeCounts.false)).toBeGreaterThan(50);
});

test('hasKeysOnlyIn scans only a few keys of a large lease', () => {
  const stores = leaseStoresInMemory();
  const table = new LeaseTable(stores);
  for (let i = 0; i < 10_000; i++) table.moveKey(utf8(`a/${i}`), NO_LEASE, 1n);
  let visits = 0;
  const { leased } = stores;
  const scan = leased.scan.bind(leased);
  leased.scan = (from, to, visit) =>
    scan(from, to, (key, value) => {
      visits++;
      return visit(key, value);
    });
  const intervals = new KeyIntervals();
  intervals.add(utf8('a/'), utf8('a0'));
  expect(table.hasKeysOnlyIn(intervals, 1n)).toBe(true);
  expect(visits).toBeLessThan(5);
});
