import { narrateRun, narrateStory, type ProtocolTypes, run, type Scenario } from '@polder/testing';
import { expect, it } from 'vitest';
import { createOrdersScenario } from './orders.scenario.ts';

it('an order stored in two steps loses its item, and the failure report cites the source line', async () => {
  const twoStepScenario = await createOrdersScenario({});
  const [violation] = (await run(twoStepScenario, { seeds: 1 })).violations;
  if (violation === undefined) expect.unreachable('no seed finds the bug');
  const { story: reportSteps } = await narrateRun(
    twoStepScenario as unknown as Scenario<ProtocolTypes>,
    violation.seed,
  );
  const text = narrateStory(reportSteps)
    .map((entry) => entry.text)
    .join('\n');
  expect(violation.rule).toBe('Complete');
  expect(text).toMatch(
    /runs `INSERT INTO orders \(customer\) VALUES \('c\d+'\)` on shop\.db, which returns `1 change` \(\S*orders\.ts:13/,
  );
  expect(text).toMatch(
    /begins `INSERT INTO \w+ .*` on shop\.db, which is about to .*\n(?:Member 1 (?:loses power|is killed))/,
  );
});

it('an order that is stored in one transaction keeps its item', async () => {
  const { violations, faults } = await run(await createOrdersScenario({ TRANSACTION: 'yes' }), { seeds: 10 });
  expect(violations).toEqual([]);
  expect(faults['crashInCall']).toBeGreaterThan(0);
});
