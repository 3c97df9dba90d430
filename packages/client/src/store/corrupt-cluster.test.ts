import { closeMembers, startCluster } from '@polder/test-support/in-process-cluster';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { connect } from '../connect/connect.ts';
import { inProcess } from '../connect/in-process.ts';

afterEach(closeMembers);

test('while the CORRUPT alarm is active, remote and in-process writes fail as notApplied', async () => {
  const { leader } = await startCluster({ transport: 'mixed' });
  const sendAlarmAction = (action: string) =>
    fetch(`${leader.clientUrl}/v3/maintenance/alarm`, {
      method: 'POST',
      body: JSON.stringify({ action, alarm: 'CORRUPT' }),
    });
  const remote = await connect([leader.clientUrl ?? ''], { timeout: '60s' });
  onTestFinished(() => remote.close());
  const stores = [remote, inProcess(leader)];
  await expect.poll(async () => (await sendAlarmAction('ACTIVATE')).ok).toBe(true);
  for (const store of stores) {
    await expect(store.put('k', 'v')).rejects.toMatchObject({ code: 'CorruptCluster', outcome: 'notApplied' });
    expect((await store.get('k')).entry).toBeNull();
  }
  await expect.poll(async () => (await sendAlarmAction('DEACTIVATE')).ok).toBe(true);
  for (const store of stores) await store.put('k', 'v');
});
