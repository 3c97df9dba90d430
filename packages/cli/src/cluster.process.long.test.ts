/** Tests the built CLI and its processes, including with third-party clients. */
import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { temporaryDirectory } from '@polder/test-support/directories';
import { Etcd3 } from 'etcd3';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';

const COMMAND = fileURLToPath(new URL('../bin/polder.js', import.meta.url));
/** Registers under `locks/` require the `strong` level. Those under `carts/` keep concurrent values (siblings). */
const BUCKET_FLAGS = ['--strong-prefix', 'locks/', '--siblings-prefix', 'carts/'];
/** Longer time limits for etcdctl, whose default is five seconds. */
const ETCDCTL_TIMEOUT_FLAGS = ['--command-timeout=60s', '--dial-timeout=20s'];
const run = promisify(execFile);
const hasEtcdctl = spawnSync('etcdctl', ['version'], { env: { ...process.env, ETCDCTL_API: '3' } }).status === 0;
if (!hasEtcdctl)
  process.stderr.write('skipped: etcdctl is not installed (Debian: etcd-client), its test does not run\n');

interface Status {
  readonly members: readonly { name: string; state: string; role: string | null; clientUrl: string }[];
}

let directory = '';
let cluster: ChildProcess;

beforeAll(async () => {
  directory = temporaryDirectory();
  cluster = spawn(
    process.execPath,
    [
      COMMAND,
      'up',
      '--base-port=0',
      '--members',
      '3',
      '--breakable',
      ...BUCKET_FLAGS,
      '--event-log',
      join(directory, 'events'),
      '--data',
      join(directory, 'data'),
    ],
    {
      env: environment(),
      stdio: ['pipe', 'pipe', 'pipe'],
    },
  );
  if (cluster.stdout === null || cluster.stderr === null) throw new Error('expected piped output');
  const lines = createInterface({ input: cluster.stderr });
  cluster.stdout.resume();
  await new Promise<void>((resolve, reject) => {
    lines.on('line', (line) => line.startsWith('The cluster stays up') && resolve());
    cluster.once('exit', (code) => reject(new Error(`polder up ended with ${code}`)));
  });
});

afterAll(async () => {
  cluster.kill('SIGTERM');
  if (cluster.exitCode === null) await once(cluster, 'exit');
});

/** Uses a separate state directory, so that the test cluster does not replace the developer's default cluster. */
function environment(): NodeJS.ProcessEnv {
  return { ...process.env, XDG_STATE_HOME: join(directory, 'state'), ETCDCTL_API: '3', NO_COLOR: '1' };
}

async function polder(...args: string[]): Promise<string> {
  return (await run(process.execPath, [COMMAND, ...args], { env: environment() })).stdout;
}

async function fetchStatus(): Promise<Status> {
  return JSON.parse(await polder('status', '--json')) as Status;
}

async function fetchEndpoints(): Promise<string> {
  return (await fetchStatus()).members.map(({ clientUrl }) => clientUrl.replace('http://', '')).join(',');
}

/** Polls until there is a leader. On a busy machine, an election may be in progress at any time. */
async function waitForLeader(): Promise<string> {
  for (;;) {
    const found = (await fetchStatus()).members.find(({ role }) => role === 'leader');
    if (found !== undefined) return found.name;
  }
}

