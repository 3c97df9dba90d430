/** Contract tests of watches, on any server. */

import { type BasicStore, type Change, connect, type RemoteStore } from '@polder/client';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { failureOf } from '../failure.ts';
import type { ProxiedServer } from '../proxied-server.ts';

const PATIENT = { timeout: '60s' };

type Open = (addresses: readonly string[], options: typeof PATIENT) => Promise<BasicStore & AsyncDisposable>;

/** `open`: how the client connects. Default: over gRPC. */
export function watchContract(name: string, start: () => Promise<ProxiedServer>, open: Open = connect): void {
  describe(`a watch on ${name}`, () => {
    let server: ProxiedServer;
    let store: BasicStore;

    beforeAll(async () => {
      server = await start();
      store = await open([server.proxy.address], PATIENT);
    });
    afterAll(async () => {
      await store.close();
      await server.close();
    });

    it('reports every change after its call, even if its loop starts later', async () => {
      const changes = store.watch({ prefix: 'early/' });
      await store.put('early/a', '1', PATIENT);
      await store.put('early/a', '2', PATIENT);
      await store.delete('early/a', PATIENT);
      expect(shown(await take(changes, 3))).toEqual([
        'put early/a 1 last',
        'put early/a 2 last',
        'delete early/a last',
      ]);
    });

    it('continues from a revision, and can tell what was there before', async () => {
      const { revision } = await store.get('from');
      await store.put('from', '1', PATIENT);
      await store.put('from', '2', PATIENT);
      const [first, second] = await take(store.watch('from', { from: revision + 1, previous: true }), 2);
      expect(first).not.toHaveProperty('previous');
      expect(second).toMatchObject({ previous: { text: '1' }, entry: { text: '2' } });
    });

    it('reports each change once and in order while connections break, and never splits a transaction', async () => {
      const count = 60;
      const { revision } = await store.get('order/a');
      const watching = take(store.watch({ prefix: 'order/' }, { from: revision + 1 }), 2 * count, (at) => {
        if (at % 15 === 0) server.proxy.disconnect();
      });
      await using writer = await connect([server.proxy.address], PATIENT);
      for (let at = 0; at < count; at++) await writeOnce(writer, at);
      const seen = shown(await watching);
      expect(seen).toEqual(
        Array.from({ length: count }, (_, at) => [`put order/a ${at}`, `put order/b ${at} last`]).flat(),
      );
    });

    it('says that changes were compacted, and from where they are complete', async () => {
      const first = (await store.put('compacted', '1', PATIENT)).revision;
      await store.delete('compacted', PATIENT);
      const { revision } = await store.delete('compacted', PATIENT);
      await store.put('compacted', '2', PATIENT);
      await server.compact(revision);
      for (const from of [first, revision]) {
        const error = await failureOf(take(store.watch('compacted', { from }), 1));
        expect(error).toMatchObject({ code: 'Compacted', from: revision + 1 });
        expect(shown(await take(store.watch('compacted', { from: error.from }), 1))).toEqual(['put compacted 2 last']);
      }
    });

    it('refuses an empty span', async () => {
      const watching = take(store.watch({ from: 'b', to: 'a' }), 1);
      expect(await failureOf(watching)).toMatchObject({ code: 'Misused' });
    });

    it('ends at the server when its loop ends, without an error', async () => {
      await expect.poll(() => server.watches()).toBe(0);
      const controller = new AbortController();
      const aborted = take(store.watch('ended', { signal: controller.signal }), 1);
      const broken = take(store.watch('ended/too'), 1);
      await expect.poll(() => server.watches()).toBe(2);
      controller.abort();
      expect(await aborted).toEqual([]);
      await store.put('ended/too', '');
      await broken;
      await expect.poll(() => server.watches()).toBe(0);
    });

    it('keeps changes at the server while its reader is slow', async () => {
      const value = 'x'.repeat(1_000_000);
      const count = 20;
      const iterator = store.watch('slow')[Symbol.asyncIterator]();
      const first = iterator.next();
      await store.put('slow', value, PATIENT);
      await first;
      const before = server.proxy.bytesToClients;
      for (let at = 1; at < count; at++) await store.put('slow', value, PATIENT);
      // The kernel's buffers take several values, and their size depends on the machine. A client that reads on takes all.
      expect(server.proxy.bytesToClients - before).toBeLessThan((count * value.length) / 2);
      for (let at = 1; at < count; at++) {
        expect((await iterator.next()).value).toMatchObject({ entry: { version: at + 1 } });
      }
      await iterator.return?.();
    });

    it('fails if the store went back in time', async () => {
      const { revision } = await store.put('reset', '1', PATIENT);
      expect((await failureOf(take(store.watch('reset', { from: revision + 2 }), 1))).code).toBe('Reset');
      const early = failureOf(take(store.watch('reset'), 1));
      const late = store.watch('reset');
      // A write waits until both know where they begin.
      await store.put('another', '', PATIENT);
      await server.replace();
      expect((await early).code).toBe('Reset');
      expect((await failureOf(take(late, 1))).code).toBe('Reset');
    });
  });
}

async function take(changes: AsyncIterable<Change>, count: number, onEach: (at: number) => void = () => undefined) {
  const taken: Change[] = [];
  if (count === 0) return taken;
  for await (const change of changes) {
    taken.push(change);
    onEach(taken.length);
    if (taken.length === count) break;
  }
  return taken;
}

function shown(changes: readonly Change[]): string[] {
  return changes.map((change) => {
    const value = change.type === 'put' ? ` ${change.entry.text}` : '';
    return `${change.type} ${change.key}${value}${change.isLast ? ' last' : ''}`;
  });
}

/** Writes two keys in one transaction, exactly once. */
async function writeOnce(store: RemoteStore, at: number): Promise<void> {
  const write = async (t: { put(key: string, value: string): void }): Promise<void> => {
    t.put('order/a', String(at));
    t.put('order/b', String(at));
  };
  await store.transact(write, { ...PATIENT, once: true });
}
