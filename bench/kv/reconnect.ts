/**
 * Measures how long a member takes to acknowledge a write after its partition heals. Each member has its own network
 * namespace, so this needs Linux, root and iproute2.
 */

import { execFileSync, spawn } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { withParentDeathSignal } from '@polder/test-support/child-processes';
import { temporaryDirectory } from '@polder/test-support/directories';
import { POLDER } from '@polder/test-support/polder-process';
import { type ComparedStore, installedStores } from './cluster.ts';
import { formatTimesTable, median } from './kv.ts';
import { track, untrack } from './tracked-resources.ts';

const MEMBER_IDS = [1, 2, 3];
/**
 * One short and one long partition. They recover differently, because TCP retransmits with exponential backoff and
 * members replace silent connections after 5 s.
 */
const PARTITION_SECONDS = [2, 9];
const ROUNDS = 10;
const QUICK_ROUNDS = 2;
const ATTEMPT_TIMEOUT_MS = 1_000;
const RETRY_MS = 20;
const MAX_OUTAGE_MS = 30_000;

export interface ReconnectReport {
  readonly store: ComparedStore;
  /** Duration of the partition in seconds. */
  readonly cutS: number;
  readonly outagesMs: readonly number[];
}

export async function benchReconnect(progress: (line: string) => void, quick: boolean): Promise<ReconnectReport[]> {
  const reports: ReconnectReport[] = [];
  for (const store of installedStores()) {
    progress(`cutting members of ${store} off for ${PARTITION_SECONDS.join(' and ')} s`);
    reports.push(...(await runInNamespace(store, quick ? QUICK_ROUNDS : ROUNDS)));
  }
  return reports;
}

