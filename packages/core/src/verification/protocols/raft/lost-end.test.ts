import { expect, it } from 'vitest';
import { cluster } from './protocol.ts';

const SECOND_US = 1_000_000;

it('no log loses its end once a member was removed, because old voters may elect a leader with one that forgot the change', () => {
  const made = cluster(4, { seed: 1, initial: 4 });
  const leader = (): number => [1, 2, 3, 4].find((id) => made.member(id).status()?.role === 'leader') ?? 0;
  expect(made.runUntil(() => leader() !== 0, 10 * SECOND_US)).toBe(true);
  made.run(SECOND_US);
  expect(made.protocolRun.mayLoseEnd?.(1)).toBe(true);
  const removed = leader() === 4 ? 3 : 4;
  made.changeMembership(leader(), `remove ${removed}`);
  made.run(SECOND_US);
  expect(made.protocolRun.mayLoseEnd?.(1)).toBe(false);
});
