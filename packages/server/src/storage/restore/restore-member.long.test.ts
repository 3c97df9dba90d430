import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { utf8 } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { type Member, startMember } from '../../embed/member/member.ts';
import { LocalNetwork } from '../../host/local-network.ts';
import { restoreMember } from './restore-member.ts';

const MEMBERS = [
  { name: 'm1', id: 1 },
  { name: 'm2', id: 2 },
];
const CALL_OPTIONS = { timeoutMs: 30_000 };

let directory = '';
let runningMembers: Member[] = [];

beforeEach(() => {
  directory = temporaryDirectory();
});

afterEach(async () => {
  await Promise.all(runningMembers.map((member) => member.close({ graceful: false })));
  runningMembers = [];
});

/**
 * Creates a backup, then writes once more. `postBackupRevision` is the revision of that write, which the backup lacks.
 */
async function createBackup(): Promise<{ file: string; postBackupRevision: number }> {
  const members = [{ name: 'm1', id: 1, clientHost: '127.0.0.1', clientPort: 0 }];
  const dataDirectory = join(directory, 'old');
  const member = await startMember({ name: 'm1', cluster: 'old', members, dataDirectory, logLevel: 'silent' });
  await member.put('dike', 'holds');
  const file = join(directory, 'backup');
  const response = await fetch(`${member.clientUrl}/polder/snapshot`);
  await writeFile(file, Buffer.from(await response.arrayBuffer()));
  const { revision: postBackupRevision } = await member.put('dike', 'leaks');
  await member.close();
  return { file, postBackupRevision };
}

async function restoreCluster(file: string, revisionBumps: readonly (number | undefined)[]): Promise<Member[]> {
  const network = new LocalNetwork();
  const memberPromises = MEMBERS.map(async ({ name }, i) => {
    const dataDirectory = join(directory, name);
    const bump = revisionBumps[i];
    const bumpOption = bump === undefined ? {} : { bumpRevision: bump };
    await restoreMember({ file, dataDirectory, cluster: 'new', member: name, ...bumpOption });
    const member = await startMember({
      name,
      cluster: 'new',
      members: MEMBERS,
      network,
      dataDirectory,
      logLevel: 'silent',
    });
    runningMembers.push(member);
    return member;
  });
  return Promise.all(memberPromises);
}

it('after a restore, watching from a post-backup revision fails with Compacted on every member', async () => {
  const { file, postBackupRevision } = await createBackup();
  const members = await restoreCluster(file, []);
  const { revision } = await (members[0] as Member).put('lock', 'shut', CALL_OPTIONS);
  expect(revision).toBeGreaterThan(1_000_000_000);
  for (const member of members) {
    const watch = member.watch('dike', {
      fromRevision: postBackupRevision + 1,
      signal: AbortSignal.timeout(CALL_OPTIONS.timeoutMs),
    });
    await expect(watch.next()).rejects.toMatchObject({ code: 'Compacted' });
    expect((await member.get('dike', CALL_OPTIONS))?.value).toEqual(utf8('holds'));
  }
});

it('a member restored with a different revision bump than its peer stops with DataDiffers', async () => {
  const { file } = await createBackup();
  const error = await restoreCluster(file, [undefined, 0]).then(
    (members) => Promise.race(members.map((member) => member.stopped)),
    (startError: unknown) => startError,
  );
  expect(error).toMatchObject({ code: 'DataDiffers' });
});
