/**
 * Fault injection in virtual time. Processes that share one store are delayed, paused and partitioned, and some
 * responses are dropped. The tests then check the observed history.
 */

import { hasNoJob } from '@polder/test-support/contracts/queue-contract';
import { describe, expect, test } from 'vitest';
import { VirtualClock } from '../../test/virtual-clock.ts';
import { type Fault, type VirtualProcess, VirtualServer } from '../../test/virtual-server.ts';
import { withRecipes } from '../connect/with-recipes.ts';
import { put } from '../store/operations.ts';
import type { LockHandle, Store } from '../store/types.ts';
import { embeddedStore } from '../transport/in-process/in-process.ts';

const SEEDS = Array.from({ length: 10 }, (_, index) => index + 1);
const FAULTS: readonly Fault[] = ['refused', 'lostResponse', 'delayedRequest'];

interface Client {
  readonly store: Store;
  readonly process: VirtualProcess;
}

/** Opens clients and starts injecting faults. Faults continue until `stopFaults` is called. */
function startFaultyClients(seed: number, clientCount: number) {
  const clock = new VirtualClock(seed);
  const server = new VirtualServer(clock);
  let areFaultsStopped = false;
  const clients = Array.from({ length: clientCount }, (): Client => {
    const process = server.connect();
    process.maxLatencyMs = 50;
    process.chooseFault = () =>
      !areFaultsStopped && clock.random() < 0.1 ? (FAULTS[Math.floor(clock.random() * 3)] as Fault) : 'none';
    return { process, store: withRecipes(embeddedStore(process, { clock: process.clock }), process.clock) };
  });
  const injectFaults = async ({ process }: Client): Promise<void> => {
    while (!areFaultsStopped) {
      await clock.sleep(clock.random() * 60_000);
      if (areFaultsStopped) return;
      const ms = clock.random() * 20_000;
      if (clock.random() < 0.5) {
        process.pause(ms);
      } else {
        process.partition();
        await clock.sleep(ms);
        process.heal();
      }
    }
  };
  for (const client of clients) void injectFaults(client);
  const stopFaults = (): void => {
    areFaultsStopped = true;
    for (const { process } of clients) process.heal();
  };
  return { clock, server, clients, stopFaults };
}

