import { describe, expect, it } from 'vitest';
import { detect } from '../../zoo/bug.ts';
import { PBFT_BUGS } from './bugs.ts';
import { starvedClient, unawareMember } from './schedules.ts';

/** Those that the general campaign catches soon, and from which seed on. The zoo's README counts from 1. */
const QUICK: ReadonlyMap<string, number> = new Map([
  ['b3-believes-view-changes', 527],
  ['b4-counts-messages', 2],
  ['b7-executes-repeats', 1],
  ['b9-believes-the-first-reply', 3],
  ['b11-reads-without-order', 3],
]);

describe('the zoo of PBFT', () => {
  it.each(PBFT_BUGS.filter(({ id }) => QUICK.has(id)))('the campaign catches $id (B3, B4, B7, B9, B11)', (bug) => {
    expect(detect(bug, { from: QUICK.get(bug.id) ?? 1, seeds: 5 })).toMatchObject({ caught: true });
  });

  // What its schedules catch is tried with the whole zoo.
  it('has schedules that find nothing if no rule is broken (B8, B10)', () => {
    expect([starvedClient({}), unawareMember({})]).toEqual([null, null]);
  });
});
