/**
 * Measures operations whose cost may grow with the number of keys or watches. Also measures the latency of small puts
 * that run during each operation. Polder and etcd each run as a single member, and are measured alternately.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type ComparedStore, installedStores } from '../kv/cluster.ts';
import { describeMachine, type KvReport, median } from '../kv/kv.ts';
import { type BenchOptions, selectNames } from '../options.ts';
import { type Cost, formatKey, StoreUnderTest } from './subject.ts';

const SIZES = { keys: [10_000, 100_000, 1_000_000], watches: [100, 1_000, 10_000] } as const;
const QUICK_SIZES = { keys: [10_000], watches: [100] } as const;
const ROUNDS = 3;
/** Short operations are repeated for at least this long, because the kernel accounts CPU time in 10 ms steps. */
const ROUND_MS = 200;
/** An operation times out after this long, and the store under test is then restarted. */
const OPERATION_TIMEOUT_MS = 40_000;
/** Timeout for filling one store. On an idle machine, a million keys take a fraction of this time. */
const FILL_TIMEOUT_MS = 60_000;
/** Time budget of one result row (one operation at one size). Once it is spent, no further round starts. */
const ROW_BUDGET_MS = 5_000;
/**
 * Time budget of the whole run. No round starts after it is spent, which keeps a run under 3 minutes on an idle
 * machine.
 */
const BUDGET_MS = 150_000;
const PAGE_KEYS = 1_000;
const RESUME_PLAN = { watches: 100, changes: 1_000 } as const;
/** The first `warmUp` puts are not measured. They let V8 optimize the put path. */
const PUTS_PLAN = { warmUp: 100_000, puts: 2_000, callers: 16, keys: 10_000 } as const;

/** Revisions of a filled store. */
interface Revisions {
  /** The revision after each key was written once. */
  readonly afterFill: number;
  /**
   * The revision before the last batch of writes. The `resume` row starts its watches here, so they replay that batch.
   */
  readonly beforeReplay: number;
}

/** A benchmarked operation, shown as a row of the result table. */
interface Row {
  readonly name: string;
  readonly title: string;
  /** Whether the operation can be repeated immediately, with the same cost. */
  readonly isRepeatable: boolean;
  readonly run: (subject: StoreUnderTest, keys: number, revisions: Revisions, round: number) => Promise<void>;
}

/** Each page starts at another key, so that Polder cannot reuse the count of an earlier one. */
let pagesRead = 0;

/** The order matters, because the later rows modify the data. */
const ROWS: readonly Row[] = [
  {
    name: 'read',
    title: 'read all keys',
    isRepeatable: true,
    run: (subject, keys) => subject.range(0, keys),
  },
  {
    name: 'page',
    title: `read ${PAGE_KEYS.toLocaleString('en')} keys at an old revision`,
    isRepeatable: true,
    run: (subject, keys, { afterFill: revision }) =>
      subject.range(keys / 10 + (pagesRead++ % (keys / 2)), PAGE_KEYS / 2, { limit: PAGE_KEYS, revision }),
  },
  {
    name: 'count',
    title: 'count all keys',
    isRepeatable: true,
    run: (subject) => subject.range(0, 0, { countOnly: true }),
  },
  {
    name: 'resume',
    title: `resume ${RESUME_PLAN.watches} watches, ${RESUME_PLAN.changes.toLocaleString('en')} changes behind`,
    isRepeatable: false,
    run: (subject, _, { beforeReplay }) =>
      subject.resumeWatches(RESUME_PLAN.watches, beforeReplay + 1, RESUME_PLAN.changes),
  },
  { name: 'backup', title: 'backup', isRepeatable: true, run: (subject, keys) => subject.backup(keys) },
  {
    name: 'delete',
    title: 'delete a tenth of the keys',
    isRepeatable: false,
    run: (subject, keys, _, round) => subject.delete((round * keys) / 10, ((round + 1) * keys) / 10),
  },
  {
    name: 'compact',
    title: 'compact a third of the history',
    isRepeatable: false,
    run: async (subject, _, { afterFill, beforeReplay }, round) =>
      subject.compact(Math.floor(afterFill + ((beforeReplay - afterFill) * (round + 1)) / ROUNDS)),
  },
  { name: 'restart', title: 'restart', isRepeatable: false, run: async () => undefined },
];
const PUTS_ROW = 'puts';
const OUT_OF_TIME = 'no time was left';

export interface RowResult {
  readonly row: string;
  readonly title: string;
  /** Number of keys, or of watches for the row `puts`. */
  readonly size: number;
  /** The measured cost, a string that explains why there is none, or null if the store is not installed. */
  readonly polder: Cost | string | null;
  readonly etcd: Cost | string | null;
}

