/** After a start, a member builds the index that tells it whether a damaged page hides entries. */
import { join } from 'node:path';
import { DurableKvStateMachine } from '@polder/core/kv/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { closeMembers, track } from '@polder/test-support/in-process-cluster';
import { loopbackMembers } from '@polder/test-support/ports';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { type Member, startMember, utf8 } from '../../index.ts';

const TIMING = { electionTimeoutUs: 500_000, heartbeatUs: 50_000 };
const SIZES = { snapshotEntries: 5, trailingEntries: 2, checkpoints: { checkpointUs: 20_000 } };

afterEach(closeMembers);

/** Stores that open from now on index one step, and wait until the result is called. */
function holdIndexing(): () => void {
  const { continueIndexing } = DurableKvStateMachine.prototype;
  const spy = vi.spyOn(DurableKvStateMachine.prototype, 'continueIndexing');
  spy.mockImplementation(function (this: DurableKvStateMachine) {
    if (!this.isIndexing) continueIndexing.call(this);
  });
  onTestFinished(() => spy.mockRestore());
  return () => spy.mockRestore();
}

const probe = async (member: Member, path: string) => (await fetch(`${member.clientUrl}${path}`)).status;

test('a member that indexes its store votes and is alive, but neither reads, leads nor is ready', async () => {
  const [root, members] = [temporaryDirectory(), await loopbackMembers(3)];
  const start = (name: string, options = {}) =>
    track(
      startMember({ name, members, timing: TIMING, dataDirectory: join(root, name), ...options }, { sizes: SIZES }),
    );
  const [m1, m2, m3] = await Promise.all([start('m1'), start('m2'), start('m3')]);
  await expect.poll(() => m1.put('key', 'old')).toBeDefined();
  for (let from = 0; from < 4_000; from += 200)
    await Promise.all(Array.from({ length: 200 }, (_, i) => m3.put(`fill/${from + i}`, 'x'.repeat(900))));
  // The call waits for a checkpoint.
  await fetch(`${m3.clientUrl}/v3/maintenance/defragment`, { method: 'POST', body: '{}' });
  await m3.close();

  const finishIndexing = holdIndexing();
  const indexing = await start('m3');
  await m2.close();
  await expect.poll(() => m1.put('key', 'new')).toBeDefined();
  await expect.poll(() => m1.status().role).toBe('leader');
  expect([await probe(indexing, '/livez'), await probe(indexing, '/readyz')]).toEqual([200, 503]);
  for (const local of [true, false])
    await expect(indexing.get('fill/0', { local, timeoutMs: 300 })).rejects.toMatchObject({ code: 'Timeout' });

  finishIndexing();
  await expect.poll(() => probe(indexing, '/readyz')).toBe(200);
  expect((await indexing.get('key'))?.value).toEqual(utf8('new'));
});
