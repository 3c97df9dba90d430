/** With authentication enabled, every API that reaches the data checks the caller's permission. */
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import { utf8 } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { Etcd3 } from 'etcd3';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { Client, enableAuth, grantReadWrite } from '../../../test/client.ts';
import { type Member, startMember } from '../../embed/member/member.ts';

const DENIED = { code: 7, message: 'etcdserver: permission denied' };
const USER_EMPTY = { code: 3, message: 'etcdserver: user name is empty' };

async function revoke(client: Client, key: string, rangeEnd = ''): Promise<void> {
  const fields = { role: 'some', key: utf8(key), rangeEnd: utf8(rangeEnd) };
  await client.call('Auth/RoleRevokePermission', rpc.AuthRoleRevokePermissionRequest, fields);
}

describe('one member with authentication', () => {
  let member: Member;
  let anonymous: Client;
  let root: Client;
  let ann: Client;

  beforeAll(async () => {
    const [self] = await loopbackMembers(1);
    if (self === undefined) throw new Error('expected one member');
    member = await startMember({ name: 'm1', members: [self], breakable: true });
    await member.put('secret', 'hidden');
    await member.registers.write('secret', 'hidden');
    anonymous = await Client.connect(member);
    await enableAuth(anonymous);
    root = await anonymous.loginAs('root');
    ann = await anonymous.loginAs('ann');
  });

  afterAll(async () => {
    await anonymous.close();
    await member.close();
  });

  test('restricts users to their permitted keys, but lets the embedding process access all keys', async () => {
    await ann.put('a');
    expect(await ann.get('a')).toEqual(['v']);
    await expect(ann.get('secret')).rejects.toMatchObject(DENIED);
    await expect(ann.get('secret', { serializable: true })).rejects.toMatchObject(DENIED);
    await expect(ann.put('secret')).rejects.toMatchObject(DENIED);
    await expect(anonymous.get('a')).rejects.toMatchObject(USER_EMPTY);
    expect(await root.get('secret')).toEqual(['hidden']);
    expect(await member.get('secret')).toMatchObject({ value: utf8('hidden') });
  });

  test('rejects wrong passwords and invalid tokens, without revealing details', async () => {
    const authFailure = { code: 3, message: 'etcdserver: authentication failed, invalid user ID or password' };
    for (const name of ['ann', 'nix']) await expect(anonymous.login(name, 'wrong')).rejects.toMatchObject(authFailure);
    const clientWithForgedToken = await Client.connect(member, 'KzyvqzSwzVLjRfhX.12');
    await expect(clientWithForgedToken.get('a')).rejects.toMatchObject({
      code: 16,
      message: 'etcdserver: invalid auth token',
    });
    await clientWithForgedToken.close();
  });

  test('does not write rejected requests to the log', async () => {
    const indexBefore = member.status().appliedIndex;
    await expect(ann.put('secret')).rejects.toMatchObject(DENIED);
    await expect(anonymous.put('a')).rejects.toMatchObject(USER_EMPTY);
    await expect(ann.call('Auth/UserAdd', rpc.AuthUserAddRequest, { name: 'x', password: 'x' })).rejects.toMatchObject(
      DENIED,
    );
    expect(member.status().appliedIndex).toBe(indexBefore);
  });

  test('limits a watch to permitted keys, and cancels it when permission is revoked (etcd issue 12385)', async () => {
    const rejection = { created: true, canceled: true, watchId: -1n };
    for (const fields of [{ startRevision: 1n }, { rangeEnd: utf8('\0') }]) {
      const { value } = await ann.watch('secret', fields).next();
      expect(value).toMatchObject({ ...rejection, cancelReason: expect.stringContaining(DENIED.message) });
    }
    expect((await ann.watch('a', { rangeEnd: utf8('\0') }).next()).value).toMatchObject(rejection);
    await grantReadWrite(root, 'watched');
    const watch = ann.watch('watched');
    expect((await watch.next()).value).toMatchObject({ created: true, canceled: false });
    await root.put('watched');
    expect((await watch.next()).value).toMatchObject({ events: [{ kv: { value: utf8('v') } }] });
    await revoke(root, 'watched');
    await root.put('watched', { value: utf8('after') });
    const finalResponse = (await watch.next()).value as rpc.WatchResponse;
    expect(finalResponse).toMatchObject({
      canceled: true,
      events: [],
      cancelReason: expect.stringContaining(DENIED.message),
    });
    await watch.return(undefined);
  });

  test('requires write permission to renew a lease that has keys attached, or to acquire a lock', async () => {
    const grantLease = async (client: Client): Promise<bigint> =>
      rpc.LeaseGrantResponse.decode(await client.call('Lease/LeaseGrant', rpc.LeaseGrantRequest, { TTL: 60n })).ID;
    const lease = await grantLease(ann);
    expect(await ann.keepAlive(lease)).toBe(60n);
    await root.put('secret2', { lease });
    await expect(ann.keepAlive(lease)).rejects.toMatchObject(DENIED);
    await expect(ann.put('a', { lease })).rejects.toMatchObject(DENIED);
    await expect(anonymous.keepAlive(lease)).rejects.toMatchObject(USER_EMPTY);
    await expect(grantLease(anonymous)).rejects.toMatchObject(USER_EMPTY);
    const timeToLiveRequest = { ID: lease, keys: true };
    await expect(
      ann.call('Lease/LeaseTimeToLive', rpc.LeaseTimeToLiveRequest, timeToLiveRequest),
    ).rejects.toMatchObject(DENIED);
    expect((await ann.lock('a/lock')).length).toBeGreaterThan(0);
    await expect(ann.lock('secret')).rejects.toMatchObject({ message: DENIED.message });
  });

  test('checks permissions for registers, backups, members, faults and addresses too (GHSA-q8m4-xhhv-38mg)', async () => {
    const readRequest = { key: 'secret' };
    expect((await ann.requestHttp('/polder/registers/read', readRequest))[0]).toBe(403);
    expect((await ann.requestHttp('/polder/registers/siblings', readRequest))[0]).toBe(403);
    expect((await ann.requestHttp('/polder/registers/range', { prefix: '' }))[0]).toBe(403);
    expect((await ann.requestHttp('/polder/registers/write', { ...readRequest, value: 'x' }))[0]).toBe(403);
    expect((await anonymous.requestHttp('/polder/registers/delete', readRequest))[0]).toBe(401);
    expect((await ann.requestHttp('/polder/registers/write', { key: 'a', value: 'x' }))[0]).toBe(200);
    expect(await root.requestHttp('/polder/registers/read', readRequest)).toEqual([
      200,
      expect.stringContaining('hidden'),
    ]);
    for (const client of [anonymous, ann]) {
      expect((await client.requestHttp('/polder/snapshot'))[0]).toBeGreaterThan(400);
      expect((await client.requestHttp('/polder/links', []))[0]).toBeGreaterThan(400);
      const transfer = { request: { type: 'transfer', to: 1 }, timeoutMs: 1_000 };
      expect((await client.requestHttp('/polder/members', transfer))[0]).toBeGreaterThan(400);
      await expect(client.call('Cluster/MemberRemove', rpc.MemberRemoveRequest, { ID: 1n })).rejects.toThrow(
        /denied|empty/,
      );
    }
    await expect(anonymous.call('Cluster/MemberList', rpc.MemberListRequest)).rejects.toMatchObject(USER_EMPTY);
    for (const name of ['Defragment', 'Hash', 'HashKV', 'Snapshot']) {
      await expect(ann.call(`Maintenance/${name}`, rpc.HashRequest), name).rejects.toMatchObject(DENIED);
    }
    expect(await ann.requestHttp('/v3/kv/range', { key: 'c2VjcmV0' })).toEqual([
      403,
      expect.stringContaining(DENIED.message),
    ]);
    expect(await root.requestHttp('/v3/kv/range', { key: 'c2VjcmV0' })).toEqual([200, expect.stringContaining('kvs')]);
    expect((await anonymous.requestHttp('/polder/status'))[1]).not.toContain('clientUrl');
    expect((await ann.requestHttp('/polder/status'))[1]).toContain('clientUrl');
    expect((await anonymous.requestHttp('/livez'))[0]).toBe(200);
    expect((await root.requestHttp('/polder/snapshot'))[0]).toBe(200);
  });

  test('works with the etcd3 npm client, using a user name and password', async () => {
    const etcd = new Etcd3({ hosts: member.clientUrl ?? '', auth: { username: 'ann', password: 'ann' } });
    await etcd.put('a').value('by etcd3');
    expect(await etcd.get('a').string()).toBe('by etcd3');
    await expect(etcd.get('secret').string()).rejects.toThrow('permission denied');
    etcd.close();
  });
});

