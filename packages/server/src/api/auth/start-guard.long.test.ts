/** Tests members that start with a stale view of the cluster's users. */

import { join } from 'node:path';
import { performance } from 'node:perf_hooks';
import { text, utf8 } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Client, enableAuth } from '../../../test/client.ts';
import type { MemberAddresses } from '../../base/member-addresses.ts';
import { type Member, type MemberOptions, startMember } from '../../embed/member/member.ts';
import { type GuardedHost, StartGuard } from './start-guard.ts';

const TIMING = { electionTimeoutUs: 300_000, heartbeatUs: 20_000 };
const SECRET_READ = { key: 'c2VjcmV0', serializable: true };
const SECRET_VALUE_BASE64 = Buffer.from('hidden').toString('base64');

let directory = '';
let addresses: MemberAddresses[] = [];
const runningMembers = new Map<string, Member>();
const clients: Client[] = [];

beforeEach(async () => {
  directory = temporaryDirectory();
  addresses = await loopbackMembers(3);
});

afterEach(async () => {
  await Promise.all(clients.splice(0).map((client) => client.close()));
  await Promise.all([...runningMembers.values()].map((member) => member.close({ graceful: false })));
  runningMembers.clear();
});

async function start(
  name: string,
  storage: 'lmdb' | 'memory',
  extraOptions: Partial<MemberOptions> = {},
): Promise<Client> {
  const options = {
    name,
    members: addresses,
    dataDirectory: join(directory, name),
    storage,
    timing: TIMING,
    ...extraOptions,
  };
  const member = await startMember(options as MemberOptions);
  runningMembers.set(name, member);
  const client = await Client.connect(member);
  clients.push(client);
  return client;
}

async function startAll(storage: 'lmdb' | 'memory'): Promise<[Client, Client, Client]> {
  return Promise.all([start('m1', storage), start('m2', storage), start('m3', storage)]);
}

async function stop(...names: string[]): Promise<void> {
  await Promise.all(names.map((name) => runningMembers.get(name)?.close({ graceful: false })));
  for (const name of names) runningMembers.delete(name);
}

/**
 * Writes a register through member m3. The write is retried, because a new cluster rejects `strong` writes until its
 * members have connected.
 */
async function writeRegister(key: string, value: string): Promise<void> {
  const tryWrite = async (): Promise<boolean> => {
    const pendingWrite = runningMembers.get('m3')?.registers.write(key, value, { level: 'strong' });
    return (
      pendingWrite?.then(
        () => true,
        () => false,
      ) ?? false
    );
  };
  await expect.poll(tryWrite).toBe(true);
}

const basicAuthHeader = (credentials: string): Record<string, string> => ({
  authorization: `Basic ${Buffer.from(credentials).toString('base64')}`,
});

describe('a member that was down when authentication was enabled', () => {
  test('reveals nothing while it catches up', async () => {
    const [m1Client] = await startAll('lmdb');
    await runningMembers.get('m1')?.put('secret', 'hidden');
    await stop('m3');
    // Build a backlog, so that m3 is still catching up when the requests below arrive.
    for (let n = 0; n < 10; n++)
      await Promise.all(Array.from({ length: 200 }, (_, i) => m1Client.put(`k${n * 200 + i}`)));
    await enableAuth(m1Client);
    const lateClient = await start('m3', 'lmdb');
    const responses = await Promise.all(
      Array.from({ length: 50 }, () => lateClient.requestHttp('/v3/kv/range', SECRET_READ)),
    );
    expect(new Set(responses.map(([status]) => status))).toEqual(new Set([400]));
    expect(responses.join()).not.toContain(SECRET_VALUE_BASE64);
    expect(await (await lateClient.loginAs('root')).get('secret')).toEqual(['hidden']);
  });
});

test('a member that has lost its disk serves no registers to anonymous clients', async () => {
  const [m1Client] = await startAll('memory');
  await enableAuth(m1Client);
  await stop('m1', 'm2', 'm3');
  const client = await start('m3', 'memory', { dataDirectory: join(directory, 'empty') });
  const responses = await Promise.all([
    client.requestHttp('/polder/registers/read', { key: 'secret', level: 'weak' }),
    client.requestHttp('/polder/registers/write', { key: 'planted', value: 'x' }),
  ]);
  expect(responses.map(([status]) => status)).toEqual([503, 503]);
  expect((await client.requestHttp('/polder/status'))[0]).toBe(200);
});

/** A fake catch-up state: the member receives messages from its leader but never catches up. */
const catchUp = {
  isDone: false,
  state: 'underWay',
  nextPoll: () => new Promise((resolve) => setImmediate(resolve)),
};

/** Advances the clock past all of `StartGuard`'s timeouts, then awaits a request that the guard has blocked. */
async function expireTimeoutsAndAwait(blockedRequest: Promise<void> | null): Promise<void> {
  using _clock = vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 60_000);
  await blockedRequest;
}

test('a member that is catching up serves registers once its leader reports that authentication is off', async () => {
  const leader = 2;
  let deliver: (from: number, directory: number, frame: Uint8Array) => void = () => undefined;
  const sentFrames: [number, string][] = [];
  const startGuard = new StartGuard({
    options: { self: { id: 1 } },
    machine: { auth: { enabled: false, revision: 1 } },
    status: () => ({ leader, role: 'follower', configuration: { members: [] } }),
    requests: { waitUntil: async () => undefined },
    internalEvents: { on: () => undefined },
    catchUp,
    links: {
      openChannel: (_: number, onFrame: typeof deliver) => {
        deliver = onFrame;
        return { send: (to: number, frame: Uint8Array) => void sentFrames.push([to, text(frame)]) };
      },
    },
  } as unknown as GuardedHost);
  expect(startGuard.waitUntilReady('/health')).toBeNull();
  // The guard asks whether authentication is on with the frame `?`. The reply `off` counts only if the leader sends it.
  deliver(3, 1, utf8('off'));
  const blockedRequest = startGuard.waitUntilReady('/polder/registers/read');
  expect(blockedRequest).toBeInstanceOf(Promise);
  await expect.poll(() => sentFrames).toContainEqual([leader, '?']);
  deliver(leader, 1, utf8('off'));
  await blockedRequest;
  await expect(expireTimeoutsAndAwait(startGuard.waitUntilReady('/etcdserverpb.KV/Range'))).rejects.toThrow(
    'no leader',
  );
});

