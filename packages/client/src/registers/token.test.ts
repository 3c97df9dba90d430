import { VectorClock } from '@polder/core/clocks';
import { compareHybridTimes } from '@polder/core/clocks/internal';
import { encodeToken } from '@polder/core/registers/internal';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { mergeTokens } from './token.ts';

test("merging two tokens gives the members' encoding of everything that either has seen", async () => {
  const counts = fc.dictionary(
    fc.constantFrom('1#7', '10#7', '2#99', 'initial#5'),
    fc.integer({ min: 1, max: 2 ** 40 }),
  );
  const seen = fc.record({
    dots: counts.map((each) => VectorClock.from(Object.entries(each))),
    latest: fc.record({ physicalMs: fc.nat(2 ** 44), logical: fc.nat(65_535) }),
  });
  const encode = (...input: Parameters<typeof encodeToken>) => Buffer.from(encodeToken(...input)).toString('base64url');
  await fc.assert(
    fc.property(seen, seen, fc.nat(2 ** 32 - 1), (a, b, storeId) => {
      const latest = compareHybridTimes(a.latest, b.latest) > 0 ? a.latest : b.latest;
      expect(mergeTokens(encode(1, a), encode(storeId, b))).toBe(
        encode(storeId, { dots: a.dots.merge(b.dots), latest }),
      );
    }),
  );
});
