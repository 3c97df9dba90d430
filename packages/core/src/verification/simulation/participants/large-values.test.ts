import { expect, it } from 'vitest';
import { RecorderWorld } from '../../../../test/verification/simulation/participants/recorder.ts';

const MS = 1_000;
const LARGE_VALUE = 'ä'.repeat(2_000_000);

it('several large values are stored and sent without truncation', () => {
  const world = new RecorderWorld(2);
  world.simulation.run(10 * MS);
  for (let i = 0; i < 5; i++) world.sendOperation(1, 'store', [`v${i}`, LARGE_VALUE + i]);
  world.sendOperation(1, 'tell', LARGE_VALUE);
  world.simulation.run(20 * MS);
  expect(world.callbackLog(2)).toEqual([`heard 1: "${LARGE_VALUE}"`]);
  world.simulation.crash(1);
  world.simulation.restart(1);
  world.simulation.run(20 * MS);
  const recoveredValues = world.state(1).recoveredValues ?? {};
  expect(Object.entries(recoveredValues).every(([name, value]) => value === LARGE_VALUE + name.slice(1))).toBe(true);
  expect(Object.keys(recoveredValues)).toHaveLength(5);
});
