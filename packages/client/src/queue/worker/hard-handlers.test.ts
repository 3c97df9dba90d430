import { expect, test } from 'vitest';
import { startVirtualStore } from '../../../test/virtual-store.ts';

test('short synchronous jobs run once although together they outlast the lease', async () => {
  const { store, clock } = startVirtualStore();
  const queue = store.queue<number>('a');
  const values = Array.from({ length: 150 }, (_, value) => value);
  await queue.addAll(values.map((value) => ({ value })));
  const started: number[] = [];
  // The first jobs take no time, so that the worker prefetches many.
  void queue.work(({ value }) => clock.jump(started.push(value) > 70 ? 400 : 0));
  await clock.sleep(120_000);
  expect(started.toSorted((a, b) => a - b)).toEqual(values);
});

test('a handler that blocks the event loop causes a warning with the duration', async () => {
  const { store, clock, warnings } = startVirtualStore();
  const queue = store.queue<number>('a');
  await queue.addAll([{ value: 1_000 }, { value: 6_000, after: 5_000 }]);
  void queue.work(({ value }) => clock.jump(value));
  await clock.sleep(20_000);
  expect(warnings).toEqual([expect.stringMatching(/blocked for at least 5\d{3} ms.*worker thread/)]);
});

test.each(['throws', 'crashes'])('a job that %s after it was replaced does not run again (Q1)', async (end) => {
  const { store, clock, connect } = startVirtualStore();
  const queue = store.queue('a');
  const first = connect();
  const started: unknown[] = [];
  await queue.add('old', { id: 'doc', replace: true });
  void first.store.queue('a').work(async ({ value }) => {
    if (started.push(value) > 1) return;
    await queue.add('new', { id: 'doc', replace: true });
    if (end === 'crashes') first.client.kill();
    throw new Error('no');
  });
  await clock.sleep(1_000);
  void queue.work(({ value }) => started.push(value));
  await clock.sleep(60_000);
  expect(started).toEqual(['old', 'new']);
});

test('the dead letter of a job that failed and then crashed names the crash', async () => {
  const { store, clock, connect } = startVirtualStore();
  await store.queue('a').add(1);
  for (const worker of [connect(), connect()]) {
    const handler = ({ attempt }: { attempt: number }) => {
      if (attempt === 1) throw new Error('busy');
      worker.client.kill();
    };
    void worker.store.queue('a').work(handler, { attempts: 2 });
  }
  await clock.sleep(60_000);
  expect(await store.queue('a').failed()).toMatchObject([
    { error: expect.stringMatching(/crashes the process.*busy/) },
  ]);
});

test('an error that exceeds the request limit is shortened, and the worker continues (Q10)', async () => {
  const { store, server, clock } = startVirtualStore();
  server.maxRequestBytes = 5_000;
  const queue = store.queue('a');
  await queue.addAll([1, 2].map(() => ({ value: 'v'.repeat(3_500) })));
  void queue.work(() => Promise.reject(new Error('e'.repeat(9_000))), { attempts: 2 });
  await clock.sleep(20_000);
  expect((await queue.failed()).map(({ error }) => error.length)).toEqual([100, 100]);
});

test('with one attempt, a killed worker makes no job start twice, and its jobs say that they may not have started (Q3)', async () => {
  const { clock, store, connect } = startVirtualStore();
  const queue = store.queue<number>('mail');
  await queue.addAll(Array.from({ length: 200 }, (_, value) => ({ value })));
  const starts: number[] = [];
  const doomed = connect();
  doomed.client.minLatencyMs = 2;
  const options = { attempts: 1, concurrency: 4, onEnd: () => undefined };
  const send = ({ value }: { value: number }) =>
    doomed.client.isKilled ? new Promise(() => undefined) : starts.push(value) === 100 && doomed.client.kill();
  void doomed.store.queue<number>('mail').work(send, options);
  await clock.sleep(30_000);
  void queue.work(({ value }) => starts.push(value), options);
  await clock.sleep(30_000);
  const failed = await queue.failed();
  expect(starts).toHaveLength(new Set(starts).size);
  expect(new Set([...starts, ...failed.map(({ value }) => value)]).size).toBe(200);
  expect(failed[0]?.error).toContain('may not have started');
});
