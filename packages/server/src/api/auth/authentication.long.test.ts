/** How clients authenticate, and which requests are rejected before they reach the log. */

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { request as requestTls } from 'node:https';
import { connect } from 'node:tls';
import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import { certificateProof, PROOF_HEADER } from '@polder/client/internal/grpc/certificate-proof';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import { PolderMember } from '@polder/client/polder';
import { utf8 } from '@polder/core/internal';
import { TestAuthority } from '@polder/test-support/certificates';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { Client, enableAuth } from '../../../test/client.ts';
import { type Member, startMember } from '../../embed/member/member.ts';

const SINGLE_MEMBER = { name: 'm1', members: [{ name: 'm1', id: 1, clientPort: 0 }] };
const KEY_A_BASE64 = 'YQ==';

const basicAuth = (credentials: string | Buffer): string => `Basic ${Buffer.from(credentials).toString('base64')}`;

describe('a member with users', () => {
  let member: Member;
  let anonymous: Client;
  let root: Client;

  beforeEach(async () => {
    member = await startMember(SINGLE_MEMBER);
    anonymous = await Client.connect(member);
    await enableAuth(anonymous);
    root = await anonymous.loginAs('root');
  });

  afterEach(async () => {
    await anonymous.close();
    await member.close();
  });

  /** Reads the key `a` through the JSON gateway and returns the HTTP status. */
  const getReadStatus = async (headers: Record<string, string>): Promise<number> =>
    (await anonymous.requestHttp('/v3/kv/range', { key: KEY_A_BASE64 }, headers))[0];

  test('accepts a token in the same headers as etcd, and treats the auth scheme as case-insensitive', async () => {
    const token = await anonymous.login('ann', 'ann');
    const headerVariants = [
      { authorization: token },
      { 'Grpc-Metadata-Token': token },
      { 'Grpc-Metadata-Authorization': token },
      { authorization: `bearer ${token}` },
      { authorization: basicAuth('ann:ann').replace('Basic', 'BASIC') },
    ];
    for (const headers of headerVariants) expect(await getReadStatus(headers), Object.keys(headers)[0]).toBe(200);
    expect(await getReadStatus({ authorization: '' })).toBe(400);
    expect(await getReadStatus({ authorization: basicAuth('ann:Ann') })).toBe(401);
  });

  test('accepts a user name that contains a colon, in both token and password authentication', async () => {
    await root.call('Auth/UserAdd', rpc.AuthUserAddRequest, { name: 'ann:ops', password: 'x:y' });
    await root.call('Auth/UserGrantRole', rpc.AuthUserGrantRoleRequest, { user: 'ann:ops', role: 'some' });
    expect(await getReadStatus({ authorization: basicAuth('ann:ops:x:y') })).toBe(200);
    expect(await getReadStatus({ authorization: basicAuth('ann:ann') })).toBe(200);
    expect(await getReadStatus({ authorization: basicAuth('ann:ops:x') })).toBe(401);
    await (await anonymous.loginAs('ann:ops', 'x:y')).get('a');
  });

  test('accepts a password while an administrator resets it to the same value', async () => {
    for (let round = 0; round < 5; round++) {
      const change = root.call('Auth/UserChangePassword', rpc.AuthUserChangePasswordRequest, {
        name: 'ann',
        password: 'ann',
      });
      const logins = [anonymous.login('ann', 'ann'), anonymous.login('ann', 'ann')];
      await change;
      logins.push(anonymous.login('ann', 'ann'));
      await Promise.all(logins);
    }
  });

  test('invalidates all tokens when authentication is disabled', async () => {
    await root.call('Auth/AuthDisable', rpc.AuthDisableRequest);
    await anonymous.call('Auth/AuthEnable', rpc.AuthEnableRequest);
    await expect(root.get('a')).rejects.toMatchObject({ code: 16 });
  });

  test('rejects permissions for an empty key, which would mean all keys', async () => {
    const perm = { permType: 0, key: utf8(''), rangeEnd: utf8('\0') };
    await expect(
      root.call('Auth/RoleGrantPermission', rpc.AuthRoleGrantPermissionRequest, { name: 'some', perm }),
    ).rejects.toMatchObject({ code: 3, message: 'etcdserver: invalid auth management' });
  });

  test('rejects invalid Unicode, because different passwords could decode to the same string', async () => {
    const [latin1Password, loneSurrogate] = [Buffer.from('päss', 'latin1'), '"\\ud800"'];
    const encodeField = (fieldNumber: number, value: Uint8Array): Uint8Array =>
      Buffer.concat([Buffer.from([fieldNumber * 8 + 2, value.length]), value]);
    const { hostname, port } = new URL(member.clientUrl ?? '');
    const client = await GrpcClient.connect(hostname, Number(port), 60_000);
    const login = Buffer.concat([encodeField(1, utf8('ann')), encodeField(2, latin1Password)]);
    await expect(client.call('/etcdserverpb.Auth/Authenticate', login, { timeoutMs: 60_000 })).rejects.toMatchObject({
      code: 13,
      message: expect.stringContaining('invalid UTF-8'),
    });
    await client.close();
    expect(
      await getReadStatus({ authorization: basicAuth(Buffer.concat([Buffer.from('ann:'), latin1Password])) }),
    ).toBe(401);
    const post = async (path: string, body: string | Uint8Array): Promise<number> => {
      const headers = { 'content-type': 'application/json', authorization: basicAuth('root:root') };
      return (await fetch(new URL(path, member.clientUrl ?? ''), { method: 'POST', headers, body })).status;
    };
    const quotedLatin1 = Buffer.concat([Buffer.from('"'), latin1Password, Buffer.from('"')]);
    for (const value of [Buffer.from(loneSurrogate), quotedLatin1]) {
      const body = (name: string): Buffer => Buffer.concat([Buffer.from(`{"${name}":`), value, Buffer.from('}')]);
      expect(await post('/v3/auth/user/add', body('name'))).toBe(400);
      expect(await post('/polder/registers/read', body('key'))).toBe(400);
      expect(await post('/polder/registers/range', body('prefix'))).toBe(400);
    }
  });

  test('does not echo malformed requests in its errors', async () => {
    for (const password of ['hunter2', '73194265', '{"p":"hunter2"}']) {
      const body = `{"name":"ann","password":${password}}`;
      const response = await fetch(new URL('/v3/auth/authenticate', member.clientUrl ?? ''), { method: 'POST', body });
      const responseText = await response.text();
      expect(response.status).toBe(400);
      expect(responseText).not.toMatch(/hunter2|73194265/);
    }
  });
});

