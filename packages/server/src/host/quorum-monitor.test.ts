import type { DriverStatus } from '@polder/core/internal';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { SYSTEM_CLOCK } from '../base/clock.ts';
import { PeerRecords } from '../transport/peer-records.ts';
import { QuorumMonitor } from './quorum-monitor.ts';

const POLL_INTERVAL_MS = 125;

let nowMs: number;
let leader: number;
let cutOffCount: number;
let voters: readonly number[];
let silentVoters: readonly number[];
let cutOffReason: string;
let records: PeerRecords;
let monitor: QuorumMonitor;
let probedPeers: Set<number>;
/** The members that send frames continuously. */
let senders: readonly number[];
/** The members that respond to probes. */
let responders: readonly number[];

function start(size: number, elapsedMs = 10_000): void {
  voters = Array.from({ length: size }, (_, index) => index + 1);
  [nowMs, leader, cutOffCount, senders, responders] = [0, 2, 0, [2], voters];
  probedPeers = new Set();
  records = new PeerRecords({ ...SYSTEM_CLOCK, nowMs: () => nowMs, soon: (callback) => callback() });
  monitor = new QuorumMonitor({
    member: 1,
    timing: { electionTimeoutUs: 1_000_000, proposalTimeoutUs: 5_000_000 },
    status: () => {
      const members = voters.map((id) => ({ id, votes: true }));
      const configuration = { members, joint: false, nextMember: 9 };
      return { leader, configurationIndex: voters.length, configuration } as unknown as DriverStatus;
    },
    probe: (peer) => {
      probedPeers.add(peer);
      if (responders.includes(peer)) hear(peer);
    },
    onCutOff: (ids, message) => {
      cutOffCount++;
      [silentVoters, cutOffReason] = [ids, message];
    },
    records,
  });
  advance(elapsedMs);
}

function hear(peer: number): void {
  records.get(peer).messageAtMs = records.clock.nowMs();
}

function advance(ms: number): void {
  for (const endMs = nowMs + ms; nowMs < endMs;) {
    nowMs += POLL_INTERVAL_MS;
    for (const peer of senders) hear(peer);
    monitor.poll();
  }
}

beforeEach(() => start(3));

it('a member that hears from no peer is cut off after an election timeout', () => {
  [senders, responders] = [[], []];
  advance(1_000);
  expect(monitor.isCutOff).toBe(false);
  advance(POLL_INTERVAL_MS);
  expect([monitor.isCutOff, cutOffCount]).toEqual([true, 1]);
});

it('a member whose leader died waits for a new leader, as long as a majority responds', () => {
  [senders, leader] = [[], 0];
  advance(2_500);
  expect(monitor.isCutOff).toBe(false);
});

it('a connected member that finds no leader counts as cut off after three election timeouts', () => {
  [senders, leader] = [[], 0];
  advance(3_000 + POLL_INTERVAL_MS);
  expect(monitor.isCutOff).toBe(true);
  expect(cutOffReason).toContain('no leader was found');
});

it('a member that has not been added to a cluster reports that it is waiting', () => {
  start(0, 5_000);
  leader = 0;
  advance(3_000 + POLL_INTERVAL_MS);
  expect([monitor.isCutOff, silentVoters]).toEqual([true, []]);
  expect(cutOffReason).toContain('waits to be added');
});

it('a follower detects that it is in a minority partition together with its leader', () => {
  start(5);
  expect(monitor.isCutOff).toBe(false);
  responders = [2];
  advance(2_000);
  expect(monitor.isCutOff).toBe(true);
  expect(silentVoters).toEqual([3, 4, 5]);
  expect(cutOffReason).toContain('cut off from the majority');
});

it('a member stops counting as cut off as soon as it has a leader', () => {
  [senders, responders, leader] = [[], [], 0];
  advance(5_000);
  hear(2);
  leader = 2;
  expect([monitor.isCutOff, cutOffCount]).toEqual([false, 1]);
});

it('after the voters change, newly probed members have one election timeout to respond', () => {
  voters = [1, 3];
  responders = [];
  advance(POLL_INTERVAL_MS + 1_000);
  expect(cutOffCount).toBe(0);
  advance(POLL_INTERVAL_MS);
  expect([cutOffCount, silentVoters]).toEqual([1, [3]]);
});

it('time during which this process was paused does not count as peer silence', () => {
  responders = [];
  monitor.start(true);
  onTestFinished(() => monitor.stop());
  nowMs += 60_000;
  monitor.poll();
  expect(monitor.isCutOff).toBe(false);
});

it('a follower in a cluster of three sends no probes while it hears from its leader', () => {
  expect([...probedPeers]).toEqual([]);
});

it('after startup, a member gives its peers one proposal timeout to appear', () => {
  start(3, 5_000);
  [senders, responders, leader] = [[], [], 0];
  advance(1_000);
  expect(monitor.isCutOff).toBe(false);
  advance(POLL_INTERVAL_MS);
  expect(monitor.isCutOff).toBe(true);
});

it('after startup, a member reports a missing leader only after allowing time for an election', () => {
  start(3, 0);
  [leader, senders, responders] = [0, [], []];
  advance(3_000);
  expect(monitor.isLeaderOverdue).toBe(false);
  advance(POLL_INTERVAL_MS);
  expect([monitor.isLeaderOverdue, monitor.isCutOff]).toEqual([true, false]);
  leader = 2;
  expect(monitor.isLeaderOverdue).toBe(false);
});

it('a member that hears from a majority allows time for a second election', () => {
  start(3, 0);
  [leader, senders] = [0, [2]];
  advance(6_000);
  expect(monitor.isLeaderOverdue).toBe(false);
  advance(POLL_INTERVAL_MS);
  expect(monitor.isLeaderOverdue).toBe(true);
});

it('a sole voter does not report a missing leader just because a slow startup delays its election', () => {
  const configuration = { members: [{ id: 1, votes: true }], joint: false, nextMember: 2 };
  let elapsedMs = 0;
  const soleVoterMonitor = new QuorumMonitor({
    member: 1,
    timing: { electionTimeoutUs: 100_000 },
    status: () => ({ leader: 0, configuration }) as unknown as DriverStatus,
    probe: () => {},
    onCutOff: () => {},
    records: new PeerRecords({ ...SYSTEM_CLOCK, nowMs: () => elapsedMs }),
  });
  elapsedMs = 2_000;
  expect(soleVoterMonitor.isLeaderOverdue).toBe(false);
  elapsedMs = 6_000;
  expect(soleVoterMonitor.isLeaderOverdue).toBe(true);
});

it.each([0, 100, 200, 300, 400])(
  'polls rarely while in contact, and notices silence from %i ms on in time',
  (offsetMs) => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const run = (durationMs: number): void => {
      for (let i = 0; i < durationMs; i++) {
        nowMs++;
        if (nowMs % 100 === 0) for (const peer of senders) hear(peer);
        vi.advanceTimersByTime(1);
      }
    };
    const poll = vi.spyOn(monitor, 'poll');
    responders = [];
    monitor.start(true);
    run(6_000 + offsetMs);
    expect(poll).toHaveBeenCalledTimes(12);
    senders = [];
    run(500 + POLL_INTERVAL_MS);
    expect([probedPeers.size, cutOffCount]).toEqual([2, 0]);
    run(500);
    expect(cutOffCount).toBe(1);
    monitor.stop();
    expect(vi.getTimerCount()).toBe(0);
  },
);
