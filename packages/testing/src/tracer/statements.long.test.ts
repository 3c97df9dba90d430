/** Tests how a service's SQL statements appear in the failure report of a run. */
import { writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { type CheckResult, check, directWorkload, type StoryStep, scenario, seconds } from '@polder/core/simulation';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeAll, expect, it } from 'vitest';
import { postgres } from '../databases/postgres/postgres.ts';
import { program } from '../node/program.ts';
import { narrateRun } from '../runner/story.ts';

const { resolve } = createRequire(import.meta.url);
const [drizzle, pgCore] = ['drizzle-orm/node-postgres', 'drizzle-orm/pg-core'].map((name) =>
  JSON.stringify(resolve(name)),
);
const SERVICE = `import { createServer } from 'node:http'; import { drizzle } from ${drizzle}; import { integer, pgTable } from ${pgCore};
  const db = drizzle({ connection: { host: 'db', user: 'shop', max: 1 } });
  for (const sql of ['select version()', 'begin', 'create table t (n int)', 'commit', 'insert into t values (0)']) await db.execute(sql);
  const t = pgTable('t', { n: integer() });
  createServer(async ({ url }, response) => {
    await db.insert(t).values({ n: Number(url.slice(1)) });
    await db.select({ n: t.n }).from(t).limit(Number(url.slice(1)));
    response.end();
  }).listen(80);`;

let getReportSteps: (
  selectBlamed?: (history: readonly { index: number; type: string }[]) => CheckResult['operations'],
) => Promise<readonly StoryStep[]>;

beforeAll(async () => {
  const file = join(temporaryDirectory(), 'service.mjs');
  await writeFile(file, SERVICE);
  const replicas = await program(file, {
    members: 1,
    hosts: { db: postgres() },
    operation: async ({ value }, { fetch }) => (await fetch(`http://localhost/${Number(value)}`)).status,
  });
  const busyScenario = scenario({ replicas, clients: 4, thinkUs: 2_000, faultPhaseUs: seconds(0.04) }).workload(
    directWorkload('adding', 'none', ({ fresh }) => ({ f: 'add', key: '', value: fresh() })),
  );
  getReportSteps = async (selectBlamed = () => []) => {
    const operationLimitCheck = check('Operation limit', (history) => {
      const completions = history.filter(({ type }) => type === 'ok');
      return {
        result: completions.length > 10 ? 'invalid' : 'valid',
        sentence: '',
        operations: selectBlamed(completions) ?? [],
      };
    });
    return (await narrateRun(busyScenario.check(operationLimitCheck), 1)).story;
  };
}, 120_000);

/** Returns the SQL statements in a report. A `did` event is a program's action, and `asked` is a client's request. */
function extractStatements(steps: readonly StoryStep[]) {
  return steps.flatMap(({ asked: requestStepId, event }) => {
    if (event.type !== 'did' || event.deed.type !== 'command') return [];
    const invocation = steps.find(({ id }) => id === requestStepId)?.event;
    return {
      sql: event.deed.data,
      line: event.lines[0]?.line,
      value: invocation?.type === 'asked' ? invocation.operation.value : null,
    };
  });
}

it('attributes a statement to the right request and source line, even if it waited for a connection', async () => {
  const statements = extractStatements(await getReportSteps()).slice(1);
  expect(statements.length).toBeGreaterThan(20);
  for (const { sql, ...origin } of statements) {
    expect(origin, sql).toEqual({ line: sql.startsWith('insert') ? 6 : 7, value: Number(/\d+$/.exec(sql)?.[0]) });
  }
});

it('omits schema setup and requests that failed during startup, but keeps rows written at startup', async () => {
  const steps = await getReportSteps();
  expect(extractStatements(steps).filter(({ value }) => value === null)).toMatchObject([
    { sql: 'insert into t values (0)' },
  ]);
  expect(steps.filter(({ event }) => event.type === 'answered' && event.completion === 'fail')).toEqual([]);
});

it('shows only the operations that the check lists as causes of the violation', async () => {
  const steps = await getReportSteps((completions) => completions.filter((_, i) => i === 3 || i === 7));
  expect(steps.filter(({ event }) => event.type === 'asked')).toHaveLength(2);
  expect(extractStatements(steps).filter(({ value }) => value !== null)).toHaveLength(4);
});

it('rejects a check whose `operations` are not history events', async () => {
  await expect(getReportSteps(() => [3] as never)).rejects.toThrow('`operations` as a list of history events');
});