describe('a member without users', () => {
  let member: Member;
  let anonymous: Client;

  beforeEach(async () => {
    member = await startMember({ ...SINGLE_MEMBER, breakable: false });
    anonymous = await Client.connect(member);
  });

  afterEach(async () => {
    await anonymous.close();
    await member.close();
  });

  test('rejects all requests from web pages', async () => {
    const origin = { origin: 'http://page.example' };
    for (const path of ['/v3/kv/range', '/polder/registers/write', '/polder/members', '/polder/links', '/polder/nix']) {
      expect((await anonymous.requestHttp(path, {}, origin))[0], path).toBe(403);
    }
    expect((await anonymous.requestHttp('/polder/snapshot', undefined, origin))[0]).toBe(403);
  });

  test('rejects a backup request that uses DNS rebinding', async () => {
    const { port } = new URL(member.clientUrl ?? '');
    const fetchStatus = (host: string): Promise<number | undefined> =>
      new Promise((resolve, reject) => {
        const client = request({ host: '127.0.0.1', port, path: '/polder/snapshot', headers: { host } }, (response) => {
          response.resume();
          resolve(response.statusCode);
        });
        client.on('error', reject).end();
      });
    expect(await fetchStatus(`page.example:${port}`)).toBe(403);
    for (const host of ['127.0.0.1', 'localhost', 'polder', 'polder.prod.svc', '[::1]']) {
      expect(await fetchStatus(`${host}:${port}`), host).toBe(200);
    }
  });

  test('refuses to enable authentication if root could not log in afterwards', async () => {
    const options = { noPassword: true };
    await anonymous.call('Auth/UserAdd', rpc.AuthUserAddRequest, { name: 'root', options });
    await anonymous.call('Auth/RoleAdd', rpc.AuthRoleAddRequest, { name: 'root' });
    await anonymous.call('Auth/UserGrantRole', rpc.AuthUserGrantRoleRequest, { user: 'root', role: 'root' });
    await expect(anonymous.call('Auth/AuthEnable', rpc.AuthEnableRequest)).rejects.toMatchObject({
      code: 9,
      message: expect.stringContaining('root has no password'),
    });
    await anonymous.put('a');
  });
});

