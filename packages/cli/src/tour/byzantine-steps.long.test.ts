/** Runs the Byzantine steps without the rest of the tour. */
import { expect, onTestFinished, test } from 'vitest';
import { runScript } from '../chaos/script.ts';
import { ByzantineSteps } from './byzantine-steps.ts';

test('four members survive a Byzantine primary, and the checker catches two Byzantine members', async () => {
  const byzantineSteps = new ByzantineSteps();
  onTestFinished(() => byzantineSteps.close());
  const messages: string[] = [];
  await runScript(byzantineSteps.steps, {
    apply: (fault) => byzantineSteps.cluster.apply(fault),
    onStep: (_, { text }) => messages.push(text),
  });
  expect(messages).toEqual([
    expect.stringMatching(/sends conflicting messages; then m\d leads.*which are linearizable$/),
    expect.stringMatching(/^m\d and m\d equivocate.* read no value at key .* acknowledged at event/),
  ]);
});
