/** Contract tests for watches, which every server implementation must pass. */

import { type BasicStore, type Change, connect, type RemoteStore } from '@polder/client';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { failureOf } from '../failure.ts';
import type { ProxiedServer } from '../proxied-server.ts';

const LONG_TIMEOUT = { timeout: '60s' };

type OpenStore = (addresses: readonly string[], options: typeof LONG_TIMEOUT) => Promise<BasicStore & AsyncDisposable>;

/** `open` connects the client. Default: over gRPC. */
export function watchContract(name: string, start: () => Promise<ProxiedServer>, open: OpenStore = connect): void {
  describe(`a watch on ${name}`, () => {
    let server: ProxiedServer;
    let store: BasicStore;

    beforeAll(async () => {
      server = await start();
      store = await open([server.proxy.address], LONG_TIMEOUT);
    });
    afterAll(async () => {
      await store.close();
      await server.close();
    });

    it('reports every change since the `watch` call, even if iteration starts later', async () => {
      const changes = store.watch({ prefix: 'early/' });
      await store.put('early/a', '1', LONG_TIMEOUT);
      await store.put('early/a', '2', LONG_TIMEOUT);
      await store.delete('early/a', LONG_TIMEOUT);
      expect(formatChanges(await take(changes, 3))).toEqual([
        'put early/a 1 last',
        'put early/a 2 last',
        'delete early/a last',
      ]);
    });

    it('continues from a revision, and can report previous values', async () => {
      const { revision } = await store.get('from');
      await store.put('from', '1', LONG_TIMEOUT);
      await store.put('from', '2', LONG_TIMEOUT);
      const [first, second] = await take(store.watch('from', { from: revision + 1, previous: true }), 2);
      expect(first).not.toHaveProperty('previous');
      expect(second).toMatchObject({ previous: { text: '1' }, entry: { text: '2' } });
    });

    it('reports each change once and in order while connections break, and never splits a transaction', async () => {
      const count = 60;
      const { revision } = await store.get('order/a');
      const pendingChanges = take(store.watch({ prefix: 'order/' }, { from: revision + 1 }), 2 * count, (index) => {
        if (index % 15 === 0) server.proxy.disconnect();
      });
      await using writer = await connect([server.proxy.address], LONG_TIMEOUT);
      for (let index = 0; index < count; index++) await writeOnce(writer, index);
      const received = formatChanges(await pendingChanges);
      expect(received).toEqual(
        Array.from({ length: count }, (_, index) => [`put order/a ${index}`, `put order/b ${index} last`]).flat(),
      );
    });

    it('fails after a compaction, and reports the first revision that is still available', async () => {
      const firstRevision = (await store.put('compacted', '1', LONG_TIMEOUT)).revision;
      await store.delete('compacted', LONG_TIMEOUT);
      const { revision } = await store.delete('compacted', LONG_TIMEOUT);
      await store.put('compacted', '2', LONG_TIMEOUT);
      await server.compact(revision);
      for (const from of [firstRevision, revision]) {
        const error = await failureOf(take(store.watch('compacted', { from }), 1));
        expect(error).toMatchObject({ code: 'Compacted', from: revision + 1 });
        expect(formatChanges(await take(store.watch('compacted', { from: error.from }), 1))).toEqual([
          'put compacted 2 last',
        ]);
      }
    });

    it('rejects an empty key range', async () => {
      const pendingChanges = take(store.watch({ from: 'b', to: 'a' }), 1);
      expect(await failureOf(pendingChanges)).toMatchObject({ code: 'Misused' });
    });

    it('is cancelled on the server when the client stops iterating', async () => {
      await expect.poll(() => server.countWatches()).toBe(0);
      const controller = new AbortController();
      const endedByAbort = take(store.watch('ended', { signal: controller.signal }), 1);
      const endedByBreak = take(store.watch('ended/too'), 1);
      await expect.poll(() => server.countWatches()).toBe(2);
      controller.abort();
      expect(await endedByAbort).toEqual([]);
      await store.put('ended/too', '');
      await endedByBreak;
      await expect.poll(() => server.countWatches()).toBe(0);
    });

    it('applies backpressure to the server while its reader is slow', async () => {
      const value = 'x'.repeat(1_000_000);
      const count = 20;
      const iterator = store.watch('slow')[Symbol.asyncIterator]();
      const first = iterator.next();
      await store.put('slow', value, LONG_TIMEOUT);
      await first;
      const bytesBefore = server.proxy.bytesToClients;
      for (let index = 1; index < count; index++) await store.put('slow', value, LONG_TIMEOUT);
      // Without backpressure, all values would have been sent by now. Allow up to half of them, because the size of
      // the kernel's buffers differs between machines.
      expect(server.proxy.bytesToClients - bytesBefore).toBeLessThan((count * value.length) / 2);
      for (let index = 1; index < count; index++) {
        expect((await iterator.next()).value).toMatchObject({ entry: { version: index + 1 } });
      }
      await iterator.return?.();
    });

    it('fails if the store was reset to an earlier revision', async () => {
      const { revision } = await store.put('reset', '1', LONG_TIMEOUT);
      expect((await failureOf(take(store.watch('reset', { from: revision + 2 }), 1))).code).toBe('Reset');
    });

    it('waits while its address leads to another cluster', async () => {
      const controller = new AbortController();
      const changes = take(store.watch('reset', { signal: controller.signal }), 1);
      // This write acts as a barrier: the client holds it until the watch has determined its start revision.
      await store.put('another', '', LONG_TIMEOUT);
      await server.replaceWithEmpty();
      const readMessage = async () => (await failureOf(store.get('reset', { timeout: '200ms' }))).message;
      await expect.poll(readMessage, { timeout: 60_000 }).toContain('leads to another cluster');
      controller.abort();
      expect(await changes).toEqual([]);
    });
  });
}

async function take(changes: AsyncIterable<Change>, count: number, onEach: (index: number) => void = () => undefined) {
  const collectedChanges: Change[] = [];
  if (count === 0) return collectedChanges;
  for await (const change of changes) {
    collectedChanges.push(change);
    onEach(collectedChanges.length);
    if (collectedChanges.length === count) break;
  }
  return collectedChanges;
}

/** Formats each change as a string. The suffix `last` marks the final change of a transaction. */
function formatChanges(changes: readonly Change[]): string[] {
  return changes.map((change) => {
    const value = change.type === 'put' ? ` ${change.entry.text}` : '';
    return `${change.type} ${change.key}${value}${change.isLast ? ' last' : ''}`;
  });
}

/** Writes two keys in one transaction, exactly once. */
async function writeOnce(store: RemoteStore, index: number): Promise<void> {
  const write = async (t: { put(key: string, value: string): void }): Promise<void> => {
    t.put('order/a', String(index));
    t.put('order/b', String(index));
  };
  await store.transact(write, { ...LONG_TIMEOUT, once: true });
}
