/** Tests how recipes (locks, rate limits and the like) handle non-retryable errors, and races with `close`. */

import { failureOf } from '@polder/test-support/failure';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { VirtualClock } from '../../test/virtual-clock.ts';
import { type VirtualProcess, VirtualServer } from '../../test/virtual-server.ts';
import { withRecipes } from '../connect/with-recipes.ts';
import { key } from '../store/operations.ts';
import type { BasicStore, BreakerVote, Store } from '../store/types.ts';
import { ClientError } from '../support/error.ts';
import { embeddedStore } from '../transport/in-process/in-process.ts';

let clock: VirtualClock;
let server: VirtualServer;
let connection: VirtualProcess;
let basicStore: BasicStore;
let store: Store;

beforeEach(() => {
  clock = new VirtualClock();
  server = new VirtualServer(clock);
  connection = server.connect();
  basicStore = embeddedStore(connection, { clock });
  store = withRecipes(basicStore, clock);
});
afterEach(() => clock.stop());

const DENIED = new ClientError('PermissionDenied', 'notApplied', 'The user may not use this key.');
const NO_LEADER = new ClientError('NoLeader', 'notApplied', 'The member has no leader.');
const connectOtherProcess = (): Store => withRecipes(embeddedStore(server.connect(), { clock }), clock);
const listKeys = async (prefix: string) =>
  (await connectOtherProcess().range({ prefix })).entries.map((entry) => entry.key);

function failWatches(error: ClientError, times = Number.POSITIVE_INFINITY): void {
  const watch = basicStore.watch.bind(basicStore);
  let failures = 0;
  const failingWatch = { [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(error) }) };
  basicStore.watch = (...input) => (failures++ < times ? failingWatch : watch(...input));
}

describe('a waiter for a lock', () => {
  test('a waiter gets the lock even if its first watch attempts fail with NoLeader', async () => {
    const lock = await connectOtherProcess().lock('a');
    failWatches(NO_LEADER, 2);
    const pendingLock = store.lock('a');
    await clock.sleep(2_000);
    await lock[Symbol.asyncDispose]();
    expect((await pendingLock).token).toBeGreaterThan(lock.token);
  });

  test('a waiter reports a denied watch and leaves the queue', async () => {
    await connectOtherProcess().lock('a');
    const holderKeys = await listKeys('a/');
    failWatches(DENIED);
    await expect(store.lock('a')).rejects.toBe(DENIED);
    await clock.sleep(100);
    expect(await listKeys('a/')).toEqual(holderKeys);
  });
});

test('a candidate for `a/b` is not reported as the leader of `a`', async () => {
  await connectOtherProcess().lock('a/b');
  const lockOnA = await connectOtherProcess().lock('a');
  const { value } = await store.leader('a')[Symbol.asyncIterator]().next();
  expect(value).toMatchObject({ token: lockOnA.token });
});

describe('a transaction', () => {
  test('a transaction that reads a compacted revision is retried, even if it catches the error', async () => {
    await store.put('b', 'old');
    let attempts = 0;
    const observed = await store.transact(async (transaction) => {
      await transaction.get('a');
      if (++attempts === 1) server.execute({ type: 'compact', revision: (await store.put('b', 'new')).revision });
      return (await transaction.get('b').catch(() => null))?.text;
    });
    expect([observed, attempts]).toEqual(['new', 2]);
  });

  test('a transaction is retried after a conflict if its included condition still holds', async () => {
    await store.put('owner', 'me');
    await store.put('count', '1');
    await store.transact(async (transaction) => {
      transaction.include(key('owner').is('me'));
      const count = Number((await transaction.get('count'))?.text);
      if (count === 1) await store.put('count', '10');
      transaction.put('count', `${count + 1}`);
    });
    expect((await store.get('count')).entry?.text).toBe('11');
  });

  test('a `once` transaction reports a rejected commit, and the next transaction reuses its commit marker', async () => {
    await store.transact(async (transaction) => transaction.put('a', '1'), { once: true });
    connection.chooseFault = ({ type }) => (type === 'txn' ? 'refused' : 'none');
    const error = await failureOf(store.transact(async (transaction) => transaction.put('a', '2'), { once: true }));
    expect(error).toMatchObject({ code: 'NoLeader', outcome: 'notApplied' });
    connection.chooseFault = () => 'none';
    await store.transact(async (transaction) => transaction.put('a', '3'), { once: true });
    expect(await listKeys('polder/once/')).toHaveLength(1);
  });

  test('a `once` transaction does not reuse a commit marker that an earlier commit may still write', async () => {
    const txn = basicStore.txn.bind(basicStore);
    const failures = [new ClientError('Unknown', 'unknown', 'The response was lost.'), NO_LEADER, NO_LEADER];
    const delayedCalls: Parameters<BasicStore['txn']>[] = [];
    basicStore.txn = async (...input) => {
      const failure = failures.shift();
      if (failure === undefined) return txn(...input);
      delayedCalls.push(input);
      throw failure;
    };
    const write = (name: string) => store.transact(async (transaction) => transaction.put(name, ''), { once: true });
    expect(await failureOf(write('first'))).toMatchObject({ outcome: 'unknown' });
    await write('second');
    for (const input of delayedCalls.slice(0, 1)) expect((await txn(...input)).succeeded).toBe(true);
    expect(await listKeys('polder/once/')).toHaveLength(2);
  });
});

