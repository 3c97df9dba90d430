import { expect, test, vi } from 'vitest';
import { VirtualClock } from '../../../test/virtual-clock.ts';
import { StatusResponse } from '../../generated/etcdserverpb/rpc.ts';
import { GrpcClient } from '../../grpc/client.ts';
import { type Endpoint, Endpoints } from './endpoints.ts';
import { LeaderAffinity } from './leader-affinity.ts';
import { MemberConnection, type Traffic } from './member-connection.ts';

const MEMBERS = ['a:1', 'b:1', 'c:1'];
const WRITES: Traffic[] = ['serialWrite'];

/** The client first reaches the first of `configured`. An address without a round trip does not answer. */
function startClient({
  configured = ['a:1'],
  roundTripMs = { 'a:1': 1, 'b:1': 1, 'c:1': 1 } as Record<string, number>,
} = {}) {
  const clock = new VirtualClock();
  const endpoints = new Endpoints(configured, false, () => 0, { clusterId: 1n });
  const addresses = MEMBERS.map((address) => `http://${address}`);
  endpoints.setDiscovered(addresses);
  const world = { leader: 'b:1', moves: [] as string[], dials: 0, open: 0 };
  const toId = (address: string) => BigInt(address.charCodeAt(0));
  const createConnection = (endpoint: Endpoint) => ({
    endpoint,
    addresses,
    refreshMembers: () => clock.sleep(roundTripMs[endpoint.address] ?? 0),
    call: async () => {
      const empty = StatusResponse.decode(new Uint8Array());
      const header = { clusterId: 1n, memberId: toId(endpoint.address), revision: 1n, raftTerm: 1n };
      return StatusResponse.encode({ ...empty, header, leader: toId(world.leader) }).finish();
    },
    close: () => world.open--,
  });
  const connections = {
    usableConnection: createConnection(endpoints.inDialOrder()[0] as Endpoint),
    open: async (endpoint: Endpoint) => {
      world.dials++;
      if (!(endpoint.address in roundTripMs)) throw new Error('refused');
      world.open++;
      return createConnection(endpoint);
    },
  };
  const onLeaderFound = (endpoint: Endpoint) => {
    world.moves.push(endpoint.address);
    connections.usableConnection = createConnection(endpoint);
  };
  const affinity = new LeaderAffinity({ clock, endpoints, connections: connections as never, onLeaderFound });
  const run = async (seconds: number, traffic = WRITES) => {
    for (const endMs = clock.monotonicMs() + seconds * 1_000; clock.monotonicMs() < endMs; await clock.sleep(200))
      for (let round = 0; round < 10; round++) for (const each of traffic) affinity.onTraffic(each);
  };
  return { world, affinity, run };
}

test('a client that writes serially moves to the leader once, but not in its first two seconds', async () => {
  const { world, run } = startClient();
  await run(1.9);
  expect(world.dials).toBe(0);
  await run(300);
  expect(world).toMatchObject({ moves: ['b:1'], dials: 2, open: 0 });
});

test.each<[string, Traffic[]]>([
  ['reads as often as it writes', ['serialWrite', 'read']],
  ['has many writes in flight', ['serialWrite', 'concurrentWrite', 'concurrentWrite']],
  ['mostly watches', ['serialWrite', ...Array(5).fill('streamed')]],
])('a client that %s dials nobody', async (_, traffic) => {
  const { world, run } = startClient();
  await run(300, traffic);
  expect(world.dials).toBe(0);
});

test.each([
  ['is further away', { 'a:1': 1, 'b:1': 3, 'c:1': 1 }],
  ['cannot be reached', { 'a:1': 1, 'c:1': 1 }],
])('a client stays, and searches ever more rarely, if the leader %s', async (_, roundTripMs) => {
  const { world, run } = startClient({ roundTripMs });
  await run(1_200);
  expect(world).toMatchObject({ moves: [], dials: 2 * 6, open: 0 });
});

test('a client behind a proxy does not dial the members', async () => {
  const { world, run } = startClient({ configured: ['proxy:1'] });
  await run(60);
  expect(world.dials).toBe(0);
});

test('a client whose addresses the members do not advertise moves among its own', async () => {
  const { world, run } = startClient({ configured: ['a:2', 'b:2'], roundTripMs: { 'a:2': 1, 'b:1': 1, 'b:2': 1 } });
  await run(60);
  expect(world.moves).toEqual(['b:2']);
});

test('a client follows a leader that changes every five seconds only a few times', async () => {
  const { world, run } = startClient();
  for (let turn = 0; turn < 240; turn++) {
    world.leader = MEMBERS[turn % 3] as string;
    await run(5);
  }
  expect(world.moves.length).toBeGreaterThan(1);
  expect(world.moves.length).toBeLessThanOrEqual(6);
});

test('a client that has left a slow member does not look for the leader for ten minutes', async () => {
  const { world, affinity, run } = startClient();
  affinity.onSlowMember();
  await run(599);
  expect(world.moves).toEqual([]);
  await run(2);
  expect(world.moves).toEqual(['b:1']);
});

test('a connection reports reads and writes of keys as traffic, and no renewal of a lease', async () => {
  const grpc = { call: async () => new Uint8Array(), unref: () => undefined, callsInProgress: 0 };
  using _ = vi.spyOn(GrpcClient, 'connect').mockResolvedValue(grpc as never);
  const { all, cluster } = new Endpoints(['a:1'], false, () => 0);
  const onTraffic = vi.fn();
  const options = { endpoint: all[0] as Endpoint, cluster, tls: undefined, user: undefined, onUnhealthy: vi.fn() };
  const connection = await MemberConnection.open({ ...options, onTraffic });
  for (const method of ['Lease/LeaseKeepAlive', 'KV/Put', 'KV/Range'])
    await connection.call(`/etcdserverpb.${method}`, new Uint8Array(), { timeoutMs: 1_000 }, method === 'KV/Range');
  expect(onTraffic.mock.calls).toEqual([['serialWrite'], ['read']]);
});
