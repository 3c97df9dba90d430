import { describe, expect, it } from 'vitest';
import { detect } from '../../zoo/bug.ts';
import { PBFT_BUGS } from './bugs.ts';
import { forgedProof, starvedClient, unawareMember } from './schedules.ts';

/**
 * The bugs that random testing catches quickly, each with the first seed to try. These seeds only keep this test short:
 * the detection figures in zoo/README.md come from searches that start at seed 1.
 */
const FIRST_SEED_BY_BUG: ReadonlyMap<string, number> = new Map([
  ['b4-counts-messages', 2],
  ['b7-executes-repeats', 1],
  ['b9-believes-the-first-reply', 3],
  ['b11-reads-without-order', 3],
]);

describe('injected bugs in PBFT', () => {
  it.each(PBFT_BUGS.filter(({ id }) => FIRST_SEED_BY_BUG.has(id)))(
    'random testing catches $id (B4, B7, B9, B11)',
    (bug) => {
      expect(detect(bug, { from: FIRST_SEED_BY_BUG.get(bug.id) ?? 1, seeds: 5 })).toMatchObject({ caught: true });
    },
  );

  // The tests in ../../zoo check the converse: each schedule fails when its bug is injected.
  it('the hand-written schedules pass without an injected bug (B3, B8, B10)', () => {
    expect([forgedProof({}), starvedClient({}), unawareMember({})]).toEqual([null, null, null]);
  });
});
