import { expect, test } from 'vitest';
import { startVirtualStore } from '../../../test/virtual-store.ts';

type Value = { index: number; version: number };

test.each([
  ['without a key', () => undefined],
  ['with seven keys', (index: number) => `key-${index % 7}`],
])('replacements %s share commits, and leave the newest job of each id, in order', async (_, keyOf) => {
  const { store, server } = startVirtualStore();
  const queue = store.queue<Value>('mail');
  const jobs = (length: number, version: number) =>
    Array.from({ length }, (_, index) => ({
      id: `job-${index}`,
      key: keyOf(index),
      value: { index, version },
      replace: true,
    }));
  expect(await queue.addAll(jobs(150, 1))).toBe(150);
  const { revision } = server;
  expect(await queue.addAll(jobs(200, 2))).toBe(50);
  expect(server.revision - revision).toBeLessThanOrEqual(20);
  const done: Value[] = [];
  const stop = new AbortController();
  await queue.work(({ value }) => void (done.push(value) === 200 && stop.abort()), { signal: stop.signal });
  const group = (values: Value[]) => Object.groupBy(values, ({ index }) => keyOf(index) ?? index);
  expect(group(done)).toEqual(group(jobs(200, 2).map(({ value }) => value)));
  expect(await queue.status()).toMatchObject({ waiting: 0, running: 0 });
});
