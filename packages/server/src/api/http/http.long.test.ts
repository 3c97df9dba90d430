import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { utf8 } from '@polder/core/internal';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { MemoryStore } from '../../../test/memory-store.ts';
import { RELEASE } from '../../base/release.ts';
import type { LinkRule } from '../../transport/link-faults.ts';
import { type ClientListener, startClientListener } from './listener.ts';

const LOOPBACK = { host: '127.0.0.1', port: 0 };

let store: MemoryStore;
let listener: ClientListener;
let appliedRules: (readonly LinkRule[])[];

const rethrow = (error: unknown): void => {
  throw error;
};

beforeEach(async () => {
  store = new MemoryStore();
  appliedRules = [];
  const faults = { apply: (rules: readonly LinkRule[]) => void appliedRules.push(rules), list: () => ['all: block'] };
  listener = await startClientListener({ ...LOOPBACK, store, faults, onBug: rethrow });
});

afterEach(() => listener.close());

const url = (path: string): string => `http://127.0.0.1:${listener.port}${path}`;

function postLinkRules(body: string, type = 'application/json'): Promise<Response> {
  return fetch(url('/polder/links'), { method: 'POST', headers: { 'content-type': type }, body });
}

test('a healthy member passes /livez and /readyz, and answers /health in etcd’s format', async () => {
  expect(await (await fetch(url('/health'))).json()).toMatchObject({ health: 'true' });
  expect((await fetch(url('/livez'))).status).toBe(200);
  expect((await fetch(url('/readyz'))).status).toBe(200);
});

test('a member without a majority is unhealthy and not ready, but alive', async () => {
  for (const failure of ['NoLeader', 'Timeout']) {
    store.failureCode = failure;
    const health = await fetch(url('/health'));
    expect(health.status).toBe(503);
    expect(await health.json()).toMatchObject({ health: 'false' });
    expect((await fetch(url('/readyz'))).status).toBe(503);
    expect((await fetch(url('/livez'))).status).toBe(200);
  }
});

test('probes list their checks, and leave out those that are excluded, as etcd does', async () => {
  const get = async (path: string): Promise<[number, string]> => {
    const { status, text } = await fetch(url(path)).then(async (response) => ({
      status: response.status,
      text: await response.text(),
    }));
    return [status, text];
  };
  expect(await get('/readyz?verbose')).toEqual([
    200,
    '[+]serializable_read ok\n[+]linearizable_read ok\n[+]data_corruption ok\n[+]non_learner ok\n[+]remote_clients ok\n[+]disk ok\nok\n',
  ]);
  store.failureCode = 'NoLeader';
  expect(await get('/readyz')).toEqual([
    503,
    expect.stringMatching(
      /^\[\+\]serializable_read ok\n\[-\]linearizable_read failed: no leader yet.*\nreadyz check failed\n$/s,
    ),
  ]);
  expect(await get('/readyz?exclude=linearizable_read')).toEqual([200, 'ok\n']);
  expect(await get('/readyz/serializable_read')).toEqual([200, 'ok\n']);
  expect((await get('/readyz/linearizable_read'))[0]).toBe(503);
  expect((await get('/livez?verbose'))[1]).toBe('[+]serializable_read ok\n[+]disk ok\nok\n');
  // The probe that kubeadm uses.
  expect((await get('/health?exclude=NOSPACE&serializable=true'))[0]).toBe(200);
});

test('a member with a NOSPACE alarm is ready, but unhealthy unless the probe excludes the alarm', async () => {
  store.noSpaceReason = 'the quota is reached';
  const health = await fetch(url('/health'));
  expect(health.status).toBe(503);
  expect(await health.json()).toEqual({ health: 'false', reason: 'ALARM NOSPACE: the quota is reached' });
  expect((await fetch(url('/health?exclude=CORRUPT'))).status).toBe(503);
  expect((await fetch(url('/health?exclude=CORRUPT&exclude=NOSPACE'))).status).toBe(200);
  const ready = await fetch(url('/readyz'));
  expect([ready.status, await ready.text()]).toEqual([200, 'ok, but ALARM NOSPACE: the quota is reached\n']);
  expect((await fetch(url('/livez'))).status).toBe(200);
});

