import { setImmediate as nextTick } from 'node:timers/promises';
import { WatchCreateRequest, WatchRequest, WatchResponse } from '@polder/client/generated/etcdserverpb/rpc';
import { utf8 } from '@polder/core';
import { expect, test } from 'vitest';
import { MemoryStore } from '../../testing/memory-store.ts';
import { WatchStream } from './watch-stream.ts';

test('a periodic progress notification never overtakes unsent events', async () => {
  const store = new MemoryStore();
  for (let count = 0; count < 3; count++) await store.propose({ type: 'put', key: utf8('key'), value: utf8('') });
  const responses: WatchResponse[] = [];
  const send = (head: Uint8Array, rest: Uint8Array = new Uint8Array(0)): boolean =>
    responses.push(WatchResponse.decode(Buffer.concat([head, rest]))) > 0;
  const stream = new WatchStream(store, { metadata: {}, send, fail: () => {}, end: () => {} }, () => {});
  const defaults = WatchCreateRequest.decode(new Uint8Array(0));
  const value = { ...defaults, key: utf8('key'), startRevision: 2n, progressNotify: true };
  stream.onMessage(WatchRequest.encode({ requestUnion: { $case: 'createRequest', value } }).finish());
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
