import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { closeMembers, startClusterOf, track } from '@polder/test-support/in-process-cluster';
import { loopbackMembers } from '@polder/test-support/ports';
import { afterEach, expect, it } from 'vitest';
import { type MemberOptions, startMember } from '../index.ts';

const ZEROED_SECTOR = new Uint8Array(512);

afterEach(closeMembers);

it.each(['raft', 'paxos'] as const)(
  'under %s, trustLog lets two of three members with torn logs elect a leader',
  async (consensus) => {
    const started: MemberOptions[] = [];
    await startClusterOf(
      (placement) => {
        started.push({ ...placement, consensus });
        return startMember({ ...placement, consensus });
      },
      (member) => member.put('key', 'value', { timeoutMs: 60_000 }),
      { directory: temporaryDirectory(), transport: 'tcp' },
    );
    await closeMembers();

    const reads = started.slice(1).map(async (options) => {
      appendFileSync(join(options.dataDirectory ?? expect.fail(), 'log-1.wal'), ZEROED_SECTOR);
      const member = await track(startMember({ ...options, trustLog: true }));
      await expect.poll(() => member.get('key')).not.toBeNull();
    });
    await Promise.all(reads);
  },
);

it('a member with a torn log and no leader says in /health and its status what it waits for', async () => {
  const members = await loopbackMembers(3);
  const options = { name: 'm1', members, dataDirectory: temporaryDirectory() };
  await (await startMember(options)).close();
  appendFileSync(join(options.dataDirectory, 'log-1.wal'), ZEROED_SECTOR);
  const { clientUrl } = await track(startMember(options));
  expect(await (await fetch(`${clientUrl}/health`)).text()).toContain('--trust-log');
  expect(await (await fetch(`${clientUrl}/polder/status`)).json()).toMatchObject({
    isLogSuspect: true,
    isWaitingWithSuspectLog: true,
  });
});
