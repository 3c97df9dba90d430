/** Contract tests of state that many processes share: semaphores, rate limits, schedules and circuit breakers. */

import type { Held } from '@polder/client';
import { sharedBreaker } from '@polder/resilience';
import { expect } from 'vitest';
import { createTestFunction, type StartWorld } from './world.ts';

export function fleetContract(start: StartWorld): void {
  const it = createTestFunction(start);

  it('up to `holders` processes hold a lock concurrently', async (scene) => {
    const stores = [await scene.open(), await scene.open(), await scene.open(), await scene.open()];
    let [active, maxActive, done] = [0, 0, 0];
    const use = async (held: Held): Promise<void> => {
      maxActive = Math.max(maxActive, ++active);
      // Keep the lock until three holders have it concurrently.
      await scene.until(() => maxActive === 3);
      active--;
      done++;
      await held.release();
    };
    const all = [...stores, ...stores].map((store) => store.lock('imports', { holders: 3 }).then(use));
    await Promise.all(all);
    expect([maxActive, done]).toEqual([3, 8]);
  });

  it('a rate limit counts the calls of all processes', async (scene) => {
    const stores = [await scene.open(), await scene.open(), await scene.open()];
    const grantTimes: number[] = [];
    const { clock } = scene.world;
    const takes = stores.flatMap((store) => {
      const limit = store.rateLimit('mail-api', { limit: 4, per: '1s' });
      return [1, 2, 3].map(() => limit.take().then(() => void grantTimes.push(clock.monotonicMs())));
    });
    await Promise.all(takes);
    expect(grantTimes).toHaveLength(9);
    for (const begin of grantTimes) {
      expect(grantTimes.filter((at) => at >= begin && at < begin + 1_000).length).toBeLessThanOrEqual(4);
    }
    const limit = stores[0]?.rateLimit('mail-api', { limit: 1, per: '1m' });
    await expect(limit?.take({ timeout: 50 })).rejects.toMatchObject({ code: 'Timeout', outcome: 'notApplied' });
  });

  it('scheduled work runs in one process at a time, and fails over when that process stops', async (scene) => {
    const stores = [await scene.open(), await scene.open()];
    const runs: { readonly store: number; readonly token: number }[] = [];
    const stops = stores.map(() => new AbortController());
    const schedules = stores.map((store, at) =>
      store.schedule('report', ({ token }) => void runs.push({ store: at, token }), {
        every: '200ms',
        signal: stops[at]?.signal,
      }),
    );
    await scene.until(() => runs.length === 2);
    const first = runs[0]?.store ?? 0;
    expect(runs[1]).toEqual(runs[0]);
    stops[first]?.abort();
    await schedules[first];
    await scene.until(() => runs.at(-1)?.store === 1 - first);
    expect(runs.at(-1)?.token).toBeGreaterThan(runs[0]?.token ?? 0);
    stops[1 - first]?.abort();
    await schedules[1 - first];
  });

  it('a schedule continues after errors, and `report` is independent of `report/weekly`', async (scene) => {
    const store = await scene.open();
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
    await scene.until(() => runs['report/weekly'] === 5);
    const report = schedule('report');
    await scene.until(() => runs.report === 5);
    stop.abort();
    await Promise.all([weekly, report]);
    expect(errors.map(String)).toEqual(Array(4).fill('Error: the database is down'));
  });

  it('a shared breaker opens when other processes see its target fail', async (scene) => {
    const stores = [await scene.open(), await scene.open(), await scene.open()];
    const target = 'https://pay.example/v1';
    const breakers = stores.map((store, at) =>
      sharedBreaker({ votes: store.breakerVotes(), target, observer: `p${at}`, quorum: 2, consecutiveFailures: 1 }),
    );
    const fail = (): Promise<never> => Promise.reject(Object.assign(new Error('down'), { code: 'ECONNREFUSED' }));
    await breakers[0]?.tryRun(fail);
    await scene.until(async () => (await stores[2]?.range({ prefix: 'breakers/' }))?.entries.length === 1);
    expect(breakers[2]?.state.state).toBe('closed');
    await breakers[1]?.tryRun(fail);
    await scene.until(() => breakers[2]?.state.state === 'open');
    for (const breaker of breakers) breaker[Symbol.dispose]();
  });
}
