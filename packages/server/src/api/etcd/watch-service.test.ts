import { WatchRequest, WatchResponse } from '@polder/client/generated/etcdserverpb/rpc';
import { utf8 } from '@polder/core';
import { beforeEach, expect, test, vi } from 'vitest';
import { MemoryStore } from '../../testing/memory-store.ts';
import type { DuplexHandler } from '../grpc/server.ts';
import { WatchService } from './watch-service.ts';

const PROGRESS_MS = 600_000;

let store: MemoryStore;
let heard: WatchResponse[];
let isSlow: boolean;

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  store = new MemoryStore();
  [heard, isSlow] = [[], false];
  return () => vi.useRealTimers();
});

function open(progressMs?: number): DuplexHandler {
  const [[, method] = []] = new WatchService(progressMs).methods(store);
  if (method?.type !== 'duplex') throw new Error('a watch goes both ways');
  const send = (message: Uint8Array): boolean => heard.push(WatchResponse.decode(message)) > 0 && !isSlow;
  return method.open({ metadata: {}, send, fail: () => {}, end: () => {} });
}

function create(stream: DuplexHandler, progressNotify: boolean, startRevision = 0n): void {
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

/** `turns`: enough for all reads, because each turn of the event loop has at least one. */
async function put(key: string, turns = 3): Promise<void> {
  await store.propose({ type: 'put', key: utf8(key), value: utf8('') });
  for (let turn = 0; turn < turns; turn++) await new Promise((resolve) => setImmediate(resolve));
}

test('a client that asks for progress gets a report every ten minutes without events', async () => {
  const stream = open();
  create(stream, true);
  create(stream, false);
  await put('other');
  heard.length = 0;
  vi.advanceTimersByTime(PROGRESS_MS);
  expect(heard).toMatchObject([{ watchId: 0n, events: [], header: { revision: 2n } }]);
  await put('key');
  heard.length = 0;
  vi.advanceTimersByTime(PROGRESS_MS);
  expect(heard).toEqual([]);
  vi.advanceTimersByTime(PROGRESS_MS);
  expect(heard).toMatchObject([{ watchId: 0n, header: { revision: 3n } }]);
  stream.onClose?.();
  expect(vi.getTimerCount()).toBe(0);
});

test('a member may report progress more often', async () => {
  create(open(1_000), true);
  await put('other');
  heard.length = 0;
  vi.advanceTimersByTime(3_000);
  expect(heard.length).toBe(3);
});

test('the progress of many watches is reported in pieces, and not to a client that reads nothing', async () => {
  const stream = open();
  for (let i = 0; i < 600; i++) create(stream, true);
  await put('other', 700);
  heard.length = 0;
  vi.advanceTimersByTime(PROGRESS_MS);
  expect(heard.length).toBe(250);
  await put('other');
  expect(new Set(heard.map(({ watchId }) => watchId)).size).toBe(600);
  isSlow = true;
  await put('key');
  await put('key');
  heard.length = 0;
  vi.advanceTimersByTime(2 * PROGRESS_MS);
  expect(heard).toEqual([]);
  stream.onClose?.();
});

test('a stream tells its progress once all its watches have got their events, also while keys change all the time', async () => {
  // As on a busy member, each turn of the event loop has only one read of each kind.
  const reads = new Set<() => void>();
  vi.spyOn(store.watches, 'scheduleRead').mockImplementation((read) => {
    if (reads.has(read)) return;
    reads.add(read);
    setImmediate(() => {
      reads.delete(read);
      read();
    });
  });
  const stream = open();
  for (let i = 0; i < 300; i++) await put('key', 0);
  // One watch has to catch up, and the others get each change at once.
  for (const startRevision of [2n, 0n, 0n, 0n]) create(stream, false, startRevision);
  const ask = { $case: 'progressRequest', value: {} } as const;
  for (let round = 0; round < 20; round++) {
    stream.onMessage(WatchRequest.encode({ requestUnion: ask }).finish());
    await put('key', 1);
  }
  const told = new Map<bigint, bigint>();
  let answers = 0;
  for (const { watchId, created, header } of heard) {
    const revision = header?.revision ?? 0n;
    if (watchId === -1n) {
      answers++;
      expect([...told.values()]).toEqual([revision, revision, revision, revision]);
    } else if (!created) told.set(watchId, revision);
  }
  expect(answers).toBeGreaterThan(5);
  stream.onClose?.();
});
