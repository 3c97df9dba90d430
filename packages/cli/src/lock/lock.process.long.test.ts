import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, type Store } from '@polder/client';
import { type Member, startMember } from '@polder/server';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { runInProcess } from '../../test/in-process.ts';
import { startPolder, TestProcess } from '../../test/processes.ts';
import { unusedAddress } from '../../test/unused-address.ts';

const hasEtcdctl = spawnSync('etcdctl', ['version'], { env: { ...process.env, ETCDCTL_API: '3' } }).status === 0;
/** A TTL that outlasts any test. If a key disappears, it must have been released. */
const LONG_TTL = ['--ttl', '3600'];
/**
 * A shell command that spawns a child. The child keeps stdout open, so `run.closed` resolves only after the child has
 * exited too.
 */
const WITH_CHILD = ['--', 'sh', '-c', '(echo started; exec sleep 600); true'];
const IGNORES_SIGNALS = ['--', 'sh', '-c', 'trap "" TERM INT; (echo started; exec sleep 600); true'];

let member: Member;
let store: Store;
let endpoint: string;

function startSingleMember(): Promise<Member> {
  return startMember({ name: 'm1', members: [{ name: 'm1', id: 1, clientPort: 0 }] });
}

beforeAll(async () => {
  member = await startSingleMember();
  endpoint = member.clientUrl ?? '';
  store = await connect([endpoint], { timeout: '60s' });
});

afterAll(async () => {
  await store.close();
  await member.close();
});

const polder = (command: string, ...args: string[]) => startPolder([command, '--endpoints', endpoint, ...args]);
const etcdctl = (...args: string[]) => new TestProcess('etcdctl', ['--endpoints', endpoint, ...args]);
const countKeys = async (name: string) => (await store.range({ prefix: `${name}/` })).count;
const waitForKeys = (name: string, count: number) => expect.poll(() => countKeys(name)).toBe(count);

describe('lock with a command', () => {
  test('passes arguments, stdin, the key and the exit code through, and releases the lock', async () => {
    const args = ['a b', '$HOME', '*', '', '--json', '--ttl', '--help', '--', '-V'];
    const script = 'printf "[%s]" "$@"; cat; echo "$ETCD_LOCK_KEY $ETCD_LOCK_REV"; exit 42';
    const run = polder('lock', 'pass', ...LONG_TTL, '--', 'sh', '-c', script, 'sh', ...args);
    run.child.stdin.end('input\n');
    expect(await run.closed).toBe(42);
    expect(run.stdout.split('\n')).toEqual([
      `${args.map((word) => `[${word}]`).join('')}input`,
      expect.stringMatching(/^pass\/[0-9a-f]+ \d+$/),
      '',
    ]);
    expect([run.stderr, await countKeys('pass')]).toEqual(['', 0]);
  });

  test.each([
    [127, 'command not found', ['no-such-program']],
    [126, 'permission denied', [tmpdir()]],
    [137, '', ['sh', '-c', 'kill -9 $$']],
  ])('exits with %i as a shell does, and releases the lock', async (code, message, args) => {
    const run = polder('lock', 'codes', ...LONG_TTL, '--', ...args);
    expect(await run.closed).toBe(code);
    expect(run.stderr).toContain(message);
    expect(await countKeys('codes')).toBe(0);
  });

  test.each(['--version', '-h', '--json', '-c'])(
    'rejects %s after the command if the -- separator is missing',
    async (flag) => {
      const run = await runInProcess('lock', '--endpoints', endpoint, 'flags', 'echo', flag);
      expect([run.code, run.stdout]).toEqual([2, '']);
      expect(run.stderr).toContain('Put -- before');
    },
  );

  test('contenders never overlap, and see increasing revisions', async () => {
    const log = join(temporaryDirectory(), 'log');
    const script = 'echo $ETCD_LOCK_REV >> "$0"; sleep 0.05; echo $ETCD_LOCK_REV >> "$0"';
    const args = ['contend', '--', 'sh', '-c', script, log];
    const gate = await store.lock('contend');
    const runs = [0, 1, 2, 3, 4, 5].map((i) => (i % 2 === 0 && hasEtcdctl ? etcdctl : polder)('lock', ...args));
    await waitForKeys('contend', 7);
    await gate.release();
    expect(await Promise.all(runs.map(({ closed }) => closed))).toEqual([0, 0, 0, 0, 0, 0]);
    const revisions = readFileSync(log, 'utf8').trim().split('\n').map(Number);
    expect(new Set(revisions).size).toBe(6);
    expect(revisions).toEqual(revisions.toSorted((a, b) => a - b));
  });

  test.each([
    ['SIGTERM', 143, WITH_CHILD],
    ['SIGINT', 130, WITH_CHILD],
    ['SIGHUP', 129, WITH_CHILD],
    ['SIGTERM', 137, ['--grace-ms', '50', ...IGNORES_SIGNALS]],
  ] as const)(
    '%s stops the command and its children with exit code %i, and releases the lock',
    async (signal, code, args) => {
      const run = polder('lock', 'signal', ...LONG_TTL, ...args);
      await run.waitForOutput('started');
      expect(await run.stop(signal)).toBe(code);
      expect(await countKeys('signal')).toBe(0);
    },
  );

  test('holds the lock until the command has cleaned up, even after a second signal', async () => {
    const script = 'trap "echo cleaning; read line; exit 7" TERM; echo started; while :; do sleep 0.05; done';
    const run = polder('lock', 'clean', '--grace-ms', '600000', '--', 'sh', '-c', script);
    await run.waitForOutput('started');
    run.child.kill('SIGTERM');
    await run.waitForOutput('cleaning');
    run.child.kill('SIGTERM');
    expect(await countKeys('clean')).toBe(1);
    run.child.stdin.end('\n');
    expect(await run.closed).toBe(7);
  });

  test('the command does not survive SIGKILL of polder', async () => {
    const run = polder('lock', 'killed', ...IGNORES_SIGNALS);
    await run.waitForOutput('started');
    // The command may print before polder has started its watchdog. polder installs its signal handlers only after the
    // watchdog starts, so a successful suspend proves that the watchdog is running.
    run.child.kill('SIGTSTP');
    await expect.poll(() => readProcessState(run.child.pid)).toBe('T');
    expect(await run.stop('SIGKILL')).toBeNull();
  });

  test('Ctrl-Z suspends the command, and it is never resumed if the lock expires meanwhile', async () => {
    const run = polder('lock', 'suspend', '--ttl', '2', '--', 'sh', '-c', 'echo $$; read line; echo resumed');
    await run.waitForOutput('\n');
    run.child.kill('SIGTSTP');
    await expect.poll(() => readProcessState(Number(run.stdout))).toBe('T');
    run.child.stdin.end('\n');
    await waitForKeys('suspend', 0);
    expect(await run.stop('SIGCONT')).toBe(1);
    expect(run.stdout).not.toContain('resumed');
  });

  test('stops the command and fails when the key is deleted', async () => {
    const run = polder('lock', 'lost', ...IGNORES_SIGNALS);
    await run.waitForOutput('started');
    await store.delete({ prefix: 'lost/' });
    expect(await run.closed).toBe(1);
    expect(run.stderr).toContain('Lost the lock "lost"');
  });

  test('keeps the exit code when stdout and stderr are closed', async () => {
    const run = polder('lock', 'closed', 'no-such-program');
    run.child.stdout.destroy();
    run.child.stderr.destroy();
    expect(await run.closed).toBe(127);
  });
});

