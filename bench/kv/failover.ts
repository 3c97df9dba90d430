/** Measures the time from losing the leader to the next acknowledged write, with each store's default settings. */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { etcdVersion } from '@polder/test-support/etcd-process';
import { isAlive, type ProcessMember } from '@polder/test-support/process-cluster';
import { createKeyFlags } from '../consensus.ts';
import { Cluster, type StoreName, sendProbePut } from './cluster.ts';
import { formatTimesTable } from './kv.ts';

const PROTOCOLS = [
  { title: 'Raft', name: 'raft', members: 3 },
  { title: 'Multi-Paxos', name: 'paxos', members: 3 },
  { title: 'PBFT', name: 'pbft', members: 4 },
] as const;
const ETCD_MEMBERS = 3;
/**
 * The two ways to fail a leader. `killed`: the kernel closes the process's connections. `vanished`: the process is
 * suspended, so its connections stay open but silent, as if the machine had lost power.
 */
const SIGNALS = { killed: 'SIGKILL', vanished: 'SIGSTOP' } as const;
const ROUNDS = 7;
const QUICK_ROUNDS = 2;
const SETTLE_MS = 500;
/**
 * The client sends a new request at this interval, because a request sent while there is no leader may hang long after
 * the election.
 */
const ATTEMPT_INTERVAL_MS = 200;
const RESPONSE_TIMEOUT_MS = 5_000;
const RETRY_MS = 5;
const OUTAGE_MAX_MS = 60_000;

type FailureMode = keyof typeof SIGNALS;

export interface FailoverResult {
  readonly store: StoreName;
  /** Polder's protocol, or etcd with its version. */
  readonly title: string;
  /** How the leader failed. */
  readonly loss: FailureMode;
  /** Outage durations in ascending order. */
  readonly outagesMs: readonly number[];
}

/** The clusters are measured in rotation, so that background load affects them equally. */
export async function benchFailover(progress: (line: string) => void, quick: boolean): Promise<FailoverResult[]> {
  const clusters = await startClusters();
  const rows = (Object.keys(SIGNALS) as FailureMode[]).flatMap((loss) =>
    [...clusters].map(([title, cluster]) => ({ title, cluster, loss, outagesMs: [] as number[] })),
  );
  const rounds = quick ? QUICK_ROUNDS : ROUNDS;
  for (let round = 0; round < rounds; round++) {
    for (const { title, cluster, loss, outagesMs } of rows) {
      progress(`round ${round + 1} of ${rounds}: ${title}, leader ${loss}`);
      outagesMs.push(await measureFailover(cluster, loss));
    }
  }
  for (const cluster of clusters.values()) await cluster.stop();
  return rows.map(({ cluster, title, loss, outagesMs }) => ({
    store: cluster.name,
    title,
    loss,
    outagesMs: outagesMs.toSorted((a, b) => a - b),
  }));
}

async function startClusters(): Promise<Map<string, Cluster>> {
  const clusters = new Map<string, Cluster>();
  for (const { title, name, members } of PROTOCOLS) {
    const getExtraFlags = (member: string, root: string) => [
      '--consensus',
      name,
      ...createKeyFlags(name, members, member, root),
    ];
    clusters.set(title, await Cluster.start({ name: 'polder', members, getExtraFlags }));
  }
  const version = etcdVersion();
  if (version !== null) clusters.set(`etcd ${version}`, await Cluster.start({ name: 'etcd', members: ETCD_MEMBERS }));
  return clusters;
}

async function measureFailover(cluster: Cluster, failureMode: FailureMode): Promise<number> {
  const leader = await cluster.leader();
  const { child } = leader;
  if (child === null) throw new Error(`${leader.name} has no process`);
  const survivors = cluster.members.filter((member) => member !== leader);
  const exitPromise = once(child, 'exit');
  child.kill(SIGNALS[failureMode]);
  const startMs = performance.now();
  // The earliest acknowledgement ends the outage, because a client can use any member.
  const outagesMs = await Promise.all(survivors.map((member) => measureOutageMs(member, startMs)));
  child.kill('SIGKILL');
  await exitPromise;
  cluster.startMember(leader);
  await cluster.waitUntilServing(leader);
  await sleep(SETTLE_MS);
  // Send a few puts to bring PBFT's timeout back down. PBFT doubles the timeout on each view change, and halves it
  // after each fast request.
  for (const member of cluster.members) await cluster.waitUntilServing(member);
  return Math.min(...outagesMs);
}

/**
 * Sends puts until one is acknowledged. A new attempt does not cancel earlier ones: on a busy machine, every write may
 * take longer than the interval between attempts.
 */
async function measureOutageMs(member: ProcessMember, startMs: number): Promise<number> {
  const timesMs: number[] = [];
  const ackController = new AbortController();
  const firstAck = once(ackController.signal, 'abort');
  const attempt = async (): Promise<void> => {
    if (!(await sendProbePut(member, RESPONSE_TIMEOUT_MS))) return sleep(RETRY_MS);
    timesMs.push(performance.now() - startMs);
    ackController.abort();
  };
  while (isAlive(member) && performance.now() - startMs < OUTAGE_MAX_MS) {
    await Promise.race([attempt(), sleep(ATTEMPT_INTERVAL_MS), firstAck]);
    if (timesMs[0] !== undefined) return timesMs[0];
  }
  throw new Error(`${member.name} exited, or acknowledged no write for a minute`);
}

/** Formats the Markdown table for docs/reference/benchmarks.md. */
export function formatFailoverTable(reports: readonly FailoverResult[]): string {
  const findEtcd = (loss: FailureMode) => reports.find((each) => each.store === 'etcd' && each.loss === loss);
  return formatTimesTable(
    reports.map(({ title, loss, outagesMs }) => [`${title}, ${loss}`, outagesMs, findEtcd(loss)?.outagesMs]),
  );
}
