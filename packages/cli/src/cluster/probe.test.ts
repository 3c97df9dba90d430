import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { MemberStatus } from './member-http.ts';
import { probeMembers, UNTIL_LEADER, UNTIL_QUORUM } from './probe.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const HUNG = 1_000_000;
const DEAD = null;

/** Each member responds after its delay, in virtual time. m1 leads, and the members after the voters are learners. */
async function probe(goal: typeof UNTIL_QUORUM, voterCount: number, delaysMs: readonly (number | null)[]) {
  const configured = [1, 2, 3].map((id) => ({ id, name: `m${id}`, isLearner: id > voterCount }));
  const request = (url: string, signal: AbortSignal) =>
    new Promise<MemberStatus | null>((resolve) => {
      const index = Number(url);
      const role = index === 0 ? 'leader' : 'follower';
      const quorum = Math.floor(voterCount / 2) + 1;
      const status = { ...configured[index], role, term: 1, quorum, members: configured, configuration: { index: 1 } };
      if (delaysMs[index] === DEAD) return resolve(null);
      setTimeout(() => resolve(status as unknown as MemberStatus), delaysMs[index]);
      signal.addEventListener('abort', () => resolve(null));
    });
  const members = delaysMs.map((_, index) => ({ name: `m${index + 1}`, url: `${index}`, pid: null }));
  const startMs = Date.now();
  const result = probeMembers({ local: null, members, timeoutMs: 9_000 }, request, goal).then((each) => ({
    ...each,
    elapsedMs: Date.now() - startMs,
  }));
  await vi.runAllTimersAsync();
  return result;
}

test.each([
  ['waits for a busy cluster', UNTIL_QUORUM, 3, [4_000, 4_100, 4_200], 4_200, []],
  ['waits for a busy member that the quorum needs', UNTIL_QUORUM, 3, [0, DEAD, 4_000], 4_000, []],
  ['waits for the only voter although learners respond', UNTIL_LEADER, 1, [4_000, 0, 0], 4_000, []],
  ['does not wait for a dead member', UNTIL_QUORUM, 3, [0, 0, DEAD], 0, []],
  ['does not wait for a stopped cluster', UNTIL_QUORUM, 3, [DEAD, DEAD, DEAD], 0, []],
  ['gives a hung member only the grace period', UNTIL_QUORUM, 3, [0, 0, HUNG], 1_000, ['m3']],
  ['needs no quorum among a partial list of endpoints', UNTIL_QUORUM, 3, [0, HUNG], 1_000, ['m2']],
  ['for the leader skips a hung follower', UNTIL_LEADER, 3, [0, 0, HUNG], 0, ['m3']],
  ['for the leader gives a hung one only the grace period', UNTIL_LEADER, 3, [HUNG, 0, 0], 1_000, ['m1']],
])('a probe %s', async (_, goal, voterCount, delaysMs, elapsedMs, silentMembers) => {
  expect(await probe(goal, voterCount, delaysMs)).toMatchObject({ elapsedMs, silentMembers, timeoutReason: undefined });
});

test('a probe ends at its time limit, and names the silent members', async () => {
  expect(await probe(UNTIL_QUORUM, 3, [0, HUNG, HUNG])).toMatchObject({
    elapsedMs: 9_000,
    timeoutReason: 'm2, m3 did not respond within 9000 ms',
  });
});
