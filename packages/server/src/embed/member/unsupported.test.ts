/** Tests operations that a member's consensus protocol or storage does not support. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, onTestFinished, test } from 'vitest';
import { LocalNetwork } from '../../host/local-network.ts';
import { startReplicated } from '../state-machine/replicated.ts';
import { startMember } from './member.ts';

test('a PBFT member rejects leadership transfers, on-demand snapshots and membership changes', async () => {
  const stateMachine = () => ({ apply: (count: number) => count, snapshot: () => 0, restore() {}, view: () => 0 });
  const cluster = { name: 'a', members: [{ name: 'a', id: 1 }], network: new LocalNetwork() };
  const member = await startReplicated({ ...cluster, consensus: 'pbft', stateMachine });
  onTestFinished(() => member.close());
  await expect(member.transferLeadership()).rejects.toMatchObject({ code: 'NeedsRaft', outcome: 'notApplied' });
  await expect(member.snapshot()).rejects.toMatchObject({ code: 'NeedsRaft', outcome: 'notApplied' });
  await expect(member.membership.demote('a')).rejects.toMatchObject({ code: 'FixedMembership' });
});

test('the only voter cannot be demoted, and may transfer leadership to itself', async () => {
  const member = await startMember({ name: 'a' });
  onTestFinished(() => member.close());
  await member.put('a', '');
  await expect(member.membership.demote('a')).rejects.toMatchObject({ code: 'InvalidChange', outcome: 'notApplied' });
  expect(await member.transferLeadership('a')).toMatchObject({ name: 'a' });
});

test('an LMDB data directory cannot be opened with memory storage, and keeps its data', async () => {
  const dataDirectory = temporaryDirectory();
  const sizes = { snapshotEntries: 2, trailingEntries: 0, segmentBytes: 100, checkpoints: { checkpointUs: 0 } };
  const first = await startMember({ dataDirectory }, { sizes });
  let keyCount = 0;
  // Write until the first log segment is deleted. From then on, some of the data exists only in the LMDB store.
  do await first.put(`k${keyCount++}`, '');
  while (existsSync(join(dataDirectory, 'log-1.wal')));
  await first.close();
  await expect(startMember({ dataDirectory, storage: 'memory' })).rejects.toMatchObject({ code: 'WrongStorage' });
  const second = await startMember({ dataDirectory });
  onTestFinished(() => second.close());
  expect((await second.range({ prefix: 'k' })).count).toBe(keyCount);
});
