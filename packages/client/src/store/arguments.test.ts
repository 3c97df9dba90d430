import { startMember } from '@polder/server';
import { afterAll, expect, it } from 'vitest';
import { balancer } from '../balancer/index.ts';
import { del, inProcess, key, put } from '../index.ts';
import { copy } from '../migration/index.ts';
import { partitioned } from '../partitions/index.ts';

/** Casts an invalid argument, as an untyped program could pass it. */
const wrong = (value?: unknown) => value as never;

const member = await startMember();
const store = inProcess(member);
await store.put('a', '1');
const { entry } = await store.get('a');
const api = balancer(['backend:1'], { fetch: () => Promise.resolve(new Response()) });
const queue = store.queue('jobs');

afterAll(async () => {
  await store.close();
  await member.close();
});

const calls: [problem: string, call: () => unknown][] = [
  ['and is a promise. Usage: inProcess(await startMember())', () => inProcess(wrong(Promise.resolve(member)))],
  ['inProcess has no option "prefx"', () => inProcess(member, wrong({ prefx: 'a/' }))],
  ["and is an object. Usage: put('key', JSON.stringify(value))", () => store.put('a', wrong({}))],
  ['{ prefix } or { from, to }, and is missing. Usage:', () => store.range(wrong())],
  ['{ prefix } or { from, to }, and is an object', () => del(wrong({ key: 'a' }))],
  ['The option lease of put must be a lease', () => put('a', '1', { lease: wrong(5n) })],
  ['must be the whole result of get', () => key('a').unchangedSince(wrong(entry))],
  ['The first argument of txn must be an array of conditions', () => store.txn(wrong(key('a').exists()), [])],
  ['Each element of the first argument of txn must be a condition', () => store.txn([wrong(key('a'))], [])],
  ['The second argument of txn must be an array of operations, and is missing', () => store.txn([], wrong())],
  ['must be an operation, and is a promise', () => store.txn([], [wrong(Promise.resolve())])],
  ['Usage: t.include(lock.held)', () => store.transact(async (t) => t.include(wrong()))],
  ['The options of lease are missing. Pass an object such as { ttl', () => store.lease(wrong())],
  ['A lock needs a name, which is missing', () => store.lock(wrong())],
  ['A job needs a name, which is a number', () => queue.retry(wrong(7))],
  ['Each job must be an object with the field value, and is a number', () => queue.addAll(wrong([1, 2]))],
  ['The first argument of addAll must be an iterable', () => queue.addAll(wrong({ value: 1 }))],
  ['The second argument of watch is missing', () => store.breakerVotes().watch('payments', wrong())],
  ['The list of backends must be iterable, and is missing', () => balancer(wrong())],
  ['The address of a backend must be a string', () => balancer([wrong({ address: 'backend:1' })])],
  ['balancer has no option "timeoutMs"', () => balancer([], wrong({ timeoutMs: 5 }))],
  ['The first argument of fetch must be a path', () => api.fetch(wrong())],
  ["Usage: picked.end('succeeded')", () => api.pick()?.end(wrong(true))],
  ['The list of stores must be an array', () => partitioned(wrong(store))],
  ['The target must be a store', () => copy(store, wrong())],
];

it.each(calls)('a wrong argument is rejected: %s', async (problem, call) => {
  await expect(Promise.resolve().then(call)).rejects.toMatchObject({
    code: 'Misused',
    message: expect.stringContaining(problem) as string,
  });
});