describe.each(SEEDS)('with seed %i', (seed) => {
  test('a lock has one holder at a time, and fencing tokens increase', async () => {
    const { clock, clients, stopFaults } = startFaultyClients(seed, 4);
    const currentHolders: LockHandle[] = [];
    const writes: { readonly revision: number; readonly token: number }[] = [];
    const contendForLock = async ({ store, process }: Client): Promise<void> => {
      for (let round = 0; round < 8; round++) {
        const lock = await store.lock('index');
        for (const earlierHolder of currentHolders) {
          expect(
            earlierHolder.signal.aborted || earlierHolder.token === 0,
            `seed ${seed}: ${earlierHolder.token} and ${lock.token}`,
          ).toBe(true);
          expect(lock.token).toBeGreaterThan(earlierHolder.token);
        }
        currentHolders.push(lock);
        await process.clock.sleep(clock.random() * 10_000, lock.signal);
        const response = await store.txn([lock.held], [put('last', String(lock.token))]).catch(() => null);
        if (response?.succeeded === true) writes.push({ revision: response.revision, token: lock.token });
        // From here on, this process no longer acts as the holder.
        currentHolders.splice(currentHolders.indexOf(lock), 1);
        await lock.release().catch(() => undefined);
      }
    };
    await Promise.all(clients.map(contendForLock));
    stopFaults();
    // Responses may arrive late, so writes are ordered by revision.
    const tokens = writes.toSorted((left, right) => left.revision - right.revision).map(({ token }) => token);
    expect(tokens).toEqual(tokens.toSorted((left, right) => left - right));
    expect(tokens.length, 'most fenced writes succeed').toBeGreaterThan(16);
    clock.stop();
  });

  test('every job completes, and its fenced writes are applied exactly once', async () => {
    const { clock, server, clients, stopFaults } = startFaultyClients(seed, 4);
    const ids = Array.from({ length: 30 }, (_, index) => `job ${index}`);
    const observer = embeddedStore(server.connect(), { clock });
    const stopController = new AbortController();
    const tokens = new Map<string, number>();
    const workerRuns = clients.map(({ store, process }) =>
      store.queue<number>('mail').work(
        async ({ id, token, signal, held, done }) => {
          expect(token).toBeGreaterThan(tokens.get(id) ?? 0);
          tokens.set(id, token);
          await process.clock.sleep(clock.random() * 3_000, signal);
          if (clock.random() < 0.1) throw new Error('random failure');
          // Without the fencing condition `held`, a worker that has lost the job could commit its write too.
          await store.txn([held], [put(`done/${id}/${token}`, ''), done]);
        },
        { signal: stopController.signal, concurrency: 2, attempts: 1_000 },
      ),
    );
    const pendingAdds = ids.map(async (id, index) => {
      const { store } = clients[index % clients.length] as Client;
      const add = () => store.queue<number>('mail').add(index, { id });
      while ((await add().catch(() => null)) === null);
    });
    await Promise.all(pendingAdds);
    while (!(await hasNoJob(observer))) await clock.sleep(1_000);
    stopFaults();
    stopController.abort();
    await Promise.all(workerRuns);
    const { entries } = await observer.range({ prefix: 'done/' });
    expect(entries.map(({ key }) => key.split('/')[1]).toSorted()).toEqual(ids.toSorted());
    clock.stop();
  });

  test('an increment with `once: true` is never applied twice', async () => {
    const { clock, server, clients, stopFaults } = startFaultyClients(seed, 3);
    let [appliedCount, unknownCount] = [0, 0];
    await Promise.all(
      clients.map(async ({ store }) => {
        for (let round = 0; round < 10; round++) {
          const outcome = await store
            .transact(
              async (transaction) =>
                transaction.put('count', String(Number((await transaction.get('count'))?.text ?? 0) + 1)),
              {
                once: true,
                timeout: '30s',
              },
            )
            .then(
              () => 'applied',
              (error: { outcome?: string }) => error.outcome,
            );
          if (outcome === 'applied') appliedCount++;
          if (outcome === 'unknown') unknownCount++;
        }
      }),
    );
    stopFaults();
    const count = Number((await embeddedStore(server.connect(), { clock }).get('count')).entry?.text);
    expect(count).toBeGreaterThanOrEqual(appliedCount);
    expect(count).toBeLessThanOrEqual(appliedCount + unknownCount);
    expect(appliedCount).toBeGreaterThan(20);
    clock.stop();
  });

  test('services stay registered, with one entry per id', async () => {
    const { clock, server, clients, stopFaults } = startFaultyClients(seed, 3);
    const registrations = await Promise.all(
      clients.map(async ({ store }, clientIndex) => {
        for (;;) {
          const registration = await store
            .register('api', String(clientIndex), { at: clientIndex, port: 0 })
            .catch(() => null);
          if (registration !== null) return registration;
        }
      }),
    );
    for (let port = 1; port <= 10; port++) {
      await clock.sleep(clock.random() * 20_000);
      // The newest value is stored eventually, even if its update timed out.
      await Promise.all(
        registrations.map((registration, clientIndex) =>
          registration.update({ at: clientIndex, port }).catch(() => undefined),
        ),
      );
    }
    stopFaults();
    await clock.sleep(60_000);
    const { entries } = await embeddedStore(server.connect(), { clock }).range({ prefix: 'services/api/' });
    expect(entries.map((entry) => entry.json())).toEqual(
      clients.map((_, clientIndex) => ({ at: clientIndex, port: 10 })),
    );
    expect(registrations.map(({ lost }) => lost.aborted)).toEqual([false, false, false]);
    clock.stop();
  });

  test('semaphores and rate limits never exceed their limits', async () => {
    const { clock, clients, stopFaults } = startFaultyClients(seed, 4);
    const currentHolders = new Set<LockHandle>();
    const permitTimes: number[] = [];
    const perMs = 20_000;
    await Promise.all(
      clients.map(async ({ store, process }) => {
        const rateLimiter = store.rateLimit('api', { limit: 3, per: perMs });
        for (let round = 0; round < 6; round++) {
          const lock = await store.lock('imports', { holders: 2 });
          currentHolders.add(lock);
          expect([...currentHolders].filter(({ signal }) => !signal.aborted).length).toBeLessThanOrEqual(2);
          await rateLimiter.take();
          permitTimes.push(clock.monotonicMs());
          await process.clock.sleep(clock.random() * 5_000, lock.signal);
          currentHolders.delete(lock);
          await lock.release().catch(() => undefined);
        }
      }),
    );
    stopFaults();
    for (const windowStart of permitTimes) {
      expect(
        permitTimes.filter((timeMs) => timeMs >= windowStart && timeMs < windowStart + perMs).length,
      ).toBeLessThanOrEqual(3);
    }
    expect(permitTimes).toHaveLength(24);
    clock.stop();
  });
});
