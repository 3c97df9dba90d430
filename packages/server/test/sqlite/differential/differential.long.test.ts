/**
 * Runs generated scenarios on a cluster and on unreplicated SQLite, and compares results, errors and contents.
 *
 * - POLDER_SEEDS=2000 sets the number of seeds.
 * - POLDER_SEED=7 sets the first seed. Without POLDER_SEEDS only that seed runs, and a failure prints all of its steps.
 * - POLDER_WITHOUT=trigger,memberStop disables features, to narrow a failure down.
 */
import { expect, it } from 'vitest';
import { FEATURES } from './choices.ts';
import { Cluster } from './cluster.ts';
import { Coverage } from './coverage.ts';
import { generateScenario } from './scenario.ts';
import { ScenarioRun } from './scenario-run.ts';

const { POLDER_SEED, POLDER_SEEDS, POLDER_WITHOUT } = process.env;
const FIRST_SEED = Number(POLDER_SEED ?? 1);
const SEED_COUNT = Number(POLDER_SEEDS ?? (POLDER_SEED === undefined ? 40 : 1));
const DISABLED_FEATURES = POLDER_WITHOUT?.split(',') ?? [];
/**
 * Seeds share a cluster, because starting a cluster takes longer than running a scenario. Each scenario first drops the
 * previous scenario's tables.
 */
const SEEDS_PER_CLUSTER = 50;
const MAX_FAILURES = 20;
/** An arbitrary range of under 200 seeds may miss a rare feature. The default 40 seeds cover every feature. */
const MUST_COVER_ALL_FEATURES =
  DISABLED_FEATURES.length === 0 && (SEED_COUNT >= 200 || (FIRST_SEED === 1 && SEED_COUNT >= 40));
/** Extended result codes, from https://www.sqlite.org/rescode.html. */
const ERRCODES = {
  error: 1,
  check: 275,
  foreignKey: 787,
  notNull: 1299,
  primaryKey: 1555,
  trigger: 1811,
  unique: 2067,
};

/** Runs seeds on one cluster until a seed fails. Returns the next seed to run, and the failure report, if any. */
async function runOnOneCluster(first: number, end: number, coverage: Coverage): Promise<[number, string[]]> {
  const cluster = new Cluster();
  try {
    await cluster.start();
    for (let seed = first; seed < end; seed++) {
      const run = new ScenarioRun(seed, cluster, coverage);
      try {
        await Promise.race([cluster.whenCrashed, run.run(generateScenario(seed, DISABLED_FEATURES))]);
      } catch (error) {
        const steps = (SEED_COUNT === 1 ? run.trace : run.trace.slice(-1)).join('\n');
        const replay = `POLDER_SEED=${seed}, or on the same cluster with POLDER_SEED=${first} POLDER_SEEDS=${seed - first + 1}`;
        return [seed + 1, [`Seed ${seed}: ${(error as Error).message}\n${steps}\nRerun it with ${replay}.`]];
      }
    }
    const files = await cluster.closeAndReadFiles();
    const areEqual = files.every((file) => files[0]?.equals(file));
    return [end, areEqual ? [] : [`The members' files differ after POLDER_SEED=${first} POLDER_SEEDS=${end - first}.`]];
  } finally {
    await cluster.close();
  }
}

it(`a cluster under faults behaves like unreplicated SQLite, in ${SEED_COUNT} generated scenarios`, {
  timeout: 240_000 + SEED_COUNT * 10_000,
}, async () => {
  expect(FEATURES, 'POLDER_WITHOUT must list known features').toEqual(expect.arrayContaining(DISABLED_FEATURES));
  const coverage = new Coverage();
  const failures: string[] = [];
  const end = FIRST_SEED + SEED_COUNT;
  for (let seed = FIRST_SEED; seed < end && failures.length < MAX_FAILURES;) {
    const [next, reports] = await runOnOneCluster(seed, Math.min(end, seed + SEEDS_PER_CLUSTER), coverage);
    for (const report of reports) console.error(report);
    failures.push(...reports.map((report) => report.split('\n')[0] ?? ''));
    seed = next;
  }
  const { statementCount, committedCount, migrations } = coverage;
  console.info(
    `${SEED_COUNT} seeds, ${committedCount} of ${statementCount} statements committed; migrations:`,
    migrations,
  );
  expect(failures).toEqual([]);
  if (!MUST_COVER_ALL_FEATURES) return;
  expect(FEATURES.filter((feature) => !coverage.features.has(feature))).toEqual([]);
  expect([...coverage.errcodes]).toEqual(expect.arrayContaining(Object.values(ERRCODES)));
  expect(Object.values(migrations)).not.toContain(0);
  expect(committedCount / statementCount).toBeGreaterThan(0.6);
});
