import { getEventListeners } from 'node:events';
import { expect, it } from 'vitest';
import { LinkedController } from './linked-controller.ts';

it('linked controllers share one listener per signal, and the last release removes it', () => {
  const { signal } = new AbortController();
  const controllers = Array.from({ length: 3 }, () => new LinkedController(signal));
  expect(getEventListeners(signal, 'abort')).toHaveLength(1);
  for (const controller of controllers) controller.release();
  expect(getEventListeners(signal, 'abort')).toEqual([]);
});

it('aborts with the reason of the first aborted signal, unless the controller was released', () => {
  const [first, second] = [new AbortController(), new AbortController()];
  const [linked, released] = [new LinkedController(first.signal, second.signal), new LinkedController(first.signal)];
  released.release();
  first.abort('first');
  second.abort('second');
  expect([linked.signal.reason, released.signal.aborted]).toEqual(['first', false]);
  expect(new LinkedController(undefined, second.signal).signal.reason).toBe('second');
});
