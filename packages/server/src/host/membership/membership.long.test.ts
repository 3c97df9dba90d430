/** Tests adding and removing real members. They run in one process, with real sockets and files. */

import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import {
  MemberAddRequest,
  MemberAddResponse,
  MemberListRequest,
  MemberListResponse,
  MemberPromoteRequest,
  MemberRemoveRequest,
  MemberUpdateRequest,
  MoveLeaderRequest,
  PutRequest,
  RangeRequest,
  RangeResponse,
} from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import { utf8, withReplacementStage } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { closeMembers, STABLE_TIMING, startTrackedMember, waitForStop } from '@polder/test-support/in-process-cluster';
import { freePort } from '@polder/test-support/ports';
import { retryOnUnknownOutcome } from '@polder/test-support/waiting';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { type Member } from '../../embed/member/member.ts';
import { withVoterMark } from '../../transport/member-context.ts';
import { Host } from '../host.ts';
import type { MemberWithId } from './cluster-members.ts';
import { MEMBERSHIP_PATH, type MembershipRequest } from './request.ts';

let directory = '';
let clients: GrpcClient[] = [];

function setUp(): void {
  directory = temporaryDirectory();
}

async function tearDown(): Promise<void> {
  await Promise.all(clients.map((client) => client.close()));
  await closeMembers();
  clients = [];
}

beforeEach(setUp);
afterEach(tearDown);

/** Like `test`, but reruns the body on a fresh cluster if a request ends with an unknown outcome. */
function it(title: string, body: () => Promise<void>): void {
  test(title, () => retryOnUnknownOutcome(body, () => tearDown().then(setUp)));
}

async function allocateAddresses(id: number, name = `m${id}`): Promise<MemberWithId> {
  const [peerPort, clientPort] = [await freePort(), await freePort()];
  return { name, id, peerHost: '127.0.0.1', peerPort, clientHost: '127.0.0.1', clientPort };
}

/** Keeps the log short, so that a member that joins later needs a snapshot. */
const SIZES = { snapshotEntries: 8, trailingEntries: 1, checkpoints: { checkpointUs: 10_000 } };

function start(self: MemberWithId, members: MemberWithId[], isJoining: boolean): Promise<Member> {
  const options = {
    name: self.name,
    cluster: 'test',
    members,
    join: isJoining,
    dataDirectory: join(directory, `${self.name}-${self.id}`),
    breakable: false,
    logLevel: 'silent',
    timing: STABLE_TIMING,
  };
  return startTrackedMember(options, { sizes: SIZES, isListMaintained: true });
}

/** Bootstraps a single-member cluster, and waits until it serves requests. */
async function bootstrap(): Promise<{ self: MemberWithId; member: Member }> {
  const self = await allocateAddresses(1);
  const member = await start(self, [self], false);
  await put(member, 'first', '1');
  return { self, member };
}

async function startJoiner(id: number, name?: string): Promise<{ self: MemberWithId; member: Member }> {
  const self = await allocateAddresses(id, name);
  return { self, member: await start(self, [self], true) };
}

function getClientUrl(member: Member): string {
  if (member.clientUrl === null) throw new Error('the member has no client URL');
  return member.clientUrl;
}

async function connect(member: Member): Promise<GrpcClient> {
  const { hostname, port } = new URL(getClientUrl(member));
  const client = await GrpcClient.connect(hostname, Number(port), 40_000);
  clients.push(client);
  return client;
}

async function call(member: Member, path: string, message: Uint8Array, timeoutMs = 40_000): Promise<Uint8Array> {
  return (await connect(member)).call(`/etcdserverpb.${path}`, message, { timeoutMs });
}

async function put(member: Member, key: string, value: string): Promise<void> {
  const fields = { ...PutRequest.decode(new Uint8Array(0)), key: utf8(key), value: utf8(value) };
  await call(member, 'KV/Put', PutRequest.encode(fields).finish());
}

async function get(member: Member, key: string): Promise<string | undefined> {
  const fields = { ...RangeRequest.decode(new Uint8Array(0)), key: utf8(key) };
  const [found] = RangeResponse.decode(await call(member, 'KV/Range', RangeRequest.encode(fields).finish())).kvs;
  return found === undefined ? undefined : Buffer.from(found.value).toString();
}

async function listMembers(member: Member): Promise<MemberListResponse['members']> {
  const responseBytes = await call(
    member,
    'Cluster/MemberList',
    MemberListRequest.encode({ linearizable: true }).finish(),
  );
  return MemberListResponse.decode(responseBytes).members;
}

const peerUrl = ({ peerPort }: MemberWithId): string => `http://127.0.0.1:${peerPort}`;

