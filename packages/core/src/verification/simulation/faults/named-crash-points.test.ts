import { expect, test } from 'vitest';
import { NamedCrashPoints, UNSEEN_POINT } from './named-crash-points.ts';

const CRASH = { members: [1, 2], power: true };
const at = (point: string) => ({ point, atUs: 0, subject: '' });

test('an armed crash hits the next of its members at its point, once', () => {
  const points = new NamedCrashPoints();
  points.arm('charge', CRASH);
  const passes = [
    [1, 'ship'],
    [3, 'charge'],
    [2, 'charge'],
    [1, 'charge'],
  ] as const;
  expect(passes.map(([member, point]) => points.pass(member, at(point)) !== null)).toEqual([false, false, true, false]);
});

test('a crash at an early step lets a job reach a late step that was armed before it', () => {
  const points = new NamedCrashPoints();
  for (const point of ['late', 'early']) points.arm(point, CRASH);
  for (const point of ['early', 'late', 'early']) points.pass(1, at(point));
  expect(points.crashes.map(({ point }) => point)).toEqual(['late', 'early']);
});

test('a crash that is armed for unseen points waits for a new name', () => {
  const points = new NamedCrashPoints();
  points.pass(3, at('charge'));
  points.arm(UNSEEN_POINT, CRASH);
  expect([points.pass(1, at('charge')), points.pass(1, at('refund'))]).toEqual([null, CRASH]);
});

test('every point of the members is a target before any is armed again, however often it is passed', () => {
  const points = new NamedCrashPoints();
  for (const point of ['charge', 'charge', 'charge', 'refund']) points.pass(1, at(point));
  points.pass(3, at('audit'));
  points.arm('charge', CRASH);
  expect(points.listTargets([1, 2])).toEqual(['refund']);
  points.arm('refund', CRASH);
  expect(points.listTargets([1, 2])).toEqual(['charge', 'refund']);
});