function readProcessState(pid: number | undefined): string {
  return spawnSync('ps', ['-o', 'state=', '-p', String(pid)], { encoding: 'utf8' }).stdout.charAt(0);
}

describe.each([
  ['lock', []],
  ['elect', ['me']],
])('%s', (command, extraArgs) => {
  const value = extraArgs.join('');

  test('waits for the current holder, then prints its own key and releases it on a signal', async () => {
    const name = `${command}-hold`;
    const lock = await store.lock(name);
    const run = polder(command, name, ...extraArgs, ...LONG_TTL, '--json');
    await waitForKeys(name, 2);
    expect(run.stdout).toBe('');
    await lock.release();
    await run.waitForOutput('\n');
    expect(JSON.parse(run.stdout).kvs).toMatchObject([{ key: expect.stringContaining(`${name}/`), value }]);
    await expect(store.lock(name, { timeout: 0 })).rejects.toMatchObject({ code: 'Timeout' });
    expect(await run.stop('SIGINT')).toBe(0);
    await waitForKeys(name, 0);
  });

  test('fails and leaves the queue when the wait is interrupted or times out', async () => {
    const name = `${command}-wait`;
    await using _lock = await store.lock(name);
    const interrupted = polder(command, name, ...extraArgs, ...LONG_TTL);
    await waitForKeys(name, 2);
    expect(await interrupted.stop('SIGTERM')).toBe(1);
    expect(interrupted.stderr).toContain('Interrupted while waiting');
    const timedOutRun = polder(command, name, ...extraArgs, ...LONG_TTL, '--timeout-ms', '2000');
    expect(await timedOutRun.closed).toBe(1);
    expect(timedOutRun.stderr).toContain('Timed out after 2000 ms');
    expect(await countKeys(name)).toBe(1);
  });

  test('fails when its key is deleted', async () => {
    const run = polder(command, `${command}-lost`, ...extraArgs);
    await run.waitForOutput('\n');
    await store.delete({ prefix: `${command}-lost/` });
    expect(await run.closed).toBe(1);
    expect(run.stderr).toContain('error: Lost the');
  });

  test('releases its key when stdout is closed', async () => {
    const run = polder(command, `${command}-pipe`, ...extraArgs, ...LONG_TTL);
    run.child.stdout.destroy();
    expect(await run.closed).toBe(0);
    expect(await countKeys(`${command}-pipe`)).toBe(0);
  });

  test('exits with 3 when no member answers', async () => {
    const run = startPolder([
      command,
      'down',
      ...extraArgs,
      '--timeout-ms',
      '200',
      '--endpoints',
      await unusedAddress(),
    ]);
    expect(await run.closed).toBe(3);
  });

  test.skipIf(!hasEtcdctl)('shares one queue of waiters with etcdctl, and prints the same output', async () => {
    const name = `${command}-etcdctl`;
    const output = new RegExp(`^${name}/[0-9a-f]+\\n${value}\\n$`);
    const first = etcdctl(command, name, ...extraArgs);
    await first.waitForOutput(output);
    const second = polder(command, name, ...extraArgs);
    await waitForKeys(name, 2);
    const third = etcdctl(command, name, ...extraArgs);
    await waitForKeys(name, 3);
    expect(second.stdout).toBe('');
    await first.stop('SIGINT');
    await second.waitForOutput(output);
    expect(third.stdout).toBe('');
    await second.stop('SIGINT');
    await third.waitForOutput(output);
  });
});

