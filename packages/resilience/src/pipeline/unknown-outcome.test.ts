import { expect, test } from 'vitest';
import { hedge, retry } from '../index.ts';
import { VirtualPlatform } from '../testing/index.ts';

const unknown = Object.assign(new Error('It may have happened.'), { code: 'Timeout', outcome: 'unknown' });
const refused = Object.assign(new Error('It had no effect.'), { code: 'NoLeader', outcome: 'notApplied' });

test.each(['retry', 'hedge'])('%s does not report that nothing happened if one attempt may have', async (name) => {
  const clock = new VirtualPlatform();
  const options = { idempotent: true, budget: null, runtime: clock.runtime } as const;
  const policy = name === 'retry' ? retry(options) : hedge({ ...options, after: 10 });
  let attempts = 0;
  const outcome = policy.tryRun(async () => {
    if (++attempts > 1) throw refused;
    await new Promise<void>((resolve) => clock.schedule(100, resolve));
    throw unknown;
  });
  await clock.advance('1m');
  expect(attempts).toBeGreaterThan(1);
  expect(await outcome).toEqual({ ok: false, error: unknown });
});
