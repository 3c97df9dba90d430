import { expect, test } from 'vitest';
import { formatZooJson, formatZooTable, type Tally, type Trial, tallyTrials } from './zoo-text.ts';

/** A `general` bug is caught by the random-fault campaign. A `directed` bug needs a scenario of its own. */
const createBug = (id: string, type: 'general' | 'directed' = 'general'): Tally['bug'] => ({
  id,
  pitfalls: ['R2'],
  breaks: `what ${id} breaks`,
  caughtBy: type === 'general' ? { type, seeds: () => null } : { type, why: 'too rare to hit', seeds: () => null },
});

const successfulTrial = (seedsTried: number): Trial => ({
  caught: true,
  seedsTried,
  seed: seedsTried,
  seconds: seedsTried / 10,
  violation: { rule: 'Election Safety', sentence: `two leaders after ${seedsTried}`, atUs: 5 },
});
const missedTrial: Trial = { caught: false, seedsTried: 1_000, seed: 0, seconds: 100, violation: null };

test('reports the median number of seeds, and the violation from the trial with the fewest seeds', () => {
  const tally = tallyTrials(createBug('a'), [successfulTrial(30), successfulTrial(2), successfulTrial(7)], 3);
  expect(tally).toMatchObject({ seedsToDetection: 7, seconds: 0.7, caught: 3 });
  expect(tally.violation?.sentence).toBe('two leaders after 2');
});

test('a trial that missed the bug counts as infinitely many seeds; an infinite median is null', () => {
  expect(tallyTrials(createBug('a'), [successfulTrial(30), missedTrial, successfulTrial(7)], 3).seedsToDetection).toBe(
    30,
  );
  expect(tallyTrials(createBug('a'), [missedTrial, missedTrial, successfulTrial(7)], 3).seedsToDetection).toBeNull();
});

test('the table shows which bugs were caught, and the score', () => {
  const tallies = [
    tallyTrials(createBug('always'), [successfulTrial(4)], 1),
    tallyTrials(createBug('rare', 'directed'), [successfulTrial(1)], 1),
    tallyTrials(createBug('never'), [missedTrial], 1),
    tallyTrials(createBug('not-reached'), [], 1),
  ];
  const table = formatZooTable(tallies);
  expect(table).toMatch(
    /^always +yes +4 +0\.4 +general\n +what always breaks\n +◀ Election Safety: two leaders after 4$/m,
  );
  expect(table).toMatch(/^rare +yes +1 +0\.1 +directed\n +what rare breaks\n +directed: too rare to hit\n +◀ /m);
  expect(table).toMatch(/^never +NO +- +100\.0 +general\n +what never breaks\nnot-reached +not tried +- +- /m);
  expect(table).toContain(
    '2 of 4 caught (50 %); the general campaign caught 1 of the 4 in production code (25 %); 1 incomplete',
  );
});

test('the JSON has the result of each bug', () => {
  const { bugs } = JSON.parse(
    formatZooJson([
      tallyTrials(createBug('a'), [successfulTrial(4)], 1),
      tallyTrials(createBug('b'), [missedTrial], 1),
    ]),
  );
  expect(bugs[0]).toMatchObject({ id: 'a', rule: 'Election Safety', caught: true, seedsToDetection: 4, seconds: 0.4 });
  expect(bugs[0].violation).toBe('two leaders after 4');
  expect(bugs[1]).toMatchObject({ id: 'b', rule: null, caught: false, seedsToDetection: null, violation: null });
});

test('a bug counts as caught only if every trial caught it', () => {
  const tally = tallyTrials(createBug('a'), [successfulTrial(1), missedTrial], 2);
  expect(JSON.parse(formatZooJson([tally])).bugs[0].caught).toBe(false);
  expect(formatZooTable([tally])).toContain('1 of 2');
});

test('omits the score of the random-fault campaign if no injected bug is in production code', () => {
  const bug = { ...createBug('tutorial'), caughtBy: { type: 'seed', seeds: () => null } } as const;
  expect(formatZooTable([tallyTrials(bug, [successfulTrial(1)], 1)])).toMatch(/1 of 1 caught \(100 %\)$/m);
});
