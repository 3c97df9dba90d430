import { startMember } from '@polder/server';
import { afterAll, expect, it, vi } from 'vitest';
import { balancer } from '../balancer/index.ts';
import { inProcess } from '../connect/in-process.ts';

const member = await startMember({ logLevel: 'error' });
const store = inProcess(member);

afterAll(async () => {
  await store.close();
  await member.close();
});

it('add() and work() accept atOnce as an alias of concurrency', async () => {
  const queue = store.queue<number>('aliases');
  await queue.addAll([1, 2].map((value) => ({ value, key: 'ann', atOnce: 2 })));
  const stop = new AbortController();
  const bothStarted = Promise.withResolvers<void>();
  let startCount = 0;
  const handler = (): Promise<void> => {
    if (++startCount === 2) bothStarted.resolve();
    return bothStarted.promise;
  };
  const workerDone = queue.work(handler, { atOnce: 2, signal: stop.signal });
  await bothStarted.promise;
  stop.abort();
  await workerDone;
  expect(startCount).toBe(2);
});

it('accepts mayBeOld as an alias of allowStale', async () => {
  using read = vi.spyOn(member, 'read');
  await store.get('a', { mayBeOld: true });
  expect(read).toHaveBeenCalledWith(expect.anything(), expect.objectContaining({ local: true }));
});

it('value() and balancer() accept onRefused as an alias of onInvalid', async () => {
  await store.put('broken', 'not JSON');
  const [onValueRefused, onBalancerRefused] = [vi.fn(), vi.fn()];
  await using _value = await store.value('broken', { parse: Number, initial: 0, onRefused: onValueRefused });
  using api = balancer(store.follow({ prefix: 'broken' }), { onRefused: onBalancerRefused });
  await api.ready();
  expect(onValueRefused).toHaveBeenCalledOnce();
  expect(onBalancerRefused).toHaveBeenCalledOnce();
});

it.each([
  ['work', () => store.queue('a').work(() => undefined, { concurrency: 2, atOnce: 2 })],
  ['add', () => store.queue('a').add(1, { key: 'ann', atOnce: 2, concurrency: 2 })],
  ['get', () => store.get('a', { allowStale: true, mayBeOld: true })],
  ['value', () => store.value('a', { parse: Number, initial: 0, onInvalid: vi.fn(), onRefused: vi.fn() })],
])('%s rejects an option together with its deprecated alias', async (_, call) => {
  await expect(call()).rejects.toMatchObject({ code: 'Misused', message: expect.stringContaining('deprecated alias') });
});
