import { expect, it } from 'vitest';
import { createSeededRandom } from '../../test/verification/simulation/world/disk.ts';
import { NONE } from './rows.ts';
import { hashKey, STRIPE_COUNT, Stripes } from './stripes.ts';

it.each([0, 1, 2])('a stripe finds each of its keys while it grows and shrinks (seed %i)', (seed) => {
  const keys: string[] = [];
  for (let i = 0; keys.length < 150; i++) if (hashKey(`k${i}`) % STRIPE_COUNT === 7) keys.push(`k${i}`);
  const below = createSeededRandom(seed, 1);
  const stripes = new Stripes(seed, (slot, key) => keys[slot] === key);
  const present = new Set<number>();
  for (let round = 0; round < 60; round++) {
    const percent = [100, 50, 3, 80, 0][round % 5] as number;
    for (const [slot, key] of keys.entries()) {
      const isWanted = below(100) < percent;
      if (isWanted && !present.has(slot)) stripes.add(hashKey(key), key, slot);
      if (!isWanted && present.delete(slot)) stripes.delete(hashKey(key), key, slot);
      if (isWanted) present.add(slot);
    }
    expect(keys.map((key) => stripes.find(key))).toEqual(keys.map((_, slot) => (present.has(slot) ? slot : NONE)));
    expect(new Set(stripes.listSlots(7))).toEqual(present);
    expect(stripes.checksums()).toEqual(present.size === 0 ? [] : [[7, 0]]);
  }
});
