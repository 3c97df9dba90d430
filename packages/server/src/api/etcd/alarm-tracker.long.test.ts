import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { LocalNetwork, type Member, startMember } from '../../index.ts';

const MEMBERS = ['m1', 'm2', 'm3'].map((name, index) => ({ name, id: index + 1, clientPort: 0 }));
/** A short election timeout, and a proposal timeout that outlasts several elections on a busy machine. */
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

interface AlarmResponse {
  readonly alarms?: readonly { readonly memberID?: string; readonly alarm: string }[];
  readonly message?: string;
}

async function requestAlarm(
  member: Member | undefined,
  action: 'GET' | 'ACTIVATE' | 'DEACTIVATE',
  memberID = '0',
): Promise<AlarmResponse> {
  const body = JSON.stringify({ action, alarm: 'NOSPACE', memberID });
  return (await (
    await fetch(`${member?.clientUrl}/v3/maintenance/alarm`, { method: 'POST', body })
  ).json()) as AlarmResponse;
}

async function tryPutOnAllMembers(): Promise<(string | null)[]> {
  const codes = members.map((member) =>
    member.put('k', 'v').then(
      () => null,
      ({ code }: { code: string }) => code,
    ),
  );
  return Promise.all(codes);
}

test('an alarm raised by a client stops all writes, survives restarts, and ends when it is disarmed', async () => {
  expect(await requestAlarm(members[0], 'ACTIVATE')).toMatchObject({ alarms: [{ alarm: 'NOSPACE' }] });
  await expect.poll(tryPutOnAllMembers).toEqual(['NoSpace', 'NoSpace', 'NoSpace']);
  await stop();
  await start();
  expect(await tryPutOnAllMembers()).toEqual(['NoSpace', 'NoSpace', 'NoSpace']);
  for (const member of members) expect((await requestAlarm(member, 'GET')).alarms).toHaveLength(1);

  expect((await requestAlarm(members[2], 'DEACTIVATE', '7')).alarms ?? []).toEqual([]);
  expect(await tryPutOnAllMembers()).toEqual(['NoSpace', 'NoSpace', 'NoSpace']);
  expect((await requestAlarm(members[2], 'DEACTIVATE')).alarms).toHaveLength(1);
  await expect.poll(tryPutOnAllMembers).toEqual([null, null, null]);
});

test('a client can raise an alarm even through a member that has missed earlier alarms', async () => {
  await requestAlarm(members[0], 'ACTIVATE');
  await expect.poll(tryPutOnAllMembers).toEqual(['NoSpace', 'NoSpace', 'NoSpace']);
  await requestAlarm(members[0], 'DEACTIVATE');
  await expect.poll(tryPutOnAllMembers).toEqual([null, null, null]);
  await stop();
  await rm(join(directory, 'm3', 'alarms.json'));
  await start();
  await requestAlarm(members[2], 'ACTIVATE');
  await expect.poll(tryPutOnAllMembers).toEqual(['NoSpace', 'NoSpace', 'NoSpace']);
});

test('a damaged file of alarms is reported, and one that cannot be read fails the start', async () => {
  const lines: string[] = [];
  const options = { dataDirectory: temporaryDirectory(), logTo: { write: (line: string) => lines.push(line) } };
  const startAlone = () => startMember({ ...options, name: 'm1', members: MEMBERS.slice(0, 1) });
  const path = join(options.dataDirectory, 'alarms.json');
  await (await startAlone()).close();
  await writeFile(path, '{');
  await (await startAlone()).close();
  expect(lines.join()).toContain('alarms.json is damaged');
  await rm(path);
  await mkdir(path);
  await expect(startAlone()).rejects.toThrow(/Cannot read .*alarms\.json/);
});

test('a member over its quota has a NOSPACE alarm, which its peers can list but not disarm', async () => {
  await members[0]?.put('large', 'x'.repeat(60_000));
  await expect.poll(async () => (await requestAlarm(members[1], 'GET')).alarms?.length).toBe(3);
  const [first] = (await requestAlarm(members[1], 'GET')).alarms ?? [];
  expect((await requestAlarm(members[1], 'DEACTIVATE', first?.memberID)).alarms ?? []).toEqual([]);
  expect((await requestAlarm(members[1], 'GET')).alarms).toHaveLength(3);
});
