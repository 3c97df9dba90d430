import { expect, test } from 'vitest';
import { decodePastKey, encodePastKey, revisionToGeneration } from './past-key.ts';

test.each([2, 2 ** 31, 2 ** 32 - 1, 2 ** 32, Number.MAX_SAFE_INTEGER])(
  'the key of a past version round-trips with revision %d',
  (main) => {
    const version = { key: Uint8Array.of(1, 0, 255), main, sub: 2 ** 32 - 2 };
    expect(decodePastKey(encodePastKey(revisionToGeneration(main), version.key, main, version.sub))).toEqual(version);
  },
);
