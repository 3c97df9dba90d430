/** Checks that a member's Lock and Election services behave like those of etcd 3.4.23. */
import { on } from 'node:events';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type ClientReadableStream, credentials, loadPackageDefinition } from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import {
  CampaignRequest,
  CampaignResponse,
  type LeaderKey,
  LeaderRequest,
  LeaderResponse,
  ProclaimRequest,
  ResignRequest,
} from '@polder/client/internal/generated/v3electionpb/v3election';
import { LockRequest, LockResponse, UnlockRequest } from '@polder/client/internal/generated/v3lockpb/v3lock';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import { text, utf8 } from '@polder/core/internal';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Member, startMember } from '../../embed/member/member.ts';

const PROTOS = fileURLToPath(new URL('../../../proto', import.meta.url));
const timeoutMs = 20_000;
const [LEASE_A, LEASE_B, LEASE_C] = [0xan, 0xbn, 0xcn];

let member: Member;
let client: GrpcClient;
let observer: ElectionClient | undefined;

beforeAll(async () => {
  member = await startMember({ name: 'a', members: [{ name: 'a', id: 1, clientPort: 0 }] });
  client = await GrpcClient.connect('127.0.0.1', Number(new URL(member.clientUrl ?? '').port), timeoutMs);
  for (const id of [LEASE_A, LEASE_B, LEASE_C]) await member.propose({ type: 'leaseGrant', id, ttlSeconds: 1_000 }, {});
});

afterAll(async () => {
  observer?.close();
  await client.close();
  await member.close();
});

async function lock(name: string, lease: bigint, signal?: AbortSignal): Promise<Uint8Array> {
  const request = LockRequest.encode({ name: utf8(name), lease }).finish();
  const options = signal === undefined ? { timeoutMs } : { timeoutMs, signal };
  return LockResponse.decode(await client.call('/v3lockpb.Lock/Lock', request, options)).key;
}

function unlock(key: Uint8Array): Promise<Uint8Array> {
  return client.call('/v3lockpb.Lock/Unlock', UnlockRequest.encode({ key }).finish(), { timeoutMs });
}

async function waitForQueueLength(name: string, count: number): Promise<void> {
  while ((await member.range({ prefix: `${name}/` }, { countOnly: true })).count !== count);
}

describe('etcd’s Lock service', () => {
  it('gives a lock to one client at a time, in the order of their requests', async () => {
    const order: string[] = [];
    const holderKey = await lock('door', LEASE_A);
    expect(text(holderKey)).toBe('door/a');
    const lockAndRecord = async (lease: bigint, name: string): Promise<Uint8Array> => {
      const key = await lock('door', lease);
      order.push(name);
      return key;
    };
    const secondWaiter = lockAndRecord(LEASE_B, 'b');
    await waitForQueueLength('door', 2);
    const thirdWaiter = lockAndRecord(LEASE_C, 'c');
    await waitForQueueLength('door', 3);
    expect(order).toEqual([]);
    await unlock(holderKey);
    await unlock(await secondWaiter);
    await unlock(await thirdWaiter);
    expect(order).toEqual(['b', 'c']);
  });

  it('dequeues a waiter that cancels, and releases the lock when the holder’s lease ends', async () => {
    const lease = await member.grantLease({ ttlSeconds: 100 });
    await lock('gate', lease.id);
    const controller = new AbortController();
    const cancelledWaiter = lock('gate', LEASE_B, controller.signal);
    await waitForQueueLength('gate', 2);
    const nextWaiter = lock('gate', LEASE_C);
    await waitForQueueLength('gate', 3);
    controller.abort();
    await expect(cancelledWaiter).rejects.toMatchObject({ code: 1 });
    await waitForQueueLength('gate', 2);
    await lease.close();
    expect(text(await nextWaiter)).toBe('gate/c');
    await unlock(await nextWaiter);
  });

  it('keeps a client’s position in the wait queue if its retry arrives before its first request is cancelled', async () => {
    const holderKey = await lock('hatch', LEASE_A);
    const controller = new AbortController();
    const attempt = lock('hatch', LEASE_B, controller.signal);
    await waitForQueueLength('hatch', 2);
    const retry = lock('hatch', LEASE_B);
    while ((await member.get('hatch/b'))?.version !== 2);
    const { appliedIndex } = member.status();
    controller.abort();
    await expect(attempt).rejects.toMatchObject({ code: 1 });
    while (member.status().appliedIndex === appliedIndex) await yieldToEventLoop();
    await unlock(holderKey);
    expect(text(await retry)).toBe('hatch/b');
    await unlock(await retry);
  });

  it('grants a lease if the client supplies none, and rejects unknown leases', async () => {
    const key = await lock('window', 0n);
    expect((await member.get(key))?.lease).not.toBe(0n);
    await unlock(key);
    await expect(lock('window', 99n)).rejects.toMatchObject({
      code: 2,
      message: 'etcdserver: requested lease not found',
    });
  });
});

