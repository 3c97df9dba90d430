import { expect, it } from 'vitest';
import { cluster } from './protocol.ts';

const SECOND_US = 1_000_000;

it('forbids log truncation faults after a removal, because old voters could then elect a leader', () => {
  const four = cluster(4, { seed: 1, initial: 4 });
  const leader = (): number => [1, 2, 3, 4].find((id) => four.member(id).status()?.role === 'leader') ?? 0;
  expect(four.runUntil(() => leader() !== 0, 10 * SECOND_US)).toBe(true);
  four.run(SECOND_US);
  expect(four.protocolRun.mayLoseEnd?.(1)).toBe(true);
  const removed = leader() === 4 ? 3 : 4;
  four.changeMembership(leader(), `remove ${removed}`);
  four.run(SECOND_US);
  expect(four.protocolRun.mayLoseEnd?.(1)).toBe(false);
});
