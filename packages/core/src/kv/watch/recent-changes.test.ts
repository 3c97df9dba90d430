import { expect, it } from 'vitest';
import { createSeededRandom } from '../../../test/verification/simulation/world/disk.ts';
import { utf8 } from '../../base/bytes.ts';
import { isWithin, successor } from '../bounds.ts';
import type { Version } from '../version.ts';
import { RecentChanges } from './recent-changes.ts';

const createVersion = (key: string, modRevision: number) =>
  ({ key: utf8(key), modRevision, value: utf8('') }) as Version;
const singleKey = (key: string) => ({ from: utf8(key), to: successor(utf8(key)) });

it.each([1, 2, 3])('a range gets the changes that a full scan finds, in order, across evictions (seed %i)', (seed) => {
  const below = createSeededRandom(seed, 1);
  const recent = new RecentChanges({ changes: 600, sizeBytes: 1e6 }, () => {});
  const drawKey = () => `k${below(300)}`;
  for (let revision = 1; revision < 700; revision++) {
    for (let count = below(4); count >= 0; count--) recent.add(createVersion(drawKey(), revision));
    for (let count = 0; count < 4; count++) {
      const keys = below(2) ? singleKey(drawKey()) : { from: utf8(drawKey()), to: below(9) ? utf8(drawKey()) : null };
      const from = recent.first + below(revision + 1 - recent.first);
      const [found = [], expected = []] = [recent.sinceWithin(from, keys), recent.since(from)].map((versions) =>
        [...versions].filter(({ key }) => isWithin(keys, key)),
      );
      expect(found.length === expected.length && found.every((version, i) => version === expected[i])).toBe(true);
    }
  }
});

it('a thousand watches that resume at once do not each look at every change', () => {
  const recent = new RecentChanges({ changes: 2_000, sizeBytes: 1e6 }, () => {});
  for (let index = 0; index < 1_000; index++) recent.add(createVersion(`k${index}`, index + 1));
  const counts = Array.from({ length: 1_000 }, (_, index) => [...recent.sinceWithin(1, singleKey(`k${index}`))].length);
  expect(counts.reduce((sum, count) => sum + count)).toBeLessThan(20_000);
});
