import { expect } from 'vitest';
import { createTestFunction, type StartFixture, withLostResponses } from './world.ts';

function parseNumber(json: unknown): number {
  if (typeof json !== 'number') throw new Error(`${JSON.stringify(json)} is not a number`);
  return json;
}

export function valueContract(start: StartFixture): void {
  const it = createTestFunction(start);

  it('starts at `initial`, and tracks writes by other clients', async (context) => {
    const [a, b] = [await context.open(), await context.open()];
    const limit = await a.value('limit', { parse: parseNumber, initial: 1 });
    expect([limit.value, limit.revision, limit.isCurrent]).toEqual([1, 0, true]);
    expect((await a.get('limit')).entry).toBeNull();
    const { revision } = await b.put('limit', '2');
    await context.waitUntil(() => limit.value === 2);
    expect(limit.revision).toBe(revision);
    await b.delete('limit');
    await context.waitUntil(() => limit.value === 1);
  });

  it('keeps the last valid value', async (context) => {
    const store = await context.open();
    const errors: string[] = [];
    const onInvalid = (error: unknown): void => void errors.push((error as Error).message);
    await store.put('limit', '"none"');
    const limit = await store.value('limit', { parse: parseNumber, initial: 1, onInvalid });
    expect(limit.value).toBe(1);
    await store.put('limit', '2');
    // Intermediate values may be skipped, so wait before writing the next one.
    await context.waitUntil(() => limit.value === 2);
    expect(errors, 'an invalid value is reported only once').toHaveLength(1);
    await store.put('limit', 'not JSON');
    await context.waitUntil(() => errors.length === 2);
    expect(limit.value).toBe(2);
    expect(errors[0]).toBe('"none" is not a number');
    await expect(limit.update((current) => current + 1)).rejects.toMatchObject({
      code: 'Conflict',
      outcome: 'notApplied',
    });
    expect(
      (await store.get('limit')).entry?.text,
      'the invalid value is kept, because a newer program may understand it',
    ).toBe('not JSON');
    await store.put('limit', '2');
    expect(await limit.update((current) => current + 1)).toBe(3);
    await expect(limit.update(() => 'many' as never)).rejects.toThrow('"many" is not a number');
    expect((await store.get('limit')).entry?.text).toBe('3');
  });

  it('iteration yields the newest value, even after a compaction', async (context) => {
    const [a, b] = [await context.open(), await context.open()];
    const limit = await a.value('limit', { parse: parseNumber, initial: 0 });
    await b.put('limit', '1');
    await context.waitUntil(() => limit.value === 1);
    const yieldedValues: number[] = [];
    const readLoop = (async () => {
      for await (const current of limit) yieldedValues.push(current);
    })();
    await context.waitUntil(() => yieldedValues.length === 1);
    for (let i = 2; i <= 10; i++) await b.put('limit', String(i));
    await context.world.compact();
    await context.waitUntil(() => yieldedValues.at(-1) === 10);
    expect(yieldedValues).toEqual(yieldedValues.toSorted((x, y) => x - y));
    await limit.close();
    await readLoop;
  });

  it('updates are never lost and never applied twice, even if responses are lost', async (context) => {
    let calls = 0;
    const wrapStore = (store: Parameters<typeof withLostResponses>[0]) =>
      withLostResponses(store, () => calls++ % 5 === 4);
    const stores = [await context.open({ wrapStore }), await context.open({ wrapStore }), await context.open()];
    await Promise.all(
      stores.map(async (store) => {
        const count = await store.value('count', { parse: parseNumber, initial: 0 });
        for (let i = 0; i < 5; i++) {
          const written = await count.update((current) => current + 1);
          expect(count.value).toBeGreaterThanOrEqual(written);
        }
      }),
    );
    expect((await stores[0]?.get('count'))?.entry?.text).toBe('15');
  });
}
