import { closeMembers, startTrackedMember } from '@polder/test-support/in-process-cluster';
import { afterEach, expect, test } from 'vitest';

afterEach(closeMembers);

test('a member rejects watches beyond maxWatches until an existing watch ends', async () => {
  const member = await startTrackedMember({ maxWatches: 1 });
  const first = member.watch('a');
  expect(() => member.watch('b')).toThrow(expect.objectContaining({ code: 'TooManyWatches' }));
  await first.return?.();
  await member.watch('b').return?.();
});
