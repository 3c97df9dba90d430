import { formatStory, narrateRun, record, run, shrink, type Trace } from '@polder/testing';
import { expect, it } from 'vitest';
import buggyScenario, { createPaymentsScenario } from './payments.scenario.ts';

it('finds the duplicate payment after a lost COMMIT response, and reports the source line', async () => {
  const [firstViolation] = (await run(buggyScenario, { seeds: 30, onSeed: ({ violation }) => violation === null }))
    .violations;
  expect(firstViolation).toMatchObject({ rule: 'Paid once', sentence: expect.stringMatching(/was paid \d times/) });
  const { trace } = await shrink(
    buggyScenario,
    (await record(buggyScenario, firstViolation?.seed ?? 0)).trace as Trace,
  );
  const { story: reportSteps } = await narrateRun(buggyScenario, trace.seed, trace);
  const text = formatStory(reportSteps, { members: trace.members, widthColumns: 2_000 });
  expect(text).toMatch(
    /runs `COMMIT` on PostgreSQL connection \d+ \(\S*payments\.mjs:15,.*lost after its commit takes effect/,
  );
  expect(text).toMatch(/payments\.mjs:15 +await client\.query\('COMMIT'\)/);
  expect(text.match(/runs `INSERT INTO payments.*returns `INSERT 0 1` \(\S*payments\.mjs:28,/g)).toHaveLength(2);
});

it('finds no violation in the fixed service, even when connections drop during COMMIT', async () => {
  const { violations, counts } = await run(await createPaymentsScenario(true), { seeds: 30 });
  expect(violations).toEqual([]);
  expect(counts['a connection that is lost before its commit takes effect']).toBeGreaterThan(0);
  expect(counts['a connection that is lost after its commit takes effect']).toBeGreaterThan(0);
});
