import { type LockHandle, put, type Store } from '@polder/client';
import { expect } from 'vitest';
import {
  type ContractContext,
  createTestFunction,
  SkippingClock,
  type StartFixture,
  withLostResponses,
} from './world.ts';

/** Returns the lease of the only key under `name/`. */
async function getLease(store: Store, name: string): Promise<bigint> {
  const { entries } = await store.range({ prefix: `${name}/` });
  return entries[0]?.lease ?? 0n;
}

/** Requests the lock, and resolves once the waiter's key appears in the store. */
async function enqueueWaiter(context: ContractContext, store: Store, ...input: Parameters<Store['lock']>) {
  const span = { prefix: `${input[0]}/` };
  const existingKeys = new Set((await store.range(span)).entries.map(({ key }) => key));
  const lock = store.lock(...input);
  const state: { handle: LockHandle | null } = { handle: null };
  lock.then(
    (handle) => {
      state.handle = handle;
    },
    () => undefined,
  );
  await context.waitUntil(async () => (await store.range(span)).entries.some(({ key }) => !existingKeys.has(key)));
  return { lock, state };
}

export function lockContract(start: StartFixture): void {
  const it = createTestFunction(start);
  it('a lock is granted in FIFO order, with increasing fencing tokens', async (context) => {
    const [a, b, c] = [await context.open(), await context.open(), await context.open()];
    const first = await a.lock('index');
    const second = await enqueueWaiter(context, b, 'index');
    const third = await enqueueWaiter(context, c, 'index');
    expect([second.state.handle, third.state.handle]).toEqual([null, null]);
    await first.release();
    const { token } = await second.lock;
    expect(third.state.handle).toBeNull();
    await (await second.lock).release();
    expect(token).toBeGreaterThan(first.token);
    expect((await third.lock).token).toBeGreaterThan(token);
  });

  it('two acquisitions within one process are mutually exclusive', async (context) => {
    const store = await context.open();
    await store.lock('index');
    await expect(store.lock('index', { timeout: 50 })).rejects.toMatchObject({
      code: 'Timeout',
      outcome: 'notApplied',
    });
  });

  it('`timeout: 0` tries once, and an aborted waiter leaves the queue', async (context) => {
    const store = await context.open();
    const heldLock = await store.lock('index', { timeout: 0 });
    await expect(store.lock('index', { timeout: 0 })).rejects.toMatchObject({ code: 'Timeout' });
    const controller = new AbortController();
    const { lock } = await enqueueWaiter(context, store, 'index', { signal: controller.signal });
    const reason = new Error('enough');
    controller.abort(reason);
    await expect(lock).rejects.toMatchObject({ code: 'Aborted', outcome: 'notApplied', cause: reason });
    await context.waitUntil(async () => (await store.range({ prefix: 'index/' })).entries.length === 1);
    await heldLock.release();
    await store.lock('index', { timeout: 0 });
  });

  it('a waiter whose lease was revoked rejoins at the back of the queue', async (context) => {
    const [a, b] = [await context.open(), await context.open()];
    const first = await a.lock('index', { ttl: '1m' });
    const second = await enqueueWaiter(context, b, 'index', { ttl: '6s' });
    const third = await enqueueWaiter(context, b, 'index');
    const { entries } = await a.range({ prefix: 'index/' });
    const [, secondWaiter] = entries.toSorted((x, y) => x.createRevision - y.createRevision);
    await context.world.revoke(secondWaiter?.lease ?? 0n);
    await context.waitUntil(async () => (await a.range({ prefix: 'index/' })).entries.length === 3);
    await first.release();
    await (await third.lock).release();
    expect((await second.lock).signal.aborted).toBe(false);
  });

  it('a waiter still acquires the lock after a compaction', async (context) => {
    const [a, b] = [await context.open(), await context.open()];
    const heldLock = await a.lock('index');
    const { lock } = await enqueueWaiter(context, b, 'index');
    for (const value of ['1', '2', '3']) await a.put('other', value);
    await context.world.compact();
    await heldLock.release();
    await lock;
  });

  it('a paused holder learns on resuming that it lost the lock, and the `held` condition fences its writes', async (context) => {
    const clock = new SkippingClock(context.world.clock);
    const [paused, other] = [await context.open({ clock }), await context.open()];
    const lock = await paused.lock('index', { ttl: '30s' });
    expect(lock.signal.aborted).toBe(false);
    clock.skip(60_000);
    expect(lock.signal.aborted).toBe(true);
    expect(lock.signal.reason).toMatchObject({ code: 'LeaseLost' });
    // The server revokes the lease when it expires.
    await context.world.revoke(await getLease(other, 'index'));
    const nextLock = await other.lock('index');
    expect(nextLock.token).toBeGreaterThan(lock.token);
    expect(await paused.txn([lock.held], [put('built', 'late')])).toMatchObject({ succeeded: false });
    expect(await other.txn([nextLock.held], [put('built', 'now')])).toMatchObject({ succeeded: true });
  });

  const interferences = {
    'revokes its lease': async ({ world }: ContractContext, store: Store) =>
      world.revoke(await getLease(store, 'index')),
    'deletes its key': async (_: ContractContext, store: Store) => void (await store.delete({ prefix: 'index/' })),
  };
  for (const [description, interfere] of Object.entries(interferences)) {
    it(`a lock's signal is aborted when somebody ${description}`, async (context) => {
      const [a, b] = [await context.open(), await context.open()];
      const lock = await a.lock('index', { ttl: '1m' });
      const nextLock = b.lock('index');
      await interfere(context, a);
      await nextLock;
      await context.waitUntil(() => lock.signal.aborted);
      expect(lock.signal.reason).toMatchObject({ code: 'LeaseLost' });
      await lock.release();
      expect((await nextLock).signal.aborted, 'a release never touches the key of a later holder').toBe(false);
      expect((await a.txn([(await nextLock).held], [])).succeeded).toBe(true);
    });
  }

  it('tolerates lost responses', async (context) => {
    let calls = 0;
    const wrapStore = (store: Parameters<typeof withLostResponses>[0]) =>
      withLostResponses(store, () => calls++ % 2 === 0);
    const [a, b] = [await context.open({ wrapStore }), await context.open({ wrapStore })];
    const tokens: number[] = [];
    for (const store of [a, b, a, b]) {
      const lock = await store.lock('index');
      tokens.push(lock.token);
      expect((await store.range({ prefix: 'index/' })).entries).toHaveLength(1);
      await lock.release();
    }
    expect(tokens).toEqual([...new Set(tokens)].toSorted((x, y) => x - y));
  });

  it("an unleased key under the lock's prefix causes an error instead of an endless wait", async (context) => {
    const store = await context.open();
    await store.put('index/readme', 'hello');
    await expect(store.lock('index')).rejects.toMatchObject({
      code: 'Misused',
      message: expect.stringContaining('index/readme'),
    });
  });

  it('closing the store aborts the signal, and still lets the holder release the lock', async (context) => {
    const [a, b] = [await context.open(), await context.open()];
    const lock = await a.lock('index', { ttl: '1m' });
    lock.signal.addEventListener('abort', () => void lock.release());
    await a.close();
    expect(lock.signal.reason).toMatchObject({ code: 'Closed' });
    await b.lock('index', { timeout: '2s' });
    await expect(a.lock('index')).rejects.toMatchObject({ code: 'Closed', outcome: 'notApplied' });
  });

  it("a waiter's token is a revision at which it holds the lock, as in etcd's tools", async (context) => {
    const store = await context.open();
    const first = await store.lock('index');
    const second = store.lock('index');
    await context.waitUntil(async () => (await store.range({ prefix: 'index/' })).entries.length === 2);
    const { revision: revisionOfFirst } = await store.get('index');
    await first.release();
    const { token, held } = await second;
    expect([token > revisionOfFirst, (await store.txn([held], [])).succeeded]).toEqual([true, true]);
  });

  it('uses the same key layout as `etcdctl lock`', async (context) => {
    const store = await context.open();
    const lock = await store.lock('index');
    const { entries } = await store.range({ prefix: '' });
    expect(entries.map(({ key }) => key)).toEqual([`index/${(entries[0]?.lease ?? 0n).toString(16)}`]);
    expect(entries[0]?.createRevision).toBe(lock.token);
  });
}
