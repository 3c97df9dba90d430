/**
 * A replicated SQLite beside one that only this process uses. Callers and leader are one process, and two followers have
 * processes of their own. Every answer comes after the data are on disk, at a majority or at the only place.
 */

import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import type { ReplicatedSqlite } from '@polder/server/sqlite';
import { temporaryDirectory } from '@polder/test-support/directories';
import { slice } from './embedded.ts';
import { startTrio } from './embedded-trio.ts';
import { median, surroundings } from './kv/kv.ts';
import { markdownTable, short, whole } from './markdown.ts';

const CALLERS = [1, 16, 64] as const;

export interface SqliteReport {
  readonly rows: readonly { readonly what: string; readonly perSecond: number; readonly timesPlain: number }[];
  readonly memoryFileSystem: boolean;
  readonly load: number;
}

export async function benchSqlite(progress: (line: string) => void, quick: boolean): Promise<SqliteReport> {
  const [rounds, sliceMs] = quick ? [1, 1_000] : [5, 2_000];
  const plain = new Plain();
  const trio = await startTrio('sqlite');
  const rates = new Map<string, { readonly own: number[]; readonly plain: number[] }>();
  const measure = async (what: string, perSecond: () => Promise<number>, besides: () => number): Promise<void> => {
    progress(`measuring ${what}`);
    const { own, plain: others } = rates.get(what) ?? { own: [], plain: [] };
    own.push(await perSecond());
    others.push(besides());
    rates.set(what, { own, plain: others });
  };
  try {
    await slice(trio, 64, sliceMs);
    for (let round = 0; round < rounds; round++) {
      for (const callers of CALLERS) {
        const transactions = async (): Promise<number> => {
          const { latenciesMs, seconds } = await slice(trio, callers, sliceMs);
          return latenciesMs.length / seconds;
        };
        await measure(`transactions, ${callers} at once`, transactions, () => plain.writesPerSecond(sliceMs));
      }
      const { reads } = trio.leader;
      if (reads === undefined) throw new Error('this member has reads');
      await measure(
        'linearizable reads, 64 at once',
        () => readsPerSecond(reads, {}, sliceMs),
        () => plain.readsPerSecond(sliceMs),
      );
      await measure(
        'local reads',
        () => readsPerSecond(reads, { local: true }, sliceMs),
        () => plain.readsPerSecond(sliceMs),
      );
    }
  } finally {
    await trio.stop();
    plain.close();
  }
  const rows = [...rates].map(([what, { own, plain: others }]) => ({
    what,
    perSecond: median(own),
    timesPlain: median(own.map((rate, round) => rate / (others[round] ?? 1))),
  }));
  const { memoryFileSystem, load } = surroundings();
  return { rows, memoryFileSystem, load };
}

const READ = 'select value from bench where id = ?';

async function readsPerSecond(
  db: Pick<ReplicatedSqlite, 'read'>,
  how: { local?: boolean },
  forMs: number,
): Promise<number> {
  const endMs = performance.now() + forMs;
  let count = 0;
  const read = async (): Promise<void> => {
    for (; performance.now() < endMs; count++) await db.read((sql) => sql.prepare(READ).get(count % 10_000), how);
  };
  await Promise.all(Array.from({ length: 64 }, read));
  return (count * 1_000) / forMs;
}

/** `node:sqlite` alone, which syncs each transaction. */
class Plain {
  readonly #directory = temporaryDirectory();
  readonly #database = new DatabaseSync(join(this.#directory, 'plain.sqlite'));

  constructor() {
    this.#database.exec('pragma journal_mode = wal; pragma synchronous = full');
    this.#database.exec('create table bench (id integer primary key, value blob)');
  }

  writesPerSecond(forMs: number): number {
    const put = this.#database.prepare('insert or replace into bench values (?, ?)');
    return this.#perSecond(forMs, (count) => put.run(count % 10_000, new Uint8Array(256)));
  }

  readsPerSecond(forMs: number): number {
    const get = this.#database.prepare(READ);
    return this.#perSecond(forMs, (count) => get.get(count % 10_000));
  }

  #perSecond(forMs: number, work: (count: number) => void): number {
    const startMs = performance.now();
    let count = 0;
    for (; performance.now() < startMs + forMs; count++) work(count);
    return (count * 1_000) / (performance.now() - startMs);
  }

  close(): void {
    this.#database.close();
  }
}

export function tableOfSqlite({ rows, load }: SqliteReport): string {
  const lines = rows.map(({ what, perSecond, timesPlain }) => [what, whole(perSecond), short(timesPlain)]);
  const table = markdownTable(['', 'per second', 'times `node:sqlite` alone'], lines);
  return `${table}\n\nLoad of the machine at the end: ${load.toFixed(1)}`;
}

export function formatSqlite(report: SqliteReport): string {
  const lines = report.rows.map(({ what, perSecond, timesPlain }) =>
    [what.padEnd(32), perSecond.toFixed(0).padStart(10), `x${timesPlain.toFixed(2)}`.padStart(8)].join(''),
  );
  if (report.memoryFileSystem)
    lines.push('The data lay in memory: fsync was free. Set TMPDIR to a directory on a disk.');
  return ['3 members; beside it node:sqlite in one process'.padEnd(42), ...lines].join('\n');
}
