/** Tests membership changes on a multi-process cluster while clients read and write. */
import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { temporaryDirectory } from '@polder/test-support/directories';
import { freePort } from '@polder/test-support/ports';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { SteadyLoad } from '../test/member/steady-load.ts';
import { checkHistory } from './chaos/verdict.ts';
import { type ClusterFile, clientUrl, readClusterFile } from './cluster/cluster-file.ts';
import { sendControlRequest } from './cluster/control.ts';
import { fetchStatus } from './cluster/member-http.ts';
import { runProgram } from './program.ts';

const COMMAND = fileURLToPath(new URL('../bin/polder.js', import.meta.url));
/** Longer time limits for etcdctl, whose default is five seconds. */
const ETCDCTL_TIMEOUT_FLAGS = ['--command-timeout=60s', '--dial-timeout=20s'];
const run = promisify(execFile);
const hasEtcdctl = spawnSync('etcdctl', ['version'], { env: { ...process.env, ETCDCTL_API: '3' } }).status === 0;
if (!hasEtcdctl) {
  process.stderr.write(
    'skipped: etcdctl is not installed (Debian: etcd-client), so the etcdctl membership test cannot run\n',
  );
}

let directory = '';
let dataDirectory = '';
let cluster: ChildProcess;
const joiners: ChildProcess[] = [];

beforeAll(async () => {
  directory = temporaryDirectory();
  dataDirectory = join(directory, 'data');
  cluster = await startCluster('--members', '1');
});

afterAll(async () => {
  for (const joiner of joiners) joiner.kill('SIGKILL');
  await stop(cluster);
});

function environment(): NodeJS.ProcessEnv {
  return { ...process.env, XDG_STATE_HOME: join(directory, 'state'), ETCDCTL_API: '3', NO_COLOR: '1' };
}

async function startCluster(...flags: string[]): Promise<ChildProcess> {
  const child = spawn(process.execPath, [COMMAND, 'up', '--base-port=0', '--data', dataDirectory, ...flags], {
    env: environment(),
    stdio: ['pipe', 'pipe', 'pipe'],
  });
  child.stdout.resume();
  await new Promise<void>((resolve, reject) => {
    const errorLines: string[] = [];
    createInterface({ input: child.stderr }).on('line', (line) => {
      errorLines.push(line);
      if (line.startsWith('The cluster stays up')) resolve();
    });
    child.once('exit', (code) => reject(new Error(`polder up exited with code ${code}: ${errorLines.join('\n')}`)));
  });
  return child;
}

async function stop(child: ChildProcess): Promise<void> {
  child.kill('SIGTERM');
  if (child.exitCode === null) await once(child, 'exit');
}

/** Runs the command in this process, and returns its stdout. */
async function polder(...args: string[]): Promise<string> {
  const out: string[] = [];
  const errorLines: string[] = [];
  const terminal = {
    data: (text: string) => void out.push(text),
    bytes: () => undefined,
    progress: (text: string) => void errorLines.push(text),
    style: (_: unknown, text: string) => text,
  };
  const code = await runProgram(args, terminal);
  if (code !== 0) throw new Error(`polder ${args.join(' ')} exited with code ${code}: ${errorLines.join('\n')}`);
  return out.join('\n');
}

const runMemberCommand = (...args: string[]): Promise<string> => polder('member', ...args, '--data', dataDirectory);

function readCluster(): ClusterFile {
  const clusterFile = readClusterFile(dataDirectory);
  if (clusterFile === null) throw new Error('the cluster file is missing');
  return clusterFile;
}

const memberNames = (): string[] => readCluster().members.map(({ name }) => name);
const endpoints = (): string =>
  readCluster()
    .members.map(({ clientHost, clientPort }) => `${clientHost}:${clientPort}`)
    .join();

function findPid(name: string): number {
  const pid = readCluster().members.find((each) => each.name === name)?.pid;
  if (typeof pid !== 'number') throw new Error(`${name} is not running`);
  return pid;
}

async function listMembers(): Promise<{ name: string; id: string; isLearner: boolean }[]> {
  return (
    JSON.parse(await runMemberCommand('list', '--json')) as {
      members: { name: string; id: string; isLearner: boolean }[];
    }
  ).members;
}

async function nextMemberId(): Promise<number> {
  const [first] = readCluster().members;
  if (first === undefined) throw new Error('expected the cluster to have members');
  return vi.waitFor(
    async () => {
      const status = await fetchStatus(clientUrl(readCluster(), first));
      if (status === null) throw new Error(`${first.name} does not answer`);
      return status.configuration.nextMember;
    },
    { timeout: 30_000 },
  );
}

