import type { Held } from '@polder/client';
import { expect } from 'vitest';
import { createTestFunction, SkippingClock, type StartWorld } from './world.ts';

const untilAborted = (signal: AbortSignal): Promise<void> =>
  new Promise((resolve) => {
    if (signal.aborted) resolve();
    signal.addEventListener('abort', () => resolve(), { once: true });
  });

export function leadContract(start: StartWorld): void {
  const it = createTestFunction(start);
  it('there is one leader at a time, and `leader` reports it', async (scene) => {
    const [a, b, c] = [await scene.open(), await scene.open(), await scene.open()];
    const leaders: (string | null)[] = [];
    const watching = new AbortController();
    const observing = (async () => {
      for await (const leader of c.leader('cron', { signal: watching.signal })) leaders.push(leader?.value ?? null);
    })();
    await scene.until(() => leaders.length === 1);
    const stop = new AbortController();
    let terms = 0;
    const first = a.lead('cron', ({ signal }) => (terms++, untilAborted(signal)), { value: 'a', signal: stop.signal });
    await scene.until(() => leaders.at(-1) === 'a');
    const second = b.lead('cron', () => scene.until(() => leaders.at(-1) === 'b'), { value: 'b' });
    await scene.until(async () => (await c.range({ prefix: 'cron/' })).entries.length === 2);
    stop.abort();
    await Promise.all([first, second]);
    await scene.until(() => leaders.at(-1) === null);
    watching.abort();
    await observing;
    expect([terms, leaders]).toEqual([1, [null, 'a', 'b', null]]);
  });

  it('an error while leading reaches the caller, and the next candidate takes over', async (scene) => {
    const [a, b] = [await scene.open(), await scene.open()];
    const failed = a.lead('cron', () => Promise.reject(new Error('disk full')));
    await expect(failed).rejects.toThrow('disk full');
    await b.lead('cron', () => undefined);
  });

  it('after a lost lease, the next term begins only once the callback has returned', async (scene) => {
    const clock = new SkippingClock(scene.world.clock);
    const store = await scene.open({ clock });
    const terms: Held[] = [];
    let running = 0;
    await store.lead('cron', async (term) => {
      expect(++running).toBe(1);
      terms.push(term);
      if (terms.length === 1) {
        clock.skip(60_000);
        expect(term.signal.aborted).toBe(true);
        await scene.world.clock.sleep(20);
        running--;
        throw new Error('ignored, because somebody else may lead');
      }
      running--;
    });
    expect(terms).toHaveLength(2);
    expect(terms[1]?.token).toBeGreaterThan(terms[0]?.token ?? 0);
  });

  it('closing the store ends the term, and waits for the callback', async (scene) => {
    const [a, b] = [await scene.open(), await scene.open()];
    let [hasBegun, hasEnded] = [false, false];
    const leading = a.lead('cron', async ({ signal }) => {
      hasBegun = true;
      await untilAborted(signal);
      await a.put('last', 'words');
      hasEnded = true;
    });
    await scene.until(() => hasBegun);
    await a.close();
    expect(hasEnded).toBe(true);
    await leading;
    await b.lead('cron', () => undefined);
    expect((await b.get('last')).entry?.text).toBe('words');
  });
}
