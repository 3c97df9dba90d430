import { expect, it } from 'vitest';
import { createSeededRandom } from '../../test/verification/simulation/world/disk.ts';
import { compareCodeUnits } from './code-unit-order.ts';
import { KeyOrder } from './key-order.ts';

const ALPHABET = ['a', 'b', '\0', 'þ', 'ÿ', 'Ā', '\uffee', '😀'];

function setUp(keys: readonly string[]) {
  const reads = { count: 0 };
  const getKey = (slot: number) => (reads.count++, keys[slot] as string);
  return { reads, order: new KeyOrder(getKey, (slot, key) => compareCodeUnits(getKey(slot), key)) };
}

it.each([1, 2, 3])('keys stay in the order of their code units while ranges split and merge (seed %i)', (seed) => {
  const below = createSeededRandom(seed, 1);
  const draw = () =>
    ['', 'session/', 'session/user/'][below(3)] + Array.from({ length: below(12) }, () => ALPHABET[below(8)]).join('');
  const keys = [...new Set(Array.from({ length: 8_000 }, draw))];
  const { order } = setUp(keys);
  const present = new Set<number>();
  for (const percent of [100, 50, 3, 80, 0]) {
    for (const [slot, key] of keys.entries()) {
      const isWanted = below(100) < percent;
      if (isWanted && !present.has(slot)) order.add(key, slot);
      if (!isWanted && present.delete(slot)) order.delete(key);
      if (isWanted) present.add(slot);
    }
    const sorted = [...present].map((slot) => keys[slot] as string).sort();
    for (const first of ['', draw(), draw(), draw()])
      expect([...order.from(first, order.size)].map((slot) => keys[slot])).toEqual(
        sorted.filter((key) => key >= first),
      );
  }
});

it('adding random keys of another script reads only a few other keys each', () => {
  const below = createSeededRandom(1, 1);
  const draw = () => `user/${String.fromCharCode(...Array.from({ length: 12 }, () => 0x430 + below(32)))}`;
  const keys = Array.from({ length: 50_000 }, draw);
  const { order, reads } = setUp(keys);
  for (const [slot, key] of keys.entries()) order.add(key, slot);
  expect(reads.count / keys.length).toBeLessThan(5);
});

it('ranges split without reading their keys while the ranks tell those apart', () => {
  const keys = Array.from({ length: 50_000 }, (_key, i) => `${100_000 + ((i * 7_919) % 50_000)}/profile`);
  const { order, reads } = setUp(keys);
  for (const [slot, key] of keys.entries()) order.add(key, slot);
  expect(reads.count).toBeLessThan(200);
});

it.each([
  ['random', (i: number) => (i * 7_919) % 50_000],
  ['ascending', (i: number) => i],
  ['descending', (i: number) => (i < 1_024 ? i : 99_999 - i)],
])('adding keys with a long common prefix in %s order reads only a few other keys each', (_, getNumber) => {
  const keys = Array.from({ length: 50_000 }, (_key, i) => `tenant/eu/session/${100_000 + getNumber(i)}`);
  const { order, reads } = setUp(keys);
  for (const [slot, key] of keys.entries()) order.add(key, slot);
  expect(reads.count / keys.length).toBeLessThan(5);
});
