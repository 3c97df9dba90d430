import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { LocalNetwork, type Member, startMember } from '../../index.ts';

const MEMBERS = ['m1', 'm2', 'm3'].map((name, index) => ({ name, id: index + 1, clientPort: 0 }));
/** Shorter elections than by default, and requests that outlast a few of them on a busy machine. */
const TIMING = { electionTimeoutUs: 300_000, heartbeatUs: 20_000, proposalTimeoutUs: 30_000_000 };

let directory = '';
let members: Member[] = [];

beforeEach(async () => {
  directory = temporaryDirectory();
  await start();
});

afterEach(async () => {
  await stop();
});

async function start(): Promise<void> {
  const network = new LocalNetwork();
  members = await Promise.all(
    MEMBERS.map(({ name }) =>
      startMember({
        name,
        members: MEMBERS,
        network,
        timing: TIMING,
        dataDirectory: join(directory, name),
        quotaBytes: 50_000,
      }),
    ),
  );
  await members[0]?.get('any');
}

async function stop(): Promise<void> {
  await Promise.all(members.map((member) => member.close()));
}

interface Answer {
  readonly alarms?: readonly { readonly memberID?: string; readonly alarm: string }[];
  readonly message?: string;
}

async function ask(
  member: Member | undefined,
  action: 'GET' | 'ACTIVATE' | 'DEACTIVATE',
  memberID = '0',
): Promise<Answer> {
  const body = JSON.stringify({ action, alarm: 'NOSPACE', memberID });
  return (await (await fetch(`${member?.clientUrl}/v3/maintenance/alarm`, { method: 'POST', body })).json()) as Answer;
}

async function refusals(): Promise<(string | null)[]> {
  const codes = members.map((member) =>
    member.put('k', 'v').then(
      () => null,
      ({ code }: { code: string }) => code,
    ),
  );
  return Promise.all(codes);
}

test('a client’s alarm stops writes at every member, survives restarts, and ends when it is disarmed', async () => {
  expect(await ask(members[0], 'ACTIVATE')).toMatchObject({ alarms: [{ alarm: 'NOSPACE' }] });
  await expect.poll(refusals).toEqual(['NoSpace', 'NoSpace', 'NoSpace']);
  await stop();
  await start();
  expect(await refusals()).toEqual(['NoSpace', 'NoSpace', 'NoSpace']);
  for (const member of members) expect((await ask(member, 'GET')).alarms).toHaveLength(1);

  expect((await ask(members[2], 'DEACTIVATE', '7')).alarms ?? []).toEqual([]);
  expect(await refusals()).toEqual(['NoSpace', 'NoSpace', 'NoSpace']);
  expect((await ask(members[2], 'DEACTIVATE')).alarms).toHaveLength(1);
  await expect.poll(refusals).toEqual([null, null, null]);
});

test('a client’s alarm counts even if its member has missed earlier alarms', async () => {
  await ask(members[0], 'ACTIVATE');
  await expect.poll(refusals).toEqual(['NoSpace', 'NoSpace', 'NoSpace']);
  await ask(members[0], 'DEACTIVATE');
  await expect.poll(refusals).toEqual([null, null, null]);
  await stop();
  await rm(join(directory, 'm3', 'alarms.json'));
  await start();
  await ask(members[2], 'ACTIVATE');
  await expect.poll(refusals).toEqual(['NoSpace', 'NoSpace', 'NoSpace']);
});

test('every member shows the alarms of all members without space, which cannot be disarmed', async () => {
  await members[0]?.put('large', 'x'.repeat(60_000));
  await expect.poll(async () => (await ask(members[1], 'GET')).alarms?.length).toBe(3);
  const [first] = (await ask(members[1], 'GET')).alarms ?? [];
  expect((await ask(members[1], 'DEACTIVATE', first?.memberID)).alarms ?? []).toEqual([]);
  expect((await ask(members[1], 'GET')).alarms).toHaveLength(3);
});
