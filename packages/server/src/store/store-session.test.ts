import { expect, onTestFinished, test, vi } from 'vitest';
import { OperationError } from '../base/errors.ts';
import { startMember } from '../embed/member/member.ts';

test('a session works although the response to its creation was lost', async () => {
  const member = await startMember({ name: 'm1', members: [{ name: 'm1', id: 1 }] });
  onTestFinished(() => member.close());
  const propose = member.propose.bind(member);
  const spy = vi.spyOn(member, 'propose').mockImplementationOnce(async (...args) => {
    await propose(...args);
    await member.put('other', 'raises the revision');
    throw new OperationError('Unknown', 'unknown', 'The leader changed.');
  });
  const session = await member.session();
  expect(spy).toHaveBeenCalled();
  await expect(session.put('key', 'value')).resolves.toMatchObject({ revision: 4 });
});