describe('a registration', () => {
  test('registering fails with Taken if another process holds the id, and keeps the existing entry', async () => {
    await connectOtherProcess().register('api', '1', 'first');
    expect(await failureOf(store.register('api', '1', 'second'))).toMatchObject({ code: 'Taken' });
    expect((await store.get('services/api/1')).entry?.json()).toBe('first');
  });

  test('registering fails with Timeout if no member responds', async () => {
    connection.partition();
    expect(await failureOf(store.register('api', '1', ''))).toMatchObject({ code: 'Timeout', outcome: 'notApplied' });
  });

  test('registering reports a denied write', async () => {
    basicStore.txn = () => Promise.reject(DENIED);
    await expect(store.register('api', '1', '')).rejects.toBe(DENIED);
  });

  test('a registration cannot be updated after close', async () => {
    const registration = await store.register('api', '1', 'first');
    await registration.close();
    expect(await failureOf(registration.update('second'))).toMatchObject({ code: 'Misused' });
    expect(await listKeys('services/')).toEqual([]);
  });
});

describe('a rate limit', () => {
  test('a rate limit rejects all waiting calls if writing the permit is denied', async () => {
    basicStore.txn = () => Promise.reject(DENIED);
    const limit = store.rateLimit('a', { limit: 1, per: '1s' });
    expect(await Promise.all([failureOf(limit.take()), failureOf(limit.take())])).toEqual([DENIED, DENIED]);
  });

  test('a rate limit serves a call that begins just after the last waiter timed out', async () => {
    const limit = store.rateLimit('a', { limit: 1, per: '10s' });
    await limit.take();
    connection.maxLatencyMs = 100;
    expect(await failureOf(limit.take({ timeout: 1 }))).toMatchObject({ code: 'Timeout' });
    await limit.take({ timeout: '60s' });
    expect(clock.monotonicMs()).toBeGreaterThanOrEqual(10_000);
  });
});

describe('a watched value', () => {
  const options = { parse: Number, initial: 0 };

  test('a denied watch fails all readers of a value, including those that start later', async () => {
    failWatches(DENIED);
    const value = await store.value('a', options);
    for (const _ of ['early', 'late']) await expect(value[Symbol.asyncIterator]().next()).rejects.toBe(DENIED);
    expect(value.isCurrent).toBe(false);
  });

  test('after close, a new reader of a value gets the latest update and then ends', async () => {
    const value = await store.value('a', options);
    await value.update(() => 7);
    await value.close();
    await value.close();
    const observed: number[] = [];
    for await (const update of value) observed.push(update);
    expect(observed).toEqual([7]);
  });
});

describe('circuit breaker votes', () => {
  const vote = { observer: 'web/1', sequence: 1, forMs: 60_000 };

  test('votes disappear when they are withdrawn', async () => {
    const votes = store.breakerVotes();
    let currentVotes: readonly BreakerVote[] = [];
    votes.watch('payments', (observed) => {
      currentVotes = observed;
    });
    await votes.cast('payments', vote);
    await votes.cast('payments', { ...vote, observer: 'web/2' });
    await votes.withdraw('payments', 'web/1');
    await clock.sleep(100);
    expect(currentVotes.map(({ observer }) => observer)).toEqual(['web/2']);
  });

  test('votes are reported as an empty list when their watch is denied', async () => {
    const votes = store.breakerVotes();
    await votes.cast('payments', vote);
    failWatches(DENIED);
    const counts: number[] = [];
    votes.watch('payments', (observed) => void counts.push(observed.length));
    await clock.sleep(100);
    expect(counts).toEqual([1, 0]);
  });

  test('casting a vote has an unknown outcome if no member responds', async () => {
    connection.partition();
    const error = await failureOf(store.breakerVotes().cast('payments', vote));
    expect(error).toMatchObject({ code: 'Timeout', outcome: 'unknown' });
  });
});

describe('a schedule', () => {
  test('a schedule does not run if its leader key was deleted while it waited', async () => {
    const stop = new AbortController();
    const tokens: number[] = [];
    const txn = basicStore.txn.bind(basicStore);
    const work = ({ token }: { token: number }): void => {
      if (tokens.push(token) === 2) stop.abort();
    };
    const scheduleDone = store.schedule('a', work, { every: '10s', signal: stop.signal });
    await clock.sleep(1_000);
    basicStore.txn = async (...input) => {
      basicStore.txn = txn;
      await basicStore.delete({ prefix: 'schedules/a/' });
      return txn(...input);
    };
    await scheduleDone;
    expect(new Set(tokens).size).toBe(2);
  });

  test('without onError, a failed cron run emits a warning and is retried before the next is due', async () => {
    const stop = new AbortController();
    const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
    onTestFinished(() => warn.mockRestore());
    const hours: number[] = [];
    const work = (): void => {
      if (hours.push(Math.floor(clock.monotonicMs() / 3_600_000)) === 1) throw new Error('disk full');
      stop.abort();
    };
    await store.schedule('report', work, { cron: '0 * * * *', ttl: '10m', signal: stop.signal });
    expect(hours).toEqual([1, 1]);
    expect(String(warn.mock.calls[0]?.[0])).toMatch(/report.*disk full/);
  });
});
