import type { DriverStatus } from '@polder/core/internal';
import { afterEach, expect, it, vi } from 'vitest';
import { SYSTEM_CLOCK } from '../base/clock.ts';
import { type LeadershipHost, transferLeadership } from './leadership.ts';

afterEach(() => {
  vi.useRealTimers();
});

/** Creates a fake host. Member 1 stays the leader until `startTransfer` has been called `attemptsNeeded` times. */
function createHost(attemptsNeeded: number): LeadershipHost & { readonly transferTargets: number[] } {
  const transferTargets: number[] = [];
  const members = [1, 2, 3].map((id) => ({ id, name: `m${id}`, votes: true }));
  const configuration = { members: members.map(({ id }) => ({ id, votes: true, votesNext: true })) };
  const leader = (): number => (transferTargets.length < attemptsNeeded ? 1 : 2);
  const status = () =>
    ({ leader: leader(), role: leader() === 1 ? 'leader' : 'follower', configuration }) as unknown as DriverStatus;
  return {
    transferTargets,
    options: { clock: SYSTEM_CLOCK, self: { id: 1, name: 'm1' } },
    clusterMembers: { members } as unknown as LeadershipHost['clusterMembers'],
    status,
    leader: () => members[leader() - 1] ?? null,
    addressesOf: () => null,
    reachableIds: () => [3, 2],
    startTransfer: (to) => transferTargets.push(to),
    waitUntil: async (condition, { timeoutMs = 0 }) => {
      for (let waitedMs = 0; !condition(status()); waitedMs += 10) {
        if (waitedMs >= timeoutMs) throw new Error('timed out');
        await vi.advanceTimersByTimeAsync(10);
      }
    },
  };
}

it('a leadership transfer that Raft abandons is retried until it succeeds or times out', async () => {
  vi.useFakeTimers();
  const flakyHost = createHost(3);
  expect(await transferLeadership(flakyHost, 'm2', {})).toMatchObject({ name: 'm2' });
  expect(flakyHost.transferTargets).toEqual([2, 2, 2]);
  const stuckHost = createHost(Number.POSITIVE_INFINITY);
  await expect(transferLeadership(stuckHost, undefined, { timeoutMs: 1_000 })).rejects.toThrow('timed out');
  expect(stuckHost.transferTargets.length).toBeGreaterThan(2);
  expect(vi.getTimerCount()).toBe(0);
});

it('a leader without a connected voter starts no transfer', async () => {
  const host = { ...createHost(1), reachableIds: () => [] };
  await expect(transferLeadership(host, undefined, {})).rejects.toMatchObject({ code: 'NotReachable' });
  expect(host.transferTargets).toEqual([]);
});