describe('client certificates', () => {
  let directory: string;
  let authority: TestAuthority;

  beforeAll(async () => {
    directory = temporaryDirectory();
    authority = await TestAuthority.create(directory);
  });

  const readPem = (path: string): string => readFileSync(path, 'utf8');

  /** Starts a member, plus one client per name. Each client has a certificate issued to its name. */
  async function startWithClients(clientCertAuth: boolean, names: readonly string[]): Promise<[Member, ...Client[]]> {
    const files = await authority.issue('member');
    const clientTls = { ...files, trustedCaFile: authority.caFile, clientCertAuth };
    const member = await startMember({ ...SINGLE_MEMBER, clientTls });
    const clients = names.map(async (name) => {
      const { certFile, keyFile } = await authority.issue(name);
      return Client.connect(member, '', {
        ca: readPem(authority.caFile),
        cert: readPem(certFile),
        key: readPem(keyFile),
      });
    });
    return [member, ...(await Promise.all(clients))];
  }

  test('gRPC clients are identified by certificate if client-cert-auth is on', async () => {
    const [member, root, ann, stranger] = await startWithClients(true, ['root', 'ann', 'stranger']);
    if (root === undefined || ann === undefined || stranger === undefined) throw new Error('expected three clients');
    await member.put('a', 'for ann');
    await member.put('secret', 'hidden');
    await enableAuth(root);
    expect(await ann.get('a')).toEqual(['for ann']);
    await expect(ann.get('secret')).rejects.toMatchObject({ code: 7 });
    expect(await root.get('secret')).toEqual(['hidden']);
    await expect(stranger.get('a')).rejects.toThrow();
    // An explicit user name takes precedence over the certificate.
    expect(await (await ann.loginAs('root')).get('secret')).toEqual(['hidden']);
    await Promise.all([root, ann, stranger].map((client) => client.close()));
    await member.close();
  });

  test('an HTTP client’s certificate is accepted only with a proof header bound to its connection', async () => {
    const [member, root] = await startWithClients(true, ['root']);
    if (root === undefined) throw new Error('expected one client');
    await enableAuth(root);
    const url = member.clientUrl ?? '';
    const { certFile, keyFile } = await authority.issue('root');
    const tls = { ca: readPem(authority.caFile), cert: readPem(certFile), key: readPem(keyFile) };
    const fetchStatus = async (isCertificateUser: boolean): Promise<number> => {
      const client = new PolderMember(url, { tls, isCertificateUser });
      const response = await client.fetch('/polder/snapshot', { asUser: true });
      await response.body?.cancel();
      return response.status;
    };
    expect([await fetchStatus(true), await fetchStatus(false)]).toEqual([200, 401]);
    // Simulate a proxy. It forwards its client's headers, so the proof header belongs to a different connection.
    const otherConnection = connect({ ...tls, host: '127.0.0.1', port: Number(new URL(url).port) });
    await once(otherConnection, 'secureConnect');
    const headers = { [PROOF_HEADER]: certificateProof(otherConnection).toString('base64') };
    const forwardedRequest = requestTls(`${url}/polder/snapshot`, { ...tls, headers }).end();
    const [{ statusCode }] = (await once(forwardedRequest, 'response')) as [IncomingMessage];
    expect(statusCode).toBe(401);
    forwardedRequest.destroy();
    otherConnection.destroy();
    await root.close();
    await member.close();
  });

  test('clients are not identified by certificate if client-cert-auth is off', async () => {
    const [member, root] = await startWithClients(false, ['root']);
    if (root === undefined) throw new Error('expected one client');
    await enableAuth(root);
    await expect(root.get('a')).rejects.toMatchObject({ message: 'etcdserver: user name is empty' });
    await root.close();
    await member.close();
  });
});