test.each([
  ['that is not yet in its configuration', []],
  ['that is a learner', [{ id: 1, votes: false }]],
])('a joining member %s answers etcd’s Status only once it has caught up', async (_, members) => {
  const joinerCatchUp = { ...catchUp, waitAtStartup: async () => undefined };
  const startGuard = new StartGuard({
    options: { self: { id: 1 } },
    machine: { auth: { enabled: false, revision: 1 } },
    status: () => ({ leader: 2, role: 'follower', configuration: { members } }),
    requests: { waitUntil: async () => undefined },
    internalEvents: { on: () => undefined },
    catchUp: joinerCatchUp,
    links: { openChannel: () => ({ send: () => undefined }) },
  } as unknown as GuardedHost);
  const requestStatus = () => startGuard.waitUntilReady('/etcdserverpb.Maintenance/Status');
  await startGuard.waitUntilReady('/polder/status');
  await expect(expireTimeoutsAndAwait(requestStatus())).rejects.toThrow('no leader');
  const blockedRequest = requestStatus();
  joinerCatchUp.isDone = true;
  await blockedRequest;
});

test('injected link faults can be cleared on a member that hears its leader but cannot reply', async () => {
  const configuration = { members: [{ id: 1, votes: true }] };
  const startGuard = new StartGuard({
    options: { self: { id: 1 } },
    machine: { auth: { enabled: true, revision: 1 } },
    status: () => ({ leader: 2, role: 'follower', configuration }),
    requests: { waitUntil: async () => undefined },
    internalEvents: { on: () => undefined },
    catchUp,
    links: { openChannel: () => ({ send: () => undefined }) },
  } as unknown as GuardedHost);
  await expireTimeoutsAndAwait(startGuard.waitUntilReady('/polder/links'));
  await expect(expireTimeoutsAndAwait(startGuard.waitUntilReady('/etcdserverpb.KV/Range'))).rejects.toThrow(
    'no leader',
  );
});

describe.each(['lmdb', 'memory'] as const)('a member with %s storage that restarts alone', (storage) => {
  test('reveals no data that was protected before the restart', async () => {
    const [m1Client, , m3Client] = await startAll(storage);
    await runningMembers.get('m1')?.put('secret', 'hidden');
    await writeRegister('secret', 'hidden');
    await enableAuth(m1Client);
    await (await m3Client.loginAs('root')).get('secret');
    await stop('m1', 'm2', 'm3');
    const isolatedClient = await start('m3', storage);
    const [kvRead, registerRead, registerWrite] = await Promise.all([
      isolatedClient.requestHttp('/v3/kv/range', SECRET_READ),
      isolatedClient.requestHttp('/polder/registers/read', { key: 'secret', level: 'weak' }),
      isolatedClient.requestHttp('/polder/registers/write', { key: 'planted', value: 'x' }),
    ]);
    expect([kvRead[0], registerRead[0], registerWrite[0]].every((status) => status >= 400)).toBe(true);
    expect(`${kvRead[1]}${registerRead[1]}`).not.toMatch(new RegExp(`hidden|${SECRET_VALUE_BASE64}`));
    expect((await isolatedClient.requestHttp('/livez'))[0]).toBe(200);
    expect((await isolatedClient.requestHttp('/polder/status'))[0]).toBe(200);
  });

  test('authorizes register requests against its cached user table', async () => {
    const [m1Client, , m3Client] = await startAll(storage);
    await enableAuth(m1Client);
    await writeRegister('a', 'v');
    await (await m3Client.loginAs('root')).get('secret');
    await stop('m1', 'm2', 'm3');
    const isolatedClient = await start('m3', storage);
    const readStatus = async (credentials: string, key: string): Promise<number> =>
      (
        await isolatedClient.requestHttp('/polder/registers/read', { key, level: 'weak' }, basicAuthHeader(credentials))
      )[0];
    expect([
      await readStatus('ann:ann', 'a'),
      await readStatus('ann:ann', 'secret'),
      await readStatus('ann:no', 'a'),
    ]).toEqual([200, 403, 401]);
    // The KV store stays unavailable, because its permissions may have changed since the restart.
    expect((await isolatedClient.requestHttp('/v3/kv/range', SECRET_READ, basicAuthHeader('root:root')))[0]).toBe(503);
  });

  test('serves registers and serializable reads if authentication is off', async () => {
    await startAll(storage);
    // Write twice, because a member persists the commit index of an entry only with the next write.
    for (const value of ['v', 'w']) await runningMembers.get('m3')?.put('open', value);
    await writeRegister('open', 'v');
    await stop('m1', 'm2', 'm3');
    const isolatedClient = await start('m3', storage);
    expect((await isolatedClient.requestHttp('/v3/kv/range', SECRET_READ))[0]).toBe(200);
    expect((await isolatedClient.requestHttp('/polder/registers/read', { key: 'open', level: 'weak' }))[0]).toBe(200);
  });
});
