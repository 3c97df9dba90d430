/** Runs these steps of the tour by themselves. */
import { expect, onTestFinished, test } from 'vitest';
import { runScript } from '../chaos/script.ts';
import { ByzantineSteps } from './byzantine-steps.ts';

test('four members survive a Byzantine primary, and the checker names the violation that two of them cause', async () => {
  const act = new ByzantineSteps();
  onTestFinished(() => act.close());
  const told: string[] = [];
  await runScript(act.steps, { apply: (fault) => act.cluster.apply(fault), onStep: (_, { text }) => told.push(text) });
  expect(told).toEqual([
    expect.stringMatching(/tells half of the others something else; then m\d leads.*which are linearizable$/),
    expect.stringMatching(/^m\d and m\d lie.* read no value at key .* acknowledged at event/),
  ]);
});