/** Starts a process that waits to be added. Pass `reservation` if the member was already added with that ID and port. */
async function startJoiner(
  name: string,
  reservation?: { readonly id: number; readonly peerPort: number },
): Promise<{ child: ChildProcess; peerUrl: string; exited: Promise<unknown[]> }> {
  const clientPort = await freePort();
  const { id, peerPort } = reservation ?? { id: await nextMemberId(), peerPort: await freePort() };
  const ownEntry = `${name}=${id}@127.0.0.1:${peerPort}/127.0.0.1:${clientPort}`;
  const flags = [
    '--name',
    name,
    '--cluster',
    readCluster().cluster,
    '--members',
    ownEntry,
    '--data',
    join(directory, name),
  ];
  const child = spawn(process.execPath, [COMMAND, 'serve', '--join', '--log-level', 'error', ...flags], {
    env: environment(),
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  joiners.push(child);
  await expect.poll(() => fetchStatus(`http://127.0.0.1:${clientPort}`)).not.toBeNull();
  return { child, peerUrl: `http://127.0.0.1:${peerPort}`, exited: once(child, 'exit') };
}

describe('membership of a cluster of processes', () => {
  it('grows from 1 to 3 to 5, replaces all members, and shrinks to 1 without losing acknowledged writes', async () => {
    const load = new SteadyLoad(dataDirectory);
    load.start();
    onTestFinished(() => load.stop());
    for (let size = 2; size <= 5; size++) await runMemberCommand('add', `m${size}`);
    expect(memberNames()).toEqual(['m1', 'm2', 'm3', 'm4', 'm5']);
    expect((await listMembers()).filter(({ isLearner }) => isLearner)).toEqual([]);
    // Replacing a dead member must work, too.
    process.kill(findPid('m5'), 'SIGKILL');
    for (let oldId = 1; oldId <= 5; oldId++) await runMemberCommand('replace', `m${oldId}`);
    expect(memberNames()).toEqual(['m6', 'm7', 'm8', 'm9', 'm10']);
    for (const name of ['m10', 'm8', 'm6', 'm7']) await runMemberCommand('remove', name);
    await load.stopAndReadBack();
    expect(memberNames()).toEqual(['m9']);
    const verdict = checkHistory(load.recorder.events, { read: 100, write: 100, cas: 0 });
    expect(verdict.passed, verdict.lines.join('\n')).toBe(true);
    expect(load.acknowledgedWrites.size).toBeGreaterThan(50);
    for (const removed of ['m1', 'm4', 'm6', 'm10']) {
      expect(readFileSync(join(dataDirectory, `${removed}.log`), 'utf8')).toContain(`${removed} stopped (Removed)`);
    }
  });

  it('reuses a name with a new ID, resumes an interrupted command, and survives a restart of "polder up"', async () => {
    // Simulate a `member add` that was interrupted after starting the new process.
    await sendControlRequest({ directory: dataDirectory, file: readCluster() }, { type: 'join', id: 11 }, 'm1');
    const pidBefore = findPid('m1');
    const added = JSON.parse(await runMemberCommand('add', 'm1', '--learner', '--json')) as {
      id: number;
      isLearner: boolean;
    };
    expect(added).toMatchObject({ id: 11, isLearner: true });
    expect(findPid('m1')).toBe(pidBefore);
    await stop(cluster);
    cluster = await startCluster();
    expect((await listMembers()).map(({ name, isLearner }) => [name, isLearner])).toEqual([
      ['m9', false],
      ['m1', true],
    ]);
    await runMemberCommand('promote', 'm1');
    expect(await polder('transfer', 'm1', '--data', dataDirectory)).toBe('m1 leads');
    await runMemberCommand('remove', 'm1');
    expect(memberNames()).toEqual(['m9']);
  });

  it('adds a manually started member, which exits with code 4 after its removal', async () => {
    const { peerUrl, exited } = await startJoiner('own');
    await polder('member', 'add', '--endpoints', endpoints(), '--peer-url', peerUrl);
    expect((await listMembers()).map(({ name }) => name)).toEqual(['m9', 'own']);
    await polder('member', 'remove', 'own', '--endpoints', endpoints());
    expect((await exited)[0]).toBe(4);
  });

  it('adds a member that has not started yet, and explains how to start it', async () => {
    const peerPort = await freePort();
    const id = await nextMemberId();
    const addArgs = ['member', 'add', 'late', '--endpoints', endpoints(), '--peer-url', `http://127.0.0.1:${peerPort}`];
    expect(await polder(...addArgs)).toBe(`number ${id}  not started  peers http://127.0.0.1:${peerPort}`);
    const { exited } = await startJoiner('late', { id, peerPort });
    expect(await polder(...addArgs)).toMatch(new RegExp(`^late  number ${id}  voter`));
    await polder('member', 'remove', 'late', '--endpoints', endpoints());
    expect((await exited)[0]).toBe(4);
  });

  it.runIf(hasEtcdctl)('etcdctl adds both a running member and one that starts later', async () => {
    const etcdctl = async (...args: string[]): Promise<string> =>
      (
        await run('etcdctl', [`--endpoints=${endpoints()}`, ...ETCDCTL_TIMEOUT_FLAGS, ...args], { env: environment() })
      ).stdout.trim();
    const peerPort = await freePort();
    const lateUrl = `http://127.0.0.1:${peerPort}`;
    const findLateMember = async (): Promise<string> =>
      (await etcdctl('member', 'list')).split('\n').find((each) => each.includes(lateUrl)) ?? '';
    const lateId = await nextMemberId();
    await etcdctl('member', 'add', 'late2', `--peer-urls=${lateUrl}`);
    expect(await findLateMember()).toMatch(/, unstarted, , .*, , true$/);
    await startJoiner('late2', { id: lateId, peerPort });
    await expect.poll(findLateMember).toMatch(/, started, late2, .*, false$/);
    await etcdctl('member', 'remove', (await findLateMember()).split(',')[0] ?? '');

    const { peerUrl, exited } = await startJoiner('etcd');
    expect(await etcdctl('member', 'add', 'etcd', '--learner', `--peer-urls=${peerUrl}`)).toContain('added to cluster');
    const line = (await etcdctl('member', 'list')).split('\n').find((each) => each.includes(peerUrl)) ?? '';
    expect(line).toMatch(/, started, etcd, .*, true$/);
    const [id = ''] = line.split(',');
    await expect.poll(() => etcdctl('member', 'promote', id).catch(String)).toContain('promoted');
    expect(await etcdctl('move-leader', id)).toContain('Leadership transferred');
    expect(await etcdctl('member', 'remove', id)).toContain('removed from cluster');
    expect((await exited)[0]).toBe(4);
    expect((await etcdctl('member', 'list')).split('\n')).toHaveLength(1);
  });
});