test('lock --timeout-ms 0 tries once', async () => {
  const attempt = () => polder('lock', 'try', '--timeout-ms', '0', 'true').closed;
  const lock = await store.lock('try');
  expect(await attempt()).toBe(1);
  await lock.release();
  expect(await attempt()).toBe(0);
});

test('elect --listen prints each leader and each new proposal, as etcdctl does', async () => {
  const listeners = [polder('elect', '-l', 'listen'), ...(hasEtcdctl ? [etcdctl('elect', '-l', 'listen')] : [])];
  const waitForAllToPrint = (text: string) => Promise.all(listeners.map((listener) => listener.waitForOutput(text)));
  const first = polder('elect', 'listen', 'one');
  await Promise.all([first.waitForOutput('one\n'), waitForAllToPrint('one\n')]);
  await using lease = await store.lease({ ttl: '60s' });
  await store.put('listen/abc', 'two', { lease });
  await first.stop('SIGINT');
  await waitForAllToPrint('two\n');
  await store.put('listen/abc', 'three', { lease });
  await waitForAllToPrint('three\n');
  for (const listener of listeners) {
    expect(await listener.stop('SIGINT')).toBe(0);
    expect(listener.stdout).toBe(`${first.stdout}listen/abc\ntwo\nlisten/abc\nthree\n`);
  }
});

test('stops the command when the cluster stays down', async () => {
  const onlyMember = await startSingleMember();
  const run = startPolder(['lock', 'outage', '--ttl', '2', '--endpoints', onlyMember.clientUrl ?? '', ...WITH_CHILD]);
  await run.waitForOutput('started');
  await onlyMember.close();
  expect(await run.closed).toBe(1);
  expect(run.stderr).toContain('no member renewed it in time');
});

test('holder and waiter keep their order when the leader of the cluster is killed', async () => {
  const directory = temporaryDirectory();
  const dataFlags = ['--data', join(directory, 'data')];
  const upArgs = ['up', '--members', '3', '--breakable', '--base-port=0', ...dataFlags];
  const cluster = startPolder(upArgs, { XDG_STATE_HOME: directory });
  await expect.poll(() => cluster.stderr).toContain('The cluster stays up');
  const runForOutput = async (...args: string[]) => (await runInProcess(...args, ...dataFlags)).stdout;
  const holder = startPolder(['lock', 'failover', ...dataFlags, '--', 'sh', '-c', 'echo started; read line']);
  await holder.waitForOutput('started');
  const waiter = startPolder(['lock', 'failover', ...dataFlags, 'echo', 'next']);
  const count = () => runForOutput('get', 'failover/', '--prefix', '--count-only');
  await expect.poll(count).toBe('2\n');
  const { members } = JSON.parse(await runForOutput('status', '--json')) as {
    members: { name: string; role: string }[];
  };
  await runForOutput('fail', members.find(({ role }) => role === 'leader')?.name ?? '');
  expect(await runForOutput('status')).toContain('unreachable');
  await expect.poll(count).toBe('2\n');
  expect(waiter.stdout).toBe('');
  holder.child.stdin.end('\n');
  expect([await holder.closed, await waiter.closed, waiter.stdout]).toEqual([0, 0, 'next\n']);
});
