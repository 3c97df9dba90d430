/** Contract tests of request batching, on any server. */

import { connect, key, put } from '@polder/client';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { ProxiedServer } from '../proxied-server.ts';

const LONG_TIMEOUT = { timeout: '60s' };

export function batchContract(name: string, start: () => Promise<ProxiedServer>): void {
  describe(`batches on ${name}`, () => {
    let server: ProxiedServer;
    let store: Awaited<ReturnType<typeof connect>>;

    beforeAll(async () => {
      server = await start();
      store = await connect([server.proxy.address], { ...LONG_TIMEOUT, batch: true });
    });
    afterAll(async () => {
      await store.close();
      await server.close();
    });

    it('calls made in the same tick are sent as one transaction, and each gets its own response', async () => {
      await store.put('old', '1');
      const [firstPut, secondPut, deleteResult, getResult, rangeResult] = await Promise.all([
        store.put('a', '1'),
        store.put('b', '2'),
        store.delete('old'),
        store.get('a'),
        store.range({ prefix: '' }),
      ]);
      expect(secondPut).toEqual(firstPut);
      expect(deleteResult).toEqual({ ...firstPut, deleted: 1 });
      expect(getResult).toMatchObject({ ...firstPut, entry: { text: '1' } });
      expect(rangeResult.entries.map(({ key }) => key)).toEqual(['a', 'b']);
    });

    it('a call may have a timeout above the maximum delay of setTimeout', async () => {
      expect((await store.get('a', { timeout: '30d' })).entry?.text).toBe('1');
    });

    it('a batch that exceeds the server’s limits is split', async () => {
      const { revision } = await store.get('a');
      const writes = Array.from({ length: 300 }, (_, index) => store.put(`many/${index}`, String(index), LONG_TIMEOUT));
      const revisions = new Set((await Promise.all(writes)).map((response) => response.revision));
      expect(revisions.size).toBe(3);
      expect(Math.max(...revisions)).toBe(revision + 3);
      await Promise.all([1, 2, 3].map((index) => store.put(`large/${index}`, 'x'.repeat(900_000), LONG_TIMEOUT)));
    });

    it('writes to the same key keep their order', async () => {
      const writes = Array.from({ length: 20 }, (_, index) => store.put('same', String(index), LONG_TIMEOUT));
      const deletion = store.delete({ prefix: 'same' }, LONG_TIMEOUT);
      await Promise.all([...writes, deletion, store.put('same/2', 'last', LONG_TIMEOUT)]);
      expect((await deletion).deleted).toBe(1);
      expect((await store.range({ prefix: 'same' })).entries.map(({ text }) => text)).toEqual(['last']);
    });

    it('a txn sees the put before it, and not the put after it', async () => {
      const [, { succeeded }] = await Promise.all([
        store.put('mixed', '1', LONG_TIMEOUT),
        store.txn([key('mixed').is('1')], [put('mixed', '2')], [], LONG_TIMEOUT),
        store.put('mixed', '3', LONG_TIMEOUT),
      ]);
      expect([succeeded, (await store.get('mixed')).entry?.text]).toEqual([true, '3']);
    });

    it('a rejected call does not fail the rest of its batch', async () => {
      const results = await Promise.allSettled([
        store.put('fine/1', '1'),
        store.put('refused', '1', { lease: { id: 77n } as never }),
        store.get('fine/1'),
      ]);
      expect(results).toMatchObject([
        { status: 'fulfilled' },
        { reason: { code: 'LeaseLost', outcome: 'notApplied' } },
        {},
      ]);
      expect((await store.get('fine/1')).entry?.text).toBe('1');
      expect((await store.get('refused')).entry).toBeNull();
    });

    it('after a lost response, writes have an unknown outcome and reads are retried', async () => {
      server.proxy.dropResponseTo('lost value');
      const results = await Promise.allSettled([
        store.put('lost', 'lost value', LONG_TIMEOUT),
        store.get('lost', LONG_TIMEOUT),
      ]);
      expect(results).toMatchObject([
        { reason: { code: 'Unknown', outcome: 'unknown' } },
        { status: 'fulfilled', value: { entry: { text: 'lost value' } } },
      ]);
    });

    it('each call in a batch honors its own timeout and signal', async () => {
      const aborted = store.put('own', '1', { signal: AbortSignal.abort() });
      await expect(aborted).rejects.toMatchObject({ code: 'Aborted', outcome: 'notApplied' });
      server.proxy.blackhole();
      const [shortTimeoutCall, longTimeoutCall] = await Promise.allSettled([
        store.get('own', { timeout: 50 }),
        store.get('own', LONG_TIMEOUT),
      ]);
      expect([shortTimeoutCall.status, longTimeoutCall.status]).toEqual(['rejected', 'fulfilled']);
    });
  });
}
