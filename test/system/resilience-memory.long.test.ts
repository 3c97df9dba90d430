import { getEventListeners } from 'node:events';
import { type AnyPolicy, coalesce, hedge, service, staleCache } from '@polder/resilience';
import { collectGarbage } from '@polder/test-support/garbage';
import { expect, test } from 'vitest';

test.each<[string, AnyPolicy]>([
  ['coalesce', coalesce()],
  ['hedge', hedge({ after: '1m', idempotent: true })],
  ['staleCache', staleCache()],
])('calls through %s leave no listener on a signal that never aborts', async (_, policy) => {
  const { signal } = new AbortController();
  const users = service('users', {
    timeout: '1h',
    fetch: async () => new Response('ann'),
    fetchAddsUser: false,
    perCall: [policy],
  });
  const call = async (key: string) =>
    ((await users.fetch('http://users/', { signal, key } as never)) as Response).text();
  for (const key of ['a', 'b', 'c']) await call(key);
  const countListeners = () => (collectGarbage(), getEventListeners(signal, 'abort').length);
  await expect.poll(countListeners, { timeout: 10_000 }).toBe(0);
});
