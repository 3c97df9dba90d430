import { run } from '@polder/testing';
import { expect, it } from 'vitest';
import printService from './print-service.scenario.ts';

it('redlock 5.0.0-beta.2 counts the TTL from the first attempt, so a new lock may already have expired', async () => {
  // Reported as https://github.com/mike-marcacci/node-redlock/issues/296.
  const { violations } = await run(printService, { seeds: 1 });
  expect(violations).toMatchObject([
    { rule: 'Undisturbed', sentence: 'interrupted: Cannot extend an already-expired lock.' },
  ]);
});
