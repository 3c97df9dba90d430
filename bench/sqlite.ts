/**
 * Compares replicated SQLite with unreplicated SQLite. Callers are at the leader unless a row says otherwise. Members
 * run in separate processes. Both databases sync every write before they acknowledge it; the replicated database syncs
 * on a majority.
 */

import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import type { ReplicatedSqlite } from '@polder/server/sqlite';
import { temporaryDirectory } from '@polder/test-support/directories';
import { callsPerSecond } from './callers.ts';
import { measureSlice } from './embedded.ts';
import { type EmbeddedCluster, startEmbeddedCluster } from './embedded-cluster.ts';
import { type EmbeddedMember, SCHEMA } from './embedded-member.ts';
import { describeMachine, median } from './kv/kv.ts';
import { formatInteger, markdownTable } from './markdown.ts';
import type { BenchOptions } from './options.ts';

const CALLERS = [1, 16, 64] as const;

export interface SqliteReport {
  /** The name of the baseline. */
  readonly other: string;
  /** `what` names the workload. `timesPlain` is its throughput relative to the baseline. */
  readonly rows: readonly { readonly what: string; readonly perSecond: number; readonly timesPlain: number }[];
  /** Whether the data was on tmpfs. */
  readonly memoryFileSystem: boolean;
  /** The machine's load average at the end. */
  readonly load: number;
}

interface Workload {
  readonly what: string;
  readonly runOnCluster: (cluster: EmbeddedCluster, durationMs: number) => Promise<number>;
  readonly runOnLocal: (localSqlite: LocalSqlite, durationMs: number) => number;
}

async function transactionsPerSecond(cluster: EmbeddedCluster, callers: number, durationMs: number): Promise<number> {
  const { latenciesMs, seconds } = await measureSlice(cluster, callers, durationMs);
  return latenciesMs.length / seconds;
}

function requireSqliteOperations({
  leader: { reader, writeRandom },
}: EmbeddedCluster): Required<Pick<EmbeddedMember, 'reader' | 'writeRandom'>> {
  if (reader === undefined || writeRandom === undefined) throw new Error('expected a member that runs SQLite');
  return { reader, writeRandom };
}

const WORKLOADS: readonly Workload[] = [
  ...CALLERS.map(
    (callers): Workload => ({
      what: `transactions, ${callers} in flight`,
      runOnCluster: (cluster, durationMs) => transactionsPerSecond(cluster, callers, durationMs),
      runOnLocal: (localSqlite, durationMs) => localSqlite.writesPerSecond(durationMs),
    }),
  ),
  ...[1, 64].map(
    (callers): Workload => ({
      what: `transactions, ${callers} at a follower`,
      runOnCluster: (cluster, durationMs) => cluster.writeAtFollower(0, callers, durationMs),
      runOnLocal: (localSqlite, durationMs) => localSqlite.writesPerSecond(durationMs),
    }),
  ),
  {
    what: 'transactions, 64 over 3 members',
    async runOnCluster(cluster, durationMs) {
      const atFollowers = [0, 1].map((index) => cluster.writeAtFollower(index, 21, durationMs));
      const rates = await Promise.all([transactionsPerSecond(cluster, 22, durationMs), ...atFollowers]);
      return rates.reduce((sum, rate) => sum + rate);
    },
    runOnLocal: (localSqlite, durationMs) => localSqlite.writesPerSecond(durationMs),
  },
  {
    what: 'random keys, 64 in flight',
    runOnCluster: (cluster, durationMs) =>
      transactionsPerSecond(
        { ...cluster, leader: { ...cluster.leader, write: requireSqliteOperations(cluster).writeRandom } },
        64,
        durationMs,
      ),
    runOnLocal: (localSqlite, durationMs) => localSqlite.randomWritesPerSecond(durationMs),
  },
  ...[false, true].map(
    (local): Workload => ({
      what: local ? 'local reads' : 'linearizable reads, 64 in flight',
      runOnCluster: (cluster, durationMs) =>
        readsPerSecond(requireSqliteOperations(cluster).reader, local ? { local } : {}, durationMs),
      runOnLocal: (localSqlite, durationMs) => localSqlite.readsPerSecond(durationMs),
    }),
  ),
];

