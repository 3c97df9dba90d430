import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { SessionSequencer } from './session.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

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
