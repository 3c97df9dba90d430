import { generalRegisters } from '@polder/core/protocols/internal';
import { registers } from '@polder/core/simulation';
import { expect, test } from 'vitest';
import { createTestRun } from '../../test/engine/session.ts';
import { parseAddress } from '../run/address.ts';
import type { AnyScenario } from './engine.ts';
import { createGenericEngine } from './generic-engine.ts';
import { prepareRun } from './prepare-run.ts';

test('without generated faults, the registers get only the user’s faults, and their clients work', async () => {
  const { run, settle } = createTestRun();
  const { plan, atUs } = parseAddress(
    '#cluster?registers=5&seed=14&do=3262:stop1~3262:cut1-2.2-1.1-3.3-1.1-4.4-1.5-2.2-5.5-3.3-5.5-4.4-5&at=310000',
  );
  run.open(plan, atUs, '');
  await settle();
  expect(run.recording?.faults.map(({ fault }) => fault.type)).toEqual(['crash', 'partition']);
  expect(run.scene.value?.members[0]?.up).toBe(false);
  expect(run.scene.value?.cuts).toHaveLength(12);
  expect(run.recording?.history.findLast(({ type }) => type === 'ok')?.time).toBeGreaterThan(200_000);
});

test('so does a user’s scenario, even if it has its own cluster size and edition', async () => {
  const { name, spec } = generalRegisters();
  const scenario = { name, spec: { ...spec, options: { ...spec.options, replicas: registers(3), edition: 7 } } };
  const engine = createGenericEngine(scenario as unknown as AnyScenario);
  const setup = { protocol: 'own', members: 5, seed: 14, faultSource: 'none' } as const;
  const run = (await prepareRun(setup, engine, () => null)).createRun();
  run.inject({ type: 'crash', member: 1, power: false });
  while (run.simulation.nowUs < 500_000 && run.step());
  expect(run.violation).toBeNull();
  expect(run.faultTimes).toHaveLength(1);
  expect(run.clients?.history.length).toBeGreaterThan(0);
});
