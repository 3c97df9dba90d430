/** Crash tests: members run as child processes of the built CLI, and are killed or paused. */
import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import { utf8 } from '@polder/core/internal';
import { polderProgram } from '@polder/test-support/polder-process';
import { ProcessCluster, type ProcessMember } from '@polder/test-support/process-cluster';
import { waitFor } from '@polder/test-support/waiting';
import { expect, onTestFinished, test } from 'vitest';
import { connectClient, readState } from '../../../../test/api/etcd/robustness/calls.ts';
import type { Client } from '../../../../test/client.ts';

const WRITERS = 16;
const VALUE = new Uint8Array(10_000);

async function launch(size: number): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.launch(polderProgram({}), size);
  onTestFinished(() => cluster.close());
  for (const member of cluster.members) await retryRequest(member, (client) => client.put('ready'));
  return cluster;
}

/** Retries until the request succeeds, because the member may have just started or be in an election. */
async function retryRequest<Value>(member: ProcessMember, request: (client: Client) => Promise<Value>): Promise<Value> {
  const attempt = async (): Promise<[Value]> => [await request(await connectClient(member))];
  return (await waitFor(`${member.name} to serve`, () => attempt().catch(() => null)))[0];
}

/** Puts new keys from many writers, and calls `crash` while they are writing. Returns the acknowledged keys. */
async function putUntilCrash(client: Client, prefix: string, crash: () => Promise<void>): Promise<string[]> {
  const ackedKeys: string[] = [];
  let pendingCrash: Promise<void> | undefined;
  const runWriter = async (_: unknown, id: number): Promise<void> => {
    for (let index = 0; ; index++) {
      const key = `${prefix}/${id}/${index}`;
      await client.put(key, { value: VALUE });
      if (ackedKeys.push(key) === 300) pendingCrash = crash();
    }
  };
  await Promise.allSettled(Array.from({ length: WRITERS }, runWriter));
  await pendingCrash;
  return ackedKeys;
}

/** Checks that no entry was skipped or applied twice, by comparing the revision with the sum of all key versions. */
async function expectAppliedOnce(cluster: ProcessCluster, ackedKeys: readonly string[]): Promise<void> {
  const allKeys = { key: utf8('\0'), rangeEnd: utf8('\0'), keysOnly: true };
  for (const member of cluster.members) {
    const { header, kvs } = rpc.RangeResponse.decode(
      await retryRequest(member, (client) => client.call('KV/Range', rpc.RangeRequest, allKeys)),
    );
    const versions = new Map(kvs.map(({ key, version }) => [Buffer.from(key).toString(), version]));
    expect(ackedKeys.filter((key) => versions.get(key) !== 1n)).toEqual([]);
    expect(header?.revision).toBe(kvs.reduce((sum, { version }) => sum + version, 1n));
  }
  const countDistinctStates = async (): Promise<number> => {
    const states = await Promise.all(cluster.members.map((member) => retryRequest(member, readState)));
    return new Set(states.map(({ revision, hash }) => `${revision} ${hash}`)).size;
  };
  await expect.poll(countDistinctStates).toBe(1);
}

test('members that are killed under load apply each entry once', async () => {
  const cluster = await launch(3);
  const ackedKeys: string[] = [];
  for (const round of ['first', 'second']) {
    const leader = await cluster.leader();
    ackedKeys.push(...(await putUntilCrash(await connectClient(leader), round, () => cluster.kill(leader))));
    await cluster.repair();
    await expectAppliedOnce(cluster, ackedKeys);
  }
});

test('a single member keeps every write that it acknowledged before a crash', async () => {
  const cluster = await launch(1);
  const member = await cluster.leader();
  const ackedKeys = await putUntilCrash(await connectClient(member), 'key', () => cluster.kill(member));
  await cluster.repair();
  await expectAppliedOnce(cluster, ackedKeys);
});

test('no entry is applied twice after a crash during defragmentation', async () => {
  const cluster = await launch(1);
  const member = await cluster.leader();
  const client = await connectClient(member);
  const ackedKeys = await putUntilCrash(client, 'key', async () => {
    const defragmentation = client.call('Maintenance/Defragment', rpc.DefragmentRequest);
    // Defragmentation has started once the member answers a later request on the same connection.
    await Promise.race([defragmentation, client.get('ready')]).catch(() => undefined);
    await cluster.kill(member);
  });
  await cluster.repair();
  await expectAppliedOnce(cluster, ackedKeys);
});

test('a crash while compacting does not lower the revision if the last write was a deletion', async () => {
  const cluster = await launch(1);
  const member = await cluster.leader();
  const client = await connectClient(member);
  await Promise.all(Array.from({ length: 3_000 }, (_, index) => client.put(`key${index}`)));
  const allKeys = { key: utf8('\0'), rangeEnd: utf8('\0') };
  const { header } = rpc.DeleteRangeResponse.decode(
    await client.call('KV/DeleteRange', rpc.DeleteRangeRequest, allKeys),
  );
  await client.call('KV/Compact', rpc.CompactionRequest, { revision: header?.revision });
  // The second start reads the compacted store instead of replaying the log.
  for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
    await cluster.kill(member, signal);
    await cluster.repair();
    expect((await retryRequest(member, readState)).revision).toBe(header?.revision);
  }
});

test('a paused leader or follower serves no stale reads when it resumes', async () => {
  const cluster = await launch(3);
  for (const role of ['leader', 'follower']) {
    const leader = await cluster.leader();
    const others = cluster.members.filter((member) => member !== leader) as [ProcessMember, ProcessMember];
    const [pausedMember, writer] = role === 'leader' ? [leader, others[0]] : others;
    const client = await connectClient(pausedMember);
    // These reads are in flight during the pause. Their ReadIndex responses must not be reused for later reads.
    const readsBeforePause = Promise.allSettled(Array.from({ length: 50 }, () => client.get('key')));
    await cluster.pause(pausedMember);
    await retryRequest(writer, (each) => each.put('key', { value: utf8(role) }));
    const readsDuringPause = Promise.allSettled(Array.from({ length: 50 }, () => client.get('key')));
    await cluster.repair();
    await readsBeforePause;
    const values = (await readsDuringPause).flatMap((read) => (read.status === 'fulfilled' ? [read.value.join()] : []));
    values.push((await retryRequest(pausedMember, (each) => each.get('key'))).join());
    expect(new Set(values)).toEqual(new Set([role]));
  }
});
