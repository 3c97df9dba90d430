/** Contract tests of `connect` and single requests, on any server. */

import { type ConnectionEvent, connect, get, key, put, type RemoteStore } from '@polder/client';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { failureOf } from '../failure.ts';
import { freePort } from '../ports.ts';
import type { ProxiedServer } from '../proxied-server.ts';
import { FaultyProxy } from '../proxy.ts';
import { checkPagesAgainstModel } from './range-contract.ts';

/** A generous timeout, because a busy machine may be much slower than the default allows. */
const LONG_TIMEOUT = { timeout: '60s' };

export function connectionContract(name: string, start: () => Promise<ProxiedServer>): void {
  describe(`a connection to ${name}`, () => {
    let server: ProxiedServer;
    const openStore = (options = {}): Promise<RemoteStore> => {
      return connect([server.proxy.address], { ...LONG_TIMEOUT, ...options });
    };

    beforeAll(async () => {
      server = await start();
    });
    afterAll(() => server.close());

    it('reads, writes and deletes keys under its prefix', async () => {
      await using store = await openStore({ prefix: 'shop/' });
      await using unprefixedStore = await openStore();
      const { revision } = await store.put('a', '{"n":1}', LONG_TIMEOUT);
      expect(await store.get('a')).toMatchObject({
        revision,
        entry: { key: 'a', text: '{"n":1}', revision, version: 1 },
      });
      expect((await store.get('a')).entry?.json()).toEqual({ n: 1 });
      expect((await unprefixedStore.get('shop/a')).entry?.bytes).toEqual(new TextEncoder().encode('{"n":1}'));
      expect((await unprefixedStore.get('a')).entry).toBe(null);
      await unprefixedStore.put('shoq', 'not in the shop');
      await store.put('b', '2');
      expect((await store.range({ prefix: '' })).entries.map((entry) => entry.key)).toEqual(['a', 'b']);
      expect((await store.range({ from: 'b' })).entries.map((entry) => entry.key)).toEqual(['b']);
      expect(await store.range({ prefix: '' }, { limit: 1 })).toMatchObject({
        more: true,
        count: 2,
        entries: [{ key: 'a' }],
      });
      expect(await store.delete({ prefix: '' })).toMatchObject({ deleted: 2 });
      expect((await unprefixedStore.range({ prefix: '' })).entries.map((entry) => entry.key)).toEqual(['shoq']);
      expect(await store.get('a', { revision })).toMatchObject({ entry: { text: '{"n":1}' } });
    });

    it.each([
      { seed: 1, prefix: 'pages/', batch: false },
      { seed: 2, prefix: 'batched-pages/', batch: true },
    ])('lists pages as a model does, with $prefix', async ({ seed, ...options }) => {
      await using store = await openStore(options);
      await using unprefixedStore = await openStore();
      for (const neighbor of ['.', '0']) await unprefixedStore.put(options.prefix.replace('/', neighbor), 'outside');
      await checkPagesAgainstModel(store, seed);
    });

    it('runs a transaction if its conditions hold', async () => {
      await using store = await openStore({ prefix: 'txn/' });
      const initialRead = await store.get('x');
      const first = await store.txn([key('x').isAbsent()], [put('x', '1'), get('x')]);
      expect(first).toMatchObject({ succeeded: true, read: [{ entries: [{ text: '1' }] }] });
      const second = await store.txn([key('x').unchangedSince(initialRead)], [put('x', '2')], [get({ prefix: '' })]);
      expect(second).toMatchObject({ succeeded: false, read: [{ entries: [{ key: 'x', text: '1' }] }] });
      expect(await store.txn([key('x').is('1'), key('x').exists()], [])).toMatchObject({ succeeded: true });
    });

    it('rejects invalid arguments before it sends them', async () => {
      await using store = await openStore();
      const invalidCalls = [
        store.put('', 'x'),
        store.put('a', 7 as never),
        store.put(new Uint8Array([0xff]), 'x'),
        store.get('a', { timeuot: 5 } as never),
        store.get('a', { timeout: -1 }),
        store.get('a', { timeout: '5 parsecs' }),
        store.range({ prefix: 'a' }, { limit: 0.5 }),
        connect(['10.0.0.1']),
        connect([]),
        connect(['http://10.0.0.1:1', 'https://10.0.0.1:1']),
        connect(['10.0.0.1:1'], { user: { name: 'ann' }, passwort: 'x' } as never),
      ];
      for (const call of invalidCalls)
        expect(await failureOf(call)).toMatchObject({ code: 'Misused', outcome: 'notApplied' });
    });

    it('names the size of a transaction that is too large, and the limits', async () => {
      await using store = await openStore();
      const names = Array.from({ length: 129 }, (_, index) => `many/${index}`);
      const calls = {
        'operations: 129, conditions: 0,': () =>
          store.txn(
            [],
            [],
            names.map((each) => put(each, '')),
          ),
        'operations: 1, conditions: 129,': () =>
          store.transact(async (t) => {
            await Promise.all(names.map((each) => t.get(each)));
            t.put('a', '');
          }, LONG_TIMEOUT),
        'bytes: 1600073': () => store.txn([], [put('a', 'x'.repeat(1_600_000))]),
        'bytes: 5000073': () => store.txn([], [put('a', 'x'.repeat(5_000_000))]),
      };
      for (const [size, call] of Object.entries(calls)) {
        expect(await failureOf(call())).toMatchObject({
          code: 'TooLarge',
          outcome: 'notApplied',
          message: expect.stringMatching(`${size}.* limits are 128 operations, 128 conditions and 1572864 bytes`),
        });
      }
    });

    it('reports the outcome notApplied when the server rejects a request', async () => {
      await using store = await openStore();
      const { revision } = await store.put('a', '1');
      const tooManyOperations = Array.from({ length: 129 }, (_, index) => put(`many/${index}`, ''));
      expect(await failureOf(store.txn([], tooManyOperations))).toMatchObject({
        code: 'TooLarge',
        outcome: 'notApplied',
      });
      const large = 'x'.repeat(1_600_000);
      expect(await failureOf(store.put('a', large))).toMatchObject({ code: 'TooLarge', outcome: 'notApplied' });
      const lease = { id: 77n } as never;
      expect(await failureOf(store.put('a', '2', { lease }))).toMatchObject({
        code: 'LeaseLost',
        outcome: 'notApplied',
      });
      expect((await store.get('a')).entry).toMatchObject({ text: '1', revision });
    });

    it('after a lost connection, retries reads and reports the outcome of writes as unknown', async () => {
      const events: ConnectionEvent[] = [];
      await using store = await openStore({ onConnection: (event: ConnectionEvent) => events.push(event) });
      await store.put('lost', '1');
      const { proxy } = server;
      proxy.dropResponseTo('lost');
      expect((await store.get('lost', LONG_TIMEOUT)).entry?.text).toBe('1');
      proxy.dropResponseTo('new value');
      const error = await failureOf(store.put('lost', 'new value', LONG_TIMEOUT));
      expect(error).toMatchObject({ code: 'Unknown', outcome: 'unknown' });
      expect((await store.get('lost', LONG_TIMEOUT)).entry?.text).toBe('new value');
      expect(events.map(({ type }) => type)).toEqual(['up', 'down', 'up', 'down', 'up']);
      expect(events[1]).toMatchObject({ endpoint: proxy.address, reason: expect.any(String) });
    });

    it('reconnects when the server stops responding', async () => {
      await using store = await openStore();
      await store.put('silent', '1');
      server.proxy.blackhole();
      expect((await store.get('silent', LONG_TIMEOUT)).entry?.text).toBe('1');
      await store.put('silent', '2', LONG_TIMEOUT);
    });

    it('while the server is down, a call waits until its timeout', async () => {
      const events: ConnectionEvent[] = [];
      await using store = await openStore({ onConnection: (event: ConnectionEvent) => events.push(event) });
      await store.put('away', '1');
      await server.halt();
      await expect.poll(() => events.at(-1)?.type).toBe('down');
      const timeoutError = await failureOf(store.put('away', '2', { timeout: 300 }));
      expect(timeoutError).toMatchObject({ outcome: 'notApplied' });
      const pendingPut = store.put('away', '3', LONG_TIMEOUT);
      await server.start();
      await pendingPut;
      expect((await store.get('away')).entry).toMatchObject({ text: '3', version: 2 });
    });

    it('ends a call when its signal is aborted', async () => {
      await using store = await openStore();
      expect(await failureOf(store.put('a', '1', { signal: AbortSignal.abort() }))).toMatchObject({
        code: 'Aborted',
        outcome: 'notApplied',
      });
      server.proxy.blackhole();
      const controller = new AbortController();
      const call = store.put('a', '1', { signal: controller.signal });
      setImmediate(() => setImmediate(() => controller.abort()));
      expect(await failureOf(call)).toMatchObject({ code: 'Aborted' });
    });

    it('closing the store frees every socket, and closing twice is safe', async () => {
      const store = await openStore();
      const lease = await store.lease({ ttl: '10s' });
      const connectionsBefore = server.proxy.connectionCount;
      const watchFailure = failureOf(store.watch('a')[Symbol.asyncIterator]().next());
      await store.put('b', '1');
      await Promise.all([store.close(), store.close()]);
      expect(lease.lost.aborted).toBe(true);
      expect((await watchFailure).code).toBe('Closed');
      expect(await failureOf(store.get('a'))).toMatchObject({ code: 'Closed', outcome: 'notApplied' });
      await expect.poll(() => server.proxy.connectionCount).toBeLessThanOrEqual(connectionsBefore - 2);
    });

    it("lists the cluster's members and their status", async () => {
      await using store = await openStore();
      const [member, ...others] = await store.members();
      expect(others).toEqual([]);
      const statuses = await store.status();
      expect(statuses).toContainEqual(
        expect.objectContaining({ endpoint: server.proxy.address, isLeader: true, id: member?.id }),
      );
    });
  });

  it('a failed connect reports the error for each address', async () => {
    const deadPort = await freePort();
    const deadAddress = `127.0.0.1:${deadPort}`;
    const proxy = await FaultyProxy.start(deadPort);
    proxy.shouldReject = () => true;
    const error = await failureOf(connect([proxy.address, deadAddress], { timeout: 500 }));
    expect(error).toMatchObject({ code: 'NoAnswer', outcome: 'notApplied' });
    expect([...(error.endpoints?.keys() ?? [])].toSorted()).toEqual([proxy.address, deadAddress].toSorted());
    expect(error.endpoints?.get(deadAddress)).toContain('ECONNREFUSED');
    await proxy.close();
  });
}
