import { describe, expect, it } from 'vitest';
import { detect } from '../../zoo/bug.ts';
import { REGISTER_BUGS } from './bugs.ts';
import {
  blindWriter,
  clockAhead,
  effectBeforeCause,
  lateAnswerOfALostDisk,
  lateCopyOfADeletedValue,
  lostDiskThenMajority,
  oldContextAfterCollection,
  readAmongEarlierMembers,
  retryAfterASuccessor,
  siblingBeforeCause,
  tagFromTheFuture,
  weakerWriteUnderARead,
} from './schedules.ts';

/** Bugs that the general campaign catches within a few seeds. */
const QUICK = [
  'g1-counts-only-the-reached',
  'g1-half-is-a-majority',
  'g11-sessions-do-not-wait',
  'g9-replaces-the-unseen',
  's4-orders-by-wall-clock',
  'r29-forgets-before-the-checkpoint',
];

describe('the zoo of the registers', () => {
  it.each(REGISTER_BUGS.filter(({ id }) => QUICK.includes(id)))(
    '$id is caught by the general campaign (G1, G9, G11, R29, S1, S4)',
    (bug) => {
      expect(detect(bug, { seeds: 20 })).toMatchObject({ caught: true });
    },
  );

  it.each(REGISTER_BUGS.filter(({ caughtBy }) => caughtBy.type === 'directed'))(
    '$id is caught by its own schedule (G3, G4, G5, G6, G9, G10, G11, G13, G14, G16)',
    (bug) => {
      expect(detect(bug, { seeds: 20 })).toMatchObject({ caught: true });
    },
  );

  it('has schedules that find nothing if no rule is broken (G4, G5, G6, G9, G10, G11, G13, G14, G16)', () => {
    const schedules = [
      blindWriter,
      oldContextAfterCollection,
      siblingBeforeCause,
      clockAhead,
      effectBeforeCause,
      lateCopyOfADeletedValue,
      lateAnswerOfALostDisk,
      lostDiskThenMajority,
      readAmongEarlierMembers,
      retryAfterASuccessor,
      tagFromTheFuture,
      weakerWriteUnderARead,
    ];
    expect(schedules.map((schedule) => schedule({}))).toEqual(schedules.map(() => null));
  });
});
