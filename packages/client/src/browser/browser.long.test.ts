/** Tests the browser client in Node. `test/browser/chromium` tests it in a real browser. */
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { checkPagesAgainstModel } from '@polder/test-support/contracts/range-contract';
import { failureOf } from '@polder/test-support/failure';
import { freePort } from '@polder/test-support/ports';
import { type ProxiedServer, startPolder } from '@polder/test-support/proxied-server';
import { FaultyProxy } from '@polder/test-support/proxy';
import { rolldown } from 'rolldown';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { del, get, key, put } from '../store/operations.ts';
import { connect, type WebStore } from './connect.ts';

let server: ProxiedServer;
let store: WebStore;
let url: string;

beforeAll(async () => {
  server = await startPolder();
  url = `http://${server.proxy.address}`;
  store = await connect([url], { prefix: 'page/' });
});
afterAll(async () => {
  await store.close();
  await server.close();
});

it('reads, writes and deletes strings and bytes', async () => {
  const bytes = Uint8Array.from({ length: 300 }, (_, index) => index % 256);
  const { revision } = await store.put('a/bytes', bytes);
  await store.put('a/text', 'größer');
  const found = await store.get('a/bytes');
  expect(found).toMatchObject({ revision: revision + 1, entry: { key: 'a/bytes', revision, version: 1, lease: 0n } });
  expect(found.entry?.bytes).toEqual(bytes);
  expect((await store.get('a/text', { revision })).entry).toBeNull();
  const { entries, more } = await store.range({ prefix: 'a/' }, { limit: 1 });
  expect([entries.map((entry) => entry.key), more]).toEqual([['a/bytes'], true]);
  expect(await store.delete({ prefix: 'a/' })).toEqual({ revision: revision + 2, deleted: 2 });
});

it('lists pages as a model does', async () => {
  await using emptyStore = await connect([url], { prefix: 'pages/' });
  await checkPagesAgainstModel(emptyStore, 1);
});

it('executes transactions with txn and with transact', async () => {
  const create = () => store.txn([key('t').isAbsent()], [put('t', '1'), get('t')], [get('t'), del('t')]);
  expect(await create()).toMatchObject({ succeeded: true, read: [{ entries: [{ text: '1' }] }] });
  expect(await create()).toMatchObject({ succeeded: false, read: [{ entries: [{ text: '1' }] }] });
  const increment = () =>
    store.transact(
      async (t) => {
        t.put('count', String(Number((await t.get('count'))?.text ?? 0) + 1));
        return (await t.range({ prefix: 'c' })).map((entry) => entry.text);
      },
      { timeout: '60s' },
    );
  await Promise.all([increment(), increment(), increment()]);
  expect(await increment()).toEqual(['4']);
});

it('keeps the results of value() and follow() up to date', async () => {
  const parse = (json: unknown) => Number(json);
  await using limit = await store.value('limit', { parse, initial: 5 });
  expect(limit.value).toBe(5);
  await store.put('limit', '7');
  await expect.poll(() => limit.value).toBe(7);
  for await (const entries of store.follow({ prefix: 'limit' })) {
    expect([...entries.keys()]).toEqual(['limit']);
    break;
  }
});

it('fails over if a member does not respond, and reports the reason if no member responds', async () => {
  const deadUrl = `http://127.0.0.1:${await freePort()}`;
  await using failoverStore = await connect([deadUrl, url]);
  expect((await failoverStore.get('page/limit')).entry?.text).toBe('7');
  const failure = await failureOf(connect([deadUrl], { timeout: '1s' }));
  expect(failure).toMatchObject({ code: 'NoAnswer', outcome: 'notApplied' });
  expect(failure.message).toContain(
    `${deadUrl}: no response from ${deadUrl}: perhaps it is down, or does not allow this page`,
  );
});

it('fails over from a lost member: a write has an unknown outcome, and watches miss nothing', async () => {
  const { targetPort } = server.proxy;
  const deadPort = await freePort();
  const [first, second] = [await FaultyProxy.start(targetPort), await FaultyProxy.start(deadPort)];
  const failoverStore = await connect([first, second].map(({ address }) => `http://${address}`));
  const changes = failoverStore.watch({ prefix: 'moved' })[Symbol.asyncIterator]();
  const firstChange = changes.next();
  await failoverStore.put('moved', '1');
  await firstChange;
  [first.targetPort, second.targetPort] = [deadPort, targetPort];
  first.disconnect();
  expect(await failureOf(failoverStore.put('moved/lost', '2'))).toMatchObject({ outcome: 'unknown' });
  await failoverStore.put('moved', '3');
  expect(await changes.next()).toMatchObject({ value: { entry: { text: '3' } } });
  await changes.return?.();
  await Promise.all([failoverStore.close(), first.close(), second.close()]);
});

it('rejects features that a web page cannot use, and invalid connection options', async () => {
  const misuseError = { code: 'Misused', outcome: 'notApplied' };
  expect(await failureOf(store.lease({ ttl: '5s' }))).toMatchObject(misuseError);
  expect(() => (store as unknown as { lock(name: string): void }).lock('a')).toThrow('"lock" is not available');
  expect(await failureOf(connect([url], { tls: {} } as never))).toMatchObject(misuseError);
  expect(await failureOf(connect(['10.0.0.1:2379']))).toMatchObject(misuseError);
  const controller = new AbortController();
  const watches = Array.from({ length: 6 }, () =>
    store.watch('w', { signal: controller.signal })[Symbol.asyncIterator](),
  );
  const pendingChanges = watches.map((watch) => watch.next());
  expect(await failureOf(pendingChanges[5] as Promise<unknown>)).toMatchObject(misuseError);
  controller.abort();
  await Promise.all(pendingChanges.slice(0, 5));
});

it('bundles to at most 22.9 kB, minified and compressed, and uses no Node APIs', async () => {
  const input = fileURLToPath(new URL('./index.ts', import.meta.url));
  const bundle = await rolldown({ input, platform: 'browser' });
  const { output } = await bundle.generate({ minify: true });
  const code = output.map((file) => (file.type === 'chunk' ? file.code : '')).join('');
  expect(gzipSync(code).length).toBeLessThan(22_900);
  expect(code).not.toMatch(/node:|\bBuffer\b|\bprocess\./);
});

// This test must be last, because it enables authentication and the other tests do not log in.
it('logs in, and logs in again when its token has expired', async () => {
  await server.enableAuth();
  expect(await failureOf(connect([url]))).toMatchObject({ code: 'Unauthenticated' });
  expect(await failureOf(connect([url], { user: { name: 'ann', password: 'x' } }))).toMatchObject({
    code: 'Unauthenticated',
  });
  await using ann = await connect([url], { user: { name: 'ann', password: 'ann' } });
  const changes = ann.watch('a/b')[Symbol.asyncIterator]();
  const firstChange = changes.next();
  await ann.put('a/b', '1');
  expect(await firstChange).toMatchObject({ value: { entry: { text: '1' } } });
  await server.invalidateTokens();
  await ann.put('a/b', '2');
  expect(await changes.next()).toMatchObject({ value: { entry: { text: '2' } } });
  expect(await failureOf(ann.put('b', '1'))).toMatchObject({ code: 'PermissionDenied' });
  await changes.return?.();
});