test('a member that is still catching up after startup is alive, but not ready', async () => {
  store.catchUp = 'underWay';
  expect((await fetch(url('/livez'))).status).toBe(200);
  const ready = await fetch(url('/readyz?exclude=linearizable_read'));
  expect([ready.status, await ready.text()]).toEqual([503, expect.stringContaining('has just started')]);
});

test('a member of a new cluster reports that bootstrapping needs more members', async () => {
  store.failureCode = 'NoLeader';
  expect(await (await fetch(url('/readyz'))).text()).toMatch(/no leader yet; the first start of a cluster needs/);
});

test('a member without a leader names the voters that it is not connected to', async () => {
  await store.propose({ type: 'put', key: new Uint8Array([1]), value: new Uint8Array() });
  const [self] = store.members();
  if (self === undefined) throw new Error('expected one member');
  const others = ['b', 'c', 'd'].map((name, index) => ({ ...self, name, number: index + 2, isLearner: name === 'd' }));
  vi.spyOn(store, 'members').mockReturnValue([self, ...others]);
  store.failureCode = 'NoLeader';
  const health = await fetch(url('/health'));
  expect(await health.json()).toEqual({ health: 'false', reason: 'no leader (not connected: b, c)' });
});

test('/metrics reports current values under etcd’s metric names', async () => {
  store.failureCode = 'NoLeader';
  const text = await (await fetch(url('/metrics'))).text();
  expect(text).toContain('\netcd_server_has_leader 0\n');
  expect(text).toContain('\netcd_server_leader_changes_seen_total 1\n');
  expect(text).toContain('# TYPE etcd_mvcc_db_total_size_in_bytes gauge');
  expect(text).toContain('\npolder_no_space 0\n');
  store.failureCode = 'NoSpace';
  expect(await (await fetch(url('/metrics'))).text()).toContain('\npolder_no_space 1\n');
});

test('/polder/status reports the member’s state and the cluster’s members', async () => {
  expect(await (await fetch(url('/polder/status'))).json()).toEqual({
    name: 'a',
    id: 1,
    clusterId: expect.stringMatching(/^\d+$/),
    release: RELEASE,
    quorum: 1,
    catchUp: 'done',
    isDiskStalled: false,
    isRepairing: false,
    role: 'leader',
    term: 7,
    leader: 'a',
    commit: 0,
    applied: 0,
    lastIndex: 0,
    keys: 0,
    revision: 1,
    registersFailure: null,
    whyRegistersFull: null,
    whyWaiting: null,
    isLogSuspect: false,
    isWaitingWithSuspectLog: false,
    whyNoSpace: null,
    whyCorrupt: null,
    rulesVersion: 0,
    peersReachable: [],
    peersRelayed: [],
    whySlow: null,
    faults: ['all: block'],
    pid: process.pid,
    members: [
      { id: 1, name: 'a', isLearner: false, peerUrl: 'http://127.0.0.1:2380', clientUrl: 'http://127.0.0.1:2379' },
    ],
    configuration: { index: 0, joint: false, nextMember: 2 },
  });
});

test('link fault rules are applied completely or not at all', async () => {
  const rule = { peer: '*', direction: 'both', mode: 'block' };
  expect((await postLinkRules(JSON.stringify([rule]))).status).toBe(200);
  expect(appliedRules).toEqual([[rule]]);
  for (const invalidBody of ['{', '{}', '[1]', JSON.stringify([rule, { ...rule, peer: 'zoo' }]), '[{"peer":"*"}]']) {
    const response = await postLinkRules(invalidBody);
    expect(response.status).toBe(400);
    expect(await response.json()).toHaveProperty('error');
  }
  expect((await postLinkRules(JSON.stringify([rule]), 'text/plain')).status).toBe(415);
  expect((await postLinkRules(`[${' '.repeat(70_000)}]`)).status).toBe(413);
  expect(appliedRules.length).toBe(1);
});

