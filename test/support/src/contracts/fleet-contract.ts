/** Contract tests of state that many processes share: semaphores, rate limits, schedules and circuit breakers. */

import type { LockHandle } from '@polder/client';
import { sharedBreaker } from '@polder/resilience';
import { expect } from 'vitest';
import { createTestFunction, type StartFixture } from './world.ts';

export function fleetContract(start: StartFixture): void {
  const it = createTestFunction(start);

  it('up to `holders` processes hold a lock concurrently', async (context) => {
    const stores = [await context.open(), await context.open(), await context.open(), await context.open()];
    let [active, maxActive, finishedCount] = [0, 0, 0];
    const holdLock = async (lock: LockHandle): Promise<void> => {
      maxActive = Math.max(maxActive, ++active);
      // Keep the lock until three holders have it concurrently.
      await context.waitUntil(() => maxActive === 3);
      active--;
      finishedCount++;
      await lock.release();
    };
    const holders = [...stores, ...stores].map((store) => store.lock('imports', { holders: 3 }).then(holdLock));
    await Promise.all(holders);
    expect([maxActive, finishedCount]).toEqual([3, 8]);
  });

  it('a rate limit counts the calls of all processes', async (context) => {
    const stores = [await context.open(), await context.open(), await context.open()];
    const grantTimes: number[] = [];
    const { clock } = context.world;
    const acquisitions = stores.flatMap((store) => {
      const limit = store.rateLimit('mail-api', { limit: 4, per: '1s' });
      return [1, 2, 3].map(() => limit.take().then(() => void grantTimes.push(clock.monotonicMs())));
    });
    await Promise.all(acquisitions);
    expect(grantTimes).toHaveLength(9);
    for (const windowStartMs of grantTimes) {
      expect(
        grantTimes.filter((time) => time >= windowStartMs && time < windowStartMs + 1_000).length,
      ).toBeLessThanOrEqual(4);
    }
    const limit = stores[0]?.rateLimit('mail-api', { limit: 1, per: '1m' });
    await limit?.take();
    await expect(limit?.take({ timeout: 50 })).rejects.toMatchObject({ code: 'Timeout', outcome: 'notApplied' });
  });

  it('scheduled work runs in one process at a time, and fails over when that process stops', async (context) => {
    const stores = [await context.open(), await context.open()];
    const runs: { readonly storeIndex: number; readonly token: number }[] = [];
    const controllers = stores.map(() => new AbortController());
    const schedules = stores.map((store, index) =>
      store.schedule('report', ({ token }) => void runs.push({ storeIndex: index, token }), {
        every: '200ms',
        signal: controllers[index]?.signal,
      }),
    );
    await context.waitUntil(() => runs.length === 2);
    const firstRunner = runs[0]?.storeIndex ?? 0;
    expect(runs[1]).toEqual(runs[0]);
    controllers[firstRunner]?.abort();
    await schedules[firstRunner];
    await context.waitUntil(() => runs.at(-1)?.storeIndex === 1 - firstRunner);
    expect(runs.at(-1)?.token).toBeGreaterThan(runs[0]?.token ?? 0);
    controllers[1 - firstRunner]?.abort();
    await schedules[1 - firstRunner];
  });

  it('a schedule continues after errors, and is independent of a schedule nested under its name', async (context) => {
    const store = await context.open();
    const stop = new AbortController();
    const errors: unknown[] = [];
    const runs = { 'report/weekly': 0, report: 0 };
    const schedule = (name: keyof typeof runs) => {
      const work = (): void => {
        if (++runs[name] < 3) throw new Error('the database is down');
      };
      const options = { every: '50ms', signal: stop.signal, onError: (error: unknown) => void errors.push(error) };
      return store.schedule(name, work, options);
    };
    const weekly = schedule('report/weekly');
    await context.waitUntil(() => runs['report/weekly'] === 5);
    const report = schedule('report');
    await context.waitUntil(() => runs.report === 5);
    stop.abort();
    await Promise.all([weekly, report]);
    expect(errors.map(String)).toEqual(Array(4).fill('Error: the database is down'));
  });

  it('a shared breaker opens when other processes see its target fail', async (context) => {
    const stores = [await context.open(), await context.open(), await context.open()];
    const target = 'https://pay.example/v1';
    const breakers = stores.map((store, index) =>
      sharedBreaker({ votes: store.breakerVotes(), target, observer: `p${index}`, quorum: 2, consecutiveFailures: 1 }),
    );
    const fail = (): Promise<never> => Promise.reject(Object.assign(new Error('down'), { code: 'ECONNREFUSED' }));
    await breakers[0]?.tryRun(fail);
    await context.waitUntil(async () => (await stores[2]?.range({ prefix: 'breakers/' }))?.entries.length === 1);
    expect(breakers[2]?.state.state).toBe('closed');
    await breakers[1]?.tryRun(fail);
    await context.waitUntil(() => breakers[2]?.state.state === 'open');
    for (const breaker of breakers) breaker[Symbol.dispose]();
  });
}
