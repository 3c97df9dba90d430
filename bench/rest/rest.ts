/**
 * Benchmarks Polder, etcd and antietcd with puts and linearizable reads. All requests use JSON over HTTP/1.1, which is
 * antietcd's only API.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ProcessMember } from '@polder/test-support/process-cluster';
import { Cluster, type ClusterOptions, installedStores } from '../kv/cluster.ts';
import {
  describeMachine,
  type KvReport,
  type LoadSummary,
  measureAlternating,
  summarize,
  warmUpByCount,
} from '../kv/kv.ts';
import { LoadGenerator } from '../kv/load.ts';
import { Http1Connection } from './http1-connection.ts';
import { createJsonRequests, type JsonOperation } from './requests.ts';

const MEMBERS = 3;
const VALUE_BYTES = 256;
const FULL_PLAN = { callers: [1, 16, 64], rounds: 3, sliceMs: 1_000, warmUpRequests: 20_000 } as const;
const QUICK_PLAN = { callers: [1, 64], rounds: 1, sliceMs: 700, warmUpRequests: 1_000 } as const;
const CONNECTIONS = 64;
const WARM_UP_CALLERS = 16;
const PUTS_PER_TRANSACTION = 100;
const START_TIMEOUT_MS = 30_000;
const JSON_HEADERS = { 'content-type': 'application/json' };
/**
 * antietcd rewrites its entire data set on every put, so puts are measured at two key counts. The counts are in
 * ascending order because keys are never deleted.
 */
const WORKLOADS = [
  { operation: 'put', keys: 100 },
  { operation: 'put', keys: 1_000 },
  { operation: 'read', keys: 1_000 },
] as const;
/**
 * With `--stale_read 0`, the leader serves all reads. By default, reads may be stale. The other flags raise timeouts:
 * with the defaults, the leader starts an election whenever a follower lags by more than a second.
 */
const ANTIETCD_FLAGS = ['--stale_read', '0', '--replication_timeout', '60000', '--forward_timeout', '60000'] as const;

export interface RestRow {
  readonly operation: JsonOperation;
  readonly keys: number;
  readonly callers: number;
  /** The name of the system under test. */
  readonly subject: string;
  readonly measured: LoadSummary;
}

export interface RestReport extends Pick<KvReport, 'load' | 'memoryFileSystem' | 'etcdVersion'> {
  readonly rounds: number;
  readonly sliceMs: number;
  readonly rows: readonly RestRow[];
}

interface Subject {
  readonly name: string;
  readonly cluster: Cluster;
}

export async function benchRest(progress: (line: string) => void, quick: boolean): Promise<RestReport> {
  const plan = quick ? QUICK_PLAN : FULL_PLAN;
  const subjects = await startSubjects(progress);
  const rows: RestRow[] = [];
  for (const { operation, keys } of WORKLOADS) {
    progress(`writing ${keys} keys`);
    const generators: LoadGenerator<JsonOperation>[] = [];
    for (const { cluster } of subjects) {
      await preloadKeys(cluster, keys);
      generators.push(await startLoad(cluster, keys));
    }
    for (const generator of generators) {
      await warmUpByCount((durationMs) => generator.run(operation, WARM_UP_CALLERS, durationMs), plan.warmUpRequests);
    }
    for (const callers of plan.callers) {
      progress(`measuring ${operation}, keys: ${keys}, callers: ${callers}`);
      const sliceRunners = generators.map(
        (generator) => (durationMs: number) => generator.run(operation, callers, durationMs),
      );
      const slices = await measureAlternating(sliceRunners, plan);
      for (const [i, { name: subject }] of subjects.entries()) {
        rows.push({ operation, keys, callers, subject, measured: summarize(slices[i] ?? []) });
      }
    }
    for (const generator of generators) generator.close();
  }
  for (const { cluster } of subjects) await cluster.stop();
  return { ...describeMachine(), rounds: plan.rounds, sliceMs: plan.sliceMs, rows };
}

async function startSubjects(progress: (line: string) => void): Promise<Subject[]> {
  const subjects: Subject[] = [];
  const startSubject = async (name: string, options: Pick<ClusterOptions, 'name' | 'getExtraFlags'>): Promise<void> => {
    progress(`starting ${MEMBERS} members of ${name}`);
    const cluster = await Cluster.spawn({ ...options, members: MEMBERS, probe: putJson });
    if (options.name === 'antietcd') await waitForAllFollowers(cluster);
    for (const member of cluster.members) await cluster.waitUntilServing(member);
    subjects.push({ name, cluster });
  };
  for (const name of installedStores()) await startSubject(name === 'polder' ? 'Polder' : name, { name });
  await startSubject('antietcd', { name: 'antietcd', getExtraFlags: () => ANTIETCD_FLAGS });
  await startSubject('antietcd, unsynced', {
    name: 'antietcd',
    getExtraFlags: () => [...ANTIETCD_FLAGS, '--persist_interval', '500'],
  });
  return subjects;
}

/** Waits until all members follow one leader, because antietcd can crash on a put while a member is joining. */
async function waitForAllFollowers({ members }: Cluster): Promise<void> {
  const deadlineMs = performance.now() + START_TIMEOUT_MS;
  const countFollowers = async ({ host, clientPort }: ProcessMember): Promise<number> => {
    try {
      const response = await fetch(`http://${host}:${clientPort}/v3/maintenance/status`, {
        method: 'POST',
        headers: JSON_HEADERS,
      });
      return ((await response.json()) as { followers?: unknown[] }).followers?.length ?? 0;
    } catch {
      return 0;
    }
  };
  while (!(await Promise.all(members.map(countFollowers))).includes(members.length)) {
    if (performance.now() > deadlineMs) throw new Error('antietcd has no leader that all members follow');
    await sleep(100);
  }
}

function startLoad(cluster: Cluster, keys: number): Promise<LoadGenerator<JsonOperation>> {
  return LoadGenerator.start({
    cluster,
    createRequests: createJsonRequests,
    keys,
    valueBytes: VALUE_BYTES,
    connect: ({ host, clientPort }) => new Http1Connection(host, clientPort),
    connections: CONNECTIONS,
  });
}

/** Preloads keys in batches, because antietcd writes to disk once per transaction. */
async function preloadKeys({ name, members }: Cluster, keys: number): Promise<void> {
  const [member] = members;
  const { buildRequest } = createJsonRequests('put', new Uint8Array(VALUE_BYTES));
  for (let key = 0; key < keys; key += PUTS_PER_TRANSACTION) {
    const puts = Array.from({ length: PUTS_PER_TRANSACTION }, (_, i) => `{"request_put":${buildRequest(key + i)}}`);
    const isOk =
      member !== undefined && (await post(member, '/v3/kv/txn', `{"success":[${puts.join()}]}`, START_TIMEOUT_MS));
    if (!isOk) throw new Error(`${name} rejected a transaction`);
  }
}

async function putJson(member: Pick<ProcessMember, 'host' | 'clientPort'>, timeoutMs: number): Promise<boolean> {
  const { path, buildRequest } = createJsonRequests('put', new Uint8Array(VALUE_BYTES));
  return post(member, path, String(buildRequest(0)), timeoutMs);
}

async function post(
  { host, clientPort }: Pick<ProcessMember, 'host' | 'clientPort'>,
  path: string,
  body: string,
  timeoutMs: number,
): Promise<boolean> {
  const request = { method: 'POST', headers: JSON_HEADERS, body, signal: AbortSignal.timeout(timeoutMs) };
  try {
    return (await fetch(`http://${host}:${clientPort}${path}`, request)).ok;
  } catch {
    return false;
  }
}