describe('members of a cluster', () => {
  let members: Member[] = [];
  let clients: Client[] = [];

  afterEach(async () => {
    await Promise.all(clients.map((client) => client.close()));
    await Promise.all(members.map((member) => member.close()));
    [members, clients] = [[], []];
  });

  test('a token issued by one member is accepted by the others immediately', async () => {
    const addresses = await loopbackMembers(3);
    members = await Promise.all(
      addresses.map(({ name }) => startMember({ dataDirectory: null, name, members: addresses })),
    );
    clients = await Promise.all(members.map((member) => Client.connect(member)));
    const [first] = clients;
    if (first === undefined) throw new Error('expected three clients');
    await enableAuth(first);
    for (let round = 0; round < 3; round++) {
      const token = await first.login('ann', 'ann');
      for (const member of members) {
        const client = await Client.connect(member, token);
        clients.push(client);
        await client.put('a');
      }
    }
  });

  test('a member without a quorum still checks user names and passwords', async () => {
    const addresses = await loopbackMembers(3);
    members = await Promise.all(
      addresses.map(({ name }) => startMember({ dataDirectory: null, name, members: addresses })),
    );
    const [survivor, ...others] = members;
    if (survivor === undefined) throw new Error('expected three members');
    const client = await Client.connect(survivor);
    clients.push(client);
    await enableAuth(client);
    await Promise.all(others.map((member) => member.close()));
    const getHttpStatusOfRead = async (credentials: string, key: string): Promise<number> => {
      const authorization = `Basic ${Buffer.from(credentials).toString('base64')}`;
      return (await client.requestHttp('/polder/registers/read', { key }, { authorization }))[0];
    };
    expect([
      await getHttpStatusOfRead('ann:ann', 'a'),
      await getHttpStatusOfRead('ann:ann', 'secret'),
      await getHttpStatusOfRead('ann:no', 'a'),
    ]).toEqual([200, 403, 401]);
  });

  test('a member requires authentication after a restart, and stores no plaintext passwords or tokens', async () => {
    const directory = temporaryDirectory();
    const start = async (): Promise<Client> => {
      const member = await startMember({
        dataDirectory: directory,
        members: [{ name: 'm1', id: 1, clientPort: 0 }],
        name: 'm1',
      });
      members = [member];
      const client = await Client.connect(member);
      clients.push(client);
      return client;
    };
    const clientBeforeRestart = await start();
    await enableAuth(clientBeforeRestart);
    const password = 'correct-horse-battery';
    const root = await clientBeforeRestart.loginAs('root');
    await root.call('Auth/UserChangePassword', rpc.AuthUserChangePasswordRequest, { name: 'ann', password });
    const token = await clientBeforeRestart.login('ann', password);
    await members[0]?.close();
    for (const file of await readdir(directory, { recursive: true, withFileTypes: true })) {
      if (!file.isFile()) continue;
      const bytes = await readFile(join(file.parentPath, file.name));
      expect(bytes.includes(password) || bytes.includes(token), file.name).toBe(false);
    }
    const clientAfterRestart = await start();
    await expect(clientAfterRestart.get('a')).rejects.toMatchObject(USER_EMPTY);
    const ann = await clientAfterRestart.loginAs('ann', password);
    await ann.put('a');
    await expect(ann.get('b')).rejects.toMatchObject(DENIED);
    // The embedding process can disable authentication without root's password.
    await members[0]?.propose({ type: 'auth', command: { do: 'disable' } }, {});
    expect(await clientAfterRestart.get('b')).toEqual([]);
  });
});
