import { expect, test, vi } from 'vitest';
import { startVirtualStore } from '../../../test/virtual-store.ts';

/** Starts idle workers, each in its own process. A job's value is its duration. */
async function startWorkers(count: number, concurrency = 1) {
  const { store, connect, clock } = startVirtualStore();
  const queue = store.queue<number>('mail');
  const startedMs: number[] = [];
  const workers = Array.from({ length: count }, () => {
    const worker = { ...connect(), events: 0, jobs: 0, stop: new AbortController() };
    const { client } = worker;
    client.minLatencyMs = 1;
    const watch = client.watch.bind(client);
    client.watch = async function* (...args) {
      for await (const event of watch(...args)) {
        worker.events++;
        yield event;
      }
    };
    const run = ({ value }: { value: number }) => (
      worker.jobs++, startedMs.push(clock.monotonicMs()), clock.sleep(value)
    );
    void worker.store.queue<number>('mail').work(run, { concurrency, signal: worker.stop.signal });
    return worker;
  });
  await clock.sleep(3_000);
  /** Sends short jobs one by one, and returns the watch events for each. */
  const flow = async (options = {}) => {
    for (const worker of workers) worker.events = 0;
    startedMs.length = 0;
    for (let job = 0; job < 20; job++) await Promise.all([queue.add(0, options), clock.sleep(50)]);
    await clock.sleep(200);
    expect(startedMs).toHaveLength(20);
    return workers.reduce((sum, { events }) => sum + events, 0) / 20;
  };
  /** Adds long jobs at once, and returns how many start within the virtual time. */
  const burst = async (length: number, withinMs = 1_000, options = {}) => {
    startedMs.length = 0;
    await queue.addAll(Array.from({ length }, () => ({ value: 8_000, ...options })));
    await clock.sleep(withinMs);
    return startedMs.length;
  };
  const listWatchers = async () => (await flow(), workers.filter(({ events }) => events > 0));
  return { store, clock, queue, workers, flow, burst, listWatchers };
}

test.each([
  [4, 8],
  [16, 12],
  [50, 12],
])('Q13: with %i idle workers, a job sends %i watch events, and a delayed job twice as many', async (count, events) => {
  const { flow } = await startWorkers(count);
  expect([await flow(), await flow({ after: 20 })]).toEqual([events, 2 * events]);
});

test.each([5, 7, 20, 50])(
  'Q13: a burst of %i jobs starts within a second, and the workers park again',
  async (length) => {
    const { burst, flow, clock } = await startWorkers(50);
    // Short jobs teach the active workers to prefetch.
    await flow();
    expect(await burst(length)).toBe(length);
    await clock.sleep(10_000);
    expect(await flow()).toBe(12);
  },
);

test('long jobs that arrive one by one each get a worker', async () => {
  const { burst } = await startWorkers(12);
  for (let job = 0; job < 12; job++) expect(await burst(1, 200)).toBe(1);
});

test.each([0, 1, 2, 3, 4, 5])('Q13: jobs start within a second if only watcher %i is not paused', async (survivor) => {
  const { burst, listWatchers } = await startWorkers(12);
  for (const { client } of (await listWatchers()).toSpliced(survivor, 1)) client.pause(60_000);
  expect(await burst(1, 1_000, { after: 1 })).toBe(1);
});

test.each([0, 1, 2, 3, 4, 5])('Q13: a burst reaches all others within a second if watcher %i is dead', async (dead) => {
  const { burst, listWatchers } = await startWorkers(12);
  (await listWatchers())[dead]?.client.kill();
  expect(await burst(11)).toBe(11);
});

test.each([0, 100])(
  'a job with a delay of %i ms need not wait for the leases if all watchers are dead',
  async (after) => {
    const { burst, listWatchers } = await startWorkers(12);
    for (const { client } of await listWatchers()) client.kill();
    expect(await burst(6, 2_000, { after })).toBe(6);
  },
);

test('a busy worker with free slots leaves new jobs to the parked ones', async () => {
  const { burst, workers, flow } = await startWorkers(12, 10);
  expect(await flow()).toBe(12);
  for (const worker of workers) worker.jobs = 0;
  for (let job = 0; job < 12; job++) expect(await burst(1, 200)).toBe(1);
  expect(workers.filter(({ jobs }) => jobs > 0).length).toBeGreaterThanOrEqual(11);
});

test('a burst that four workers could hold spreads over all', async () => {
  const { burst, workers } = await startWorkers(12, 10);
  expect(await burst(36, 200)).toBe(36);
  expect(workers.filter(({ jobs }) => jobs === 0 || jobs > 6)).toEqual([]);
});

test('busy workers use their free slots if the parked ones are dead', async () => {
  const { burst, workers, flow } = await startWorkers(12, 10);
  await flow();
  for (const { client, jobs } of workers) if (jobs === 0) client.kill();
  expect(await burst(40)).toBe(40);
});

test('parked workers replace those that stop', async () => {
  const { flow, listWatchers, clock } = await startWorkers(9);
  for (const { stop } of await listWatchers()) stop.abort();
  await clock.sleep(100);
  expect(await flow({ after: 20 })).toBe(12);
});

test('the jobs of a paused queue reach all workers when it resumes', async () => {
  const { burst, queue } = await startWorkers(12);
  await queue.pause();
  expect(await burst(12)).toBe(0);
  await queue.resume();
  expect(await burst(0)).toBe(12);
});

test('an empty queue with 50 workers makes no writes, and fewer than ten reads a second', async () => {
  const { workers, clock, store } = await startWorkers(50);
  const spies = workers.flatMap(({ client }) => [vi.spyOn(client, 'read'), vi.spyOn(client, 'propose')]);
  const { revision } = await store.get('a');
  await clock.sleep(20_000);
  expect(await store.get('a')).toMatchObject({ revision });
  expect(spies.flatMap((spy) => spy.mock.calls).length).toBeLessThan(200);
});