async function add(viaMember: Member, joiner: MemberWithId, isLearner: boolean) {
  const request = MemberAddRequest.encode({ peerURLs: [peerUrl(joiner)], isLearner }).finish();
  return MemberAddResponse.decode(await call(viaMember, 'Cluster/MemberAdd', request));
}

async function findId(viaMember: Member, name: string): Promise<bigint> {
  const found = (await listMembers(viaMember)).find((each) => each.name === name);
  if (found === undefined) throw new Error(`no member ${name}`);
  return found.ID;
}

async function remove(viaMember: Member, name: string): Promise<void> {
  await call(
    viaMember,
    'Cluster/MemberRemove',
    MemberRemoveRequest.encode({ ID: await findId(viaMember, name) }).finish(),
  );
}

async function postMembershipRequest(viaMember: Member, request: MembershipRequest) {
  const response = await fetch(`${getClientUrl(viaMember)}${MEMBERSHIP_PATH}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ request, timeoutMs: 40_000 }),
  });
  const decoded = (await response.json()) as { member?: number; error?: { code: string; message: string } };
  if (decoded.error?.code === 'Unknown') throw Object.assign(new Error(decoded.error.message), decoded.error);
  return decoded;
}

async function fetchStatus(viaMember: Member): Promise<{ peersReachable: string[] }> {
  return (await (await fetch(`${getClientUrl(viaMember)}/polder/status`)).json()) as { peersReachable: string[] };
}

describe('a cluster that grows and shrinks', () => {
  it('adds a running process as a learner, sends it a snapshot of all earlier data, and promotes it', async () => {
    const { member: one } = await bootstrap();
    for (let n = 0; n < 20; n++) await put(one, `key ${n}`, `${n}`);
    const { self, member: two } = await startJoiner(2);
    expect((await add(one, self, true)).member).toMatchObject({ name: 'm2', isLearner: true });
    expect([await get(two, 'first'), await get(two, 'key 7'), await get(two, 'key 19')]).toEqual(['1', '7', '19']);
    const files = await readdir(join(directory, 'm2-2'));
    expect(files, 'the store was installed from a snapshot').toContainEqual(
      expect.stringMatching(/^store-[1-9]\d+-\d+$/),
    );
    expect(
      await postMembershipRequest(two, { type: 'change', changes: [{ type: 'promote', member: 2 }], waits: true }),
    ).toEqual({
      member: 2,
    });
    expect((await listMembers(two)).map(({ name, isLearner }) => [name, isLearner])).toEqual([
      ['m1', false],
      ['m2', false],
    ]);
  });

  it('reports a learner as ready unless it awaits its promotion', async () => {
    const { member: one } = await bootstrap();
    const { self, member: two } = await startJoiner(2);
    await add(one, self, true);
    const probe = async () => (await fetch(`${getClientUrl(two)}/readyz`)).text();
    await expect.poll(probe).toBe('ok\n');
    const realStatus = Reflect.get(Host.prototype, 'status');
    for (const mark of [
      (context: Uint8Array) => withVoterMark(context, true),
      (context: Uint8Array) => withReplacementStage(context, 'catchingUp'),
    ]) {
      // Only the learner sees the mark, because the leader would promote it at once.
      using _status = vi.spyOn(Host.prototype, 'status').mockImplementation(function (this: typeof Host.prototype) {
        const status = realStatus.call(this);
        if (this.options.self.id !== self.id) return status;
        const members = status.configuration.members.map((each) => ({ ...each, context: mark(each.context) }));
        return { ...status, configuration: { ...status.configuration, members } };
      });
      expect(await probe()).toContain('[-]non_learner failed');
    }
  });

  it('accepts changes at any member, including removal of the leader, which stops with Removed', async () => {
    const { member: one } = await bootstrap();
    const [two, three] = [await startJoiner(2), await startJoiner(3)];
    await add(one, two.self, false);
    await add(two.member, three.self, false);
    await remove(three.member, 'm1');
    expect(await one.stopped).toMatchObject({ code: 'Removed' });
    await put(two.member, 'second', '2');
    expect([await get(three.member, 'first'), await get(three.member, 'second')]).toEqual(['1', '2']);
    await remove(two.member, 'm2');
    expect(await two.member.stopped).toMatchObject({ code: 'Removed' });
    expect(await get(three.member, 'second')).toBe('2');
    expect((await listMembers(three.member)).map(({ name }) => name)).toEqual(['m3']);
  });

  it('knows its members after a restart, even if all initial members were replaced', async () => {
    const { member: one } = await bootstrap();
    const [two, three] = [await startJoiner(2), await startJoiner(3)];
    await add(one, two.self, false);
    await add(one, three.self, false);
    await remove(one, 'm1');
    await one.stopped;
    await Promise.all([two.member.close(), three.member.close()]);
    const restarted = await Promise.all([two.self, three.self].map((self) => start(self, [self], true)));
    await put(restarted[0] as Member, 'later', '3');
    expect(await get(restarted[1] as Member, 'later')).toBe('3');
  });

  it('replaces a member in one step, and lets a new member reuse the old name under a new id', async () => {
    const { member: one } = await bootstrap();
    const originalId = await findId(one, 'm1');
    const two = await startJoiner(2, 'new');
    await add(one, two.self, true);
    const changes = [
      { type: 'promote', member: 2 },
      { type: 'remove', member: 1 },
    ] as const;
    expect(await postMembershipRequest(one, { type: 'change', changes, waits: true })).toEqual({ member: 2 });
    await one.stopped;
    const rejoined = await startJoiner(3, 'm1');
    await add(two.member, rejoined.self, false);
    expect(await get(rejoined.member, 'first')).toBe('1');
    expect(await findId(rejoined.member, 'm1')).not.toBe(originalId);
  });

  it('an added member stops with DirectoryReplaced if its directory was wiped (R26)', async () => {
    const { member: one } = await bootstrap();
    const two = await startJoiner(2);
    await add(one, two.self, true);
    await two.member.close();
    await rm(join(directory, 'm2-2'), { recursive: true });
    expect(await waitForStop(start(two.self, [two.self], true))).toMatchObject({ code: 'DirectoryReplaced' });
  });

  it('reserves a non-voting slot for a member that starts later, and binds it to one data directory (R26)', async () => {
    const { member: one } = await bootstrap();
    const lateMember = await allocateAddresses(2);
    const { member: slot } = await add(one, lateMember, false);
    expect(slot).toMatchObject({ name: '', isLearner: true, peerURLs: [peerUrl(lateMember)], clientURLs: [] });
    await put(one, 'meanwhile', '1');
    expect(
      await postMembershipRequest(one, { type: 'change', changes: [{ type: 'promote', member: 2 }], waits: false }),
    ).toMatchObject({
      error: { code: 'InvalidChange', message: expect.stringContaining('start it first') },
    });

    const two = await start(lateMember, [lateMember], true);
    const findSlotMember = async () => (await listMembers(one)).find(({ ID }) => ID === slot?.ID);
    await expect.poll(findSlotMember).toMatchObject({ name: 'm2', isLearner: false });
    expect(await get(two, 'meanwhile')).toBe('1');
    expect((await fetch(`${getClientUrl(two)}/readyz/non_learner`)).status).toBe(200);

    await two.close();
    await rm(join(directory, 'm2-2'), { recursive: true });
    expect(await waitForStop(start(lateMember, [lateMember], true))).toMatchObject({ code: 'DirectoryReplaced' });
  });

  it('can add a stopped member, which can then start without the join option', async () => {
    const { member: one } = await bootstrap();
    const { self, member: two } = await startJoiner(2);
    await two.close();
    await add(one, self, true);
    const restarted = await start(self, [self], false);
    expect(await get(restarted, 'first')).toBe('1');
    expect(restarted.status().role).toBe('follower');
  });

  it('can remove a reserved slot', async () => {
    const { member: one } = await bootstrap();
    const { member: slot } = await add(one, await allocateAddresses(2), true);
    await call(one, 'Cluster/MemberRemove', MemberRemoveRequest.encode({ ID: slot?.ID ?? 0n }).finish());
    expect(await listMembers(one)).toHaveLength(1);
  });

  it('lists the members’ actual client addresses, even after they have changed', async () => {
    const { self: first, member: one } = await bootstrap();
    const two = await startJoiner(2);
    await add(one, two.self, false);
    const { clientPort } = await allocateAddresses(2);
    await two.member.close();
    await start({ ...two.self, clientPort }, [{ ...two.self, clientPort }], true);
    const listClientUrls = async () => (await listMembers(one)).map(({ clientURLs }) => clientURLs);
    const urls = [first.clientPort, clientPort].map((port) => [`http://127.0.0.1:${port}`]);
    await expect.poll(listClientUrls).toEqual(urls);
  });

  it('reconnects to a member whose peer address was updated', async () => {
    const { self: first, member: one } = await bootstrap();
    const two = await startJoiner(2);
    await add(one, two.self, false);
    const newAddresses = await allocateAddresses(2);
    const request = { ID: await findId(one, 'm2'), peerURLs: [peerUrl(newAddresses)] };
    await call(one, 'Cluster/MemberUpdate', MemberUpdateRequest.encode(request).finish());
    await two.member.close();
    const restarted = await start(newAddresses, [newAddresses, first], true);
    await put(one, 'second', '2');
    expect(await get(restarted, 'second')).toBe('2');
    expect((await listMembers(restarted)).find(({ name }) => name === 'm2')?.peerURLs).toEqual([peerUrl(newAddresses)]);
  });
});

