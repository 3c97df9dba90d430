import { describe, expect, test } from 'vitest';
import { genericError, VirtualPlatform } from '../../test/policy-support.ts';
import { breaker } from '../breaker/breaker.ts';
import { bulkhead } from '../bulkhead/bulkhead.ts';
import { registry } from './registry.ts';

describe('a registry', () => {
  test('reports the current state of each pipeline as plain data', async () => {
    const { runtime } = new VirtualPlatform();
    const pipelines = registry();
    const usersPipeline = pipelines.pipeline(
      'users',
      breaker({ consecutiveFailures: 1, runtime, jitter: 0 }),
      bulkhead({ limit: 5, runtime }),
    );
    pipelines.pipeline('orders', bulkhead({ limit: 2, runtime }));
    void usersPipeline.run(() => new Promise(() => {}));
    await usersPipeline.tryRun(() => Promise.reject(genericError()));
    const [first, second] = JSON.parse(JSON.stringify(pipelines.inspect()));
    expect(first).toMatchObject({
      name: 'users',
      isolated: false,
      inFlight: 1,
      counters: { calls: 2, failed: 1 },
      policies: [
        { kind: 'breaker', state: { state: 'open', retryAfterMs: 5_000 } },
        { kind: 'bulkhead', state: { limit: 5, running: 1, waiting: 0 } },
      ],
    });
    expect(second).toMatchObject({ name: 'orders', inFlight: 0 });
  });

  test('looks up pipelines by name, and rejects duplicate names', () => {
    const { runtime } = new VirtualPlatform();
    const pipelines = registry();
    const usersPipeline = pipelines.pipeline('users', bulkhead({ limit: 5, runtime }));
    expect(pipelines.get('users')).toBe(usersPipeline);
    expect(() => pipelines.pipeline('users', bulkhead({ limit: 5, runtime }))).toThrow(
      expect.objectContaining({ code: 'MISCONFIGURED' }),
    );
    expect(pipelines.remove('users')).toBe(true);
    expect(pipelines.get('users')).toBeUndefined();
  });
});
