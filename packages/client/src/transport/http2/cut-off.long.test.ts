/** Tests that clients fail over when their member is partitioned from the majority or shuts down. */

import { closeMembers, startCluster } from '@polder/test-support/in-process-cluster';
import { afterEach, expect, test } from 'vitest';
import { connect } from '../../connect/connect.ts';
import { PutRequest } from '../../generated/etcdserverpb/rpc.ts';
import { GrpcClient } from '../../grpc/client.ts';

/** Longer than the test timeout, so that no request times out. */
const LONG_TIMEOUT = '1h';
const TIMING = { electionTimeoutUs: 300_000, heartbeatUs: 30_000, proposalTimeoutUs: 3_600_000_000 };

afterEach(closeMembers);

async function startThreeMembers() {
  const cluster = await startCluster({ transport: 'mixed', timing: TIMING });
  return { ...cluster, follower: cluster.followers[0] };
}

test.each(['leader', 'follower'] as const)(
  'a client of a partitioned %s gets an unknown outcome for its write, and fails over',
  async (role) => {
    const { network, members, [role]: member } = await startThreeMembers();
    await using store = await connect([member.clientUrl ?? '']);
    const { name } = member;
    network.cut(name);
    await expect(store.put('key', 'lost', { timeout: LONG_TIMEOUT })).rejects.toMatchObject({ outcome: 'unknown' });
    await store.put('key', 'kept', { timeout: LONG_TIMEOUT });
    expect((await store.get('key', { timeout: LONG_TIMEOUT })).entry?.text).toBe('kept');
    expect(members.find((other) => other.name !== name)?.leader()?.name).not.toBe(name);
  },
);

test('a read that is pending at a partitioned member fails over to another member', async () => {
  const { network, follower } = await startThreeMembers();
  await using store = await connect([follower.clientUrl ?? '']);
  network.cut(follower.name);
  expect((await store.get('ready', { timeout: LONG_TIMEOUT })).entry?.text).toBe('');
});

test('a partitioned member returns "no leader" to raw etcd clients until the partition heals', async () => {
  const { network, follower } = await startThreeMembers();
  const { hostname, port } = new URL(follower.clientUrl ?? '');
  const client = await GrpcClient.connect(hostname, Number(port), 60_000);
  const request = PutRequest.encode({
    ...PutRequest.decode(new Uint8Array(0)),
    key: new Uint8Array([1]),
  }).finish();
  const put = (): Promise<unknown> => client.call('/etcdserverpb.KV/Put', request, { timeoutMs: 3_600_000 });
  network.cut(follower.name);
  await expect(put()).rejects.toMatchObject({ code: 14, message: 'etcdserver: request timed out' });
  await expect(put()).rejects.toMatchObject({ code: 14, message: 'etcdserver: no leader' });
  network.heal(follower.name);
  await expect.poll(() => put().catch(() => null)).not.toBeNull();
  await client.close();
});

test.each(['leader', 'follower'] as const)('no write fails when the connected %s stops gracefully', async (role) => {
  const { [role]: member } = await startThreeMembers();
  await using store = await connect([member.clientUrl ?? '']);
  const stopController = new AbortController();
  const outcomes = new Set<string>();
  const runWriter = async (key: string): Promise<void> => {
    for (let writesAfterStop = 0; writesAfterStop < 5; writesAfterStop += stopController.signal.aborted ? 1 : 0) {
      const outcome = store.put(key, '', { timeout: LONG_TIMEOUT }).then(() => 'written', String);
      outcomes.add(await outcome);
    }
  };
  const writersDone = Promise.all(['a', 'b', 'c', 'd'].map(runWriter));
  await member.close();
  stopController.abort();
  await writersDone;
  expect([...outcomes]).toEqual(['written']);
});
