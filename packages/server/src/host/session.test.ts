import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { collectGarbage } from '@polder/test-support/garbage';
import { expect, it } from 'vitest';
import { SessionSequencer } from './session.ts';

it('a long session keeps no results in memory', async () => {
  const sequencer = new SessionSequencer({ id: 'session', settled: 0 }, true);
  const results: WeakRef<object>[] = [];
  for (let i = 0; i < 10; i++)
    results.push(new WeakRef(await sequencer.run({ checksum: i, attempt: async () => ({ i }) })));
  await yieldToEventLoop();
  collectGarbage();
  // The last result may still be referenced.
  expect(results.slice(0, -1).filter((result) => result.deref() !== undefined)).toEqual([]);
});
