import { sampleCases } from '@polder/test-support/seeds';
import { describe, expect, it } from 'vitest';
import { BUGS } from '../catalog.ts';
import { detect } from './bug.ts';

/**
 * The first seed to try for each bug. Earlier seeds are known not to expose that bug, so this test skips them. (The
 * statistics in zoo/README.md start from seed 1.) The list is a sample: for each component, one bug that is caught
 * quickly.
 */
const FIRST_SEEDS: ReadonlyMap<string, number> = new Map([
  ['s1-half-commits', 20],
  ['r2-forgets-its-vote', 2],
  ['r3-compares-terms-only', 13],
  ['r4-prevote-counts-as-vote', 84],
  ['r5-takes-conflict-for-agreement', 4],
  ['r6-commits-unverified-entries', 2],
  ['r7-acknowledges-one-too-many', 1],
  ['r8-reads-before-own-commit', 7],
  ['r9-half-confirms-reads', 24],
  ['r20-last-entry-lost-at-start', 2],
  ['r23-unknown-reported-as-failed', 45],
  ['r24-never-syncs', 2],
  ['serves-before-it-has-its-data', 2],
  ['r29-store-never-synced', 3],
  ['r29-index-apart-from-data', 15],
  ['wire-without-checksum', 5],
]);

/** Starting seeds for bugs that need a rare coincidence even in their hand-written schedule. */
const RARE_BUG_FIRST_SEEDS: ReadonlyMap<string, number> = new Map([['r13-paxos-changes-on-a-guess', 140]]);

describe('the zoo of injected bugs', () => {
  it('contains at least 35 bugs, each with its own ID, a description and a source', () => {
    expect(BUGS.length).toBeGreaterThanOrEqual(35);
    expect(new Set(BUGS.map(({ id }) => id)).size).toBe(BUGS.length);
    for (const { id, breaks, source } of BUGS) {
      expect(id).toMatch(/^[a-z0-9-]+$/);
      expect(breaks.length, id).toBeGreaterThan(15);
      expect(source.length, id).toBeGreaterThan(5);
    }
  });

  it.each(BUGS.filter(({ id }) => FIRST_SEEDS.has(id)))(
    '$id is caught by random fault testing (S1, R2, R3, R4, R5, R6, R7, R8, R9, R20, R23, R24, R29)',
    (bug) => {
      expect(detect(bug, { from: FIRST_SEEDS.get(bug.id) ?? 1, seeds: 150 })).toMatchObject({ caught: true });
    },
  );

  it.each(BUGS.filter(({ caughtBy }) => caughtBy.type === 'directed'))(
    '$id is caught by its hand-written schedule (R1, R3, R4, R11, R12, R17, R18, M2, M4, M6, M7, M8, M9, G3)',
    (bug) => {
      expect(detect(bug, { from: RARE_BUG_FIRST_SEEDS.get(bug.id) ?? 1, seeds: 40 })).toMatchObject({ caught: true });
    },
  );

  it.each(
    sampleCases(
      BUGS.filter(({ reproduction }) => reproduction?.type === 'schedule'),
      12,
    ),
  )('replaying $id for its failure report ends in the same violation', (bug) => {
    const { seed, violation } = detect(bug, { from: RARE_BUG_FIRST_SEEDS.get(bug.id) ?? 1, seeds: 40 });
    const reportEvents = bug.reproduction?.type === 'schedule' ? bug.reproduction.describeSeed(seed) : [];
    expect(reportEvents.at(-1)?.event).toEqual({
      type: 'violation',
      rule: violation?.rule,
      sentence: violation?.sentence,
    });
    expect(reportEvents.map(({ event }) => event.type)).toContain('changed');
    const times = reportEvents.map(({ atUs }) => atUs);
    expect(times).toEqual(times.toSorted((a, b) => a - b));
  });

  it('can reproduce every bug', () => {
    expect(BUGS.filter(({ reproduction }) => reproduction === undefined)).toEqual([]);
  });

  it('contains every bug that is named in this file', () => {
    expect([...FIRST_SEEDS.keys()].filter((id) => !BUGS.some((bug) => bug.id === id))).toEqual([]);
  });
});