/** Runs this file as a child process in an isolated network namespace. */
async function runInNamespace(store: ComparedStore, rounds: number): Promise<ReconnectReport[]> {
  const selfCommand = [process.execPath, fileURLToPath(import.meta.url), store, String(rounds)];
  const child = spawn(...withParentDeathSignal('unshare', ['--net', '--mount', ...selfCommand]), {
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
  return JSON.parse(output) as ReconnectReport[];
}

function ip(...args: readonly string[]): void {
  execFileSync('ip', args, { stdio: ['ignore', 'ignore', 'inherit'] });
}

/**
 * Members reach each other through a bridge, and clients reach each member through a separate veth
 * pair that is never partitioned.
 */
function setUpNetwork(): void {
  mkdirSync('/run/netns', { recursive: true });
  execFileSync('mount', ['-t', 'tmpfs', 'none', '/run/netns']);
  ip('link', 'add', 'switch', 'type', 'bridge');
  ip('link', 'set', 'switch', 'up');
  for (const id of MEMBER_IDS) {
    const ipInNamespace = (...args: readonly string[]): void => ip('-n', `m${id}`, ...args);
    ip('netns', 'add', `m${id}`);
    ip('link', 'add', `peer${id}`, 'type', 'veth', 'peer', 'name', 'peers', 'netns', `m${id}`);
    ip('link', 'add', `client${id}`, 'type', 'veth', 'peer', 'name', 'clients', 'netns', `m${id}`);
    ipInNamespace('addr', 'add', `10.9.0.${id}/24`, 'dev', 'peers');
    ipInNamespace('addr', 'add', `10.8.${id}.2/24`, 'dev', 'clients');
    for (const device of ['lo', 'peers', 'clients']) ipInNamespace('link', 'set', device, 'up');
    ip('addr', 'add', `10.8.${id}.1/24`, 'dev', `client${id}`);
    ip('link', 'set', `client${id}`, 'up');
    ip('link', 'set', `peer${id}`, 'up');
    attachToBridge(id);
  }
}

function attachToBridge(id: number): void {
  ip('link', 'set', `peer${id}`, 'master', 'switch');
}

function detachFromBridge(id: number): void {
  ip('link', 'set', `peer${id}`, 'nomaster');
}

function buildCommand(store: ComparedStore, id: number, root: string): string[] {
  const [peerAddress, clientAddress] = [
    (each: number) => `10.9.0.${each}:2380`,
    (each: number) => `10.8.${each}.2:2379`,
  ];
  if (store === 'polder') {
    const list = MEMBER_IDS.map((each) => `m${each}=${each}@${peerAddress(each)}/${clientAddress(each)}`).join();
    const flags = ['--name', `m${id}`, '--members', list, '--data', join(root, `m${id}`), '--log-level', 'fatal'];
    return [process.execPath, POLDER, 'serve', ...flags];
  }
  const [peerUrl, clientUrl] = [`http://${peerAddress(id)}`, `http://${clientAddress(id)}`];
  const list = MEMBER_IDS.map((each) => `m${each}=http://${peerAddress(each)}`).join();
  const peerFlags = ['--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl];
  const clientFlags = ['--listen-client-urls', clientUrl, '--advertise-client-urls', clientUrl];
  return [
    'etcd',
    '--name',
    `m${id}`,
    '--data-dir',
    join(root, `m${id}`),
    '--initial-cluster',
    list,
    ...peerFlags,
    ...clientFlags,
  ];
}

async function put(id: number): Promise<boolean> {
  const request = {
    method: 'POST',
    body: '{"key":"aw==","value":"dg=="}',
    signal: AbortSignal.timeout(ATTEMPT_TIMEOUT_MS),
  };
  try {
    const response = await fetch(`http://10.8.${id}.2:2379/v3/kv/put`, request);
    await response.text();
    return response.ok;
  } catch {
    return false;
  }
}

async function putUntilAcknowledged(id: number): Promise<void> {
  while (!(await put(id))) await sleep(RETRY_MS);
}

/**
 * Returns the time until the member acknowledges a put. Attempts overlap, because an earlier attempt may still hang
 * after the partition has healed.
 */
async function measureOutageMs(id: number): Promise<number> {
  const startMs = performance.now();
  let outageMs = 0;
  const attempts: Promise<void>[] = [];
  while (outageMs === 0) {
    if (performance.now() - startMs > MAX_OUTAGE_MS)
      throw new Error(`member ${id} acknowledged no put after the partition`);
    const attempt = put(id).then((isAcknowledged) => {
      if (isAcknowledged && outageMs === 0) outageMs = performance.now() - startMs;
    });
    attempts.push(attempt);
    await sleep(RETRY_MS);
  }
  await Promise.all(attempts);
  return outageMs;
}

async function main(store: ComparedStore, rounds: number): Promise<void> {
  const root = temporaryDirectory();
  setUpNetwork();
  const children = MEMBER_IDS.map((id) => {
    const [command, args] = withParentDeathSignal('ip', ['netns', 'exec', `m${id}`, ...buildCommand(store, id, root)]);
    return spawn(command, args, { stdio: 'ignore' });
  });
  try {
    await Promise.all(MEMBER_IDS.map(putUntilAcknowledged));
    const reports: ReconnectReport[] = [];
    for (const partitionSeconds of PARTITION_SECONDS) {
      const outagesMs: number[] = [];
      for (let round = 0; round < rounds; round++) {
        // Rotates over the members, because any of them may lead.
        const id = MEMBER_IDS[round % MEMBER_IDS.length] as number;
        detachFromBridge(id);
        // Vary the duration by a fraction of a second, so that it does not stay in phase with the stores' periodic
        // timers.
        await sleep(partitionSeconds * 1_000 + (round / rounds) * 1_000);
        attachToBridge(id);
        outagesMs.push(await measureOutageMs(id));
        await Promise.all(MEMBER_IDS.map(putUntilAcknowledged));
      }
      reports.push({ store, cutS: partitionSeconds, outagesMs });
    }
    process.stdout.write(JSON.stringify(reports));
  } finally {
    for (const child of children) child.kill('SIGKILL');
  }
}

export function formatReconnect(reports: readonly ReconnectReport[]): string {
  const lines = reports.map(({ store, cutS, outagesMs }) => {
    const figures = [median(outagesMs), Math.min(...outagesMs), Math.max(...outagesMs)];
    return [store.padEnd(6), `${cutS} s`.padStart(5), ...figures.map((ms) => ms.toFixed(0).padStart(8))].join('  ');
  });
  const title = 'milliseconds from the end of a partition until the member acknowledges a write (default settings)';
  return [title, 'store   fault    median       min       max', ...lines].join('\n');
}

export function formatReconnectTable(reports: readonly ReconnectReport[]): string {
  return formatTimesTable(
    reports.map(({ store, cutS, outagesMs }) => [
      `${store === 'polder' ? 'Polder' : store}, ${cutS} s`,
      outagesMs,
      reports.find((other) => other.store === 'etcd' && other.cutS === cutS)?.outagesMs,
    ]),
  );
}

const [, program, store, rounds] = process.argv;
if (program === fileURLToPath(import.meta.url)) await main(store as ComparedStore, Number(rounds));