describe('a membership change', () => {
  it('is rejected for an unreachable joiner, a joiner from another cluster, a duplicate name or an unknown id', async () => {
    const { member: one } = await bootstrap();
    const unstartedMember = await allocateAddresses(2);
    const addRequest = { type: 'add', host: '127.0.0.1', port: unstartedMember.peerPort } as const;
    expect(await postMembershipRequest(one, addRequest)).toMatchObject({ error: { code: 'NotReachable' } });
    const otherClusterMember = await allocateAddresses(2);
    await put(await start(otherClusterMember, [otherClusterMember], false), 'own', 'data');
    await expect(add(one, otherClusterMember, true)).rejects.toMatchObject({
      message: expect.stringContaining('There are two clusters with this name'),
    });
    const sameNameJoiner = await startJoiner(3, 'm1');
    await expect(add(one, sameNameJoiner.self, true)).rejects.toMatchObject({
      message: expect.stringContaining('another name'),
    });
    expect(
      await postMembershipRequest(one, { type: 'change', changes: [{ type: 'remove', member: 9 }], waits: false }),
    ).toMatchObject({
      error: { code: 'MemberNotFound' },
    });
  });

  it('fails with etcd’s messages for unknown members, existing voters and duplicate addresses', async () => {
    const { self, member: one } = await bootstrap();
    const ID = await findId(one, 'm1');
    const failures: [string, Uint8Array, string][] = [
      ['Cluster/MemberRemove', MemberRemoveRequest.encode({ ID: 5n }).finish(), 'etcdserver: member not found'],
      ['Cluster/MemberPromote', MemberPromoteRequest.encode({ ID }).finish(), 'can only promote a learner member'],
      ['Cluster/MemberRemove', MemberRemoveRequest.encode({ ID }).finish(), 'not enough started members'],
      [
        'Maintenance/MoveLeader',
        MoveLeaderRequest.encode({ targetID: 5n }).finish(),
        'etcdserver: bad leader transferee',
      ],
    ];
    for (const [path, message, text] of failures) await expect(call(one, path, message)).rejects.toThrow(text);
    await expect(add(one, self, true)).rejects.toThrow('etcdserver: Peer URLs already exists');
    const [two, three] = [await startJoiner(2), await startJoiner(3)];
    await add(one, two.self, false);
    await add(one, three.self, true);
    await three.member.close();
    const updateRequest = MemberUpdateRequest.encode({ ID, peerURLs: [peerUrl(two.self)] }).finish();
    await expect(call(one, 'Cluster/MemberUpdate', updateRequest)).rejects.toThrow(
      'etcdserver: Peer URLs already exists',
    );
    const promoteRequest = MemberPromoteRequest.encode({ ID: await findId(one, 'm3') }).finish();
    await expect(call(one, 'Cluster/MemberPromote', promoteRequest)).rejects.toThrow('which is in sync with leader');
    expect(await get(two.member, 'first')).toBe('1');
  });

  it('is rejected with etcd’s message if it would leave no majority of connected voters', async () => {
    const { member: one } = await bootstrap();
    const [two, three] = [await startJoiner(2), await startJoiner(3)];
    for (const { self } of [two, three]) await add(one, self, false);
    expect(await get(three.member, 'first'), 'm3 has learned that it is a member').toBe('1');
    await three.member.close();
    await expect.poll(async () => (await fetchStatus(one)).peersReachable).toEqual(['m2']);
    await expect(remove(one, 'm2')).rejects.toThrow('etcdserver: unhealthy cluster');
    await remove(one, 'm3');
    expect((await listMembers(two.member)).map(({ name }) => name)).toEqual(['m1', 'm2']);
    const stopReason = await waitForStop(start(three.self, [three.self], true));
    expect(stopReason, 'm3 learns of its removal from a peer').toMatchObject({ code: 'Removed' });
  });

  it('transfers leadership to the requested member', async () => {
    const { member: one } = await bootstrap();
    const two = await startJoiner(2);
    await add(one, two.self, false);
    await call(one, 'Maintenance/MoveLeader', MoveLeaderRequest.encode({ targetID: await findId(one, 'm2') }).finish());
    expect(await postMembershipRequest(one, { type: 'transfer', to: 1 })).toEqual({ member: 1 });
    const anyVoter = 0;
    expect(await postMembershipRequest(two.member, { type: 'transfer', to: anyVoter })).toEqual({ member: 2 });
  });
});
