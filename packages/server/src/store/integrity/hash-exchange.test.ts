import { expect, test, vi } from 'vitest';
import { SYSTEM_CLOCK } from '../../base/clock.ts';
import { type HashableView, HashExchange } from './hash-exchange.ts';

const REQUEST = 0;
const HASH = 1;
const DECLINED = 2;
const REVISION = 5;

/** Creates the exchange of member 1, whose store has no keys. */
function createExchange() {
  const tree = { size: 0, scan: vi.fn(), close: vi.fn() };
  const onError = vi.fn();
  const view = { revision: REVISION, compacted: -1, current: tree, past: tree, onError };
  const openView = vi.fn(() => view as unknown as HashableView | null);
  const firstSent = Promise.withResolvers<Uint8Array>();
  const openChannel = vi.fn().mockReturnValue({ send: (_: number, frame: Uint8Array) => firstSent.resolve(frame) });
  const exchange = new HashExchange({
    clock: SYSTEM_CLOCK,
    selfId: 1,
    openChannel,
    isMember: () => true,
    openView,
    waitForRevision: () => Promise.reject(new Error('timed out')),
    onRequest() {},
    signal: new AbortController().signal,
  });
  const receive = (from: number, ...fields: number[]) =>
    openChannel.mock.calls[0]?.[1](from, 0, Uint8Array.from(fields));
  return { exchange, tree, onError, openView, receive, firstSent: firstSent.promise };
}

test('truncated, outdated and duplicate responses do not count', async () => {
  const { exchange, receive } = createExchange();
  const collected = exchange.collect([2]);
  receive(2, HASH, REVISION);
  receive(2, HASH, REVISION - 1, 0, 11);
  receive(2, HASH, REVISION, 0, 22);
  receive(2, HASH, REVISION, 0, 33);
  expect((await collected)?.hashes.get(2)).toBe(22);
});

test('a member that cannot catch up declines the request', async () => {
  const { receive, firstSent, tree } = createExchange();
  receive(2, REQUEST, REVISION + 1, 0, 0);
  expect((await firstSent)[0]).toBe(DECLINED);
  expect(tree.close).toHaveBeenCalledTimes(2);
});

test('a store that cannot be read yields no comparison', async () => {
  const { exchange, tree, onError, openView } = createExchange();
  const damage = new Error('damaged');
  tree.scan.mockImplementation(() => {
    throw damage;
  });
  expect(await exchange.collect([2])).toBeNull();
  expect(onError.mock.calls).toEqual([[damage]]);
  openView.mockReturnValue(null);
  expect(await exchange.collect([2])).toBeNull();
});
