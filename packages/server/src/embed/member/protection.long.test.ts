/** Who gets in. The members listen on loopback, or on all interfaces of a network namespace without a route. */
import { execFile, spawnSync } from 'node:child_process';
import { type AddressInfo, connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import tls from 'node:tls';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { TestAuthority } from '@polder/test-support/certificates';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { expect, onTestFinished, test } from 'vitest';
import { startMember } from './member.ts';

const SECRET = '00112233445566778899aabbccddeeff';
const PATIENT = { timeoutMs: 60_000 };

async function start(options: object) {
  const log: string[] = [];
  const member = await startMember({
    dataDirectory: null,
    logLevel: 'debug',
    logTo: { write: (line) => log.push(line) },
    ...options,
  });
  onTestFinished(() => member.close({ graceful: false }));
  return Object.assign(member, { readLog: () => log.join('') });
}

test('members with the secret replicate, and their links show neither data nor the secret', async () => {
  const [first, second] = await loopbackMembers(2);
  const recorded: Buffer[] = [];
  const proxy = createServer((socket) => {
    socket.on('data', (chunk: Buffer) => recorded.push(chunk));
    pipeline(socket, connect(Number(second?.peerPort), '127.0.0.1'), socket, () => undefined);
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void proxy.close());
  await new Promise((resolve) => proxy.once('listening', resolve));
  const options = {
    peerSecret: SECRET,
    members: [first, { ...second, peerPort: (proxy.address() as AddressInfo).port }],
  };
  const listenPeerUrls = [`http://127.0.0.1:${second?.peerPort}`];
  const [m1, m2] = await Promise.all([
    start({ ...options, name: 'm1' }),
    start({ ...options, name: 'm2', listenPeerUrls }),
  ]);
  await (await m1.session()).put('card', 'tulips'.repeat(1_000), PATIENT);
  expect((await m2.range({ prefix: 'card' }, PATIENT)).count).toBe(1);
  const traffic = Buffer.concat(recorded).toString('latin1');
  expect(traffic.length).toBeGreaterThan(6_000);
  expect(traffic).not.toContain('tulips');
  expect(traffic + m1.readLog() + m2.readLog()).not.toContain(SECRET);
});

test.each([
  ['another secret', `${SECRET}0`, /member 2: it has another peer secret/],
  ['no secret', undefined, /it does not use the peer secret/],
])('a peer with %s is named, and gets no connection', async (_, peerSecret, reason) => {
  const members = await loopbackMembers(2);
  const [m1] = await Promise.all([
    start({ members, name: 'm1', peerSecret: SECRET }),
    start({ members, name: 'm2', peerSecret }),
  ]);
  await expect.poll(m1.readLog).toMatch(reason);
  expect(m1.leader()).toBeNull();
});

test.each(['certificates', 'nothing'])('a member with the secret and one with %s both name it', async (setting) => {
  const authority = await TestAuthority.create(temporaryDirectory());
  const peerTls = { ...(await authority.issue('m2')), trustedCaFile: authority.caFile };
  const members = await loopbackMembers(2);
  const [m1, m2] = await Promise.all([
    start({ members, name: 'm1', peerSecret: SECRET }),
    start({ members, name: 'm2', ...(setting === 'certificates' && { peerTls }) }),
  ]);
  await expect.poll(m1.readLog).toMatch(/(member 2|rejected): it does not use the peer secret/);
  await expect.poll(m2.readLog).toContain('peer secret');
  expect(m1.readLog() + m2.readLog()).not.toMatch(/--cacert|--cert|enable TLS/);
});

test('the secret works in a process whose default is at most TLS 1.2', async () => {
  const { DEFAULT_MAX_VERSION } = tls;
  tls.DEFAULT_MAX_VERSION = 'TLSv1.2';
  onTestFinished(() => void Object.assign(tls, { DEFAULT_MAX_VERSION }));
  const options = { members: await loopbackMembers(2), peerSecret: SECRET };
  const [m1] = await Promise.all([start({ ...options, name: 'm1' }), start({ ...options, name: 'm2' })]);
  expect((await m1.range({ prefix: 'card' }, PATIENT)).count).toBe(0);
});

test.runIf(spawnSync('unshare', ['--net', 'ip', 'link']).status === 0)(
  'ports beyond loopback admit nobody by default',
  async () => {
    const setUp =
      'ip link set lo up && ip address add 10.99.0.1/32 dev lo && ip address add 10.99.0.2/32 dev lo && exec "$@"';
    const fixture = fileURLToPath(new URL('../../../test/embed/member/protection.ts', import.meta.url));
    const command = ['--net', 'sh', '-c', setUp, 'sh', process.execPath, fixture, temporaryDirectory()];
    const { stdout } = await promisify(execFile)('unshare', command, { timeout: 120_000 });
    const closed = { remote: 503, login: 503, own: 200, metrics: 200, health: 200, ready: 503 };
    const open = { ...closed, remote: 200, login: 412, ready: 200 };
    expect(JSON.parse(stdout)).toEqual({
      peerPorts: { address: 'UnprotectedPort', wildcard: 'UnprotectedPort', secret: 'started', trusted: 'started' },
      fresh: closed,
      withLogins: { ...open, remote: 400, login: 200, own: 400 },
      afterDisabling: open,
      afterRestart: closed,
      trusted: open,
    });
  },
);
