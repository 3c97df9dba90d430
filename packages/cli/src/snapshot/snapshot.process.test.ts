/** Backs up a cluster of real processes, and restores it. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, open, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { temporaryDirectory } from '@polder/test-support/directories';
import { Etcd3 } from 'etcd3';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';

const COMMAND = fileURLToPath(new URL('../../bin/polder.js', import.meta.url));
const run = promisify(execFile);
const KEYS = 40;
/** Large enough for several pieces of the backup and several flushes of the store. */
const VALUE = 'v'.repeat(20_000);

let directory = '';
let running: ChildProcess | null = null;

const environment = () => ({ ...process.env, NO_COLOR: '1', XDG_STATE_HOME: join(directory, 'state') });
const path = (name: string) => join(directory, name);

async function polder(...args: string[]): Promise<string> {
  const { stdout } = await run(process.execPath, [COMMAND, ...args], { env: environment(), maxBuffer: 1 << 24 });
  return stdout;
}

/** Returns the error of a command that must fail. */
async function expectFailure(...args: string[]): Promise<string> {
  const failed = await polder(...args).then(
    () => null,
    (error: { code: number; stderr: string }) => error,
  );
  expect(failed?.code).toBe(1);
  return failed?.stderr ?? '';
}

async function up(...args: string[]): Promise<void> {
  const child = spawn(process.execPath, [COMMAND, 'up', '--base-port=0', ...args], {
    env: environment(),
    stdio: ['pipe', 'pipe', 'pipe'],
  });
  running = child;
  child.stdout.resume();
  await new Promise<void>((resolve, reject) => {
    createInterface({ input: child.stderr }).on('line', (line) => line.startsWith('The cluster stays up') && resolve());
    child.once('exit', (code) => reject(new Error(`polder up ended with ${code}`)));
  });
}

async function down(): Promise<void> {
  const child = running;
  running = null;
  if (child === null || child.exitCode !== null) return;
  child.removeAllListeners('exit');
  child.kill('SIGTERM');
  await once(child, 'exit');
}

/** Writes keys 0 to 29, ten of them twice, and deletes one. */
async function fill(): Promise<void> {
  const status = JSON.parse(await polder('status', '--json')) as { members: { clientUrl: string }[] };
  const client = new Etcd3({ hosts: status.members.map(({ clientUrl }) => clientUrl) });
  try {
    for (let i = 0; i < KEYS; i++) await client.put(`key ${i % 30}`).value(`${i} ${i % 4 === 0 ? VALUE : ''}`);
    await client.delete().key('key 3');
  } finally {
    client.close();
  }
}

beforeAll(() => {
  directory = temporaryDirectory();
});

afterAll(async () => {
  await down();
});

describe('polder snapshot', () => {
  it('saves a running cluster, summarizes the file, and restores it to a new cluster', async () => {
    await up('--members', '1', '--data', path('old'));
    await fill();
    const before = await polder('get', 'key', '--prefix');
    await polder('snapshot', 'save', path('backup'));
    const summary = JSON.parse(await polder('snapshot', 'status', path('backup'), '--json'));
    expect(summary).toMatchObject({ revision: KEYS + 2, keys: 29, compactRevision: 0 });
    expect(summary.fileBytes).toBe((await readFile(path('backup'))).length);
    expect(await polder('snapshot', 'status', path('backup'))).toContain('holds');
    expect((await readdir(directory)).filter((name) => name.endsWith('.part'))).toEqual([]);
    await down();

    await polder('snapshot', 'restore', path('backup'), '--data', path('new'), '--bump-revision', '0');
    await up('--data', path('new'));
    expect(await polder('get', 'key', '--prefix')).toBe(before);
    expect(await polder('get', 'key 3', '--rev', '6')).toContain('3 ');
    await polder('put', 'later', 'x');
    await down();
    const [oldIdentity, newIdentity] = await Promise.all(
      ['old/m1', 'new/m1'].map(async (member) => JSON.parse(await readFile(path(`${member}/identity.json`), 'utf8'))),
    );
    expect(newIdentity.cluster).not.toBe(oldIdentity.cluster);
    expect(newIdentity.directory).not.toBe(oldIdentity.directory);
  });

  it('rejects damaged and incomplete files and directories that are not empty, and leaves no files', async () => {
    const bytes = await readFile(path('backup'));
    await writeFile(path('cut'), bytes.subarray(0, bytes.length - 5));
    await writeFile(path('damaged'), bytes);
    const handle = await open(path('damaged'), 'r+');
    await handle.write('x', bytes.length >> 1);
    await handle.close();
    for (const file of ['cut', 'damaged']) {
      expect(await expectFailure('snapshot', 'status', path(file))).toContain(file);
      expect(await expectFailure('snapshot', 'restore', path(file), '--data', path('never'))).toMatch(
        /Use another (backup|snapshot)/,
      );
    }
    await mkdir(path('full'));
    await writeFile(path('full/mine'), 'something');
    const answer = await expectFailure('snapshot', 'restore', path('backup'), '--data', path('full'));
    expect(answer).toContain('is not empty');
    expect(await readdir(path('full'))).toEqual(['mine']);
    expect(await readdir(directory)).not.toContain('never');
  });

  it('keeps an existing directory, but no files in it, if the disk is full', async ({ skip }) => {
    const unshareFlags = ['--user', '--map-root-user', '--mount', 'sh', '-c'];
    const mount = `mkdir -p ${path('disk')} && mount -t tmpfs -o size=60k tmpfs ${path('disk')}`;
    try {
      await run('unshare', [...unshareFlags, mount]);
    } catch {
      return skip('This system lets nobody mount a file system in a name space of their own');
    }
    const restore = `"$0" "$1" snapshot restore ${path('backup')} --data ${path('disk')} 2>&1; ls -A ${path('disk')}`;
    const { stdout } = await run('unshare', [...unshareFlags, `${mount} && ${restore}`, process.execPath, COMMAND], {
      env: environment(),
    });
    expect(stdout).toMatch(/Nothing was restored: .*Free some space, then start the member\.\n$/);
  });
});