test('link fault rules are rejected if fault injection is off', async () => {
  const listenerWithoutFaults = await startClientListener({ ...LOOPBACK, store, faults: null, onBug: rethrow });
  const response = await fetch(`http://127.0.0.1:${listenerWithoutFaults.port}/polder/links`, {
    method: 'POST',
    body: '[]',
  });
  expect(response.status).toBe(403);
  await listenerWithoutFaults.close();
});

test('unknown paths get 404, and wrong methods 405', async () => {
  expect((await fetch(url('/nowhere'))).status).toBe(404);
  expect((await fetch(url('/health'), { method: 'DELETE' })).status).toBe(405);
});

test('listening on a port that is in use fails with an error that suggests a remedy', async () => {
  const secondListener = startClientListener({
    host: '127.0.0.1',
    port: listener.port,
    store,
    faults: null,
    onBug: rethrow,
  });
  await expect(secondListener).rejects.toMatchObject({
    code: 'PortInUse',
    message: `127.0.0.1:${listener.port} is in use. Stop the process that uses it, or choose another port.`,
  });
});

async function fillStore(): Promise<void> {
  for (let i = 0; i < 16; i++) {
    const put = { type: 'put', key: utf8(`key ${i}`), value: new Uint8Array(1024 * 1024) } as const;
    await store.propose(put, { timeoutMs: 5_000 });
  }
}

test('a backup sent in many chunks arrives in full, and releases its snapshot', async () => {
  await fillStore();
  const warnings: string[] = [];
  const onWarning = ({ message }: Error): void => void warnings.push(message);
  process.on('warning', onWarning);
  const bytes = new Uint8Array(await (await fetch(url('/polder/snapshot'))).arrayBuffer());
  process.off('warning', onWarning);
  expect(bytes.length).toBeGreaterThan(16 * 1024 * 1024);
  expect(warnings).toEqual([]);
  expect(store.openSnapshotCount).toBe(0);
});

/** Starts a backup, and returns its socket without reading from it. */
async function startBackup(port: number): Promise<Socket> {
  const socket = connect(port, '127.0.0.1');
  socket.on('error', () => undefined);
  socket.write('GET /polder/snapshot HTTP/1.1\r\nhost: a\r\n\r\n');
  await once(socket, 'readable');
  return socket;
}

test('a backup releases its snapshot when its client disconnects', async () => {
  await fillStore();
  const socket = await startBackup(listener.port);
  expect(store.openSnapshotCount).toBe(1);
  socket.destroy();
  await expect.poll(() => store.openSnapshotCount).toBe(0);
});

test('a backup is aborted and releases its snapshot if its client stops reading', async () => {
  await fillStore();
  const shortTimeoutListener = await startClientListener({
    ...LOOPBACK,
    store,
    faults: null,
    onBug: rethrow,
    stallTimeoutMs: 100,
  });
  const socket = await startBackup(shortTimeoutListener.port);
  await expect.poll(() => store.openSnapshotCount).toBe(0);
  let bytes = 0;
  socket.on('data', (chunk: Buffer) => {
    bytes += chunk.length;
  });
  await new Promise((resolve) => socket.once('close', resolve));
  expect(bytes).toBeLessThan(16 * 1024 * 1024);
  await shortTimeoutListener.close();
});

test('a member that cannot create a backup responds with the reason, and does not call onBug', async () => {
  store.failureCode = 'Stopped';
  const response = await fetch(url('/polder/snapshot'));
  expect(response.status).toBe(503);
  expect(await response.text()).toBe('injected failure\n');
});
