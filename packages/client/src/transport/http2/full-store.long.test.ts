import { startMember } from '@polder/server';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { expect, test } from 'vitest';
import { connect } from '../../connect/connect.ts';

const LONG_TIMEOUT = { timeout: '60s' };

test('a full store fails only the puts of a batch, and says that they had no effect', async () => {
  const members = await loopbackMembers(1);
  await using _member = await startMember({
    name: 'm1',
    members,
    dataDirectory: temporaryDirectory(),
    quotaBytes: 1e6,
    autoCompactionRetention: 0,
  });
  await using store = await connect(`127.0.0.1:${members[0]?.clientPort}`, { ...LONG_TIMEOUT, batch: true });
  const put = (key: string) => store.put(key, 'x'.repeat(400_000), LONG_TIMEOUT);
  await put('old');
  await expect.poll(() => put('filler').catch(({ code }) => code), { timeout: 60_000 }).toBe('NoSpace');
  const results = await Promise.allSettled([put('new'), store.delete('old', LONG_TIMEOUT), store.get('new')]);
  expect(results).toMatchObject([
    { reason: { code: 'NoSpace', outcome: 'notApplied' } },
    { value: { deleted: 1 } },
    { value: { entry: null } },
  ]);
});