async function campaign(lease: bigint, value: string): Promise<LeaderKey> {
  const request = CampaignRequest.encode({ name: utf8('mayor'), lease, value: utf8(value) }).finish();
  const response = CampaignResponse.decode(
    await client.call('/v3electionpb.Election/Campaign', request, { timeoutMs }),
  );
  if (response.leader === undefined) throw new Error('expected a leader key for the winner');
  return response.leader;
}

async function readLeader(): Promise<string> {
  const request = LeaderRequest.encode({ name: utf8('mayor') }).finish();
  const response = LeaderResponse.decode(await client.call('/v3electionpb.Election/Leader', request, { timeoutMs }));
  return text(response.kv?.value ?? utf8('nobody'));
}

function proclaim(leaderKey: LeaderKey | undefined, value: string): Promise<Uint8Array> {
  const request = ProclaimRequest.encode({ leader: leaderKey, value: utf8(value) }).finish();
  return client.call('/v3electionpb.Election/Proclaim', request, { timeoutMs });
}

/** Observes the election with a third-party gRPC client. */
function observeElection(): ClientReadableStream<{ kv: { value: Buffer } }> {
  const options = { includeDirs: [PROTOS], keepCase: true };
  const { v3electionpb } = loadPackageDefinition(loadSync('v3electionpb/v3election.proto', options)) as never as {
    v3electionpb: { Election: new (address: string, credentials: unknown) => ElectionClient };
  };
  observer = new v3electionpb.Election(new URL(member.clientUrl ?? '').host, credentials.createInsecure());
  return observer.observe({ name: utf8('mayor') });
}

interface ElectionClient {
  observe(request: object): ClientReadableStream<{ kv: { value: Buffer } }>;
  close(): void;
}

describe('etcd’s Election service', () => {
  it('has one leader at a time, which can change its value and resign', async () => {
    await expect(readLeader()).rejects.toMatchObject({ code: 2, message: 'election: no leader' });
    const updates = on(observeElection(), 'data');
    const nextValue = async (): Promise<string> => {
      const [response] = (await updates.next()).value as [{ kv: { value: Buffer } }];
      return String(response.kv.value);
    };
    const firstLeaderKey = await campaign(LEASE_A, 'a');
    expect(await nextValue()).toBe('a');
    const secondCampaign = campaign(LEASE_B, 'b');
    await waitForQueueLength('mayor', 2);
    expect(await readLeader()).toBe('a');
    await proclaim(firstLeaderKey, 'a, still');
    expect(await readLeader()).toBe('a, still');
    expect(await nextValue()).toBe('a, still');
    const resignation = ResignRequest.encode({ leader: firstLeaderKey }).finish();
    await client.call('/v3electionpb.Election/Resign', resignation, { timeoutMs });
    const secondLeaderKey = await secondCampaign;
    expect(await readLeader()).toBe('b');
    expect(await nextValue()).toBe('b');
    await expect(proclaim(firstLeaderKey, 'a')).rejects.toMatchObject({ code: 2, message: 'election: not leader' });
    await expect(proclaim(undefined, '')).rejects.toMatchObject({ message: '"leader" field must be provided' });
    expect(await campaign(LEASE_B, 'b, again')).toEqual(secondLeaderKey);
    expect(await readLeader()).toBe('b, again');
  });
});
