import { temporaryDirectory } from '@polder/test-support/directories';
import { stubPlatform } from '@polder/test-support/platform';
import { expect, onTestFinished, test } from 'vitest';
import { startMember } from '../../embed/member/member.ts';

test('on Windows, Defragment is refused with its reason, and the member keeps serving', async () => {
  const members = [{ name: 'm1', id: 1, clientPort: 0 }];
  const member = await startMember({ name: 'm1', members, dataDirectory: temporaryDirectory() });
  onTestFinished(() => member.close());
  await member.put('key', 'before');
  stubPlatform('win32');
  const response = await fetch(`${member.clientUrl}/v3/maintenance/defragment`, { method: 'POST', body: '{}' });
  // The gRPC code 9 is FAILED_PRECONDITION.
  expect(await response.json()).toMatchObject({ code: 9, message: expect.stringContaining('Windows cannot replace') });
  await member.put('key', 'after');
});
