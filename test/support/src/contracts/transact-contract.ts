import { type BasicStore, ClientError, del, get, key, put, type Store, type Transaction } from '@polder/client';
import { expect } from 'vitest';
import { putBinary } from './binary-keys.ts';
import { type ContractContext, createTestFunction, SkippingClock, type StartFixture } from './world.ts';

const LONG_TIMEOUT = { timeout: '60s' };

/** Increments the key `count` and returns its new value. */
async function increment(t: Transaction): Promise<number> {
  const next = Number((await t.get('count'))?.text ?? 0) + 1;
  t.put('count', String(next));
  return next;
}

/**
 * Wraps a store so that many transactions report an unknown outcome. Some of them have been applied, some are applied
 * later, and the rest never are.
 */
function withUnknownOutcomes(context: ContractContext, store: BasicStore): BasicStore {
  const { clock } = context.world;
  return {
    ...bindMethods(store),
    txn: async (...input) => {
      const roll = clock.random();
      if (roll < 0.6) return store.txn(...input);
      if (roll < 0.75) await store.txn(...input);
      if (roll > 0.9) {
        void clock.sleep(clock.random() * 50).then(() => store.txn(...input).catch(() => undefined));
      }
      throw new ClientError('Unknown', 'unknown', 'The test dropped the response.');
    },
  };
}

function bindMethods(store: BasicStore): BasicStore {
  return {
    get: (...input) => store.get(...input),
    range: (...input) => store.range(...input),
    watch: (...input) => store.watch(...input),
    put: (...input) => store.put(...input),
    delete: (...input) => store.delete(...input),
    txn: (...input) => store.txn(...input),
    lease: (...input) => store.lease(...input),
    close: () => store.close(),
  };
}

