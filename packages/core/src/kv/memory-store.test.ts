import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { text, utf8 } from '../base/bytes.ts';
import { MemoryStore } from './memory-store.ts';

it('finds and orders keys that share prefixes or are prefixes of each other, across chunks (K14)', async () => {
  const name = fc
    .tuple(fc.constantFrom('q', 'queue/', 'queue/jobs/'), fc.string({ unit: fc.constantFrom('\0', 'u'), maxLength: 9 }))
    .map((parts) => parts.join(''));
  const names = (count: number) => fc.array(name, { minLength: count, maxLength: count });
  await fc.assert(
    fc.property(names(1_500), names(100), (stored, probes) => {
      const store = new MemoryStore<string>();
      for (const each of stored) store.put(utf8(each), each);
      const model = new Set(stored.toSorted());
      for (const probe of probes) {
        const key = utf8(probe);
        expect(store.get(key)).toBe(model.has(probe) ? probe : undefined);
        expect(store.getFloor(key)).toBe([...model].findLast((each) => each <= probe));
        expect(store.count(key, null)).toBe([...model].filter((each) => each >= probe).length);
        expect(store.delete(key)).toBe(model.delete(probe));
      }
      const scanned: string[] = [];
      store.scan(utf8(''), null, (key) => scanned.push(text(key)) > 0);
      expect(scanned).toEqual([...model]);
    }),
    { numRuns: 4, endOnFailure: true },
  );
});
