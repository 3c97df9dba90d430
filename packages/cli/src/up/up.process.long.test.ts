/** Tests `polder up` with real processes. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { readFile, rename, rm } from 'node:fs/promises';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { temporaryDirectory } from '@polder/test-support/directories';
import { describe, expect, test } from 'vitest';
import { runInProcess } from '../../test/in-process.ts';
import { startPolder } from '../../test/processes.ts';

const COMMAND = fileURLToPath(new URL('../../bin/polder.js', import.meta.url));
const POLL_OPTIONS = { interval: 250 };

async function polder(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runInProcess(...args);
  expect(code, stderr).toBe(0);
  return stdout.trimEnd();
}

test('polder up starts a cluster that survives a killed member, and exits cleanly on SIGTERM', async () => {
  const directory = temporaryDirectory();
  const dataDirectory = join(directory, 'data');
  const cluster = spawn(
    process.execPath,
    [COMMAND, 'up', '--base-port=0', '--members', '3', '--breakable', '--data', dataDirectory],
    {
      env: { ...process.env, XDG_STATE_HOME: join(directory, 'state'), NO_COLOR: '1' },
      stdio: ['pipe', 'ignore', 'pipe'],
    },
  );
  const exit = once(cluster, 'exit');
  try {
    const stderr: string[] = [];
    for await (const line of createInterface({ input: cluster.stderr })) {
      stderr.push(line);
      if (line.startsWith('The cluster stays up')) break;
    }
    expect(cluster.exitCode, stderr.join('\n')).toBeNull();
    cluster.stderr.resume();
    const dataFlags = ['--data', dataDirectory];
    await polder('put', 'key', 'value', ...dataFlags);
    await polder('fail', 'm1', ...dataFlags);
    expect(await polder('get', 'key', ...dataFlags)).toContain('value');
    const { members } = JSON.parse(await polder('status', '--json', ...dataFlags)) as { members: { state: string }[] };
    expect(members.map(({ state }) => state)).toContain('failed');
    // `polder partition` fails because m1 is down, and must leave all links intact. If it separated m2 from m3, the
    // next write would block.
    await expect(polder('partition', 'm1,m2', 'm3', ...dataFlags)).rejects.toThrow('no link was changed');
    await polder('put', 'key', 'next', ...dataFlags);
    await polder('recover', 'm1', ...dataFlags);
    await polder('partition', 'm1,m2', 'm3', ...dataFlags);
  } finally {
    cluster.kill('SIGTERM');
    await exit;
  }
  expect(await exit).toEqual([0, null]);
});

test('polder up --auto-replace replaces a member whose data is wiped, whether it was running or not', async () => {
  const directory = temporaryDirectory();
  const dataDirectory = join(directory, 'data');
  const environment = { XDG_STATE_HOME: directory, POLDER_DATA: dataDirectory };
  const listVoterIds = async (): Promise<unknown[]> => {
    const readIdentity = (name: string) =>
      readFile(join(dataDirectory, name, 'identity.json'), 'utf8').then(JSON.parse);
    const { members } = JSON.parse(await polder('member', 'list', '--json', '--data', dataDirectory));
    const voters = (members as { name: string; isLearner: boolean }[]).filter(({ isLearner }) => !isLearner);
    return (await Promise.all(voters.map(({ name }) => readIdentity(name)))).map(({ number }) => number);
  };
  // If a second member loses its data before the registers have caught up, the leader delays its removal by a minute.
  const waitForRegisters = async (): Promise<void> => {
    const fetchStatus = async () => JSON.parse(await polder('registers', 'status', '--json', '--data', dataDirectory));
    const ready = { status: { state: 'ready' } };
    await expect.poll(fetchStatus, POLL_OPTIONS).toMatchObject({ members: [ready, ready, ready] });
  };
  const firstRun = startPolder(['up', '--base-port=0', '--members=3'], environment);
  await firstRun.waitForOutput('m1');
  await polder('put', 'key', 'value', '--data', dataDirectory);
  await waitForRegisters();
  await firstRun.stop('SIGTERM');
  await rm(join(dataDirectory, 'm2'), { recursive: true });
  const secondRun = startPolder(['up', '--auto-replace'], environment);
  await secondRun.waitForOutput('m1');
  await expect.poll(listVoterIds, POLL_OPTIONS).toEqual([1, 3, 4]);
  await waitForRegisters();
  await rm(join(dataDirectory, 'm1'), { recursive: true, maxRetries: 3 });
  // This can be slow: the leader waits up to a minute for the register store to apply the first replacement.
  await expect.poll(listVoterIds, { ...POLL_OPTIONS, timeout: 150_000 }).toEqual([3, 4, 5]);
  expect(await polder('get', 'key', '--data', dataDirectory)).toContain('value');
  await secondRun.stop('SIGTERM');
});

describe('restarting a cluster', () => {
  async function newCluster(...firstFlags: string[]) {
    const directory = temporaryDirectory();
    const dataFlags = ['--data', join(directory, 'data')];
    const up = (...flags: string[]) =>
      startPolder(['up', '--base-port=0', ...dataFlags, ...flags], { XDG_STATE_HOME: directory });
    const firstRun = up('--members=1', ...firstFlags);
    await firstRun.waitForOutput('m1');
    return { dataFlags, up, firstRun };
  }

  test.each(['--consensus=paxos', '--consensus=pbft'])(
    'a restart with %s fails, and the next start without that flag still has the data',
    async (flag) => {
      const { dataFlags, up, firstRun } = await newCluster();
      await polder('write', 'carts/a', 'milk', '--level=strong', ...dataFlags);
      await firstRun.stop('SIGTERM');
      expect(await up(flag).closed).toBe(1);
      await up().waitForOutput('m1');
      expect(await polder('read', 'carts/a', ...dataFlags)).toContain('milk');
    },
  );

  test('a restart can change --siblings-prefix, and changing it back loses nothing', async () => {
    const { dataFlags, up, firstRun } = await newCluster('--siblings-prefix=lists/');
    await polder('write', 'carts/a', 'milk', '--ttl=1h', ...dataFlags);
    await firstRun.stop('SIGTERM');
    const secondRun = up('--siblings-prefix=carts/');
    await secondRun.waitForOutput('m1');
    expect(await polder('write', 'carts/a', 'tea', '--siblings', ...dataFlags)).toContain('OK');
    await secondRun.stop('SIGTERM');
    await up('--siblings-prefix=lists/').waitForOutput('m1');
    expect(await polder('read', 'carts/a', ...dataFlags)).toContain('milk');
  });

  test('a restart from a moved directory serves its data, and does not recreate the old directory', async () => {
    const { dataFlags, up, firstRun } = await newCluster();
    await polder('put', 'key', 'value', ...dataFlags);
    await firstRun.stop('SIGTERM');
    const [, dataDirectory = ''] = dataFlags;
    await rename(dataDirectory, `${dataDirectory}-moved`);
    await up('--data', `${dataDirectory}-moved`).waitForOutput('m1');
    expect(await polder('get', 'key', '--data', `${dataDirectory}-moved`)).toContain('value');
    expect(existsSync(dataDirectory)).toBe(false);
  });

  test('a restart with a new --strong-prefix right after SIGKILL keeps the earlier --siblings-prefix', async () => {
    const { dataFlags, up, firstRun } = await newCluster('--siblings-prefix=carts/');
    await polder('write', 'carts/a', 'milk', '--siblings', ...dataFlags);
    await firstRun.stop('SIGKILL');
    await up('--strong-prefix=locks/').waitForOutput('m1');
    expect(await polder('read', 'carts/a', '--siblings', ...dataFlags)).toContain('milk');
  });
});

test('polder up serves its web page where --lab-port says, fails if that port is taken, and omits it with --no-lab', async () => {
  const up = (...flags: string[]) =>
    spawnSync(process.execPath, [COMMAND, 'up', '--members=1', '--base-port=0', '--exit', ...flags], {
      env: { ...process.env, XDG_STATE_HOME: temporaryDirectory() },
      encoding: 'utf8',
    });
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  expect(up(`--lab-port=${port}`)).toMatchObject({ status: 1, stderr: expect.stringContaining(`${port}`) });
  await once(server.close(), 'close');
  expect(up(`--lab-port=${port}`)).toMatchObject({ status: 0, stderr: expect.stringContaining(`:${port}/?secret`) });
  expect(up('--no-lab')).toMatchObject({ status: 0, stderr: expect.not.stringContaining('browser') });
});
