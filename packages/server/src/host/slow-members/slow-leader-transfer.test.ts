import { expect, it } from 'vitest';
import { SYSTEM_CLOCK } from '../../base/clock.ts';
import { PeerRecords } from '../../transport/peer-records.ts';
import { SlowLeaderTransfer } from './slow-leader-transfer.ts';
import { decodeMessage, encodeMessage } from './wire.ts';

const SLOW_LEADER = {
  medianMs: 300,
  latestMs: 300,
  followerMs: 1,
  matchIndex: 9,
  cores: 0.1,
  loadBytesPerMs: 100,
  linkBytesPerMs: 100_000,
  isEnabled: true,
  running: [1, 2, 3],
  electionAtMs: Infinity,
};

/** Every transfer fails, so member 1 leads until member 3 is elected. Returns the seconds of a minute's attempts. */
function listTransfers(overrides: Partial<typeof SLOW_LEADER>): number[] {
  const facts = { ...SLOW_LEADER, ...overrides };
  const seconds: number[] = [];
  let nowMs = 0;
  const getLeader = () => (nowMs < facts.electionAtMs ? 1 : 3);
  const configuration = { members: [1, 2, 3].map((id) => ({ id, votes: true })), joint: false };
  const records = new PeerRecords();
  for (const id of [1, 2, 3]) records.get(id).reportedDelayMs = facts.followerMs;
  const members: SlowLeaderTransfer[] = [1, 2, 3].map(
    (member) =>
      new SlowLeaderTransfer({
        member,
        clock: { ...SYSTEM_CLOCK, nowMs: () => nowMs },
        links: { records, reachable: () => facts.running.filter((id) => id !== member) },
        delays: { getDelayMs: (statistic) => (statistic === 'latest' ? facts.latestMs : facts.medianMs) },
        status: () => {
          const leader = getLeader();
          const role = member === leader ? 'leader' : 'follower';
          return { role, term: leader, leader, commitIndex: 9, configuration } as never;
        },
        isEnabled: () => facts.isEnabled,
        getMatchIndex: () => facts.matchIndex,
        readUsage: () => ({ cpuMs: facts.cores * nowMs, bytes: 2 * facts.loadBytesPerMs * nowMs }),
        send: (to, ...message) => {
          const frame = encodeMessage(...message);
          nowMs += Math.floor(frame.length / facts.linkBytesPerMs);
          members[to - 1]?.onMessage(member, decodeMessage(frame) ?? expect.unreachable());
        },
        transfer: () => void seconds.push(Math.floor(nowMs / 1_000)),
      }),
  );
  for (nowMs = 250; nowMs < 60_000; nowMs += 250) members[getLeader() - 1]?.onRound();
  return seconds;
}

it.each([
  ['is slow', {}],
  ['is blocked by its own application', { cores: 0.9, loadBytesPerMs: 1 }],
])('a leader that %s tries to hand over, with waits that double', (_, facts) => {
  expect(listTransfers(facts)).toEqual([4, 12, 28]);
});

it('the wait stays long after an election that a member wins without a trial', () => {
  expect(listTransfers({ electionAtMs: 13_000 })).toEqual([4, 12, 13 + 16]);
});

it.each([
  ['it is quick enough', { medianMs: 19 }],
  ['it has recovered', { latestMs: 1 }],
  ['the followers are nearly as slow', { followerMs: 80 }],
  ['the followers are behind', { matchIndex: 8 }],
  ['its clients use up its processor', { cores: 0.9 }],
  ['the links of the followers are empty, but as narrow', { linkBytesPerMs: 100 }],
  ['every majority needs it', { running: [1, 2] }],
  ['transfers are off', { isEnabled: false }],
])('a leader stays if %s', (_, facts) => {
  expect(listTransfers(facts)).toEqual([]);
});

it('ignores messages that are cut short, of an unknown type, or not numbers', () => {
  const pong = (dueAtMs: number) => encodeMessage({ type: 'pong', dueAtMs });
  const frames = [new Uint8Array(0), pong(1).subarray(0, -1), new Uint8Array(64).fill(99), pong(Number.NaN)];
  expect(frames.map(decodeMessage)).toEqual([null, null, null, null]);
});
