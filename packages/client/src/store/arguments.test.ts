import { startMember } from '@polder/server';
import { afterAll, expect, it } from 'vitest';
import { balancer } from '../balancer/index.ts';
import { del, get, inProcess, key, put } from '../index.ts';
import { copy } from '../migration/index.ts';
import { partitioned } from '../partitions/index.ts';

/** Casts an invalid argument, to simulate an untyped caller. */
const invalid = (value?: unknown) => value as never;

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
  ['but is a promise. Usage: inProcess(await startMember())', () => inProcess(invalid(Promise.resolve(member)))],
  ['inProcess has no option "prefx"', () => inProcess(member, invalid({ prefx: 'a/' }))],
  ["but is an object. Usage: put('key', JSON.stringify(value))", () => store.put('a', invalid({}))],
  ['{ prefix } or { from, to }, but is missing. Usage:', () => store.range(invalid())],
  ['{ prefix } or { from, to }, but is an object', () => del(invalid({ key: 'a' }))],
  ['The span { prefix } has no field "from"', () => store.watch(invalid({ prefix: 'a', from: 1 }))],
  ['The span { prefix } has no field "revision"', () => store.range(invalid({ prefix: 'a', revision: 1 }))],
  ['The span { prefix } has no field "signal"', () => store.follow(invalid({ prefix: 'a', signal: 1 }))],
  ['The span { from, to } has no field "limit"', () => get(invalid({ from: 'a', limit: 1 }))],
  ['The span { from, to } has no field "too"', () => store.delete(invalid({ from: 'a', too: 'b' }))],
  ['has no field "limit"', () => store.transact((t) => t.range(invalid({ prefix: 'a', limit: 1 })))],
  ['The option lease of put must be a lease', () => put('a', '1', { lease: invalid(5n) })],
  ['must be the whole result of get', () => key('a').unchangedSince(invalid(entry))],
  ['The first argument of txn must be an array of conditions', () => store.txn(invalid(key('a').exists()), [])],
  ['Each element of the first argument of txn must be a condition', () => store.txn([invalid(key('a'))], [])],
  ['The second argument of txn must be an array of operations, but is missing', () => store.txn([], invalid())],
  ['must be an operation, but is a promise', () => store.txn([], [invalid(Promise.resolve())])],
  ['Usage: t.include(lock.held)', () => store.transact(async (t) => t.include(invalid()))],
  ['The options of lease are missing. Pass an object such as { ttl', () => store.lease(invalid())],
  ['A lock needs a name, but the argument is missing', () => store.lock(invalid())],
  ['A job needs a name, but the argument is a number', () => queue.retry(invalid(7))],
  ['Each job must be an object with the field value, but is a number', () => queue.addAll(invalid([1, 2]))],
  ['The first argument of addAll must be an iterable', () => queue.addAll(invalid({ value: 1 }))],
  ['The second argument of watch is missing', () => store.breakerVotes().watch('payments', invalid())],
  ['The list of backends must be iterable, but is missing', () => balancer(invalid())],
  ['The address of a backend must be a string', () => balancer([invalid({ address: 'backend:1' })])],
  ['balancer has no option "timeoutMs"', () => balancer([], invalid({ timeoutMs: 5 }))],
  ['The first argument of fetch must be a path', () => api.fetch(invalid())],
  ["Usage: picked.end('succeeded')", () => api.pick()?.end(invalid(true))],
  ['The list of stores must be an array', () => partitioned(invalid(store))],
  ['The target must be a store', () => copy(store, invalid())],
];

it.each(calls)('an invalid argument is rejected: %s', async (expectedMessage, call) => {
  await expect(Promise.resolve().then(call)).rejects.toMatchObject({
    code: 'Misused',
    message: expect.stringContaining(expectedMessage) as string,
  });
});
