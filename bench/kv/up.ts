/**
 * Measures a cluster's first start: from spawning the processes on empty directories to the first acknowledged write.
 */

import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { withParentDeathSignal } from '@polder/test-support/child-processes';
import { temporaryDirectory } from '@polder/test-support/directories';
import { findPolderCommand } from '@polder/test-support/polder-process';
import type { BenchOptions } from '../options.ts';
import { Cluster, listContenders, type StoreName, sendProbePut } from './cluster.ts';
import { formatTimesTable } from './kv.ts';
import { findFreePorts, HOST } from './ports.ts';
import { track, untrack } from './tracked-resources.ts';

const MEMBERS = 3;
const ROUNDS = 10;
const QUICK_ROUNDS = 3;
const ATTEMPT_TIMEOUT_MS = 1_000;
const RETRY_MS = 10;
const START_TIMEOUT_MS = 30_000;
const STOP_TIMEOUT_MS = 10_000;
/** Lets the previous cluster's writes reach the disk before the next start. */
const SETTLE_MS = 500;

export interface StartupReport {
  readonly store: StoreName | 'other';
  /** Times in round order. The first round may be slower, because the code is not yet in the page cache. */
  readonly firstWritesMs: readonly number[];
}

type Endpoint = Parameters<typeof sendProbePut>[0];

/** Measures the stores in alternating rounds. */
export async function benchUp(
  progress: (line: string) => void,
  quick: boolean,
  { against }: BenchOptions,
): Promise<StartupReport[]> {
  const stores = listContenders(against);
  const firstWritesMs = stores.map((): number[] => []);
  const rounds = quick ? QUICK_ROUNDS : ROUNDS;
  for (let round = 0; round < rounds; round++) {
    progress(`starting clusters of ${MEMBERS}: ${round + 1} of ${rounds}`);
    for (const [i, { name, checkout }] of stores.entries()) {
      firstWritesMs[i]?.push(name === 'polder' ? await measurePolderStart(checkout) : await measureEtcdStart());
      await sleep(SETTLE_MS);
    }
  }
  return stores.map(({ name, checkout }, i) => ({
    store: checkout === undefined ? name : 'other',
    firstWritesMs: firstWritesMs[i] ?? [],
  }));
}

/** Measures `polder up`, which starts and supervises the members. */
async function measurePolderStart(checkout?: string): Promise<number> {
  const basePort = await findFreePorts(2 * MEMBERS);
  const root = temporaryDirectory();
  const endpoints = Array.from({ length: MEMBERS }, (_, i) => ({ host: HOST, clientPort: basePort + 2 * i }));
  const flags = ['--members', String(MEMBERS), '--data', join(root, 'data'), '--base-port', String(basePort)];
  const [command, args] = withParentDeathSignal(process.execPath, [findPolderCommand(checkout), 'up', ...flags]);
  const startMs = performance.now();
  // `polder up` records the most recent cluster in the state directory. Use a temporary directory, so that the user's
  // state is not overwritten.
  const env = { ...process.env, XDG_STATE_HOME: root };
  const child = spawn(command, args, { stdio: 'ignore', env });
  const exited = new Promise<void>((resolve) => {
    child.once('exit', () => resolve());
    child.once('error', () => resolve());
  });
  const handle = {
    stop: async (): Promise<void> => {
      child.kill('SIGTERM');
      await Promise.race([exited, sleep(STOP_TIMEOUT_MS, undefined, { ref: false })]);
      handle.kill();
    },
    /** The members exit together with their supervisor. */
    kill: (): void => {
      child.kill('SIGKILL');
      untrack(handle);
    },
  };
  track(handle);
  try {
    await waitForFirstWrite(endpoints);
    return performance.now() - startMs;
  } finally {
    await handle.stop();
  }
}

async function measureEtcdStart(): Promise<number> {
  const startMs = performance.now();
  const cluster = await Cluster.spawn({ name: 'etcd', members: MEMBERS });
  try {
    await waitForFirstWrite(cluster.members);
    return performance.now() - startMs;
  } finally {
    await cluster.stop();
  }
}

/** Resolves on the first acknowledgement from any member, because a client can use any of them. */
async function waitForFirstWrite(endpoints: readonly Endpoint[]): Promise<void> {
  const endMs = performance.now() + START_TIMEOUT_MS;
  let isWritten = false;
  const attempts = endpoints.map(async (endpoint) => {
    while (!isWritten && performance.now() < endMs) {
      if (await sendProbePut(endpoint, ATTEMPT_TIMEOUT_MS)) isWritten = true;
      else await sleep(RETRY_MS);
    }
  });
  await Promise.race(attempts);
  if (!isWritten) throw new Error(`no write was acknowledged within ${START_TIMEOUT_MS / 1_000} s of the start`);
}

/** Formats the Markdown table for docs/reference/benchmarks.md. */
export function formatStartupTable(reports: readonly StartupReport[]): string {
  return formatTimesTable(reports.map(({ store, firstWritesMs }) => [store, firstWritesMs, reports[1]?.firstWritesMs]));
}
