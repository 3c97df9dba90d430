import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { startVirtualStore } from '../../../test/virtual-store.ts';

const HOUR = 3_600_000;

test('a burst that takes longer than the default timeout is stored completely', async () => {
  const { store, client, clock } = startVirtualStore();
  client.maxLatencyMs = 1_000;
  const queue = store.queue('a');
  await Promise.all(Array.from({ length: 700 }, (_, index) => queue.add(index, { id: String(index), key: 'k' })));
  expect(clock.monotonicMs()).toBeGreaterThan(5_000);
  expect(await queue.status()).toMatchObject({ waiting: 700 });
});

test('add, addAll and replace share the order of a key (Q5)', async () => {
  const { store, clock } = startVirtualStore();
  const queue = store.queue('a');
  const started: unknown[] = [];
  void queue.work(({ value }) => started.push(value));
  await Promise.all([
    queue.add(1, { key: 'k', id: 'r', replace: true }),
    queue.addAll([2, 3].map((value) => ({ value, key: 'k' }))),
    queue.add(4, { key: 'k' }),
  ]);
  await clock.sleep(1_000);
  expect(started).toEqual([1, 2, 3, 4]);
});

test('addAll stores nothing after a job that is too large, and names its size (Q5)', async () => {
  const { store, server } = startVirtualStore();
  server.maxRequestBytes = 5_000;
  const queue = store.queue('a');
  const jobs = ['first', 'x'.repeat(6_000), 'last'].map((value) => ({ value, key: 'k' }));
  await expect(queue.addAll(jobs)).rejects.toThrow('6002 bytes');
  expect(await queue.waiting()).toMatchObject([{ value: 'first' }]);
});

test('the timeout of addAll limits the wait for each job, but not for the generator', async () => {
  const { store, client, clock } = startVirtualStore();
  const queue = store.queue('a');
  async function* slowJobs() {
    yield { value: 1 };
    await clock.sleep(10_000);
    yield { value: 2 };
  }
  expect(await queue.addAll(slowJobs(), { timeout: '1s' })).toBe(2);
  await expect(queue.addAll([], { timeout: -1 })).rejects.toMatchObject({ code: 'Misused' });
  client.maxLatencyMs = 1_000;
  await expect(queue.addAll([{ value: 3 }], { timeout: 1 })).rejects.toMatchObject({
    code: 'Timeout',
    outcome: 'unknown',
  });
  expect(await queue.addAll([{ value: 4 }])).toBe(1);
});

test('a value that JSON would empty is rejected with its path', async () => {
  const { store } = startVirtualStore();
  const queue = store.queue('a');
  await expect(queue.add({ to: [new Set([1])] })).rejects.toThrow('value.to.0 is a Map or a Set');
  await queue.add([new Map(), Object.assign(new Set([1]), { toJSON: () => 'set' })]);
  expect(await queue.waiting()).toMatchObject([{ value: [{}, 'set'] }]);
});

test('a progress that JSON changes does not fail its job', async () => {
  const { store } = startVirtualStore();
  const queue = store.queue('a');
  await queue.add(1);
  const { promise: running, resolve } = Promise.withResolvers<unknown>();
  const stop = new AbortController();
  const worker = queue.work(
    async ({ report }) => {
      await report({ percent: Number.NaN });
      resolve(await queue.running());
    },
    { signal: stop.signal },
  );
  expect(await running).toMatchObject([{ progress: { percent: null } }]);
  stop.abort();
  await worker;
});

test.each([
  ['an Error', Object.assign(new TypeError('declined'), { code: 402 })],
  ['an Error', new DOMException('declined')],
  ['an Error', runInNewContext('new Error("declined")')],
  ['a promise', Promise.resolve(1)],
  ['a promise', Object.create(Promise.prototype, { [Symbol.toStringTag]: { value: 'Object' } })],
  ['NaN', Number.NaN],
  ['-Infinity', -Infinity],
  ['an invalid Date', new Date('never')],
  ['a Map or a Set', runInNewContext('new Map([[1, 2]])')],
  ['an instance of RegExp', /a/],
  ['an instance of ArrayBuffer', new ArrayBuffer(1)],
  ['an instance of URLSearchParams', new URLSearchParams('a=1')],
  ['an instance of Map Iterator', new Map([[1, 2]]).keys()],
])('a value that holds %s is rejected wherever JSON is stored', async (description, field) => {
  const { store } = startVirtualStore();
  const refusal = { code: 'Misused', message: expect.stringContaining(`value.field is ${description}.`) };
  const flag = await store.value('flag', { parse: (json) => json, initial: null });
  await expect(store.queue('a').add({ field })).rejects.toMatchObject(refusal);
  await expect(store.register('api', 'a', { field })).rejects.toMatchObject(refusal);
  await expect(flag.update(() => ({ field }))).rejects.toMatchObject(refusal);
});

