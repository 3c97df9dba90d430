/** A call takes its bytes when it is made, so the caller may reuse its buffers and arrays at once. */
import { startMember } from '@polder/server';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { describe, expect, onTestFinished, test } from 'vitest';
import { connect, del, get, inProcess, key, put, type Store } from '../index.ts';
import { partitioned } from '../partitions/index.ts';
import { embeddedStore } from '../transport/in-process/in-process.ts';
import type { EmbeddedMember } from './embedded-member.ts';

async function startOneMember(options = {}) {
  const member = await startMember(options);
  onTestFinished(() => member.close());
  return member;
}

async function connectToNewMember(batch: boolean): Promise<Store> {
  const members = await loopbackMembers(1);
  await startOneMember({ name: 'm1', members, dataDirectory: temporaryDirectory() });
  return connect(`127.0.0.1:${members[0]?.clientPort}`, { batch, timeout: '60s' });
}

/** Makes a call with buffers, and overwrites them before it is awaited. */
function withReusedBuffers<Result>(call: (buffer: (text: string) => Buffer) => Result): Result {
  const buffers: Buffer[] = [];
  const result = call((text) => buffers[buffers.push(Buffer.from(text)) - 1] as Buffer);
  for (const buffer of buffers) buffer.fill('z');
  return result;
}

async function first<Item>(items: AsyncIterable<Item>): Promise<Item | undefined> {
  for await (const item of items) return item;
  return undefined;
}

describe.each<[string, () => Promise<Store>]>([
  ['over gRPC', () => connectToNewMember(false)],
  ['with batches', () => connectToNewMember(true)],
  ['in process', async () => inProcess(await startOneMember())],
  ['over partitions', async () => partitioned([await connectToNewMember(false)])],
])('a store %s', (_, open) => {
  async function setUp() {
    const store = await open();
    onTestFinished(() => store.close());
    await store.put('k/a', 'old');
    const readAll = async () => (await store.range({ prefix: 'k/' })).entries.map(({ key, text }) => `${key}=${text}`);
    return { store, readAll };
  }

  test('writes the keys and values that a call was given', async () => {
    const { store, readAll } = await setUp();
    const lease = await store.lease({ ttl: '1m' });
    await withReusedBuffers((buffer) => store.put(buffer('k/b'), buffer('1')));
    await withReusedBuffers((buffer) => store.put(buffer('k/c'), buffer('2'), { lease }));
    await withReusedBuffers((buffer) => store.delete(buffer('k/a')));
    expect(await readAll()).toEqual(['k/b=1', 'k/c=2']);
  });

  test('reads the keys that a call was given', async () => {
    const { store } = await setUp();
    const [{ entry }, { entries }, state, change] = await Promise.all(
      withReusedBuffers((buffer) => [
        store.get(buffer('k/a')),
        store.range({ from: buffer('k/'), to: buffer('k0') }),
        first(store.follow({ prefix: buffer('k/') })),
        first(store.watch({ prefix: buffer('k/') }, { from: 1 })),
      ]),
    );
    expect([entry?.key, entries[0]?.key, ...(state?.keys() ?? []), change?.key]).toEqual(Array(4).fill('k/a'));
  });

  test('executes the conditions and operations as they were built and passed', async () => {
    const { store, readAll } = await setUp();
    const [when, then] = withReusedBuffers((buffer) => [
      [key(buffer('k/a')).is(buffer('old'))],
      [put(buffer('k/b'), buffer('1')), get(buffer('k/a')), del(buffer('k/a'))],
    ]);
    const result = store.txn(when, then);
    when.push(key('k/missing').exists());
    then.length = 0;
    expect((await result).read[0]?.count).toBe(1);
    expect(await readAll()).toEqual(['k/b=1']);
  });

  test('commits what transact was given, and reads what it was asked', async () => {
    const { store, readAll } = await setUp();
    const seen = await store.transact(async (t) => {
      withReusedBuffers((buffer) => t.put(buffer('k/b'), buffer('1')));
      (await t.get('k/b'))?.bytes.fill(0);
      await t.get('k/first');
      const [entry, entries] = await Promise.all(
        withReusedBuffers((buffer) => [t.get(buffer('k/a')), t.range({ prefix: buffer('k/') })]),
      );
      return [entry?.key, entries.length];
    });
    expect([seen, await readAll()]).toEqual([
      ['k/a', 2],
      ['k/a=old', 'k/b=1'],
    ]);
  });
});

test('an in-process put that is retried writes the value that it was given', async () => {
  const member = await startOneMember();
  let hasLeader = false;
  const propose: EmbeddedMember['propose'] = async (...input) => {
    if (hasLeader) return (member as EmbeddedMember).propose(...input);
    hasLeader = true;
    return { type: 'error', code: 'noLeader' };
  };
  await withReusedBuffers((buffer) => embeddedStore({ propose } as EmbeddedMember).put('a', buffer('1')));
  expect((await inProcess(member).get('a')).entry?.text).toBe('1');
});