export interface SizeReport extends Pick<KvReport, 'load' | 'memoryFileSystem' | 'etcdVersion'> {
  readonly seconds: number;
  readonly rows: readonly RowResult[];
}

type Progress = (line: string) => void;

export async function benchSize(progress: Progress, { quick, rows, sizes }: BenchOptions): Promise<SizeReport> {
  const run = new SizeRun(progress, selectNames([...ROWS.map(({ name }) => name), PUTS_ROW], rows, '--row'));
  const plan = quick ? QUICK_SIZES : SIZES;
  const invalidSize = sizes.find((size) => ![...plan.keys, ...plan.watches].includes(size as never));
  if (invalidSize !== undefined)
    throw new Error(`--size must be one of ${[...plan.watches, ...plan.keys].join(', ')}, not ${invalidSize}`);
  const isSelected = (size: number): boolean => sizes.length === 0 || sizes.includes(size);
  // The watch benchmarks and the largest stores run first, in case the time budget runs out.
  for (const watches of plan.watches.filter(isSelected)) await run.measureWithWatches(watches);
  for (const keys of plan.keys.filter(isSelected).toReversed()) await run.measureWithKeys(keys);
  const sortKey = ({ row, size }: RowResult): number => (row === PUTS_ROW ? 0 : size);
  const sortedRows = run.results.toSorted((a, b) => sortKey(a) - sortKey(b));
  return { ...describeMachine(), seconds: run.elapsedMs / 1_000, rows: sortedRows };
}

class SizeRun {
  readonly results: RowResult[] = [];
  readonly #progress: Progress;
  readonly #selectedRows: readonly string[];
  readonly #stores = installedStores();
  readonly #startMs = performance.now();
  /** Why a store could not be filled to the current size. */
  #fillErrors: Partial<Record<ComparedStore, string>> = {};

  constructor(progress: Progress, rows: readonly string[]) {
    this.#progress = progress;
    this.#selectedRows = rows;
  }

  get elapsedMs(): number {
    return performance.now() - this.#startMs;
  }

  async measureWithKeys(keys: number): Promise<void> {
    const rows = ROWS.filter(({ name }) => this.#selectedRows.includes(name));
    if (rows.length === 0) return;
    await this.#withSubjects(
      `${keys.toLocaleString('en')} keys`,
      (subject) => fill(subject, keys),
      async (subjects) => {
        for (const row of rows) {
          const run = (subject: StoreUnderTest, revisions: Revisions, round: number): Promise<Cost> =>
            row.name === 'restart'
              ? subject.restart()
              : measureRepeatedly(subject, row, () => row.run(subject, keys, revisions, round));
          await this.#measure({ row: row.name, title: row.title, size: keys }, subjects, run);
        }
      },
    );
  }

  /** Measures puts while the given number of watches is open on unrelated prefixes. */
  async measureWithWatches(watches: number): Promise<void> {
    if (!this.#selectedRows.includes(PUTS_ROW)) return;
    const prepare = (subject: StoreUnderTest): Promise<void> => preparePutsWithWatches(subject, watches);
    const title = `${PUTS_PLAN.puts.toLocaleString('en')} puts, watches of other prefixes`;
    await this.#withSubjects(`${watches.toLocaleString('en')} watches`, prepare, (subjects) =>
      this.#measure({ row: PUTS_ROW, title, size: watches }, subjects, measurePutsWithWatches),
    );
  }