/** The baseline is unreplicated SQLite or, if `--against` names another checkout, that checkout's replicated SQLite. */
export async function benchSqlite(
  progress: (line: string) => void,
  quick: boolean,
  { against }: BenchOptions,
): Promise<SqliteReport> {
  const [rounds, sliceMs] = quick ? [3, 500] : [9, 1_000];
  const localSqlite = new LocalSqlite();
  const clusters = [await startEmbeddedCluster('sqlite')];
  const samples = WORKLOADS.map((workload) => ({ ...workload, rates: [] as number[], ratios: [] as number[] }));
  try {
    if (against !== null) clusters.push(await startEmbeddedCluster('sqlite', against));
    const [ownCluster, baselineCluster] = clusters as [EmbeddedCluster, EmbeddedCluster?];
    for (const cluster of clusters) await measureSlice(cluster, 64, 3 * sliceMs);
    for (let round = 1; round <= rounds; round++) {
      progress(`measuring round ${round}`);
      for (const { runOnCluster, runOnLocal, rates, ratios } of samples) {
        const rate = await runOnCluster(ownCluster, sliceMs);
        rates.push(rate);
        ratios.push(
          rate /
            (baselineCluster === undefined
              ? runOnLocal(localSqlite, sliceMs)
              : await runOnCluster(baselineCluster, sliceMs)),
        );
      }
    }
  } finally {
    for (const cluster of clusters) await cluster.stop();
    localSqlite.close();
  }
  const rows = samples.map(({ what, rates, ratios }) => ({
    what,
    perSecond: median(rates),
    timesPlain: median(ratios),
  }));
  const { memoryFileSystem, load } = describeMachine();
  return { other: against === null ? '`node:sqlite` alone' : 'the other checkout', rows, memoryFileSystem, load };
}

const READ_QUERY = 'select value from bench where id = ?';

function readsPerSecond(
  db: Pick<ReplicatedSqlite, 'read'>,
  readOptions: { local?: boolean },
  durationMs: number,
): Promise<number> {
  return callsPerSecond(
    (count) => db.read((sql) => sql.prepare(READ_QUERY).get(count % 10_000), readOptions),
    64,
    durationMs,
  );
}

/** The baseline: unreplicated `node:sqlite`, which syncs each transaction. */
class LocalSqlite {
  readonly #directory = temporaryDirectory();
  readonly #database = new DatabaseSync(join(this.#directory, 'plain.sqlite'));

  constructor() {
    this.#database.exec('pragma journal_mode = wal; pragma synchronous = full');
    this.#database.exec(SCHEMA);
  }

  writesPerSecond(durationMs: number): number {
    const put = this.#database.prepare('insert or replace into bench values (?, ?)');
    return this.#measureRate(durationMs, (count) => put.run(count % 10_000, new Uint8Array(256)));
  }

  randomWritesPerSecond(durationMs: number): number {
    const insert = this.#database.prepare('insert into scattered values (?, random(), ?)');
    return this.#measureRate(durationMs, () => insert.run(randomUUID(), new Uint8Array(256)));
  }

  readsPerSecond(durationMs: number): number {
    const select = this.#database.prepare(READ_QUERY);
    return this.#measureRate(durationMs, (count) => select.get(count % 10_000));
  }

  #measureRate(durationMs: number, work: (count: number) => void): number {
    const startMs = performance.now();
    let count = 0;
    for (; performance.now() < startMs + durationMs; count++) work(count);
    return (count * 1_000) / (performance.now() - startMs);
  }

  close(): void {
    this.#database.close();
  }
}

export function formatSqliteTable({ other, rows, load }: SqliteReport): string {
  const lines = rows.map(({ what, perSecond, timesPlain }) => [what, formatInteger(perSecond), timesPlain.toFixed(2)]);
  const table = markdownTable(['', 'per second', `ratio to ${other}`], lines);
  return `${table}\n\nFinal load average: ${load.toFixed(1)}`;
}
