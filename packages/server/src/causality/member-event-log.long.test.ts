/**
 * Tests the event logs of real members. The logs must merge into one valid log in which each event follows its causes.
 */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type EventLog, readShiViz } from '@polder/core/clocks';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { MemberAddresses } from '../base/member-addresses.ts';
import { type Member, type MemberConfig, startMember } from '../embed/member/member.ts';

let directory: string;
let runningMembers: Member[];

beforeEach(() => {
  directory = temporaryDirectory();
  runningMembers = [];
});

afterEach(async () => {
  await stopAll();
});

async function stopAll(): Promise<void> {
  await Promise.all(runningMembers.map((member) => member.close({ graceful: false })));
  runningMembers = [];
}

const logPath = (name: string): string => join(directory, `${name}.shiviz`);

async function start(members: readonly MemberAddresses[], name: string, extra: Partial<MemberConfig> = {}) {
  const timing = { heartbeatUs: 50_000, proposalTimeoutUs: 30_000_000 };
  const options = { name, members, timing, dataDirectory: join(directory, `${name}-data`) };
  const member = await startMember({ ...options, eventLog: { file: logPath(name) }, ...extra });
  runningMembers.push(member);
  return member;
}

/** Merges all logs. Fails if their clocks contradict each other. */
function mergeLogs(): EventLog {
  const files = readdirSync(directory).filter((name) => name.endsWith('.shiviz'));
  const [trace, ...others] = readShiViz(files.map((name) => readFileSync(join(directory, name), 'utf8')).join(''));
  if (trace === undefined || others.length > 0) throw new Error('expected the files to form one trace');
  expect(trace.skipped.count).toBe(0);
  if (trace.result.type === 'malformed') throw new Error(JSON.stringify(trace.result.problem));
  return trace.result.log;
}

function eventTexts(log: EventLog, process: string): string[] {
  return Array.from({ length: log.eventCount(process) }, (_, i) => textAt(log, process, i + 1));
}

function textAt(log: EventLog, process: string, sequence: number): string {
  const id = log.find(process, sequence);
  return id === null ? '' : log.event(id).text;
}

function findAll(log: EventLog, pattern: RegExp): number[] {
  return Array.from({ length: log.size }, (_, event) => event).filter((event) => pattern.test(log.event(event).text));
}

test('in the merged log of three members, votes precede elections and elections precede commits', async () => {
  const members = await loopbackMembers(3);
  const cluster = await Promise.all(members.map(({ name }) => start(members, name)));
  const [first, second] = cluster;
  await first?.put('k', 'v');
  // Wait until every member has joined. Only then will the register write be pushed to the peers, and only then is it
  // safe to stop a member.
  await Promise.all(cluster.map((member) => member.get('k')));
  const writeResult = await first?.registers.write('r', 'v', { level: 'causal', token: new Uint8Array(0) });
  // Read the value on another member, to ensure that the event for sending it has been logged.
  await second?.registers.read('r', { level: 'causal', token: writeResult?.token ?? new Uint8Array(0) });

  // Stop the leader, so that the other members hold a second election.
  const leader = cluster.find((member) => member.status().role === 'leader');
  await leader?.close({ graceful: false });
  const survivors = cluster.filter((member) => member !== leader);
  await survivors[0]?.put('k', 'w');
  // A linearizable read ensures that each member has learned of the commit.
  await Promise.all(survivors.map((member) => member.get('k')));
  await stopAll();
  const log = mergeLogs();
  expect(log.processes.toSorted()).toEqual(['m1', 'm2', 'm3']);
  const elections = findAll(log, /^elected: leads term/);
  expect(elections.length).toBeGreaterThanOrEqual(2);
  for (const election of elections) {
    const { process, text } = log.event(election);
    // Only one peer's vote must precede the election; the third member's vote may follow it.
    const votes = findAll(log, new RegExp(`^vote of term ${/\d+$/.exec(text)?.[0]} to ${process}$`));
    expect(votes.some((vote) => log.happensBefore(vote, election))).toBe(true);
  }
  // Other members append an entry before the leader commits it, and learn of the commit from the leader.
  const commits = findAll(log, /^committed through/);
  expect(new Set(commits.map((commit) => log.event(commit).process)).size).toBe(3);
  for (const commit of commits) {
    expect(elections.some((election) => log.happensBefore(election, commit))).toBe(true);
  }
  expect(eventTexts(log, 'm1').some((text) => text.startsWith('registers push "r" to '))).toBe(true);
});

test('members with and without an event log interoperate; each incarnation has its own process name', async () => {
  const members = await loopbackMembers(2);
  const [first] = await Promise.all([start(members, 'm1'), startWithoutLog(members, 'm2')]);
  await first?.put('k', 'v');
  await first?.close({ graceful: false });
  const restarted = await start(members, 'm1');
  await restarted.put('k', 'w');
  await stopAll();
  const log = mergeLogs();
  expect(log.processes.toSorted()).toEqual(['m1', 'm1#2']);
  expect(eventTexts(log, 'm1').at(-1)).toBe('stopped');
  expect(
    readdirSync(directory)
      .filter((name) => name.endsWith('.shiviz'))
      .toSorted(),
  ).toEqual(['m1-2.shiviz', 'm1.shiviz']);
});

test.runIf(process.platform !== 'win32')('only the owner may read a log, because it contains key names', async () => {
  const [self] = await loopbackMembers(1);
  if (self === undefined) throw new Error('expected one member');
  await start([self], self.name);
  expect(statSync(logPath(self.name)).mode & 0o777).toBe(0o600);
});

async function startWithoutLog(members: readonly MemberAddresses[], name: string): Promise<Member> {
  const member = await startMember({ name, members, dataDirectory: join(directory, `${name}-data`) });
  runningMembers.push(member);
  return member;
}

test('a full log ends with a note and stays valid, while the member continues', async () => {
  const members = await loopbackMembers(2);
  const maxBytes = 4_000;
  const [first] = await Promise.all([
    start(members, 'm1', { eventLog: { file: logPath('m1'), maxBytes } }),
    start(members, 'm2'),
  ]);
  for (let n = 0; n < 20; n++) await first?.put('k', `${n}`);
  await stopAll();
  expect(statSync(logPath('m1')).size).toBeLessThan(2 * maxBytes);
  expect(eventTexts(mergeLogs(), 'm1').at(-1)).toBe('the log is full: it ends here');
});