  /** Starts and fills the subjects (the stores under test), calls `measure`, and then stops them. */
  async #withSubjects<State>(
    description: string,
    prepare: (subject: StoreUnderTest) => Promise<State>,
    measure: (subjects: ReadonlyMap<StoreUnderTest, State>) => Promise<void>,
  ): Promise<void> {
    this.#log(`preparing ${description}`);
    this.#fillErrors = {};
    const subjects = new Map<StoreUnderTest, State>();
    const startedSubjects: StoreUnderTest[] = [];
    try {
      for (const name of this.#stores) {
        const subject = await StoreUnderTest.start(name);
        startedSubjects.push(subject);
        try {
          const remainingMs = BUDGET_MS - this.elapsedMs;
          if (remainingMs <= 0) throw new Error(OUT_OF_TIME);
          subjects.set(subject, await withTimeout(Math.min(remainingMs, FILL_TIMEOUT_MS), prepare(subject)));
        } catch (error) {
          this.#fillErrors[name] = `fill failed: ${errorMessage(error)}`;
        }
      }
      await measure(subjects);
    } finally {
      for (const subject of startedSubjects) await subject.stop();
    }
  }

  async #measure<State>(
    row: Pick<RowResult, 'row' | 'title' | 'size'>,
    subjects: ReadonlyMap<StoreUnderTest, State>,
    run: (subject: StoreUnderTest, state: State, round: number) => Promise<Cost>,
  ): Promise<void> {
    this.#log(`measuring ${row.title}, ${row.size.toLocaleString('en')}`);
    const costs = { polder: [] as Cost[], etcd: [] as Cost[] };
    const failures = { ...this.#fillErrors };
    const endMs = Math.min(this.elapsedMs + ROW_BUDGET_MS, BUDGET_MS);
    for (let round = 0; round < ROUNDS && this.elapsedMs < endMs; round++) {
      for (const [subject, state] of subjects) {
        const { name } = subject;
        if (failures[name] !== undefined) continue;
        try {
          costs[name].push(await withTimeout(OPERATION_TIMEOUT_MS, run(subject, state, round)));
        } catch (error) {
          failures[name] = `${row.title}: ${errorMessage(error)}`;
          this.#progress(`${name}: ${failures[name]}`);
          // The store may still be busy with the failed operation.
          await subject.recover().catch((cause) => this.#progress(`${name}: ${errorMessage(cause)}`));
        }
      }
    }
    const summarizeCost = (name: ComparedStore): Cost | string | null => {
      if (!this.#stores.includes(name)) return null;
      return failures[name] ?? aggregateCosts(costs[name]) ?? OUT_OF_TIME;
    };
    this.results.push({ ...row, polder: summarizeCost('polder'), etcd: summarizeCost('etcd') });
  }

  #log(description: string): void {
    this.#progress(`after ${(this.elapsedMs / 1_000).toFixed(0)} s: ${description}`);
  }
}

/**
 * Writes all keys and overwrites every tenth key. Then writes a last batch for the watches of the `resume` row to
 * replay.
 */
async function fill(subject: StoreUnderTest, keys: number): Promise<Revisions> {
  await subject.fill(keys);
  const afterFill = await subject.fetchRevision();
  await subject.fill(keys, 10);
  const beforeReplay = await subject.fetchRevision();
  await subject.fill(RESUME_PLAN.changes);
  // Wait for both stores to flush to disk, which they do at least once a second.
  await sleep(2_000);
  return { afterFill, beforeReplay };
}

async function preparePutsWithWatches(subject: StoreUnderTest, watches: number): Promise<void> {
  await subject.fill(PUTS_PLAN.keys);
  await watchUnrelatedPrefixes(subject, watches);
  await subject.putUnwatchedKeys(PUTS_PLAN.warmUp, PUTS_PLAN.callers);
}

function measurePutsWithWatches(subject: StoreUnderTest): Promise<Cost> {
  return subject.measure(() => subject.putUnwatchedKeys(PUTS_PLAN.puts, PUTS_PLAN.callers));
}

async function watchUnrelatedPrefixes(subject: StoreUnderTest, count: number): Promise<void> {
  const watches = subject.openWatchStream();
  for (let i = 0; i < count; i++) watches.create({ key: `${formatKey(i)}/`, rangeEnd: `${formatKey(i)}0` });
  await withTimeout(
    OPERATION_TIMEOUT_MS,
    watches.waitUntil(() => watches.createdCount === count),
  );
}

async function measureRepeatedly(
  subject: StoreUnderTest,
  { isRepeatable }: Row,
  run: () => Promise<void>,
): Promise<Cost> {
  let count = 0;
  const cost = await subject.measure(async () => {
    const startMs = performance.now();
    do {
      await run();
      count++;
    } while (isRepeatable && performance.now() - startMs < ROUND_MS);
  });
  return { ...cost, ms: cost.ms / count, cpuMs: cost.cpuMs / count };
}

async function withTimeout<Value>(ms: number, operation: Promise<Value>): Promise<Value> {
  const timeout = new AbortController();
  const timedOut = sleep(ms, undefined, { signal: timeout.signal }).then(() => {
    throw new Error(`timed out after ${(ms / 1_000).toFixed(0)} s`);
  });
  try {
    return await Promise.race([operation, timedOut]);
  } finally {
    // Avoid an unhandled rejection from the promise that lost the race.
    operation.catch(() => undefined);
    timedOut.catch(() => undefined);
    timeout.abort();
  }
}

function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

function aggregateCosts(costs: readonly Cost[]): Cost | null {
  if (costs.length === 0) return null;
  const computeMedian = (metric: keyof Cost): number => median(costs.map((cost) => cost[metric]));
  const putMs = Math.max(...costs.map((cost) => cost.putMs));
  return {
    ms: computeMedian('ms'),
    cpuMs: computeMedian('cpuMs'),
    residentBytes: computeMedian('residentBytes'),
    putMs,
  };
}
