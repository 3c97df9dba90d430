import { describe, expect, it } from 'vitest';
import { detect } from '../../zoo/bug.ts';
import { REGISTER_BUGS } from './bugs.ts';
import {
  auditOfExpiredValue,
  blindWriter,
  cartUpdateInTheFuture,
  clockAhead,
  clockPassesDeadline,
  effectBeforeCause,
  expiryBeforeReplication,
  lateAckFromLostDisk,
  lateCopyOfADeletedValue,
  oldContextAfterCollection,
  readAfterLostDisk,
  readWithOldMembership,
  retryAfterOverwrite,
  siblingAfterLostDisk,
  siblingBeforeCause,
  tagFromTheFuture,
  weakerWriteDuringRead,
} from './schedules.ts';

/** Bugs that random fault testing catches within a few seeds. */
const QUICKLY_CAUGHT_BUGS = [
  'g1-counts-only-the-reached',
  'g1-half-is-a-majority',
  'g11-sessions-do-not-wait',
  'g9-replaces-the-unseen',
  's4-orders-by-wall-clock',
  'r29-forgets-before-the-checkpoint',
];

describe('injected bugs in the registers', () => {
  it.each(REGISTER_BUGS.filter(({ id }) => QUICKLY_CAUGHT_BUGS.includes(id)))(
    '$id is caught by random fault testing (G1, G9, G11, R29, S1, S4)',
    (bug) => {
      const seeds = bug.id === 'r29-forgets-before-the-checkpoint' ? 150 : 30;
      expect(detect(bug, { seeds })).toMatchObject({ caught: true });
    },
  );

  // The tests in ../../zoo check the converse: each schedule fails when its bug is injected.
  it('the hand-written schedules pass without an injected bug (G4, G5, G6, G9, G10, G11, G13, G14, G16, G17)', () => {
    const schedules = [
      auditOfExpiredValue,
      cartUpdateInTheFuture,
      clockPassesDeadline,
      expiryBeforeReplication,
      blindWriter,
      oldContextAfterCollection,
      siblingAfterLostDisk,
      siblingBeforeCause,
      clockAhead,
      effectBeforeCause,
      lateCopyOfADeletedValue,
      lateAckFromLostDisk,
      readAfterLostDisk,
      readWithOldMembership,
      retryAfterOverwrite,
      tagFromTheFuture,
      weakerWriteDuringRead,
    ];
    expect(schedules.map((schedule) => schedule({}))).toEqual(schedules.map(() => null));
  });
});
