import type { Entry } from '@polder/client';
import { expect } from 'vitest';
import { putBinary } from './binary-keys.ts';
import { createTestFunction, type StartFixture } from './world.ts';

function formatState(state: ReadonlyMap<string, Entry> | undefined): string {
  return [...(state ?? [])].map(([key, { text }]) => `${key}=${text}`).join(' ');
}

export function followContract(start: StartFixture): void {
  const it = createTestFunction(start);
  it('yields the full state at the start, and again after each change', async (context) => {
    const store = await context.open();
    await store.put('a/1', 'x');
    const states = store.follow({ prefix: 'a/' })[Symbol.asyncIterator]();
    const next = async () => formatState((await states.next()).value ?? undefined);
    expect(await next()).toBe('a/1=x');
    await store.put('b', 'ignored');
    await store.put('a/2', 'y');
    expect(await next()).toBe('a/1=x a/2=y');
    await store.delete('a/1');
    expect(await next()).toBe('a/2=y');
    await states.return?.();
  });

  it('a slow reader skips states, but never the newest', async (context) => {
    const store = await context.open();
    const states = store.follow({ prefix: 'a/' })[Symbol.asyncIterator]();
    const initialState = (await states.next()).value;
    const fastReader = store.follow({ prefix: 'a/' })[Symbol.asyncIterator]();
    // If the changes reach the slow reader late, it has nothing to skip. In that case, retry with more changes.
    let statesSeen = 20;
    for (let end = 20; statesSeen === 20 && end <= 200; end += 20) {
      for (let i = end - 19; i <= end; i++) await store.put('a/1', String(i));
      while (formatState((await fastReader.next()).value ?? undefined) !== `a/1=${end}`);
      statesSeen = 0;
      for (let last = ''; last !== `a/1=${end}`; statesSeen++)
        last = formatState((await states.next()).value ?? undefined);
    }
    expect(statesSeen).toBeLessThan(20);
    await fastReader.return?.();
    expect(formatState(initialState ?? undefined), 'a yielded state is never mutated').toBe('');
    await states.return?.();
  });

  it('includes a key that sorts after a thousand non-UTF-8 keys', async (context) => {
    const store = await context.open();
    for (let part = 0; part < 10; part++) {
      const keys = Array.from({ length: 100 }, (_, index) => Uint8Array.of(0x61, 0x2f, 0x80, part, index));
      await store.txn(
        [],
        keys.map((key) => putBinary(key, key)),
      );
    }
    await store.put('a/é', '');
    const states = store.follow({ prefix: 'a/' })[Symbol.asyncIterator]();
    const state = (await states.next()).value;
    expect([state?.size, state?.has('a/é')]).toEqual([1_001, true]);
    await states.return?.();
  });

  it('survives a compaction, and drops deleted keys', async (context) => {
    const [store, other] = [await context.open(), await context.open()];
    await store.put('a/1', 'x');
    const states = store.follow({ prefix: 'a/' })[Symbol.asyncIterator]();
    await states.next();
    await other.delete('a/1');
    for (const value of ['1', '2', '3']) await other.put('a/2', value);
    await context.world.compact();
    let last = '';
    while (last !== 'a/2=3') last = formatState((await states.next()).value ?? undefined);
    await states.return?.();
  });

  it('ends when its signal aborts, and throws when the store is closed', async (context) => {
    const store = await context.open();
    const controller = new AbortController();
    for await (const _ of store.follow({ prefix: 'a/' }, { signal: controller.signal })) controller.abort();
    const followLoop = (async () => {
      for await (const _ of store.follow({ prefix: 'a/' })) void store.close();
    })();
    await expect(followLoop).rejects.toMatchObject({ code: 'Closed' });
  });
}