export function transactContract(start: StartFixture): void {
  const it = createTestFunction(start);
  it('is retried until it commits without a conflict', async (context) => {
    const stores = await Promise.all([1, 2, 3, 4].map(() => context.open()));
    const increments = stores.flatMap((store) =>
      Array.from({ length: 5 }, () => store.transact(increment, LONG_TIMEOUT)),
    );
    const results = await Promise.all(increments);
    expect(results.toSorted((a, b) => a - b)).toEqual(Array.from({ length: 20 }, (_, index) => index + 1));
  });

  it('reads from one revision in each attempt', async (context) => {
    const store = await context.open();
    for (const key of ['a', 'b']) await store.put(key, '1');
    const readsByAttempt: string[] = [];
    await store.transact(async (t) => {
      const a = await t.get('a');
      if (readsByAttempt.length === 0) for (const key of ['a', 'b']) await store.put(key, '2');
      readsByAttempt.push(`${a?.text} ${(await t.get('b'))?.text}`);
      t.put('c', '');
    });
    expect(readsByAttempt).toEqual(['1 1', '2 2']);
  });

  it('reads its own writes', async (context) => {
    const store = await context.open();
    for (const name of ['a', 'b', 'c']) await store.put(`x/${name}`, '1');
    const rangeResult = await store.transact(async (t) => {
      const entryBeforeWrites = await t.get('x/a');
      t.put('x/b', '2');
      t.delete('x/c');
      t.put('x/d', 'é');
      expect([entryBeforeWrites?.text, (await t.get('x/b'))?.text, await t.get('x/c')]).toEqual(['1', '2', null]);
      return (await t.range({ prefix: 'x/' })).map(({ key, text }) => `${key} ${text}`);
    });
    expect(rangeResult).toEqual(['x/a 1', 'x/b 2', 'x/d é']);
    expect((await store.range({ prefix: 'x/' })).entries.map(({ key }) => key)).toEqual(['x/a', 'x/b', 'x/d']);
  });

  for (const [title, interfere] of [
    ['a key that was missing appears', (store) => store.put('x/new', '')],
    ['a key is deleted from a range that it read', (store) => store.delete('x/old')],
    ['a key is modified in a range that it read', (store) => store.put('x/old', '2')],
  ] satisfies [string, (store: Store) => Promise<unknown>][]) {
    it(`runs again if ${title}`, async (context) => {
      const [store, other] = [await context.open(), await context.open()];
      await store.put('x/old', '1');
      let runs = 0;
      await store.transact(async (t) => {
        runs++;
        await t.get('x/new');
        await t.range({ prefix: 'x/' });
        if (runs === 1) await interfere(other);
        t.put('result', String(runs));
      }, LONG_TIMEOUT);
      expect([runs, (await store.get('result')).entry?.text]).toEqual([2, '2']);
    });
  }

  for (const [title, changedKey, interfere] of [
    ['a key that it read is modified', 'b', (store) => store.put('b', '2')],
    ['a key appears in a range that it read', 'x/y', (store) => store.put('x/y', '')],
    ['a key is deleted from a range that it read', 'x/old', (store) => store.delete('x/old')],
  ] satisfies [string, string, (store: Store) => Promise<unknown>][]) {
    it(`names the key when it gives up because ${title}`, async (context) => {
      const clock = new SkippingClock(context.world.clock);
      const store = await context.open({ clock });
      for (const name of ['a', 'b', 'x/old']) await store.put(name, '1');
      const result = store.transact(async (t) => {
        await Promise.all([t.get('a'), t.get('b'), t.range({ prefix: 'x/' })]);
        await interfere(store);
        // Leaves too little time for a second attempt.
        clock.skip(31_000);
        t.put('a', '2');
      }, LONG_TIMEOUT);
      const message = expect.stringContaining(`(key "${changedKey}")`);
      await expect(result).rejects.toMatchObject({ code: 'Conflict', outcome: 'notApplied', key: changedKey, message });
    });
  }

  it('sends one `txn` for each attempt if it commits in the end', async (context) => {
    let txnCount = 0;
    const store = await context.open({
      wrapStore: (inner) => ({
        ...bindMethods(inner),
        txn: (...input) => {
          txnCount++;
          return inner.txn(...input);
        },
      }),
    });
    await store.transact(async (t) => {
      await increment(t);
      if (txnCount === 0) await store.put('count', '7');
    }, LONG_TIMEOUT);
    expect(txnCount).toBe(2);
  });

  it('`include` adds conditions and writes, and a false condition fails without a retry', async (context) => {
    const store = await context.open();
    await store.put('old', '1');
    let runs = 0;
    const replace = (): Promise<string | undefined> =>
      store.transact(async (t) => {
        runs++;
        t.include(key('old').exists(), put('new', '2'), del('old'));
        expect(await t.get('old')).toBeNull();
        return (await t.get('new'))?.text;
      });
    expect(await replace()).toBe('2');
    expect((await store.range({ prefix: '' })).entries.map((entry) => entry.key)).toEqual(['new']);
    await expect(replace()).rejects.toMatchObject({ code: 'Conflict', outcome: 'notApplied', key: 'old' });
    const conditionOnlyTxn = store.transact(async (t) => t.include(key('new').isAbsent()));
    await expect(conditionOnlyTxn).rejects.toMatchObject({ code: 'Conflict' });
    expect(runs).toBe(2);
  });

  it('`include` rejects reads, range deletes and leased puts', async (context) => {
    const store = await context.open();
    const lease = await store.lease({ ttl: '10s' });
    for (const part of [get('a'), del({ prefix: 'a' }), put('a', '', { lease })]) {
      const transaction = store.transact(async (t) => t.include(part));
      await expect(transaction).rejects.toMatchObject({ code: 'Misused', outcome: 'notApplied' });
    }
  });

  it('selects keys by a prefix that is a Buffer, and leaves the Buffer unchanged', async (context) => {
    const store = await context.open();
    for (const key of ['x/a', 'x0']) await store.put(key, '');
    const prefix = Buffer.from('x/');
    expect(await store.transact((t) => t.range({ prefix }))).toMatchObject([{ key: 'x/a' }]);
    expect((await store.range({ prefix })).entries).toMatchObject([{ key: 'x/a' }]);
    expect(prefix.toString()).toBe('x/');
  });

  it('reads non-UTF-8 keys written by other clients', async (context) => {
    const store = await context.open();
    const binaryKeys = [0xfe, 0xff].map((byte) => Uint8Array.of(0x78, 0x2f, byte));
    await store.txn(
      [],
      binaryKeys.map((key) => putBinary(key, key)),
    );
    const count = store.transact(async (t) => {
      t.put('x/count', '');
      const { length } = await t.range({ prefix: 'x/' });
      t.put('x/count', String(length));
      return length;
    }, LONG_TIMEOUT);
    expect(await count).toBe(3);
  });

  it('does not run the function after its signal was aborted', async (context) => {
    const store = await context.open();
    const controller = new AbortController();
    let runs = 0;
    const work = async (t: Transaction): Promise<void> => {
      runs++;
      await t.get('a');
      await store.put('a', '');
      controller.abort();
      t.put('b', '');
    };
    const { signal } = controller;
    await expect(store.transact(work, { signal })).rejects.toMatchObject({ code: 'Aborted' });
    await expect(store.transact(work, { signal })).rejects.toMatchObject({ code: 'Aborted', outcome: 'notApplied' });
    expect(runs).toBe(1);
  });

  it('may read the same key many times', async (context) => {
    const store = await context.open();
    const transaction = store.transact(async (t) => {
      for (let i = 0; i < 200; i++) await t.get('a');
      t.put('a', '1');
    }, LONG_TIMEOUT);
    await expect(transaction).resolves.toBeUndefined();
  });

  it('restarts if the revision that it reads is compacted', async (context) => {
    const store = await context.open();
    await store.put('a', '1');
    let runs = 0;
    const valuesRead = await store.transact(async (t) => {
      runs++;
      const first = await t.get('a');
      if (runs === 1) {
        await store.put('a', '2');
        await store.put('b', '2');
        await context.world.compact();
      }
      return [first?.text, (await t.get('b'))?.text];
    }, LONG_TIMEOUT);
    expect([runs, valuesRead]).toEqual([2, ['2', '2']]);
  });

  it('writes nothing if the function throws, or if every attempt conflicts', async (context) => {
    const store = await context.open();
    const failure = new Error('not enough');
    const failingTxn = store.transact(async (t) => {
      t.put('a', '1');
      throw failure;
    });
    await expect(failingTxn).rejects.toBe(failure);
    const conflictingTxn = store.transact(
      async (t) => {
        await t.get('busy');
        await store.put('busy', '');
        t.put('a', '1');
      },
      { timeout: '2s' },
    );
    // In real time, a stall can let the deadline pass during a commit. `time.long.test.ts` tells the two errors apart.
    const error = await conflictingTxn.catch(({ code, outcome }) => `${code} ${outcome}`);
    expect(error).toBeOneOf(['Conflict notApplied', 'Timeout unknown', 'Timeout notApplied']);
    expect((await store.get('a')).entry).toBeNull();
  });

  it('with `once`, commits exactly once even if responses are lost and writes arrive late', async (context) => {
    const stores = await Promise.all(
      [1, 2, 3].map(() => context.open({ wrapStore: (store) => withUnknownOutcomes(context, store) })),
    );
    const increments = stores.map(async (store) => {
      for (let index = 0; index < 10; index++) await store.transact(increment, { ...LONG_TIMEOUT, once: true });
    });
    await Promise.all(increments);
    await context.world.clock.sleep(60);
    expect((await (await context.open()).get('count')).entry?.text).toBe('30');
  });

  it('with `once`, still commits after all keys, including its deduplication keys, are deleted', async (context) => {
    const store = await context.open();
    await store.transact(increment, { once: true });
    await store.delete({ prefix: '' });
    expect(await store.transact(increment, { ...LONG_TIMEOUT, once: true })).toBe(1);
  });

  it('with `once`, aborted calls leak no deduplication keys', async (context) => {
    let stop = new AbortController();
    const wrapStore = (store: BasicStore): BasicStore => ({
      ...bindMethods(store),
      txn: async (...input) => {
        const response = await store.txn(...input);
        if (stop.signal.aborted) return response;
        stop.abort();
        throw new ClientError('Aborted', 'unknown', 'The test aborted the call.');
      },
    });
    const store = await context.open({ wrapStore });
    for (let index = 0; index < 3; index++) {
      stop = new AbortController();
      const abortedTxn = store.transact(increment, { once: true, signal: stop.signal });
      await expect(abortedTxn).rejects.toMatchObject({ code: 'Aborted', outcome: 'unknown' });
      await store.transact(increment, { once: true });
    }
    expect((await store.range({ prefix: 'polder/once/' })).entries).toHaveLength(1);
  });

  it('with `once`, reports an unknown outcome if the deduplication lease has ended', async (context) => {
    let shouldDropResponse = false;
    const wrapStore = (store: BasicStore): BasicStore => ({
      ...bindMethods(store),
      txn: async (...input) => {
        const response = await store.txn(...input);
        if (!shouldDropResponse) return response;
        shouldDropResponse = false;
        const { entries } = await store.range({ prefix: 'polder/once/' });
        await context.world.revoke(entries[0]?.lease ?? 0n);
        throw new ClientError('Unknown', 'unknown', 'The test dropped the response.');
      },
    });
    const store = await context.open({ wrapStore });
    await store.transact(increment, { once: true });
    shouldDropResponse = true;
    await expect(store.transact(increment, { once: true })).rejects.toMatchObject({
      code: 'Unknown',
      outcome: 'unknown',
    });
    expect(await store.transact(increment, { once: true })).toBe(3);
  });
}
