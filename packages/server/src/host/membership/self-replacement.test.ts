import { PolderError } from '@polder/core/internal';
import { expect, test, vi } from 'vitest';
import { SelfReplacement } from './self-replacement.ts';

async function requestAsLeader() {
  const members = [1, 2, 3].map((id) => ({ id, name: `m${id}` }));
  const transferLeadership = vi.fn(() => Promise.reject(new Error('no successor')));
  const host = {
    options: { autoReplace: true, members, self: members[0], logger: { warn() {} } },
    clusterMembers: { members },
    requests: { transferLeadership },
    status: () => ({ role: 'leader' }),
  };
  const disk = { identity: { directory: 7 }, onLost() {}, updateIdentityDurably: async () => true };
  const replacement = new SelfReplacement(host as never, disk as never);
  const request = () => replacement.requestWhileRunning(new PolderError('CorruptLog', 'The registers are damaged.'));
  await request();
  return { replacement, request, transferLeadership };
}

test('a damaged leader keeps trying to hand over', async () => {
  const { request, transferLeadership } = await requestAsLeader();
  await request();
  await request();
  expect(transferLeadership).toHaveBeenCalledTimes(2);
});

test('a running member restarts after a damaged snapshot, whatever fails next', async () => {
  const { replacement } = await requestAsLeader();
  const error = replacement.onFailure(new PolderError('CorruptSnapshot', 'The snapshot is damaged.'));
  expect(error).toMatchObject({ code: 'CorruptSnapshot', shouldRestart: true });
  expect(replacement.onFailure(new Error('closing failed'))).toBe(error);
});
