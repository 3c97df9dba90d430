import { expect, test } from 'vitest';
import { type Tally, type Trial, tallyTrials, zooJson, zooTable } from './zoo-text.ts';

const bug = (id: string, type: 'general' | 'directed' = 'general'): Tally['bug'] => ({
  id,
  pitfalls: ['R2'],
  breaks: `what ${id} breaks`,
  caughtBy: type === 'general' ? { type, seeds: () => null } : { type, why: 'chance is rare', seeds: () => null },
});

const caughtAfter = (seeds: number): Trial => ({
  caught: true,
  seeds,
  seed: seeds,
  seconds: seeds / 10,
  violation: { rule: 'Election Safety', sentence: `two leaders after ${seeds}`, atUs: 5 },
});
const missed: Trial = { caught: false, seeds: 1_000, seed: 0, seconds: 100, violation: null };

test('reports the median number of seeds, and the violation that was found with the fewest', () => {
  const tally = tallyTrials(bug('a'), [caughtAfter(30), caughtAfter(2), caughtAfter(7)], 3);
  expect(tally).toMatchObject({ seedsToDetection: 7, seconds: 0.7, caught: 3 });
  expect(tally.violation?.sentence).toBe('two leaders after 2');
});

test('a trial that missed the bug counts as infinite, and an infinite median is null', () => {
  expect(tallyTrials(bug('a'), [caughtAfter(30), missed, caughtAfter(7)], 3).seedsToDetection).toBe(30);
  expect(tallyTrials(bug('a'), [missed, missed, caughtAfter(7)], 3).seedsToDetection).toBeNull();
});

test('the table shows which bugs were caught, and the score', () => {
  const tallies = [
    tallyTrials(bug('always'), [caughtAfter(4)], 1),
    tallyTrials(bug('rare', 'directed'), [caughtAfter(1)], 1),
    tallyTrials(bug('never'), [missed], 1),
    tallyTrials(bug('not-reached'), [], 1),
  ];
  const table = zooTable(tallies);
  expect(table).toMatch(
    /^always +yes +4 +0\.4 +general\n +what always breaks\n +◀ Election Safety: two leaders after 4$/m,
  );
  expect(table).toMatch(/^rare +yes +1 +0\.1 +directed\n +what rare breaks\n +directed: chance is rare\n +◀ /m);
  expect(table).toMatch(/^never +NO +- +100\.0 +general\n +what never breaks\nnot-reached +not tried +- +- /m);
  expect(table).toContain(
    '2 of 4 caught (50 %); the general campaign caught 1 of the 4 in production code (25 %); 1 incomplete',
  );
});

test('the JSON has the result of each bug', () => {
  const { bugs } = JSON.parse(
    zooJson([tallyTrials(bug('a'), [caughtAfter(4)], 1), tallyTrials(bug('b'), [missed], 1)]),
  );
  expect(bugs[0]).toMatchObject({ id: 'a', rule: 'Election Safety', caught: true, seedsToDetection: 4, seconds: 0.4 });
  expect(bugs[0].violation).toBe('two leaders after 4');
  expect(bugs[1]).toMatchObject({ id: 'b', rule: null, caught: false, seedsToDetection: null, violation: null });
});

test('a bug that any trial missed does not count as caught', () => {
  const tally = tallyTrials(bug('a'), [caughtAfter(1), missed], 2);
  expect(JSON.parse(zooJson([tally])).bugs[0].caught).toBe(false);
  expect(zooTable([tally])).toContain('1 of 2');
});
