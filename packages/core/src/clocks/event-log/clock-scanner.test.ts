import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ClockScanner } from './clock-scanner.ts';
import { EventTable } from './event-table.ts';

/** Returns the counts that the scanner reads, or null if it falls back to JSON.parse. */
function scan(...clocks: string[]): Record<string, number> | null {
  const table = new EventTable();
  const scanner = new ClockScanner(table);
  let lastCounts: Record<string, number> | null = null;
  for (const json of clocks) {
    const event = table.append(table.slotOf('p'), null, null, '', 0);
    const wasScanned = scanner.scan(event, json);
    lastCounts = wasScanned ? (table.clockOf(event).toJSON() as Record<string, number>) : null;
    if (!wasScanned) expect(table.clockOf(event).size).toBe(0);
  }
  return lastCounts;
}

const id = fc.oneof(
  fc.constantFrom('a', 'ab', '__proto__', '10', 'x y', 'é', 'p'),
  fc.string({ minLength: 1, maxLength: 4 }),
);
const clock = fc.dictionary(id, fc.nat(300), { maxKeys: 5, noNullPrototype: false });

test('matches JSON.parse, regardless of whitespace and of previously scanned clocks (SC1)', async () => {
  await fc.assert(
    fc.property(fc.array(clock, { minLength: 1, maxLength: 4 }), fc.boolean(), (clocks, hasSpaces) => {
      const jsonClocks = clocks.map((each) =>
        hasSpaces ? JSON.stringify(each).replaceAll('":', '" : ') : JSON.stringify(each),
      );
      const counts = scan(...jsonClocks);
      if (counts === null) {
        expect(jsonClocks.at(-1)).toMatch(/\\|[\u007f-\u009f]|""/);
        return;
      }
      const parsed = Object.entries(JSON.parse(jsonClocks.at(-1) as string) as Record<string, number>);
      expect(new Map(Object.entries(counts))).toEqual(new Map(parsed.filter(([, count]) => count !== 0)));
    }),
    { numRuns: 500 },
  );
});

test('never accepts input that JSON.parse would reject or read differently (SC2)', async () => {
  const validJson = '{"ab": 12, "c":3}';
  expect(scan(validJson)).toEqual(Object.assign(Object.create(null), { ab: 12, c: 3 }));
  await fc.assert(
    fc.property(
      fc.nat(validJson.length),
      fc.constantFrom('', '"', '0', '-', '.', ',', '{', '}', ':', '\\', ' ', 'e', '\n'),
      fc.boolean(),
      (offset, character, shouldOverwrite) => {
        const mutatedJson =
          validJson.slice(0, offset) + character + validJson.slice(shouldOverwrite ? offset + 1 : offset);
        const counts = scan(validJson, mutatedJson);
        if (counts === null) return;
        const parsed = JSON.parse(mutatedJson) as Record<string, number>;
        expect(new Map(Object.entries(counts))).toEqual(
          new Map(Object.entries(parsed).filter(([, count]) => count !== 0)),
        );
      },
    ),
    { numRuns: 2000 },
  );
});

test('if an id occurs twice, the last count is used, as with JSON.parse (SC3)', () => {
  expect(scan('{"a":1,"a":2}')?.['a']).toBe(2);
  expect(scan('{"a":1,"a":0}')?.['a']).toBeUndefined();
});

test('falls back to the full parser for a count that exceeds 32 bits (SC4)', () => {
  expect(scan('{"a":4294967295}')?.['a']).toBe(4294967295);
  expect(scan('{"a":4294967296}')).toBeNull();
  expect(scan('{"a":99999999999}')).toBeNull();
});
