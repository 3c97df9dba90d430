import { expect, test, vi } from 'vitest';
import { SYSTEM_CLOCK } from '../base/clock.ts';
import { runCloseSteps } from './close-steps.ts';

test('a failed step does not keep later ones from running, and its error is thrown', async () => {
  const steps = ['first', 'second'].map((name) => vi.fn(() => Promise.reject(new Error(name))));
  await expect(runCloseSteps(SYSTEM_CLOCK, steps, false)).rejects.toThrow('first');
  expect(steps[1]).toHaveBeenCalledOnce();
});
