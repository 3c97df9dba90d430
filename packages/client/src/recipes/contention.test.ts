import { isTargetFailure } from '@polder/resilience';
import { expect, test } from 'vitest';
import { VirtualClock } from '../../test/virtual-clock.ts';
import { VirtualServer } from '../../test/virtual-server.ts';
import { withRecipes } from '../connect/with-recipes.ts';
import { embeddedStore } from '../transport/in-process/in-process.ts';

test('a timeout while waiting for a lock or a permit does not count as a failure of the store', async ({
  onTestFinished,
}) => {
  const clock = new VirtualClock();
  onTestFinished(() => clock.stop());
  const store = withRecipes(embeddedStore(new VirtualServer(clock).connect(), { clock }), clock);
  const rateLimiter = store.rateLimit('api', { limit: 1, per: '1h' });
  await store.lock('a');
  await rateLimiter.take();
  for (const wait of [() => store.lock('a', { timeout: '1s' }), () => rateLimiter.take({ timeout: '1s' })]) {
    const error = await wait().catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ code: 'Timeout', isContended: true });
    expect(isTargetFailure({ ok: false, error })).toBe(false);
  }
});
