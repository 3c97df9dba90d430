import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { compareBytes, utf8 } from '../../base/bytes.ts';
import { isWithin, type KeyRange } from '../bounds.ts';
import { type WatchedRange, WatchedRanges } from './watched-ranges.ts';

const keys = fc.uint8Array({ maxLength: 3, max: 3 });
const ranges: fc.Arbitrary<KeyRange> = fc
  .record({ from: keys, to: fc.option(keys) })
  .filter(({ from, to }) => to === null || compareBytes(from, to) < 0);

it('the interval tree finds the same ranges as a linear scan (W9)', async () => {
  const steps = fc.array(fc.oneof(ranges, fc.nat(50)), { maxLength: 150, size: 'max' });
  await fc.assert(
    fc.property(steps, fc.array(keys), (stepList, probeKeys) => {
      const tree = new WatchedRanges();
      const registeredRanges: WatchedRange[] = [];
      for (const step of stepList) {
        if (typeof step !== 'number') registeredRanges.push(tree.register(step));
        else for (const removed of registeredRanges.splice(step, 1)) tree.unregister(removed);
      }
      for (const key of probeKeys) {
        const expected = new Set(registeredRanges.filter((range) => isWithin(range.keys, key)));
        const found = tree.findContaining(key);
        expect([found.length, new Set(found)]).toEqual([expected.size, expected]);
      }
    }),
  );
});

it('a lookup visits only a few ranges, whatever the insertion order (W9)', () => {
  const count = 20_000;
  let visits = 0;
  const range = (i: number): KeyRange => {
    const name = `${i}`.padStart(6, '0');
    const [from, to] = [utf8(`${name}/`), utf8(`${name}0`)];
    return {
      get from() {
        visits++;
        return from;
      },
      to,
    };
  };
  const ascending = Array.from({ length: count }, (_, i) => i);
  const orders = [
    ascending,
    ascending.toReversed(),
    ascending.toSorted((a, b) => ((a * 7_919) % count) - ((b * 7_919) % count)),
  ];
  for (const order of orders) {
    const tree = new WatchedRanges();
    for (const i of order) tree.register(range(i));
    visits = 0;
    for (let i = 0; i < count; i += 100)
      expect(tree.findContaining(utf8(`${i}`.padStart(6, '0').concat('/x'))).length).toBe(1);
    expect(visits / (count / 100)).toBeLessThan(60);
  }
});
