import type { DriverStatus } from '@polder/core';
import { beforeEach, expect, it } from 'vitest';
import { QuorumMonitor } from './quorum-monitor.ts';

const LOOK_MS = 125;

let nowMs: number;
let leader: number;
let cutOffs: number;
let voters: readonly number[];
let silent: readonly number[];
let why: string;
let contact: QuorumMonitor;
let asked: Set<number>;
/** The members that send frames all the time. */
let sends: readonly number[];
/** The members that answer questions. */
let answers: readonly number[];

function start(size: number, passedMs = 10_000): void {
  voters = Array.from({ length: size }, (_, at) => at + 1);
  [nowMs, leader, cutOffs, sends, answers] = [0, 2, 0, [2], voters];
  asked = new Set();
  contact = new QuorumMonitor({
    member: 1,
    timing: { electionTimeoutUs: 1_000_000, proposalTimeoutUs: 5_000_000 },
    status: () => {
      const members = voters.map((id) => ({ id, votes: true }));
      const configuration = { members, joint: false, nextMember: 9 };
      return { leader, configurationIndex: voters.length, configuration } as unknown as DriverStatus;
    },
    probe: (peer) => {
      asked.add(peer);
      if (answers.includes(peer)) contact.onFrameFrom(peer);
    },
    onCutOff: (ids, message) => {
      cutOffs++;
      [silent, why] = [ids, message];
    },
    nowMs: () => nowMs,
  });
  pass(passedMs);
}

function pass(ms: number): void {
  for (const endMs = nowMs + ms; nowMs < endMs; ) {
    nowMs += LOOK_MS;
    for (const peer of sends) contact.onFrameFrom(peer);
    contact.poll();
  }
}

beforeEach(() => start(3));

it('a member that hears nobody is cut off after an election timeout', () => {
  [sends, answers] = [[], []];
  pass(1_000);
  expect(contact.isCutOff).toBe(false);
  pass(LOOK_MS);
  expect([contact.isCutOff, cutOffs]).toEqual([true, 1]);
});

it('a member whose leader died waits for the next one, as long as a majority answers', () => {
  [sends, leader] = [[], 0];
  pass(2_500);
  expect(contact.isCutOff).toBe(false);
});

it('a member that the others can hear but that finds no leader gives up after three election timeouts', () => {
  [sends, leader] = [[], 0];
  pass(3_000 + LOOK_MS);
  expect(contact.isCutOff).toBe(true);
  expect(why).toContain('no leader was found');
});

it('a member that nobody has added says that it waits for that', () => {
  start(0, 5_000);
  leader = 0;
  pass(3_000 + LOOK_MS);
  expect([contact.isCutOff, silent]).toEqual([true, []]);
  expect(why).toContain('waits to be added');
});

it('a member that is cut off together with its leader notices it', () => {
  start(5);
  expect(contact.isCutOff).toBe(false);
  answers = [2];
  pass(2_000);
  expect(contact.isCutOff).toBe(true);
  expect(silent).toEqual([3, 4, 5]);
  expect(why).toContain('cut off from the majority');
});

it('a member is in contact again as soon as it has a leader', () => {
  [sends, answers, leader] = [[], [], 0];
  pass(5_000);
  contact.onFrameFrom(2);
  leader = 2;
  expect([contact.isCutOff, cutOffs]).toEqual([false, 1]);
});

it('after a change of voters, members that nobody asked before have an election timeout to answer', () => {
  voters = [1, 3];
  answers = [];
  pass(LOOK_MS + 1_000);
  expect(cutOffs).toBe(0);
  pass(LOOK_MS);
  expect([cutOffs, silent]).toEqual([1, [3]]);
});

it('silence while this process was paused does not count', () => {
  answers = [];
  nowMs += 60_000;
  contact.poll();
  expect(contact.isCutOff).toBe(false);
});

it('a follower of a cluster of three asks nobody while it hears its leader', () => {
  expect([...asked]).toEqual([]);
});

it('a member that has just started waits for the others as long as a request does', () => {
  start(3, 5_000);
  [sends, answers, leader] = [[], [], 0];
  pass(1_000);
  expect(contact.isCutOff).toBe(false);
  pass(LOOK_MS);
  expect(contact.isCutOff).toBe(true);
});

it('a member that finds no leader after its start is alone as soon as an election must be over', () => {
  start(3, 0);
  [leader, sends, answers] = [0, [], []];
  pass(3_000);
  expect(contact.isAlone).toBe(false);
  pass(LOOK_MS);
  expect([contact.isAlone, contact.isCutOff]).toEqual([true, false]);
  leader = 2;
  expect(contact.isAlone).toBe(false);
});

it('a member that hears a majority gives it time for a second election', () => {
  start(3, 0);
  [leader, sends] = [0, [2]];
  pass(6_000);
  expect(contact.isAlone).toBe(false);
  pass(LOOK_MS);
  expect(contact.isAlone).toBe(true);
});

it('the only voter does not count as alone while a slow start delays its own election', () => {
  const configuration = { members: [{ id: 1, votes: true }], joint: false, nextMember: 2 };
  let elapsedMs = 0;
  const single = new QuorumMonitor({
    member: 1,
    timing: { electionTimeoutUs: 100_000 },
    status: () => ({ leader: 0, configuration }) as unknown as DriverStatus,
    probe: () => {},
    onCutOff: () => {},
    nowMs: () => elapsedMs,
  });
  elapsedMs = 2_000;
  expect(single.isAlone).toBe(false);
  elapsedMs = 6_000;
  expect(single.isAlone).toBe(true);
});
