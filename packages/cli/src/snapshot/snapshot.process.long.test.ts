/** Backs up a cluster of real processes, and restores it. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, open, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { temporaryDirectory } from '@polder/test-support/directories';
import { Etcd3 } from 'etcd3';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';

const COMMAND = fileURLToPath(new URL('../../bin/polder.js', import.meta.url));
const execFileAsync = promisify(execFile);
const WRITE_COUNT = 40;
/** Large enough that the backup spans several chunks and the store flushes several times. */
const VALUE = 'v'.repeat(20_000);

let directory = '';
let upProcess: ChildProcess | null = null;

const environment = () => ({ ...process.env, NO_COLOR: '1', XDG_STATE_HOME: join(directory, 'state') });
const pathTo = (name: string) => join(directory, name);

async function polder(...args: string[]): Promise<string> {
  const { stdout } = await execFileAsync(process.execPath, [COMMAND, ...args], {
    env: environment(),
    maxBuffer: 1 << 24,
  });
  return stdout;
}

/** Returns the error of a command that must fail. */
async function expectFailure(...args: string[]): Promise<string> {
  const failure = await polder(...args).then(
    () => null,
    (error: { code: number; stderr: string }) => error,
  );
  expect(failure?.code).toBe(1);
  return failure?.stderr ?? '';
}

async function startCluster(...args: string[]): Promise<void> {
  const child = spawn(process.execPath, [COMMAND, 'up', '--base-port=0', ...args], {
    env: environment(),
    stdio: ['pipe', 'pipe', 'pipe'],
  });
  upProcess = child;
  child.stdout.resume();
  await new Promise<void>((resolve, reject) => {
    createInterface({ input: child.stderr }).on('line', (line) => line.startsWith('The cluster stays up') && resolve());
    child.once('exit', (code) => reject(new Error(`polder up ended with ${code}`)));
  });
}

async function stopCluster(): Promise<void> {
  const child = upProcess;
  upProcess = null;
  if (child === null || child.exitCode !== null) return;
  child.removeAllListeners('exit');
  child.kill('SIGTERM');
  await once(child, 'exit');
}

/** Writes keys 0 to 29, ten of them twice, and deletes one. */
async function populateStore(): Promise<void> {
  const status = JSON.parse(await polder('status', '--json')) as { members: { clientUrl: string }[] };
  const client = new Etcd3({ hosts: status.members.map(({ clientUrl }) => clientUrl) });
  try {
    for (let i = 0; i < WRITE_COUNT; i++) await client.put(`key ${i % 30}`).value(`${i} ${i % 4 === 0 ? VALUE : ''}`);
    await client.delete().key('key 3');
  } finally {
    client.close();
  }
}

beforeAll(() => {
  directory = temporaryDirectory();
});

afterAll(async () => {
  await stopCluster();
});

describe('polder snapshot', () => {
  it('saves a running cluster, summarizes the file, and restores it to a new cluster', async () => {
    await startCluster('--members', '1', '--data', pathTo('old'));
    await populateStore();
    const valuesBefore = await polder('get', 'key', '--prefix');
    await polder('snapshot', 'save', pathTo('backup'));
    const summary = JSON.parse(await polder('snapshot', 'status', pathTo('backup'), '--json'));
    expect(summary).toMatchObject({ revision: WRITE_COUNT + 2, keys: 29, compactRevision: 0 });
    expect(summary.fileBytes).toBe((await readFile(pathTo('backup'))).length);
    expect(await polder('snapshot', 'status', pathTo('backup'))).toContain('valid');
    expect((await readdir(directory)).filter((name) => name.endsWith('.part'))).toEqual([]);
    await stopCluster();

    await polder('snapshot', 'restore', pathTo('backup'), '--data', pathTo('new'), '--bump-revision', '0');
    await startCluster('--data', pathTo('new'));
    expect(await polder('get', 'key', '--prefix')).toBe(valuesBefore);
    expect(await polder('get', 'key 3', '--rev', '6')).toContain('3 ');
    await polder('put', 'later', 'x');
    await stopCluster();
    const [oldIdentity, newIdentity] = await Promise.all(
      ['old/m1', 'new/m1'].map(async (member) => JSON.parse(await readFile(pathTo(`${member}/identity.json`), 'utf8'))),
    );
    expect(newIdentity.cluster).not.toBe(oldIdentity.cluster);
    expect(newIdentity.directory).not.toBe(oldIdentity.directory);
  });

  it('saves without a majority too, but then exits with 2 unless that is allowed', async () => {
    await startCluster('--members', '3', '--breakable', '--data', pathTo('minority'));
    await polder('put', 'key', 'value');
    const save = (...args: string[]) =>
      execFileAsync(process.execPath, [COMMAND, 'snapshot', 'save', pathTo('last'), ...args], { env: environment() });
    expect((await save('--member', 'm3')).stderr).not.toContain('reached no majority');
    for (const name of ['m1', 'm2']) await polder('fail', name);
    await rm(pathTo('last'));
    const stderr = expect.stringMatching(/1 key at revision 2.*m3 reached no majority.*--allow-stale/s);
    await expect(save()).rejects.toMatchObject({ code: 2, stderr });
    expect(JSON.parse(await polder('snapshot', 'status', pathTo('last'), '--json'))).toMatchObject({ keys: 1 });
    expect((await save('--allow-stale')).stderr).toContain('m3 reached no majority');
    await stopCluster();
  });

  it('rejects corrupt or truncated backups and non-empty directories, leaving no files behind', async () => {
    const bytes = await readFile(pathTo('backup'));
    await writeFile(pathTo('cut'), bytes.subarray(0, bytes.length - 5));
    await writeFile(pathTo('damaged'), bytes);
    const handle = await open(pathTo('damaged'), 'r+');
    await handle.write('x', bytes.length >> 1);
    await handle.close();
    for (const file of ['cut', 'damaged']) {
      expect(await expectFailure('snapshot', 'status', pathTo(file))).toContain(file);
      expect(await expectFailure('snapshot', 'restore', pathTo(file), '--data', pathTo('never'))).toMatch(
        /Use another (backup|snapshot)/,
      );
    }
    await mkdir(pathTo('full'));
    await writeFile(pathTo('full/mine'), 'something');
    const stderr = await expectFailure('snapshot', 'restore', pathTo('backup'), '--data', pathTo('full'));
    expect(stderr).toContain('is not empty');
    expect(await readdir(pathTo('full'))).toEqual(['mine']);
    expect(await readdir(directory)).not.toContain('never');
  });

  it('leaves an existing directory in place but empty if the disk is full', async ({ skip }) => {
    const unshareFlags = ['--user', '--map-root-user', '--mount', 'sh', '-c'];
    const mount = `mkdir -p ${pathTo('disk')} && mount -t tmpfs -o size=60k tmpfs ${pathTo('disk')}`;
    try {
      await execFileAsync('unshare', [...unshareFlags, mount]);
    } catch {
      return skip('This system does not allow mounts in a user namespace');
    }
    const restore = `"$0" "$1" snapshot restore ${pathTo('backup')} --data ${pathTo('disk')} 2>&1; ls -A ${pathTo('disk')}`;
    const { stdout } = await execFileAsync(
      'unshare',
      [...unshareFlags, `${mount} && ${restore}`, process.execPath, COMMAND],
      {
        env: environment(),
      },
    );
    expect(stdout).toMatch(/Nothing was restored: .*Free some space, then start the member\.\n$/);
  });
});