test('a value may hold instances whose fields or toJSON carry their contents', async () => {
  const queue = startVirtualStore().store.queue('a');
  const tagged = { [Symbol.toStringTag]: 'Money', cents: 5 };
  const error = Object.assign(new Error('declined'), { toJSON: () => 'declined' });
  await queue.add([new URL('http://a/'), new Date(0), Buffer.of(1), tagged, error, Object.create(null), null]);
  expect((await queue.waiting())[0]?.value).toEqual([
    'http://a/',
    '1970-01-01T00:00:00.000Z',
    { type: 'Buffer', data: [1] },
    { cents: 5 },
    'declined',
    {},
    null,
  ]);
});

test('a job is delayed until a date', async () => {
  const { store, clock } = startVirtualStore();
  const queue = store.queue('a');
  await expect(queue.add(1, { after: new Date('never') })).rejects.toMatchObject({ code: 'Misused' });
  await queue.add(1, { id: 'past', after: new Date(0) });
  await queue.add(1, { id: 'later', after: new Date(clock.wallMs() + HOUR) });
  await clock.sleep(HOUR - 1_000);
  expect([await queue.get('past'), await queue.get('later')]).toMatchObject([
    { state: 'waiting' },
    { state: 'delayed' },
  ]);
  await clock.sleep(2_000);
  expect(await queue.get('later')).toMatchObject({ state: 'waiting' });
});

test('ids expire and are swept although each new leader renews their lease', async () => {
  const { store, server, clock } = startVirtualStore();
  const queue = store.queue('a');
  await queue.addAll(['reused', 'forgotten'].map((id) => ({ id, value: 1 })));
  const stop = new AbortController();
  await queue.work(({ id }) => id === 'forgotten' && stop.abort(), { signal: stop.signal });
  await clock.sleep(20 * HOUR);
  server.changeLeader();
  expect(await queue.add(1, { id: 'reused' })).toMatchObject({ isNew: false });
  await clock.sleep(6 * HOUR);
  expect(await queue.add(1, { id: 'reused' })).toMatchObject({ isNew: true });
  clock.random = () => 0.001;
  await queue.add(1, { id: 'sweeper' });
  await clock.sleep(1_000);
  expect((await store.get('queues/a/ids/forgotten')).entry).toBeNull();
});

test('an id that 0.3.0 has stored stays a duplicate, whatever its age', async () => {
  const { store } = startVirtualStore();
  await store.put('queues/a/ids/old', '001700000000000-00000k3x9q2mz');
  expect(await store.queue('a').add(1, { id: 'old' })).toMatchObject({ isNew: false });
});

test('a program may give a queue a name of its own, which moves no job', async () => {
  const { store } = startVirtualStore();
  const queue = Object.assign(store.queue('a'), { name: 'label' });
  await queue.add(1);
  expect([queue.name, (await store.queue('a').waiting()).length]).toEqual(['label', 1]);
});

test('a job refuses an instance that would arrive empty, and takes one with public fields, with toJSON or without members', async () => {
  class Money {
    #cents = 250;
    get cents() {
      return this.#cents;
    }
  }
  class Price extends Money {}
  class Order extends Money {
    item = 'book';
  }
  class Marker {}
  const queue = startVirtualStore().store.queue('refunds');
  await expect(queue.add({ amount: [new Price()] })).rejects.toThrow('value.amount.0 is an instance of Price');
  const converted = Object.assign(new Money(), { toJSON: () => 250 });
  const { id } = await queue.add([new Order(), converted, new Marker()]);
  expect((await queue.get(id))?.value).toEqual([{ item: 'book' }, 250, {}]);
});
