import { describe, expect, it } from 'vitest';
import { ballotAbove, FIRST_FIXED_OWNER_BALLOT, MAX_MEMBER_ID, ownerOf } from './ballots.ts';

describe('ballots', () => {
  it.each([1, 2, 3, 5, 7])(
    'each ballot has one owner, and every member can outbid any ballot (%i members) (PI1)',
    (size) => {
      const members = Array.from({ length: size }, (_, i) => 2 * i + 1);
      for (let ballot = 0; ballot < 4 * size; ballot++) {
        const higherBallots = members.map((member) => ballotAbove(ballot, member, members));
        expect(higherBallots.map((each) => ownerOf(each, members))).toEqual(members);
        expect([...higherBallots].sort((a, b) => a - b)).toEqual(members.map((_, i) => ballot + 1 + i));
      }
    },
  );

  it('from FIRST_FIXED_OWNER_BALLOT up, ballot ownership is independent of the membership (PI1)', () => {
    for (const ballot of [
      FIRST_FIXED_OWNER_BALLOT,
      FIRST_FIXED_OWNER_BALLOT + 7,
      FIRST_FIXED_OWNER_BALLOT + MAX_MEMBER_ID,
      FIRST_FIXED_OWNER_BALLOT + 3 * MAX_MEMBER_ID,
    ]) {
      const members = [1, 2, 5, 8, MAX_MEMBER_ID];
      const higherBallots = members.map((member) => ballotAbove(ballot, member, []));
      expect(higherBallots.map((each) => ownerOf(each, []))).toEqual(members);
      for (const each of higherBallots) expect(each).toBeGreaterThan(ballot);
    }
  });
});
