import { expect, test, vi } from 'vitest';
import { SYSTEM_CLOCK } from '../../base/clock.ts';
import { getMethodTraits } from '../../host/methods.ts';
import { Requests } from '../../host/requests.ts';
import { LeaseKeeper } from './lease-keeper.ts';

const LEADER = { role: 'leader', term: 1, leader: 1, appliedIndex: 1 };
const LEASE = { type: 'ok', response: { type: 'leaseGet', lease: { ttlSeconds: 60 } } };

test("a renewal is answered in the next tick, however many of the clients' reads are ahead of it", async () => {
  let nowMs = 0;
  let lastId = 0;
  const host = {
    options: { clock: { ...SYSTEM_CLOCK, nowMs: () => nowMs }, timing: {} },
    telemetry: { requests: { createObserver: () => new Proxy({}, { get: () => () => {} }) } },
    clusterMembers: { withExplainedFailure: (outcome: unknown) => outcome },
    catchUp: { markCaughtUp() {} },
    links: { openChannel() {} },
    status: () => LEADER,
    nowUs: () => 0,
    onClose() {},
  };
  const requests = new Requests(host as never, { read: () => ++lastId, query: () => LEASE } as never, () => {});
  const renew = vi.fn(() => true);
  const keeper = new LeaseKeeper({ ...host, requests } as never, { isLeader: true, renew } as never);
  // Each read uses up the time of a tick.
  const reads = Array.from({ length: 100 }, () => requests.readLinearizably(() => (nowMs += 10)));
  const renewal = keeper.keepAlive(7n);
  for (let id = 1; id <= lastId; id++) requests.onCurrent(id);
  requests.onTick(LEADER as never);
  requests.stop(null);
  await Promise.allSettled(reads);
  expect(renew).toHaveBeenCalledOnce();
  expect(await renewal).toBe(60);
});

test.each([
  'etcdserverpb.Lease/LeaseKeepAlive',
  'etcdserverpb.Lease/LeaseRevoke',
  'v3lockpb.Lock/Lock',
  'v3lockpb.Lock/Unlock',
])('%s waits neither for a turn nor for room for its response', (method) => {
  const { lane, reservesResponse } = getMethodTraits(`/${method}`);
  expect([lane, reservesResponse]).toEqual([undefined, undefined]);
});
