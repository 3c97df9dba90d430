import { expect, test, vi } from 'vitest';
import { optionsToRejoin, SelfReplacement } from './self-replacement.ts';

test.each([
  [{ replace: true }, true],
  [{ autoReplace: true }, false],
])('with %o, a member whose data differs from the leader’s is replaced: %s', (flags, isReplaced) => {
  const members = [1, 2, 3].map((id) => ({ id, name: `m${id}` }));
  const host = { options: { ...flags, members, self: members[0] }, clusterMembers: { members } };
  const disk = { identity: {}, onLost: () => {}, updateIdentity: vi.fn() };
  const failedAssertion = Object.assign(new Error('The data differ.'), { code: 'DataDiffers' });
  const error = new SelfReplacement(host as never, disk as never).onFailure(failedAssertion);
  expect(optionsToRejoin(flags, error) !== null).toBe(isReplaced);
  expect(disk.updateIdentity.mock.calls).toEqual(isReplaced ? [[{ unusable: 'DataDiffers' }]] : []);
});
