/** Uses the registers through the client, HTTP and the command, on members with real sockets. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connect } from '@polder/client';
import { TestAuthority } from '@polder/test-support/certificates';
import { temporaryDirectory } from '@polder/test-support/directories';
import { hasEtcd, withEtcd } from '@polder/test-support/etcd-process';
import { closeMembers, startCluster, startTrackedMember } from '@polder/test-support/in-process-cluster';
import { POLDER, polderProgram } from '@polder/test-support/polder-process';
import { loopbackMembers } from '@polder/test-support/ports';
import { ProcessCluster } from '@polder/test-support/process-cluster';
import { FaultyProxy } from '@polder/test-support/proxy';
import { afterEach, describe, expect, onTestFinished, test } from 'vitest';

const PATIENT = { timeout: '60s' };
const SETTINGS = { registers: { buckets: [{ prefix: 'shop/carts/', admits: 'siblings' }] } };

afterEach(closeMembers);

const polder = (...args) => promisify(execFile)(process.execPath, [POLDER, ...args]);
const statusOf = async (url, path) => (await fetch(`${url}${path}`)).status;
const textOf = async (registers, key, options = {}) =>
  (await registers.read(key, { ...PATIENT, ...options })).entry?.text;

async function post(url, path, body) {
  const response = await fetch(`${url}${path}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });
  return { status: response.status, ...(await response.json()) };
}

async function open(endpoints, options = {}) {
  const store = await connect(endpoints, { prefix: 'shop/', ...PATIENT, ...options });
  onTestFinished(() => store.close());
  return store.registers;
}

async function startThree(options = { transport: 'mixed' }) {
  const cluster = await startCluster({ ...SETTINGS, ...options }, async ({ registers }) => {
    await registers.write('ready', '', { copies: 3, timeoutMs: 60_000 });
    await registers.read('ready', { level: 'strong', timeoutMs: 60_000 });
  });
  return { ...cluster, urls: cluster.members.map(({ clientUrl }) => clientUrl) };
}

async function startOne(options = {}) {
  return startTrackedMember({ name: 'm1', members: await loopbackMembers(1), ...SETTINGS, ...options });
}

describe('store.registers', () => {
  test('writes, expires, lists and deletes under its prefix', async () => {
    const member = await startOne();
    const registers = await open([member.clientUrl]);
    const keys = Array.from({ length: 1_100 }, (_, i) => `list/${i}`).sort();
    await Promise.all(keys.map((key) => registers.write(key, '{"a":1}', PATIENT)));
    await registers.write('list/short', 'v', { level: 'weak', ttl: '20ms', ...PATIENT });
    await expect.poll(() => textOf(registers, 'list/short')).toBeUndefined();
    await registers.delete(keys.pop(), PATIENT);
    for (const level of ['eventual', 'strong']) {
      const entries = await Array.fromAsync(registers.entries({ prefix: 'list/' }, { level, ...PATIENT }));
      expect(entries.map((entry) => [entry.key, entry.json()])).toEqual(keys.map((key) => [key, { a: 1 }]));
    }
    const buffer = Buffer.from('a');
    const written = registers.write('bytes', buffer, PATIENT);
    buffer.fill('b');
    await written;
    expect(await textOf(registers, 'bytes')).toBe('a');
    expect((await member.registers.read('shop/list/0')).value).not.toBeNull();
    for (const options of [
      { consistency: 'strong' },
      { level: 'safe' },
      { level: 'strong', ttl: '1s' },
      { ttl: 0 },
      { copies: 2 },
    ])
      await expect(registers.write('k', 'v', options)).rejects.toMatchObject({
        code: 'Misused',
        outcome: 'notApplied',
      });
    await expect(registers.session('!').read('k')).rejects.toMatchObject({ code: 'MalformedToken' });
  });

  test('finds the member that has the writes of a session, or the majority, and never drops a token', async () => {
    const { urls, network, members } = await startThree();
    const [left, right] = [await open([urls[0]]), await open([urls[1]])];
    network.cut('m1');
    const session = left.session();
    await Promise.all(['a', 'b'].map((key) => session.write(key, 'mine', { level: 'causal', ...PATIENT })));
    expect(session.token).toMatch(/^[\w-]+$/);
    expect(await right.session(session.token).read('b', PATIENT)).toMatchObject({
      reached: [1],
      entry: { text: 'mine' },
    });
    expect(await left.write('flag', 'on', { level: 'strong', timeout: '9s' })).toMatchObject({ reached: [2, 3] });
    await members[0].close({ graceful: false });
    await expect(right.session(session.token).read('a', { timeout: '3s' })).rejects.toMatchObject({
      code: 'BehindToken',
    });
  });

  test('stays with a member that is cut off, but takes what needs a majority elsewhere while it can', async () => {
    const { urls, network, members } = await startThree();
    const registers = await open([urls[0]]);
    await registers.write('flag', 'off', { copies: 3, ...PATIENT });
    network.cut('m1');
    await expect.poll(() => members[0].registers.status().peers.every(({ away }) => away)).toBe(true);
    await registers.write('flag', 'on', { copies: 2, ...PATIENT });
    expect(await textOf(registers, 'flag', { level: 'strong', degradeTo: 'eventual' })).toBe('on');
    expect(await textOf(registers, 'flag')).toBe('off');
    const followOnce = async () => {
      for await (const flags of registers.follow({ prefix: 'flag' }, PATIENT))
        return [flags.get('flag').text, flags.isOld];
    };
    expect(await followOnce()).toEqual(['on', false]);
    for (const member of members.slice(1)) await member.close({ graceful: false });
    expect(await followOnce()).toEqual(['off', true]);
    expect(await textOf(registers, 'flag', { level: 'strong', degradeTo: 'eventual', timeout: '3s' })).toBe('off');
  });

  test('degrades without waiting for members that it cannot reach, and returns to the majority', async () => {
    const { urls, network, members } = await startThree();
    const silent = createServer((socket) => socket.on('error', () => {}).unref()).listen(0, '127.0.0.1');
    onTestFinished(() => void silent.close());
    await once(silent, 'listening');
    network.cut('m1');
    // Without a leader, the member does not tell the client the real addresses.
    await expect
      .poll(() => members[0].registers.isInMinority() && !members[0].leader(), { timeout: 30_000 })
      .toBe(true);
    const registers = await open([urls[0], `127.0.0.1:${silent.address().port}`], { requireLeader: false });
    // Waiting for any part of this timeout would outlast the test.
    const options = { degradeTo: 'eventual', timeout: '12h' };
    const sendAll = async () =>
      [
        await registers.read('k', { level: 'strong', ...options }),
        await registers.write('k', 'v', { copies: 'majority', ...options }),
        await registers.delete('k', { copies: 2, ...options }),
        await registers.update('carts/a', () => 'v', { copies: 'majority', ...options }),
      ].map(({ isDegraded }) => isDegraded);
    expect(await sendAll()).toEqual([true, true, true, true]);
    network.heal();
    await expect.poll(sendAll, { timeout: 30_000 }).toEqual([false, false, false, false]);
  });

  test('a member that wakes from a pause rejects the write that timed out meanwhile', async () => {
    const cluster = await ProcessCluster.launch(polderProgram({}), 1);
    onTestFinished(() => cluster.close());
    const registers = await open(cluster.addresses);
    await registers.write('k', 'old', PATIENT);
    await cluster.pause(cluster.members[0]);
    for (const key of ['k', 'later'])
      await expect(registers.write(key, 'late', { timeout: '200ms' })).rejects.toBeInstanceOf(Error);
    await cluster.repair();
    await registers.write('barrier', '', PATIENT);
    expect(await textOf(registers, 'k')).toBe('old');
  });

  test('runs more concurrent updates of one key than it may have siblings', async () => {
    const registers = await open([(await startOne()).clientUrl]);
    const add = () => registers.update('carts/a', ([cart]) => `${cart?.text ?? ''}x`, PATIENT);
    await Promise.all(Array.from({ length: 50 }, add));
    expect((await registers.siblings('carts/a')).siblings.map(({ text }) => text.length)).toEqual([50]);
  });

  test('repeats an update whose response was lost, but no plain write', async () => {
    const member = await startOne();
    const proxy = await FaultyProxy.start(Number(new URL(member.clientUrl).port));
    onTestFinished(() => proxy.close());
    const registers = await open([proxy.address]);
    proxy.dropResponseTo('logged in');
    await expect(registers.write('session', 'logged in', PATIENT)).rejects.toMatchObject({ outcome: 'unknown' });
    expect(Object.values(member.registers.status().vector)).toEqual([1]);
    proxy.dropResponseTo('milk');
    let calls = 0;
    await registers.update('carts/a', () => `milk ${++calls}`, PATIENT);
    expect((await registers.siblings('carts/a')).siblings.map(({ text }) => text)).toEqual(['milk 1', 'milk 1']);
    await registers.update('carts/a', () => null, PATIENT);
    expect((await registers.siblings('carts/a')).siblings).toEqual([]);
  });

  test('follows a prefix, and keeps the last entries while no member answers', async () => {
    const member = await startOne();
    const registers = await open([member.clientUrl]);
    const steps = [() => registers.write('flags/a', 'on', PATIENT), () => member.close()];
    const seen = [];
    for await (const flags of registers.follow({ prefix: 'flags/' }, { timeout: '3s' })) {
      seen.push(`${flags.get('flags/a')?.text} ${flags.isOld}`);
      if (steps.length === 0) break;
      await steps.shift()();
    }
    expect(seen).toEqual(['undefined false', 'on false', 'on true']);
  });

  test('follows on after the only member with a value that it has seen is lost', async () => {
    const { urls, network, members } = await startThree();
    await members[0].registers.write('shop/flag', 'old', { copies: 3, timeoutMs: 60_000 });
    const registers = await open([urls[0]]);
    await textOf(registers, 'flag');
    network.cut('m1');
    await registers.write('flag', 'lost', { level: 'eventual', ...PATIENT });
    const seen = [];
    for await (const flags of registers.follow({ prefix: 'flag' }, { timeout: '3s' })) {
      if (seen.push(`${flags.get('flag').text} ${flags.isOld}`) === 1) await members[0].close({ graceful: false });
      if (flags.get('flag').text === 'old') break;
    }
    expect(seen).toEqual(['lost false', 'lost true', 'old false']);
  });

  test('logs in and writes at a member that restarted alone, which is ready unless it was wiped', async () => {
    const cluster = await ProcessCluster.launch(polderProgram({}), 3);
    onTestFinished(() => cluster.close());
    const [survivor] = cluster.members;
    const url = survivor.clientUrl;
    await expect.poll(() => statusOf(url, '/readyz/registers')).toBe(200);
    await (await open([url])).write('k', 'old', { ttl: '1h', ...PATIENT });
    const user = { name: 'root', password: 'sé:cret' };
    await post(url, '/v3/auth/user/add', user);
    await post(url, '/v3/auth/user/grant', { user: 'root', role: 'root' });
    expect(await post(url, '/v3/auth/enable', {})).toMatchObject({ status: 200 });
    for (const member of cluster.members) await cluster.kill(member);
    cluster.startMember(survivor);
    const registers = await open(cluster.addresses, { user, requireLeader: false });
    await registers.write('k', `${await textOf(registers, 'k')}er`, { level: 'eventual', ttl: '1h', ...PATIENT });
    expect(await textOf(registers, 'k')).toBe('older');
    const intruder = await open([url], { user: { ...user, password: 'guess' }, requireLeader: false });
    await expect(textOf(intruder, 'k')).rejects.toMatchObject({ code: 'Unauthenticated' });
    expect([await statusOf(url, '/readyz/registers'), await statusOf(url, '/readyz')]).toEqual([200, 503]);
    await cluster.kill(survivor);
    rmSync(survivor.directory, { recursive: true });
    cluster.startMember(survivor);
    await expect.poll(async () => (await fetch(`${url}/readyz/registers`)).text()).toContain('directory is new');
  });

  test('uses TLS', async () => {
    const authority = await TestAuthority.create(temporaryDirectory());
    const { certFile, keyFile } = await authority.issue('m1');
    const { clientUrl } = await startOne({ clientTls: { certFile, keyFile } });
    const registers = await open([clientUrl], { tls: () => ({ ca: readFileSync(authority.caFile, 'utf8') }) });
    await registers.write('k', 'v', PATIENT);
    expect([clientUrl.slice(0, 6), await textOf(registers, 'k')]).toEqual(['https:', 'v']);
  });

  test('says that etcd has no registers', async ({ skip }) => {
    skip(!(await hasEtcd()));
    await withEtcd(async (address) => {
      const registers = await open([address], { requireLeader: false });
      await expect(textOf(registers, 'k')).rejects.toThrow('This cluster has no registers');
    });
  });
});

test('the command lists and deletes registers of both kinds, and reads show the time that is left', async () => {
  const { clientUrl } = await startOne();
  const registers = await open([clientUrl]);
  const run = (...args) => polder(...args, '--endpoints', clientUrl);
  await Promise.all(Array.from({ length: 1_100 }, (_, i) => registers.write(`many/${i}`, 'v', PATIENT)));
  await registers.write('a', 'two\nlines', { ttl: '30m', ...PATIENT });
  await registers.write('b', Uint8Array.of(255, 0), PATIENT);
  await registers.update('carts/a', () => 'milk', { ttl: '3d', ...PATIENT });
  expect((await registers.read('a')).entry.ttlMs).toBeGreaterThan(1_500_000);
  expect((await registers.read('b')).entry.ttlMs).toBeNull();
  expect((await registers.siblings('carts/a')).siblings[0].ttlMs).toBeGreaterThan(1_500_000);
  const status = await registers.status();
  expect([status.records, Object.values(status.vector), status.clock]).toEqual([1_103, [1_103], 'trusted']);

  expect((await run('read', 'shop/a')).stderr).toMatch(/Expires in \d\d min/);
  expect(JSON.parse((await run('registers', 'list', 'shop/many/', '--json')).stdout).entries).toHaveLength(1_100);
  expect((await run('registers', 'delete', 'shop/many/', '--prefix')).stdout).toBe('1100\n');
  expect((await run('registers', 'list')).stdout.split('\n').map((line) => line.split(/ {2,}/))).toEqual([
    ['KEY', 'EXPIRES', 'VALUE'],
    ['shop/a', expect.stringMatching(/in \d\d min/), 'two\\u000alines'],
    ['shop/b', 'never', '(2 bytes)'],
    ['shop/carts/a', 'in 3 d', 'milk'],
    [''],
  ]);
  expect((await run('del', 'shop/carts/a')).stderr).toContain('polder registers delete shop/carts/a');
  for (const deleted of [1, 0])
    expect(JSON.parse((await run('registers', 'delete', 'shop/carts/a', '--json')).stdout)).toEqual({ deleted });
});

test('HTTP rejects the fields that it would otherwise ignore or misread', async () => {
  const { clientUrl } = await startOne();
  for (const [path, body, advice] of [
    ['write', { key: 'k', value: 'v', consistency: 'strong' }, 'you may mean level'],
    ['write', { key: 'k', value: 'v', ttlms: 1 }, 'you may mean ttlMs'],
    ['write', { key: 'k', valueBase64: '%' }, 'base64'],
    ['write', { key: 'shop/carts/a', value: 'v' }, 'context'],
    ['read', { key: 'k', token: '?' }, 'base64'],
    ['delete', { key: 'k', value: 'v' }, 'no field "value"'],
    ['range', { prefix: 'a', cursor: 'b' }, 'cursor is damaged'],
  ] as const)
    expect(await post(clientUrl, `/polder/registers/${path}`, body)).toMatchObject({
      status: 400,
      error: { message: expect.stringContaining(advice) },
    });
});

test.each(['weak', 'eventual'])(
  'a quota full of %s values leaves room for the other store, and deleting frees it',
  async (level) => {
    const member = await startOne({ quotaBytes: 1_000_000 });
    const write = (key) => member.registers.write(key, 'x'.repeat(46_000), { level });
    for (let i = 0; i < 20; i++) await write(`k${i}`);
    await expect(write('next')).rejects.toMatchObject({ code: 'NoSpace', message: expect.stringContaining('quota') });
    await member.put('key', 'value');
    await member.registers.delete('k0');
    await expect(write('next')).resolves.toMatchObject({ level });
  },
);

test('a member rejects writes before its memory is full, and deleting makes room', async () => {
  const script = `process.constrainedMemory = () => 2 ** 26;
    const { registers } = await (await import('@polder/server')).startMember();
    let count = 0;
    try { for (;;) await registers.write('k' + count++, 'x'.repeat(900), { level: 'weak' }); } catch (error) { console.log(error.message); }
    for (let i = 0; i < 9; i++) await registers.delete('k' + i);
    console.log((await registers.write('next', 'v')).level);
    process.exit();`;
  const { stdout } = await promisify(execFile)(process.execPath, [
    '--max-old-space-size=80',
    '--input-type=module',
    '--eval',
    script,
  ]);
  expect(stdout).toMatch(/memory of 64 MiB.*\neventual\n$/);
});

test('the command partitions by endpoints, and a backup has the writes that its member missed', async () => {
  const directory = temporaryDirectory();
  const { urls } = await startThree({ transport: 'tcp', directory, breakable: true });
  const file = join(directory, 'backup');
  const onCluster = (...args) => polder(...args, '--endpoints', urls.join());
  const save = async () => (await onCluster('snapshot', 'save', file, '--member', 'm3', '--allow-stale')).stderr;
  const registers = await open([urls[0]]);
  await onCluster('partition', `m1,${urls[1]}`, 'm3');
  await onCluster('write', 'shop/expiring', 'v', '--ttl', '1h', '--copies', 'majority', '--member', 'm2');
  await registers.write('strong', 'x'.repeat(500_000), { level: 'strong', ...PATIENT });
  const { token } = await registers.update('carts/a', () => 'milk', { level: 'causal', ...PATIENT });
  expect(await save()).toContain('Warning: no majority');
  await onCluster('heal');
  await expect.poll(save).toMatch(/has 4 registers\.\n/);
  const dataDirectory = join(directory, 'restored');
  await polder('snapshot', 'restore', file, '--data', dataDirectory, '--name', 'm1', '--cluster', 'second');
  const restored = await open([(await startOne({ dataDirectory, cluster: 'second' })).clientUrl]);
  const entries = await Array.fromAsync(
    restored.entries({ prefix: '' }, PATIENT),
    ({ key, bytes }) => `${key} ${bytes.length}`,
  );
  expect(entries).toEqual(['carts/a 4', 'expiring 1', 'strong 500000']);
  await expect(restored.session(token).read('strong')).rejects.toMatchObject({ code: 'ForeignToken' });
});
