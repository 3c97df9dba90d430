import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { check, directWorkload, type RunReport, scenario, seconds, type Trace } from '@polder/core/simulation';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { program } from '../node/program.ts';
import { record, shrink } from './run.ts';

const TOGGLE_SERVER_SOURCE = `
  import { createServer } from 'node:http';
  import { setTimeout as sleep } from 'node:timers/promises';
  let flag = false;
  const connected = sleep(3);
  createServer(async (_, response) => {
    await connected;
    const before = flag;
    await sleep(1);
    flag = !before;
    await sleep(1);
    response.end(String(!before));
  }).listen(80);`;

/**
 * This check ignores operations with unknown outcomes. After a client timeout, the check can therefore fail even if the
 * service behaved correctly.
 */
const alternationCheck = check('Toggles alternate', (history) => {
  const trueMinusFalse = history
    .filter(({ type }) => type === 'ok')
    .reduce((sum, { value }) => sum + (value ? 1 : -1), 0);
  return {
    result: trueMinusFalse === 0 || trueMinusFalse === 1 ? 'valid' : 'invalid',
    sentence: 'the responses do not alternate',
  };
});

test('shrinking does not turn completed operations into timeouts', async () => {
  const file = join(temporaryDirectory(), 'toggle.mjs');
  await writeFile(file, TOGGLE_SERVER_SOURCE);
  const replicas = await program(file, {
    members: 1,
    operation: async (_, { fetch }) => (await (await fetch('http://localhost/')).json()) as boolean,
  });
  const toggleScenario = scenario({ replicas, faultPhaseUs: seconds(0.15) })
    .workload(directWorkload('toggles', 'none', () => ({ f: 'toggle', key: '', value: null })))
    .check(alternationCheck);
  const reports: RunReport[] = [];
  for (let seed = 1; seed <= 12; seed++) reports.push(await record(toggleScenario, seed));
  const races = reports.filter(({ violation, operations }) => violation !== null && operations.info === 0);
  expect(races.length).toBeGreaterThan(2);
  for (const { seed, trace } of races) {
    const { report } = await shrink(toggleScenario, trace as Trace, { maxRuns: 100 });
    expect(report.operations.info, `seed ${seed}`).toBe(0);
  }
});
