/** Test helpers that run the members of a replicated database in-process. */
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { waitFor } from '@polder/test-support/waiting';
import { onTestFinished } from 'vitest';
import { LocalNetwork } from '../../src/host/local-network.ts';
import type { MemberEnvironment } from '../../src/host/options.ts';
import { type ReplicatedSqlite, replicatedSqlite, type SqliteOptions } from '../../src/sqlite/index.ts';

export const NAMES = ['a', 'b', 'c'] as const;
/** Keeps the log short, so that a member needs a snapshot after even a brief outage. */
export const SHORT_LOG = { sizes: { snapshotEntries: 10, trailingEntries: 1, checkpoints: { checkpointUs: 50_000 } } };

export class SqliteCluster {
  readonly network = new LocalNetwork();
  readonly #directory: string;
  readonly #environment: MemberEnvironment;
  readonly #runningMembers: ReplicatedSqlite[] = [];

  constructor(environment: MemberEnvironment = {}, directory = temporaryDirectory()) {
    this.#environment = environment;
    this.#directory = directory;
    onTestFinished(
      async () => void (await Promise.all(this.#runningMembers.map((db) => db.close({ graceful: false })))),
    );
  }

  directoryOf(name: string): string {
    return join(this.#directory, name);
  }

  async start(name: string, overrides: Partial<SqliteOptions> = {}): Promise<ReplicatedSqlite> {
    const members = NAMES.map((each, index) => ({ name: each, id: index + 1 }));
    const options = { name, members, network: this.network, dataDirectory: this.directoryOf(name), ...overrides };
    const db = await replicatedSqlite(options as SqliteOptions, this.#environment);
    this.#runningMembers.push(db);
    return db;
  }

  /** Starts all members and returns them, leader first. */
  async startAll(): Promise<[ReplicatedSqlite, ReplicatedSqlite, ReplicatedSqlite]> {
    const members = await Promise.all(NAMES.map((name) => this.start(name)));
    await Promise.all(members.map((db) => db.read(() => null)));
    const leaderRank = (db: ReplicatedSqlite): number => Number(db.status().role === 'leader');
    await waitFor('a leader', () => members.some((db) => leaderRank(db) === 1));
    return members.toSorted((one, other) => leaderRank(other) - leaderRank(one)) as [
      ReplicatedSqlite,
      ReplicatedSqlite,
      ReplicatedSqlite,
    ];
  }
}

export async function startSingleMember(dataDirectory = temporaryDirectory()): Promise<ReplicatedSqlite> {
  const db = await replicatedSqlite({ dataDirectory });
  onTestFinished(() => db.close());
  return db;
}

/** Returns the first column of each row. */
export async function queryColumn(db: ReplicatedSqlite, sql: string): Promise<unknown[]> {
  return (await db.execute(sql)).rows.map(([value]) => value);
}

/** Returns a common table expression `n(i)` with the numbers from 1 to `count`. */
export function numbersCte(count: number | string): string {
  return `with recursive n(i) as (select 1 union all select i + 1 from n where i < ${count})`;
}
