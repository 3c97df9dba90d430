import type { LockHandle } from '@polder/client';
import { expect } from 'vitest';
import { createTestFunction, SkippingClock, type StartFixture } from './world.ts';

const untilAborted = (signal: AbortSignal): Promise<void> =>
  new Promise((resolve) => {
    if (signal.aborted) resolve();
    signal.addEventListener('abort', () => resolve(), { once: true });
  });

export function electionContract(start: StartFixture): void {
  const it = createTestFunction(start);
  it('there is one leader at a time, and `leader` reports it', async (context) => {
    const [a, b, c] = [await context.open(), await context.open(), await context.open()];
    const leaders: (string | null)[] = [];
    const stopWatching = new AbortController();
    const observerLoop = (async () => {
      for await (const leader of c.leader('cron', { signal: stopWatching.signal })) leaders.push(leader?.value ?? null);
    })();
    await context.waitUntil(() => leaders.length === 1);
    const stopLeading = new AbortController();
    let termCount = 0;
    const campaignA = a.lead('cron', ({ signal }) => (termCount++, untilAborted(signal)), {
      value: 'a',
      signal: stopLeading.signal,
    });
    await context.waitUntil(() => leaders.at(-1) === 'a');
    const campaignB = b.lead('cron', () => context.waitUntil(() => leaders.at(-1) === 'b'), { value: 'b' });
    await context.waitUntil(async () => (await c.range({ prefix: 'cron/' })).entries.length === 2);
    stopLeading.abort();
    await Promise.all([campaignA, campaignB]);
    await context.waitUntil(() => leaders.at(-1) === null);
    stopWatching.abort();
    await observerLoop;
    expect([termCount, leaders]).toEqual([1, [null, 'a', 'b', null]]);
  });

  it('an error while leading reaches the caller, and the next candidate takes over', async (context) => {
    const [a, b] = [await context.open(), await context.open()];
    const campaign = a.lead('cron', () => Promise.reject(new Error('disk full')));
    await expect(campaign).rejects.toThrow('disk full');
    await b.lead('cron', () => undefined);
  });

  it('after a lost lease, the next term begins only once the callback has returned', async (context) => {
    const clock = new SkippingClock(context.world.clock);
    const store = await context.open({ clock });
    const terms: LockHandle[] = [];
    let activeCallbackCount = 0;
    await store.lead('cron', async (term) => {
      expect(++activeCallbackCount).toBe(1);
      terms.push(term);
      if (terms.length === 1) {
        clock.skip(60_000);
        expect(term.signal.aborted).toBe(true);
        await context.world.clock.sleep(20);
        activeCallbackCount--;
        throw new Error('ignored, because somebody else may lead');
      }
      activeCallbackCount--;
    });
    expect(terms).toHaveLength(2);
    expect(terms[1]?.token).toBeGreaterThan(terms[0]?.token ?? 0);
  });

  it('closing the store ends the term, and waits for the callback', async (context) => {
    const [a, b] = [await context.open(), await context.open()];
    let [hasBegun, hasEnded] = [false, false];
    const campaign = a.lead('cron', async ({ signal }) => {
      hasBegun = true;
      await untilAborted(signal);
      await a.put('last', 'words');
      hasEnded = true;
    });
    await context.waitUntil(() => hasBegun);
    await a.close();
    expect(hasEnded).toBe(true);
    await campaign;
    await b.lead('cron', () => undefined);
    expect((await b.get('last')).entry?.text).toBe('words');
  });
}
