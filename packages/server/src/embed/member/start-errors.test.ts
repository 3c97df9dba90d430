import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, onTestFinished, test } from 'vitest';
import { LocalNetwork } from '../../host/local-network.ts';
import { realFileSystem } from '../../storage/disk/file-system.ts';
import { type MemberOptions, startMember } from './member.ts';

const membersWithIds = (...ids: readonly number[]) => ids.map((id, index) => ({ name: `m${index + 1}`, id }));
const clusterOptions = (...ids: readonly number[]) => ({
  name: 'm1',
  members: membersWithIds(...ids),
  network: new LocalNetwork(),
});
const pbftOptions = () => ({ ...clusterOptions(1, 2, 3, 4), consensus: 'pbft' as const });

test.each<[string, MemberOptions, string]>([
  ['two members with the same id', clusterOptions(1, 1), 'InvalidMembers'],
  ['the id 0', clusterOptions(0, 1), 'InvalidMembers'],
  ['peers without ports or a network', { name: 'm1', members: membersWithIds(1, 2) }, 'NoPeerAddress'],
  ['PBFT with lease reads', { ...pbftOptions(), leaseReads: true }, 'NeedsRaft'],
  ['PBFT with join', { ...pbftOptions(), join: true }, 'NeedsRaft'],
  ['fault injection without ports', { breakable: true }, 'NotBreakable'],
  ['metrics URLs without a client port', { listenMetricsUrls: ['http://127.0.0.1:0'] }, 'InvalidOptions'],
  ['progress notifications every 99 ms', { watchProgressNotifyInterval: '99ms' }, 'InvalidOptions'],
])('a member does not start with %s', async (_, options, code) => {
  await expect(startMember(options)).rejects.toMatchObject({ code });
});

const onTcp = (...ids: readonly number[]) => ({
  name: 'm1',
  members: membersWithIds(...ids).map((member) => ({ ...member, peerPort: 0 })),
});

test.each<[string, object]>([
  ['a single member with an unset variable', { dataDirectory: undefined }],
  ['a member of a LocalNetwork with an unset variable', { ...clusterOptions(1, 2), dataDirectory: undefined }],
  ['a member on TCP', onTcp(1, 2)],
  ['a member that joins on TCP', { ...onTcp(4), join: true }],
])('%s needs a data directory, or null for memory', async (_, options) => {
  const message = expect.stringContaining('Pass a directory, or null');
  await expect(startMember(options)).rejects.toMatchObject({ code: 'InvalidOptions', message });
  await (await startMember({ ...options, dataDirectory: null })).close({ graceful: false });
});

test('starting a member twice on one network fails, and leaves the first instance connected', async () => {
  const options = clusterOptions(1, 2);
  const members = await Promise.all(['m1', 'm2'].map((name) => startMember({ ...options, name })));
  onTestFinished(async () => void (await Promise.all(members.map((member) => member.close({ graceful: false })))));
  await expect(startMember(options)).rejects.toMatchObject({ code: 'InvalidOptions' });
  await expect.poll(() => members[0]?.put('a', '').catch(() => null)).not.toBeNull();
});

test.each([
  ['ENOSPC', 'DiskFull'],
  ['EDQUOT', 'DiskFull'],
  ['EIO', 'DiskError'],
])('error %s on the data directory is reported as %s', async (systemCode, code) => {
  const cause = Object.assign(new Error('mkdir failed'), { code: systemCode, syscall: 'mkdir' });
  const fileSystem = { ...realFileSystem, mkdir: () => Promise.reject(cause) };
  const startPromise = startMember({ dataDirectory: temporaryDirectory() }, { fileSystem });
  await expect(startPromise).rejects.toMatchObject({ code, cause });
});
