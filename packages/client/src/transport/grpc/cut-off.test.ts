/** A member that is cut off from the majority, or stops, sends its clients away. */

import { closeMembers, startCluster } from '@polder/test-support/in-process-cluster';
import { afterEach, expect, test } from 'vitest';
import { PutRequest } from '../../generated/etcdserverpb/rpc.ts';
import { GrpcClient } from '../../grpc/client.ts';
import { connect } from './connect.ts';

/** Longer than a test may take: no request times out. */
const NEVER = '1h';
const TIMING = { electionTimeoutUs: 300_000, heartbeatUs: 30_000, proposalTimeoutUs: 3_600_000_000 };

afterEach(closeMembers);

async function three() {
  const cluster = await startCluster({ transport: 'mixed', timing: TIMING });
  return { ...cluster, follower: cluster.followers[0] };
}

test.each(['leader', 'follower'] as const)(
  'a client of a %s that is cut off learns that its write is unknown, and goes on at another member',
  async (role) => {
    const { network, members, [role]: member } = await three();
    await using store = await connect([member.clientUrl ?? '']);
    const { name } = member;
    network.cut(name);
    await expect(store.put('key', 'lost', { timeout: NEVER })).rejects.toMatchObject({ outcome: 'unknown' });
    await store.put('key', 'kept', { timeout: NEVER });
    expect((await store.get('key', { timeout: NEVER })).entry?.text).toBe('kept');
    expect(members.find((other) => other.name !== name)?.leader()?.name).not.toBe(name);
  },
);

test('a read that is pending at such a member fails over to another one', async () => {
  const { network, follower } = await three();
  await using store = await connect([follower.clientUrl ?? '']);
  network.cut(follower.name);
  expect((await store.get('ready', { timeout: NEVER })).entry?.text).toBe('');
});

test('a client of etcd learns immediately that there is no leader, and is served when the member is back', async () => {
  const { network, follower } = await three();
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

test.each(['leader', 'follower'] as const)('no write of a client fails because its %s stops', async (role) => {
  const { [role]: member } = await three();
  await using store = await connect([member.clientUrl ?? '']);
  const isStopped = new AbortController();
  const outcomes = new Set<string>();
  const writer = async (key: string): Promise<void> => {
    for (let later = 0; later < 5; later += isStopped.signal.aborted ? 1 : 0) {
      const outcome = store.put(key, '', { timeout: NEVER }).then(() => 'written', String);
      outcomes.add(await outcome);
    }
  };
  const writing = Promise.all(['a', 'b', 'c', 'd'].map(writer));
  await member.close();
  isStopped.abort();
  await writing;
  expect([...outcomes]).toEqual(['written']);
});
