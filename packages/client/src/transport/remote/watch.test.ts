import { expect, onTestFinished, test } from 'vitest';
import { VirtualClock } from '../../../test/virtual-clock.ts';
import { Semaphore } from '../../support/semaphore.ts';
import { watchChanges } from './watch.ts';

const KEY = Uint8Array.of(97);
const passThrough = { encode: (message: unknown) => message, decode: (message: unknown) => message };

/** Starts watches on a connection that has been replaced, and that has a change every 100 ms. */
function startWatches(count: number, successorResponse: object) {
  const clock = new VirtualClock();
  const closed = new AbortController();
  onTestFinished(() => closed.abort());
  const seen = { changes: 0, tries: 0, opening: 0, maxOpening: 0 };
  const replaced = {
    isReplaced: true,
    async *stream() {
      for (let revision = 2n; ; revision++) {
        await clock.sleep(100);
        const kv = { key: KEY, value: KEY, modRevision: revision, createRevision: 1n, version: 1n, lease: 0n };
        yield { events: [{ type: 0, kv }] };
      }
    },
  };
  const successor = {
    async *stream() {
      seen.tries++;
      seen.maxOpening = Math.max(seen.maxOpening, ++seen.opening);
      await clock.sleep(10);
      seen.opening--;
      yield successorResponse;
      await clock.sleep(1e9);
    },
  };
  const parameters = {
    range: { key: KEY, rangeEnd: new Uint8Array() },
    prefixBytes: 0,
    codecs: { Watch: passThrough },
    streamConnections: { getConnection: async () => replaced, usableConnection: successor },
    openings: new Semaphore(5),
    clock,
    from: Promise.resolve(1),
    closeSignal: closed.signal,
    isBackground: true,
  };
  const consume = async (): Promise<void> => {
    for await (const _ of watchChanges(parameters as never)) seen.changes++;
  };
  for (let index = 0; index < count; index++) consume().catch(() => undefined);
  return { clock, seen };
}

test('a watch that the new member refuses keeps its pace at the old one, and tries again only every ten seconds', async () => {
  const { clock, seen } = startWatches(1, { canceled: true, compactRevision: 1_000n, cancelReason: '', events: [] });
  await clock.sleep(25_000);
  expect(seen.tries).toBe(3);
  expect(seen.changes).toBeGreaterThan(245);
});

test('watches that follow their client together open in turns', async () => {
  const { clock, seen } = startWatches(50, { header: { revision: 2n }, events: [] });
  await clock.sleep(5_000);
  expect(seen).toMatchObject({ changes: 50, tries: 50 });
  expect(seen.maxOpening).toBeLessThanOrEqual(5);
});