describe('a cluster of processes', () => {
  it('serves the etcd3 client, and keeps acknowledged writes after its leader is killed', async () => {
    const client = new Etcd3({ hosts: (await fetchEndpoints()).split(',') });
    try {
      await client.put('before').value('1');
      const killedLeader = await waitForLeader();
      await polder('fail', killedLeader);
      await polder('put', 'after', '2');
      expect((await fetchStatus()).members.find(({ name }) => name === killedLeader)?.state).toBe('failed');
      await polder('recover', killedLeader);
      expect(await polder('get', 'before')).toContain('1');
      expect(await client.get('before').string()).toBe('1');
      expect(await client.get('after').string()).toBe('2');
    } finally {
      client.close();
    }
  });

  it('`polder watch` runs until Ctrl-C, and survives a crash of the member it is connected to', async () => {
    const args = ['watch', 'job/', '--prefix', '--prev-kv', '--json'];
    const watchProcess = spawn(process.execPath, [COMMAND, ...args], { env: environment() });
    const lines = createInterface({ input: watchProcess.stdout })[Symbol.asyncIterator]();
    const nextEvent = async (): Promise<unknown> => JSON.parse((await lines.next()).value as string);
    // Repeats a write until the watch has started.
    const firstEvent = nextEvent();
    let hasEvent = false;
    void firstEvent.then(() => (hasEvent = true));
    while (!hasEvent) await polder('put', 'job/1', 'waiting');
    const servingMember = await waitForLeader();
    await polder('put', 'job/2', 'waiting');
    for (let event = await firstEvent; !JSON.stringify(event).includes('job/2'); event = await nextEvent());
    await polder('fail', servingMember);
    await polder('put', 'job/2', 'running');
    expect(await nextEvent()).toMatchObject({ type: 'put', kv: { value: 'running' }, prevKv: { value: 'waiting' } });
    await polder('del', 'job/2');
    expect(await nextEvent()).toMatchObject({ type: 'delete', key: 'job/2', prevKv: { value: 'running' } });
    await polder('recover', servingMember);
    watchProcess.kill('SIGINT');
    expect(await once(watchProcess, 'exit')).toEqual([0, null]);
  });

  it('serves registers at each consistency level during a partition, and keeps their values after a crash', async () => {
    const tokenFile = join(directory, 'session');
    const runAndCaptureExit = (...args: string[]) =>
      polder(...args).then(
        () => ({ code: 0, stderr: '' }),
        ({ code, stderr }: { code: number; stderr: string }) => ({ code, stderr }),
      );
    expect(await polder('write', 'name', 'taken', '--level', 'strong')).toBe('OK\n');
    expect(await polder('read', 'name', '--level', 'strong', '--member', 'm2')).toBe('taken\n');
    await polder('write', 'question', 'why', '--level', 'causal', '--token-file', tokenFile, '--member', 'm1');
    const causalReadAtM3 = ['read', 'question', '--level', 'causal', '--token-file', tokenFile, '--member', 'm3'];
    expect(await polder(...causalReadAtM3)).toBe('why\n');

    await polder('partition', 'm1', 'm2,m3');
    const minorityWrite = ['write', 'name', 'mine', '--level', 'strong', '--timeout-ms', '500', '--member', 'm1'];
    // Retries, because the request may time out on a busy machine.
    const noMajority = { code: 1, stderr: expect.stringContaining('NoMajority') };
    await expect.poll(() => runAndCaptureExit(...minorityWrite)).toMatchObject(noMajority);
    const writeDegraded = () => polder(...minorityWrite, '--degrade-to', 'eventual', '--json').catch(String);
    await expect.poll(writeDegraded).toContain('"level":"eventual"');
    expect(await polder('read', 'name', '--member', 'm1')).toBe('mine\n');
    expect(await polder('read', 'name', '--level', 'strong', '--member', 'm2')).toBe('taken\n');
    await polder('fail', 'm1');
    await polder('heal').catch(() => undefined);
    await polder('recover', 'm1');
    while ((await polder('read', 'name', '--member', 'm3')) !== 'mine\n');
    expect(await polder('read', 'name', '--member', 'm1')).toBe('mine\n');

    await polder('put', 'elsewhere', '1');
    const readMissingKey = async () => runAndCaptureExit('read', 'elsewhere', '--member', await waitForLeader());
    const failureSuggestingGet = { code: 1, stderr: expect.stringContaining('polder get elsewhere') };
    await expect.poll(readMissingKey).toMatchObject(failureSuggestingGet);
    const wrongCommand = await run(process.execPath, [COMMAND, 'get', 'question'], { env: environment() });
    expect(wrongCommand).toMatchObject({ stdout: '', stderr: expect.stringContaining('polder read question') });
    expect(await runAndCaptureExit('write', 'locks/a', 'mine')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('LevelRefused'),
    });
    const cartArgs = ['carts/a', '--siblings', '--context-file', join(directory, 'context')];
    for (const item of ['milk', 'bread']) await polder('write', 'carts/a', item, '--siblings');
    expect(await polder('read', ...cartArgs)).toBe('bread\nmilk\n');
    await polder('write', 'carts/a', 'both', ...cartArgs.slice(1));
    expect(await polder('read', ...cartArgs)).toBe('both\n');
    const memberStates = async () => {
      const { members } = JSON.parse(await polder('registers', 'status', '--json')) as {
        members: { name: string; status: { state: string } | null }[];
      };
      return members.map(({ name, status: registerStatus }) => `${name} ${registerStatus?.state}`);
    };
    await expect.poll(memberStates).toEqual(['m1 ready', 'm2 ready', 'm3 ready']);
  });

  it('relays a link that "break" has broken, and shows it in the status until "heal"', async () => {
    await polder('break', 'm1', 'm2');
    await expect.poll(() => polder('status')).toContain('the link from m1 to m2 is broken: relayed through m3');
    for (const member of ['m1', 'm2'])
      await expect.poll(() => polder('write', 'relayed', '1', '--level', 'strong', '--member', member)).toBeDefined();
    await polder('heal');
    await expect.poll(() => polder('status')).not.toContain('is broken');
    await expect(polder('break', 'm1', 'm1')).rejects.toMatchObject({ code: 2 });
  });

  it('writes consistent event logs despite killed members and cut links', async () => {
    const [trace] = JSON.parse(await polder('trace', 'summary', join(directory, 'events'), '--json')) as [
      { valid: boolean; processes: { process: string }[]; messages: number },
    ];
    expect(trace.valid).toBe(true);
    expect(trace.messages).toBeGreaterThan(10);
    expect(trace.processes.map(({ process: name }) => name)).toEqual(
      expect.arrayContaining(['m1', 'm1#2', 'm2', 'm3']),
    );
    expect(await polder('trace', 'diagram', join(directory, 'events'), '--limit', '20')).toContain('m1');
  });

  it.runIf(hasEtcdctl)('serves etcdctl before, during and after a leader crash', async () => {
    const hosts = await fetchEndpoints();
    const etcdctl = async (...args: string[]) =>
      (
        await run('etcdctl', [`--endpoints=${hosts}`, ...ETCDCTL_TIMEOUT_FLAGS, ...args], { env: environment() })
      ).stdout.trim();
    const exerciseEtcdctl = async (value: string): Promise<void> => {
      expect(await etcdctl('put', 'key', value)).toBe('OK');
      expect(await etcdctl('get', 'key', '--print-value-only')).toBe(value);
      const revision = JSON.parse(await etcdctl('get', 'key', '-w', 'json')).header.revision as number;
      expect(await etcdctl('compaction', String(revision))).toBe(`compacted revision ${revision}`);
      expect(await etcdctl('del', 'key')).toBe('1');
      expect((await etcdctl('member', 'list')).split('\n')).toHaveLength(3);
      const [, lease = ''] = /^lease ([0-9a-f]{16}) granted/.exec(await etcdctl('lease', 'grant', '60')) ?? [];
      await etcdctl('put', 'leased', value, `--lease=${lease}`);
      expect(await etcdctl('lease', 'keep-alive', '--once', lease)).toContain('keepalived with TTL(60)');
      expect(await etcdctl('lease', 'timetolive', lease, '--keys')).toContain('attached keys([leased])');
      expect(await polder('lease', 'show', lease)).toMatch(/^\d+ s left of 60 s\nleased\n$/);
      await etcdctl('lease', 'revoke', lease);
      expect(await etcdctl('get', 'leased')).toBe('');
    };
    await exerciseEtcdctl('before');
    const killedLeader = await waitForLeader();
    await polder('fail', killedLeader);
    await exerciseEtcdctl('during');
    await polder('recover', killedLeader);
    await exerciseEtcdctl('after');
    expect((await etcdctl('endpoint', 'status')).split('\n')).toHaveLength(3);
  });
});
