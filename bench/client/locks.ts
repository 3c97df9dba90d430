/** Measures the handoff latency of a lock between two processes, when the next holder is already waiting. */

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type RemoteStore } from '@polder/client';
import { withParentDeathSignal } from '@polder/test-support/child-processes';
import { median } from '../kv/kv.ts';
import { track, untrack } from '../kv/tracked-resources.ts';
import { SubjectProcess } from './subject.ts';

const ROUNDS = 20;
const QUICK_ROUNDS = 5;
const TIMEOUT_MS = 10_000;
/** Time for a waiter to start watching its predecessor's key. */
const SETTLE_MS = 50;

export interface LocksRow {
  readonly subject: 'polder' | 'etcdctl lock';
  readonly medianMs: number;
  /** The maximum latency. */
  readonly mostMs: number;
}

interface Contender {
  /** Resolves when this process has the lock. */
  readonly acquired: Promise<unknown>;
  release(): void;
}

export async function benchLocks(
  endpoint: string,
  progress: (line: string) => void,
  quick: boolean,
): Promise<LocksRow[]> {
  const store = await connect([endpoint], { timeout: '30s' });
  const [firstClient, secondClient] = [
    await SubjectProcess.start('polder', endpoint),
    await SubjectProcess.start('polder', endpoint),
  ];
  const startPolderContender = (round: number): Contender => {
    const client = round % 2 === 0 ? firstClient : secondClient;
    return { acquired: client.send('lock', 'locks/polder'), release: () => void client.send('release', null) };
  };
  const rounds = quick ? QUICK_ROUNDS : ROUNDS;
  progress('client: locks');
  const rows = [toRow('polder', await measureHandoffs(store, 'locks/polder', rounds, startPolderContender))];
  if (spawnSync('etcdctl', ['version']).status === 0) {
    const startEtcdctlContender = (): Contender => startEtcdctlLock(endpoint, 'locks/etcdctl');
    rows.push(toRow('etcdctl lock', await measureHandoffs(store, 'locks/etcdctl', rounds, startEtcdctlContender)));
  } else
    progress('client: etcdctl is not on PATH, so the comparison with etcdctl lock is skipped (Debian: etcd-client)');
  await Promise.all([firstClient.stop(), secondClient.stop(), store.close()]);
  return rows;
}

async function measureHandoffs(
  store: RemoteStore,
  name: string,
  rounds: number,
  startContender: (round: number) => Contender,
): Promise<number[]> {
  const durationsMs: number[] = [];
  let holder = startContender(0);
  await holder.acquired;
  for (let round = 1; round <= rounds; round++) {
    const next = startContender(round);
    await waitUntilQueued(store, name);
    const startMs = performance.now();
    holder.release();
    await next.acquired;
    durationsMs.push(performance.now() - startMs);
    holder = next;
    await sleep(SETTLE_MS);
  }
  holder.release();
  return durationsMs;
}

async function waitUntilQueued(store: RemoteStore, name: string): Promise<void> {
  const endMs = performance.now() + TIMEOUT_MS;
  while ((await store.range({ prefix: `${name}/` })).entries.length < 2) {
    if (performance.now() > endMs) throw new Error(`no contender queued for the lock ${name}`);
    await sleep(SETTLE_MS);
  }
  await sleep(SETTLE_MS);
}

/** `etcdctl lock` prints the key once it holds the lock, and releases it on SIGINT. */
function startEtcdctlLock(endpoint: string, name: string): Contender {
  const [command, args] = withParentDeathSignal('etcdctl', ['--endpoints', endpoint, 'lock', name]);
  const child: ChildProcess = spawn(command, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  const handle = { stop: async () => handle.kill(), kill: () => void child.kill('SIGKILL') };
  track(handle);
  child.once('exit', () => untrack(handle));
  return {
    acquired: once(child.stdout as NonNullable<ChildProcess['stdout']>, 'data'),
    release: () => void child.kill('SIGINT'),
  };
}

function toRow(subject: LocksRow['subject'], durationsMs: readonly number[]): LocksRow {
  return { subject, medianMs: median(durationsMs), mostMs: Math.max(...durationsMs) };
}
