/**
 * Simulates a bug in the execution of log entries: see docs/operations/troubleshooting.md, "Every member stops with the same
 * error".
 */
import { join } from 'node:path';
import { AssertionError, utf8 } from '@polder/core/internal';
import { KvStateMachine } from '@polder/core/kv/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { MemberAddresses } from '../base/member-addresses.ts';
import { type Member, startMember } from '../embed/member/member.ts';

let directory = '';
let runningMembers: Member[] = [];

beforeEach(() => {
  directory = temporaryDirectory();
});

afterEach(async () => {
  vi.restoreAllMocks();
  await stopAll();
});

async function start(members: readonly MemberAddresses[], { name }: MemberAddresses): Promise<Member> {
  const timing = { electionTimeoutUs: 200_000, heartbeatUs: 20_000, proposalTimeoutUs: 30_000_000 };
  const member = await startMember({ name, members, dataDirectory: join(directory, name), timing });
  runningMembers.push(member);
  return member;
}

function failOnApplyingKey(key: string): void {
  const apply = KvStateMachine.prototype.apply;
  vi.spyOn(KvStateMachine.prototype, 'apply').mockImplementation(function (this: KvStateMachine, entry) {
    if (Buffer.from(entry.command).includes(key)) throw new AssertionError('an injected bug');
    return apply.call(this, entry);
  });
}

/**
 * Waits for two of the three members to stop. The third may never learn that the entry is committed, in which case it
 * keeps running without a quorum.
 */
async function expectMajorityStopped(stopErrors: unknown[] = []): Promise<void> {
  await new Promise<void>((resolve) => {
    if (stopErrors.length >= 2) resolve();
    for (const member of runningMembers) {
      void member.stopped.then((error) => {
        if (stopErrors.push(error) === 2) resolve();
      });
    }
  });
  expect(stopErrors.slice(0, 2)).toEqual([expect.any(AssertionError), expect.any(AssertionError)]);
  await stopAll();
}

async function stopAll(): Promise<void> {
  await Promise.all(runningMembers.map((member) => member.close()));
  runningMembers = [];
}

it('a poison entry loses no data: a lone member serves a snapshot, and fixed code recovers (K17)', async () => {
  const members = await loopbackMembers(3);
  const startAll = () => Promise.all(members.map((each) => start(members, each)));
  const [first] = await startAll();
  await first?.put('a', 'b');
  failOnApplyingKey('poison');
  await expect(first?.put('poison', '', { timeoutMs: 3_000 })).rejects.toMatchObject({ outcome: 'unknown' });
  await expectMajorityStopped();
  // A member may reach the poison entry before its start completes.
  const restarts = await Promise.allSettled(members.map((each) => start(members, each)));
  await expectMajorityStopped(restarts.flatMap((each) => (each.status === 'rejected' ? [each.reason] : [])));

  const loneMember = await start(members, members[0] as MemberAddresses);
  expect(await fetch(`${loneMember.clientUrl}/polder/snapshot`)).toMatchObject({ status: 503 });
  expect(await fetch(`${loneMember.clientUrl}/polder/snapshot?allow-stale`)).toMatchObject({ status: 200 });
  await stopAll();

  vi.restoreAllMocks();
  const [fixedMember] = await startAll();
  expect((await fixedMember?.get('a'))?.value).toEqual(utf8('b'));
  expect((await fixedMember?.get('poison'))?.value).toEqual(utf8(''));
});
