import { startMember } from '@polder/server';
import { checkPagesAgainstModel } from '@polder/test-support/contracts/range-contract';
import { loopbackMembers } from '@polder/test-support/ports';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startVirtualStore } from '../../test/virtual-store.ts';
import { connect as connectPage } from '../browser/connect.ts';
import { connect } from '../connect/connect.ts';
import { embeddedStore, MemberTransport } from '../transport/in-process/in-process.ts';
import { RemoteTransport } from '../transport/remote/remote-transport.ts';

const ALL = { prefix: '' };

test.each([1, 2, 3, 4, 5])('pages match a model (seed %i)', async (seed) => {
  await checkPagesAgainstModel(startVirtualStore().store, seed);
});

test('a call without `order` and `cursor` has a count, and its `next` continues the list', async () => {
  const { store } = startVirtualStore();
  for (const name of ['a', 'b']) await store.put(name, '');
  const { count, next } = await store.range(ALL, { limit: 1 });
  expect(count).toBe(2);
  expect(await store.range(ALL, { cursor: next })).toMatchObject({ entries: [{ key: 'b' }], next: null });
});

test("pages continue after the key that equals the store's prefix", async () => {
  await using member = await startMember();
  for (const name of ['shop/', 'shop/a']) await member.put(name, '');
  const store = embeddedStore(member, { prefix: 'shop/' });
  const { next } = await store.range(ALL, { limit: 1, order: 'ascending' });
  expect(await store.range(ALL, { cursor: next })).toMatchObject({ entries: [{ key: 'a' }] });
});

test.each([
  { cursor: 'aYQ', order: 'descending' },
  { cursor: 'dYQ' },
  { cursor: 'd', order: 'descending' },
  { cursor: 'aYWJjZ' },
  { cursor: 'aY Q' },
  { cursor: ['aYQ'] },
  { order: 'desc' },
])('rejects %j', async (options) => {
  await expect(startVirtualStore().store.range(ALL, options as never)).rejects.toMatchObject({
    code: 'Misused',
    message: expect.stringMatching(/^Invalid cursor|must be "ascending" or "descending"/),
  });
});

test('a member counts no keys for a page, through any transport', async () => {
  const members = await loopbackMembers(1);
  await using member = await startMember({ dataDirectory: null, name: 'm1', members, logLevel: 'silent' });
  for (const name of ['a', 'b', 'c']) await member.put(name, '');
  const url = member.clientUrl ?? '';
  await using grpcStore = await connect([url]);
  await using batchStore = await connect([url], { batch: true });
  await using browserStore = await connectPage([url]);
  const calls = [vi.spyOn(RemoteTransport.prototype, 'call'), vi.spyOn(MemberTransport.prototype, 'call')];
  onTestFinished(() => void vi.restoreAllMocks());
  for (const store of [grpcStore, batchStore, browserStore, embeddedStore(member)])
    await store.range(ALL, { limit: 1, cursor: undefined });
  const responses = await Promise.all(calls.flatMap(({ mock }) => mock.results.map(({ value }) => value)));
  expect(responses.map(({ count }) => Number(count))).toEqual([0, 0, 0, 0]);
});
