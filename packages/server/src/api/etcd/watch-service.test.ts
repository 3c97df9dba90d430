import { WatchRequest, WatchResponse } from '@polder/client/internal/generated/etcdserverpb/rpc';
import { utf8 } from '@polder/core/internal';
import { beforeEach, expect, test, vi } from 'vitest';
import { MemoryStore } from '../../../test/memory-store.ts';
import type { DuplexHandler } from '../grpc/server.ts';
import { WatchService } from './watch-service.ts';

const PROGRESS_INTERVAL_MS = 600_000;

let store: MemoryStore;
let received: WatchResponse[];
let isClientSlow: boolean;

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  store = new MemoryStore();
  [received, isClientSlow] = [[], false];
  return () => vi.useRealTimers();
});

function openStream(progressMs?: number): DuplexHandler {
  const [[, method] = []] = new WatchService(progressMs).methods(store);
  if (method?.type !== 'duplex') throw new Error('expected a duplex method');
  const send = (message: Uint8Array): boolean => received.push(WatchResponse.decode(message)) > 0 && !isClientSlow;
  return method.open({ metadata: {}, send, fail: () => {}, end: () => {} });
}

function createWatch(stream: DuplexHandler, progressNotify: boolean, startRevision = 0n): void {
  const value = {
    key: utf8('key'),
    rangeEnd: new Uint8Array(0),
    startRevision,
    progressNotify,
    filters: [],
    prevKv: false,
    watchId: 0n,
    fragment: false,
  };
  stream.onMessage(WatchRequest.encode({ requestUnion: { $case: 'createRequest', value } }).finish());
}

/**
 * Puts a key, and waits for `ticks` event-loop iterations. In each iteration, at least one scheduled watch reads its
 * events.
 */
async function put(key: string, ticks = 3): Promise<void> {
  await store.propose({ type: 'put', key: utf8(key), value: utf8('') });
  for (let tick = 0; tick < ticks; tick++) await new Promise((resolve) => setImmediate(resolve));
}

test('a client that requests progress gets a notification after ten minutes without events', async () => {
  const stream = openStream();
  createWatch(stream, true);
  createWatch(stream, false);
  await put('other');
  received.length = 0;
  vi.advanceTimersByTime(PROGRESS_INTERVAL_MS);
  expect(received).toMatchObject([{ watchId: 0n, events: [], header: { revision: 2n } }]);
  await put('key');
  received.length = 0;
  vi.advanceTimersByTime(PROGRESS_INTERVAL_MS);
  expect(received).toEqual([]);
  vi.advanceTimersByTime(PROGRESS_INTERVAL_MS);
  expect(received).toMatchObject([{ watchId: 0n, header: { revision: 3n } }]);
  stream.onClose?.();
  expect(vi.getTimerCount()).toBe(0);
});

test('the progress notification interval is configurable', async () => {
  createWatch(openStream(1_000), true);
  await put('other');
  received.length = 0;
  vi.advanceTimersByTime(3_000);
  expect(received.length).toBe(3);
});

test('progress notifications for many watches are sent in batches, and skipped for a slow client', async () => {
  const stream = openStream();
  for (let i = 0; i < 600; i++) createWatch(stream, true);
  await put('other', 700);
  received.length = 0;
  vi.advanceTimersByTime(PROGRESS_INTERVAL_MS);
  expect(received.length).toBe(250);
  await put('other');
  expect(new Set(received.map(({ watchId }) => watchId)).size).toBe(600);
  isClientSlow = true;
  await put('key');
  await put('key');
  received.length = 0;
  vi.advanceTimersByTime(2 * PROGRESS_INTERVAL_MS);
  expect(received).toEqual([]);
  stream.onClose?.();
});

test('a stream reports progress once all its watches are up to date, even under constant writes', async () => {
  // Imitate a busy member: each scheduled read runs at most once per event-loop tick.
  const scheduledReads = new Set<() => void>();
  vi.spyOn(store.watches, 'scheduleRead').mockImplementation((read) => {
    if (scheduledReads.has(read)) return;
    scheduledReads.add(read);
    setImmediate(() => {
      scheduledReads.delete(read);
      read();
    });
  });
  const stream = openStream();
  for (let i = 0; i < 300; i++) await put('key', 0);
  // One watch has to catch up, and the others get each change immediately.
  for (const startRevision of [2n, 0n, 0n, 0n]) createWatch(stream, false, startRevision);
  const progressRequest = { $case: 'progressRequest', value: {} } as const;
  for (let round = 0; round < 20; round++) {
    stream.onMessage(WatchRequest.encode({ requestUnion: progressRequest }).finish());
    await put('key', 1);
  }
  const notifiedRevisions = new Map<bigint, bigint>();
  let progressResponses = 0;
  for (const { watchId, created, header } of received) {
    const revision = header?.revision ?? 0n;
    if (watchId === -1n) {
      progressResponses++;
      expect([...notifiedRevisions.values()]).toEqual([revision, revision, revision, revision]);
    } else if (!created) notifiedRevisions.set(watchId, revision);
  }
  expect(progressResponses).toBeGreaterThan(5);
  stream.onClose?.();
});
