import { encodeKvRequest, KvStateMachine, Lessor } from '@polder/core/kv/internal';
import { expect, it } from 'vitest';
import { SYSTEM_CLOCK } from '../../base/clock.ts';
import { type LeaseHost, LeaseKeeper } from './lease-keeper.ts';

const LEADER = { role: 'leader', term: 3, leader: 1 } as const;
const AFTER_EXPIRY_US = 61_000_000;

it('a keep-alive does not renew a lease whose revocation is proposed but not yet applied', async () => {
  const machine = new KvStateMachine();
  const command = encodeKvRequest({ type: 'leaseGrant', id: 7n, ttlSeconds: 60 });
  machine.apply({ term: 3, index: 1, origin: { member: 2, boot: 1, sequence: 1, acknowledgedThrough: 0 }, command });
  const lessor = new Lessor();
  lessor.onTurn(0, LEADER, machine);
  expect(lessor.onTurn(AFTER_EXPIRY_US, LEADER, machine)).toHaveLength(1);
  const host: LeaseHost = {
    options: { clock: SYSTEM_CLOCK } as LeaseHost['options'],
    isQuorumUnreachable: false,
    status: () => LEADER as ReturnType<LeaseHost['status']>,
    nowUs: () => AFTER_EXPIRY_US,
    links: { openChannel: () => ({ send: () => {} }) },
    onClose: () => {},
    requests: { read: async (query) => ({ term: 3, index: machine.appliedIndex(), value: machine.query(query) }) },
  };
  const keepAlive = new LeaseKeeper(host, lessor).keepAlive(7n, { timeoutMs: 50 });
  await expect(keepAlive).rejects.toMatchObject({ code: 'Timeout' });
});
