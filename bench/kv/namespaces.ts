/**
 * A cluster in which each member has its own network namespace, so that the kernel can drop its packets. It needs Linux,
 * root and iproute2.
 */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { withParentDeathSignal } from '@polder/test-support/child-processes';
import { temporaryDirectory } from '@polder/test-support/directories';
import { waitForLeader } from '@polder/test-support/leader';
import { POLDER } from '@polder/test-support/polder-process';
import type { ComparedStore } from './cluster.ts';
import { track, untrack } from './tracked-resources.ts';

const ATTEMPT_TIMEOUT_MS = 1_000;
const RETRY_MS = 20;
/** A hardware address that no member has. */
const NOBODY = '02:00:00:00:00:ff';

const peerHost = (id: number): string => `10.9.0.${id}`;
export const clientUrl = (id: number): string => `http://10.8.${id}.2:2379`;

/** Runs a script in a network namespace of its own, and returns the JSON that it prints. */
export async function runInNamespace<Result>(script: string, ...args: readonly string[]): Promise<Result> {
  const child = spawn(...withParentDeathSignal('unshare', ['--net', '--mount', process.execPath, script, ...args]), {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const handle = { stop: async () => handle.kill(), kill: () => void child.kill('SIGKILL') };
  track(handle);
  let output = '';
  child.stdout.on('data', (chunk: Buffer) => {
    output += chunk.toString();
  });
  const code = await new Promise((resolve) => child.once('close', resolve));
  untrack(handle);
  if (code !== 0) throw new Error('per-member network namespaces require Linux, root and iproute2');
  return JSON.parse(output) as Result;
}

function ip(...args: readonly string[]): void {
  execFileSync('ip', args, { stdio: ['ignore', 'ignore', 'inherit'] });
}

/**
 * Members reach each other through a bridge, and clients reach each member through a separate veth
 * pair that is never partitioned.
 */
export function setUpNetwork(ids: readonly number[]): void {
  mkdirSync('/run/netns', { recursive: true });
  execFileSync('mount', ['-t', 'tmpfs', 'none', '/run/netns']);
  ip('link', 'add', 'switch', 'type', 'bridge');
  ip('link', 'set', 'switch', 'up');
  for (const id of ids) {
    const ipInNamespace = (...args: readonly string[]): void => ip('-n', `m${id}`, ...args);
    ip('netns', 'add', `m${id}`);
    ip('link', 'add', `peer${id}`, 'type', 'veth', 'peer', 'name', 'peers', 'netns', `m${id}`);
    ip('link', 'add', `client${id}`, 'type', 'veth', 'peer', 'name', 'clients', 'netns', `m${id}`);
    ipInNamespace('addr', 'add', `${peerHost(id)}/24`, 'dev', 'peers');
    ipInNamespace('addr', 'add', `10.8.${id}.2/24`, 'dev', 'clients');
    for (const device of ['lo', 'peers', 'clients']) ipInNamespace('link', 'set', device, 'up');
    ip('addr', 'add', `10.8.${id}.1/24`, 'dev', `client${id}`);
    ip('link', 'set', `client${id}`, 'up');
    ip('link', 'set', `peer${id}`, 'up');
    ip('link', 'set', `peer${id}`, 'master', 'switch');
  }
}

/** Drops all packets between two members without a trace, or ends that. */
export function setLinkBroken(a: number, b: number, isBroken: boolean): void {
  const setDirection = (from: number, to: number): void => {
    const entry = [peerHost(to), 'dev', 'peers'];
    ip('-n', `m${from}`, 'neigh', ...(isBroken ? ['replace', ...entry, 'lladdr', NOBODY] : ['del', ...entry]));
  };
  setDirection(a, b);
  setDirection(b, a);
}

/** Limits what a member receives from all its peers together, or sends to them. The link buffers 100 ms, and drops the rest. */
export function limitBandwidth(id: number, rate: string, direction: 'in' | 'out' = 'in'): void {
  const bucket = ['tbf', 'rate', rate, 'burst', '16kb', 'latency', '100ms'];
  if (direction === 'in') execFileSync('tc', ['qdisc', 'add', 'dev', `peer${id}`, 'root', ...bucket]);
  else execFileSync('tc', ['-n', `m${id}`, 'qdisc', 'add', 'dev', 'peers', 'root', ...bucket]);
}

/** Stops and continues a process until it has ended. */
export function pauseRepeatedly(pid: number, pauseMs: number, runMs: number): void {
  const loop = `while kill -STOP ${pid}; do sleep ${pauseMs / 1_000}; kill -CONT ${pid}; sleep ${runMs / 1_000}; done`;
  spawn(...withParentDeathSignal('sh', ['-c', loop]), { stdio: 'ignore' });
}

/** Runs `work` once all members acknowledge puts, and kills them afterwards. */
export async function withMembers<Result>(
  store: ComparedStore,
  ids: readonly number[],
  work: (pids: readonly number[]) => Promise<Result>,
  program = POLDER,
): Promise<Result> {
  const root = temporaryDirectory();
  const children = ids.map((id): ChildProcess => {
    const command = ['netns', 'exec', `m${id}`, ...buildCommand(store, id, ids, join(root, `m${id}`), program)];
    return spawn(...withParentDeathSignal('ip', command), { stdio: 'ignore' });
  });
  const exits = children.map((child) => once(child, 'exit'));
  try {
    await Promise.all(ids.map(putUntilAcknowledged));
    return await work(children.flatMap(({ pid }) => pid ?? []));
  } finally {
    for (const child of children) child.kill('SIGKILL');
    await Promise.all(exits);
  }
}

function buildCommand(
  store: ComparedStore,
  id: number,
  ids: readonly number[],
  directory: string,
  program: string,
): string[] {
  if (store === 'polder') {
    const list = ids.map((each) => `m${each}=${each}@${peerHost(each)}:2380/${new URL(clientUrl(each)).host}`).join();
    const flags = ['--name', `m${id}`, '--members', list, '--data', directory, '--log-level', 'fatal'];
    // A variable, because an earlier release rejects an unknown flag.
    return ['env', 'POLDER_TRUST_NETWORK=1', process.execPath, program, 'serve', ...flags];
  }
  const peerUrl = (each: number): string => `http://${peerHost(each)}:2380`;
  const list = ids.map((each) => `m${each}=${peerUrl(each)}`).join();
  const peerFlags = ['--listen-peer-urls', peerUrl(id), '--initial-advertise-peer-urls', peerUrl(id)];
  const clientFlags = ['--listen-client-urls', clientUrl(id), '--advertise-client-urls', clientUrl(id)];
  return ['etcd', '--name', `m${id}`, '--data-dir', directory, '--initial-cluster', list, ...peerFlags, ...clientFlags];
}

/** Returns null unless the member responds in time and without an error. */
async function post<Body>(id: number, path: string, body: string): Promise<Body | null> {
  try {
    const signal = AbortSignal.timeout(ATTEMPT_TIMEOUT_MS);
    const response = await fetch(`${clientUrl(id)}${path}`, { method: 'POST', body, signal });
    const parsed = (await response.json()) as Body;
    return response.ok ? parsed : null;
  } catch {
    return null;
  }
}

async function put(id: number): Promise<boolean> {
  return (await post(id, '/v3/kv/put', '{"key":"aw==","value":"dg=="}')) !== null;
}

export async function putUntilAcknowledged(id: number): Promise<void> {
  while (!(await put(id))) await sleep(RETRY_MS);
}

export function findLeader(ids: readonly number[]): Promise<number> {
  return waitForLeader(ids, readStatus);
}

export async function readStatus(id: number): Promise<{ self: string; leader: string | null; term: number } | null> {
  type Status = {
    readonly header: { readonly member_id: string };
    readonly leader?: string;
    readonly raftTerm: string;
  };
  const status = await post<Status>(id, '/v3/maintenance/status', '{}');
  return status && { self: status.header.member_id, leader: status.leader ?? null, term: Number(status.raftTerm) };
}

/**
 * Returns the time until the member acknowledges a put, or null if it acknowledges none within `limitMs`. Attempts
 * overlap, because an earlier attempt may still hang after the fault is over.
 */
export async function measureOutageMs(id: number, limitMs: number): Promise<number | null> {
  const startMs = performance.now();
  const outagesMs: number[] = [];
  const attempts: Promise<unknown>[] = [];
  while (outagesMs.length === 0 && performance.now() - startMs < limitMs) {
    attempts.push(put(id).then((isAcknowledged) => isAcknowledged && outagesMs.push(performance.now() - startMs)));
    await sleep(RETRY_MS);
  }
  await Promise.all(attempts);
  return outagesMs[0] ?? null;
}
