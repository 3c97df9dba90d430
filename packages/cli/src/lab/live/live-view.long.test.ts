/** Tests the live view against real in-process members. */
import { request as httpRequest } from 'node:http';
import { EtcdClient } from '@polder/client/etcd';
import type { LiveHistory, LiveKeys, LiveLeases, LiveState } from '@polder/lab/live-api.d.ts';
import { type Member, startMember } from '@polder/server';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { LocatedCluster } from '../../cluster/locate.ts';
import { type PageServer, servePage } from '../page-server.ts';
import { ClusterPoller } from './cluster-poller.ts';
import { LiveView, SECRET_HEADER } from './live-view.ts';

const PAGE_HEADERS: Record<string, string> = {};

let member: Member;
let page: PageServer;
let client: EtcdClient;

beforeAll(async () => {
  const members = [{ name: 'm1', id: 1, clientPort: 0, peerPort: 0 }];
  member = await startMember({ name: 'm1', members, breakable: true });
  const url = member.clientUrl ?? '';
  const cluster: LocatedCluster = { local: null, members: [{ name: new URL(url).host, url, pid: null }] };
  page = await servePage(0, { live: new LiveView(() => cluster) });
  PAGE_HEADERS[SECRET_HEADER] = new URL(page.urlWithSecret).searchParams.get('secret') ?? '';
  client = new EtcdClient([url]);
});

afterAll(async () => {
  client.close();
  page.close();
  await member.close();
});

const get = (path: string, headers: Record<string, string> = PAGE_HEADERS): Promise<Response> =>
  fetch(page.url + path, { headers });
const toBase64Url = (text: string): string => Buffer.from(text).toString('base64url');
const loginHeaders = (...credentials: readonly [string, string]) => ({
  ...PAGE_HEADERS,
  authorization: `Polder ${toBase64Url(JSON.stringify(credentials))}`,
});

/** Returns the first streamed state that matches. */
async function waitForState(matches: (state: LiveState) => boolean, headers = PAGE_HEADERS): Promise<LiveState> {
  const response = await get('live/state', headers);
  expect(response.status).toBe(200);
  let text = '';
  for await (const chunk of response.body as ReadableStream<Uint8Array>) {
    text += Buffer.from(chunk).toString();
    const events = text.split('\n\n');
    text = events.pop() ?? '';
    const matchingState = events.map((each) => JSON.parse(each.replace('data: ', '')) as LiveState).find(matches);
    if (matchingState !== undefined) return matchingState;
  }
  return expect.fail('The stream has ended.');
}

test('reports the leader, the latency, and the allowed actions', async () => {
  await member.put('led', '1');
  const state = await waitForState(({ load }) => load !== null);
  expect(state).toMatchObject({ quorum: 1, cuts: [], may: { cut: true, stop: false } });
  expect(state.members).toMatchObject([{ name: 'm1', role: 'leader', leader: 1, reaches: [1], isVoter: true }]);
  expect(state.past.reigns).toMatchObject([{ leader: 'm1', term: state.members[0]?.term }]);
});

