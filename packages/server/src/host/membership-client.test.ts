import { PolderError } from '@polder/core/internal';
import { expect, test } from 'vitest';
import { SYSTEM_CLOCK } from '../base/clock.ts';
import { MembershipClient } from './membership-client.ts';

test.each([
  ['NotLeader', 'notApplied'],
  ['Unknown', 'unknown'],
  ['Timeout', 'unknown'],
])('a change that fails with %s has the outcome %s', async (code, outcome) => {
  const membershipService = { perform: () => Promise.reject(new PolderError(code, 'The change failed.')) };
  const client = new MembershipClient({
    options: { clock: SYSTEM_CLOCK },
    membershipService,
    leader: () => null,
  } as never);
  await expect(client.add({ peerPort: 1 })).rejects.toMatchObject({ code, outcome });
});
