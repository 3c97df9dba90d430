import { setImmediate as nextTick } from 'node:timers/promises';
import { WatchCreateRequest, WatchRequest, WatchResponse } from '@polder/client/internal/generated/etcdserverpb/rpc';
import { utf8 } from '@polder/core/internal';
import { expect, test } from 'vitest';
import { MemoryStore } from '../../../test/memory-store.ts';
import { WatchStream } from './watch-stream.ts';

/** Writes `key` at the revisions 2 to 4 and another key at 5 and 6, and then watches the first. */
async function watchFrom(startRevision: bigint) {
  const store = new MemoryStore();
  for (let count = 0; count < 3; count++) await store.propose({ type: 'put', key: utf8('key'), value: utf8('') });
  await store.propose({ type: 'put', key: utf8('other'), value: utf8('') });
  await store.propose({ type: 'put', key: utf8('other'), value: utf8('') });
  const responses: WatchResponse[] = [];
  const send = (head: Uint8Array, rest: Uint8Array = new Uint8Array(0)): boolean =>
    responses.push(WatchResponse.decode(Buffer.concat([head, rest]))) > 0;
  const stream = new WatchStream(store, { metadata: {}, send, fail: () => {}, end: () => {} }, () => {});
  const defaults = WatchCreateRequest.decode(new Uint8Array(0));
  const value = { ...defaults, key: utf8('key'), startRevision, progressNotify: true };
  stream.onMessage(WatchRequest.encode({ requestUnion: { $case: 'createRequest', value } }).finish());
  return { stream, responses };
}

test.each([
  [4n, [1, 0]],
  [5n, [0]],
])('a watch from the past revision %i learns the current one after its events', async (start, eventCounts) => {
  const { stream, responses } = await watchFrom(start);
  await expect.poll(() => responses.slice(1).map(({ events }) => events.length)).toEqual(eventCounts);
  expect(responses.at(-1)?.header?.revision).toBe(6n);
  stream.close();
});

test('a periodic progress notification never overtakes unsent events', async () => {
  const { stream, responses } = await watchFrom(2n);
  stream.sendProgress();
  while (!responses.some(({ events }) => events.length > 0)) await nextTick();
  stream.close();
  const responsesBeforeEvents = responses.slice(
    1,
    responses.findIndex(({ events }) => events.length > 0),
  );
  expect(
    responsesBeforeEvents.map(({ header }) => header?.revision ?? 0n).filter((revision) => revision >= 2n),
  ).toEqual([]);
});