describe('keys', () => {
  const fetchKeys = async (prefix: string, from: string | null = null): Promise<LiveKeys> =>
    (
      await get(`live/keys?prefix=${toBase64Url(prefix)}${from === null ? '' : `&from=${from}`}`)
    ).json() as Promise<LiveKeys>;

  test('are listed in pages, with one row for all keys under a prefix', async () => {
    await Promise.all(Array.from({ length: 50 }, (_, i) => member.put(`shop/${i + 10}`, '')));
    await Promise.all(['shop/a/1', 'shop/a/2', 'shop/b/1', 'shop/z'].map((key) => member.put(key, '')));
    const first = await fetchKeys('shop/');
    expect(first.rows).toHaveLength(40);
    const second = await fetchKeys('shop/', first.next);
    expect(second.rows.slice(-3)).toMatchObject([
      { text: 'shop/a/', isPrefix: true },
      { text: 'shop/b/', isPrefix: true },
      { text: 'shop/z', isPrefix: false },
    ]);
    expect(second.next).toBeNull();
    expect((await fetchKeys('')).rows).toContainEqual(expect.objectContaining({ text: 'shop/', isPrefix: true }));
  });

  test('have a history of values, back to the last compaction', async () => {
    for (let i = 1; i <= 12; i++) await member.put('counter', String(i));
    const fetchHistory = async (querySuffix = ''): Promise<LiveHistory> =>
      (await get(`live/key?key=${toBase64Url('counter')}${querySuffix}`)).json() as Promise<LiveHistory>;
    const newest = await fetchHistory();
    expect(newest.values.map(({ text }) => text)).toEqual(['12', '11', '10', '9', '8', '7', '6', '5']);
    const older = await fetchHistory(`&before=${newest.before}`);
    expect(older).toMatchObject({ before: null, isCompacted: false });
    expect(older.values.map(({ text }) => text)).toEqual(['4', '3', '2', '1']);
    await client.call('write', 'compact', { revision: BigInt(newest.values[2]?.revision ?? 0) });
    const remaining = await fetchHistory();
    expect(remaining).toMatchObject({ isCompacted: true, before: null });
    expect(remaining.values.map(({ text }) => text)).toEqual(['12', '11', '10']);
  });

  test('may have binary or long values', async () => {
    await member.put('bytes', Uint8Array.of(0xff, 0));
    await member.put('long', 'é'.repeat(10_000));
    const [bytes, long] = await Promise.all(
      ['bytes', 'long'].map(
        async (key) => (await get(`live/key?key=${toBase64Url(key)}`)).json() as Promise<LiveHistory>,
      ),
    );
    expect(bytes?.values).toMatchObject([{ text: 'ff00', isText: false, sizeBytes: 2 }]);
    expect(long?.values).toMatchObject([{ text: 'é'.repeat(4_096), isText: true, sizeBytes: 20_000 }]);
  });

  test('are listed with their leases', async () => {
    const { ID } = await client.call('write', 'leaseGrant', { TTL: 100n });
    await client.call('write', 'put', { key: Buffer.from('leased'), value: Buffer.from('1'), lease: ID });
    const { leases } = (await (await get('live/leases')).json()) as LiveLeases;
    expect(leases).toMatchObject([{ grantedSeconds: 100, keys: ['leased'], moreKeys: 0 }]);
  });

  test('leases are listed in pages, and by the prefix of their keys', async () => {
    await Promise.all(Array.from({ length: 24 }, () => client.call('write', 'leaseGrant', { TTL: 100n })));
    const first = (await (await get('live/leases')).json()) as LiveLeases;
    const second = (await (await get(`live/leases?from=${first.next}`)).json()) as LiveLeases;
    expect(new Set([...first.leases, ...second.leases].map(({ id }) => id)).size).toBe(25);
    const byPrefix = (await (await get(`live/leases?prefix=${toBase64Url('leas')}`)).json()) as LiveLeases;
    expect(byPrefix.leases).toMatchObject([{ keys: ['leased'] }]);
    expect(second.next).toBeNull();
  });

  test('a value keeps its byte order mark', async () => {
    await client.call('write', 'put', { key: Buffer.from('marked'), value: Buffer.from('\ufeffa') });
    const { values } = (await (await get(`live/key?key=${toBase64Url('marked')}`)).json()) as LiveHistory;
    expect(values).toMatchObject([{ text: '\ufeffa', sizeBytes: 4 }]);
  });
});

describe('requests from other web pages', () => {
  /** Uses `node:http`, because `fetch` does not allow setting these headers. */
  const statusFor = (headers: Record<string, string>): Promise<number | undefined> =>
    new Promise((resolve, reject) => {
      const request = httpRequest(`${page.url}live/keys`, { headers: { ...PAGE_HEADERS, ...headers } }, (response) => {
        response.resume();
        resolve(response.statusCode);
      });
      request.once('error', reject).end();
    });

  test('are rejected based on their Origin and Host headers', async () => {
    const { host } = new URL(page.url);
    expect(await statusFor({ host: 'rebound.example' })).toBe(403);
    expect(await statusFor({ origin: 'https://other.example' })).toBe(403);
    expect(await statusFor({ origin: 'http://127.0.0.1:1' })).toBe(403);
    expect(await statusFor({ origin: 'null' })).toBe(403);
    expect(await statusFor({ origin: `http://${host}` })).toBe(200);
  });

  test('are rejected without the page’s secret, as are requests from local programs', async () => {
    const secret = PAGE_HEADERS[SECRET_HEADER] ?? '';
    expect(secret).toMatch(/^[\w-]{32}$/);
    for (const wrongSecret of ['1', secret.slice(1), secret.toLowerCase()]) {
      expect((await get('live/keys', { [SECRET_HEADER]: wrongSecret })).status).toBe(403);
    }
    expect((await get('live/keys', {})).status).toBe(403);
    expect((await fetch(`${page.url}live/act`, { method: 'POST', body: '{}' })).status).toBe(403);
  });
});

test.each([
  ['GET', 'live/act', 405],
  ['POST', 'live/keys', 405],
  ['GET', 'live/other', 404],
  ['POST', 'live/act', 400],
])('rejects %s %s', async (method, path, status) => {
  const body = method === 'POST' ? '{"type":"explode"}' : null;
  expect((await fetch(page.url + path, { method, body, headers: PAGE_HEADERS })).status).toBe(status);
});

test('cannot stop members that were not started by "polder up"', async () => {
  const body = JSON.stringify({ type: 'stop', member: 'm1' });
  const response = await fetch(`${page.url}live/act`, { method: 'POST', body, headers: PAGE_HEADERS });
  expect(response.status).toBe(409);
  expect(await response.json()).toEqual({ error: 'Only "polder up" can stop and start its members.' });
});

/** This test must run last, because it leaves authentication enabled. */
test('with authentication on, shows each visitor only what that user may read', async () => {
  const call = async (path: string, body: object): Promise<void> => {
    const response = await fetch(`${member.clientUrl}/v3/auth/${path}`, { method: 'POST', body: JSON.stringify(body) });
    expect(response.ok, await response.text()).toBe(true);
  };
  const base64 = (text: string): string => Buffer.from(text).toString('base64');
  for (const name of ['root', 'ann']) {
    await call('user/add', { name, password: `${name}:pass` });
    await call('role/add', { name });
    await call('user/grant', { user: name, role: name });
  }
  const perm = { permType: 'READ', key: base64('shop/'), range_end: base64('shop0') };
  await call('role/grant', { name: 'ann', perm });
  const anonymousStream = get('live/state').then((response) => response.text());
  await call('enable', {});
  // Enabling authentication ends the stream that was opened without a login.
  await anonymousStream;
  for (const path of ['live/state', 'live/keys', 'live/leases', `live/key?key=${toBase64Url('shop/z')}`]) {
    expect((await get(path)).status, path).toBe(401);
    expect((await get(path, loginHeaders('ann', 'wrong'))).status, path).toBe(401);
  }
  const annHeaders = loginHeaders('ann', 'ann:pass');
  expect((await waitForState(() => true, annHeaders)).members).toHaveLength(1);
  expect((await get(`live/keys?prefix=${toBase64Url('shop/')}`, annHeaders)).status).toBe(200);
  expect((await get('live/keys', annHeaders)).status).toBe(403);
  expect((await get(`live/key?key=${toBase64Url('counter')}`, annHeaders)).status).toBe(403);
  const body = JSON.stringify({ type: 'cut', links: [] });
  const postAction = async (headers: Record<string, string>) =>
    (await fetch(`${page.url}live/act`, { method: 'POST', body, headers })).status;
  expect([
    await postAction(PAGE_HEADERS),
    await postAction(annHeaders),
    await postAction(loginHeaders('root', 'root:pass')),
  ]).toEqual([401, 403, 200]);
  const rejectionResponse = await fetch(`${page.url}live/act`, { method: 'POST', body, headers: annHeaders });
  expect(await rejectionResponse.json()).toEqual({
    error: 'A member rejected the request: etcdserver: permission denied',
  });
});

test('shows the members of a stopped cluster as down, even if their addresses still respond', async () => {
  let cluster: LocatedCluster | null = {
    local: null,
    members: [{ name: 'm1', url: member.clientUrl ?? '', pid: null }],
  };
  const states: LiveState[] = [];
  const poller = new ClusterPoller(() => cluster ?? expect.fail('The cluster is not running.'));
  onTestFinished(poller.subscribe({ onState: (state) => void states.push(state), onLoginRequired: () => undefined }));
  await expect.poll(() => states.at(-1)?.members[0]?.role).toBe('leader');
  cluster = null;
  await expect.poll(() => states.at(-1)?.members[0]?.role).toBeNull();
});
