/** Tests etcd's Watch API. The test client prints each pair as `key=value (createRevision modRevision version)`. */
import { connect, constants } from 'node:http2';
import { frameMessage } from '@polder/client/internal/grpc/frame';
import { utf8 } from '@polder/core/internal';
import { hasEtcd, withEtcd } from '@polder/test-support/etcd-process';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { ETCD_WATCH_TRANSCRIPTS } from '../../../test/etcd-watch-transcripts.ts';
import { MemoryStore } from '../../../test/memory-store.ts';
import { createWatchClient, type WatchClient } from '../../../test/watch-client.ts';
import { recordWatchTranscripts } from '../../../test/watch-transcripts.ts';
import { type ClientListener, startClientListener } from './listener.ts';

let store: MemoryStore;
let listener: ClientListener;
let client: WatchClient;
let internalErrors: unknown[];

beforeEach(async () => {
  internalErrors = [];
  store = new MemoryStore();
  const onBug = (error: unknown): void => void internalErrors.push(error);
  listener = await startClientListener({ host: '127.0.0.1', port: 0, store, faults: null, onBug });
  client = createWatchClient(`127.0.0.1:${listener.port}`);
});

afterEach(async () => {
  client.close();
  await listener.close();
  expect(internalErrors).toEqual([]);
});

const put = (key: string, value: string | Uint8Array): Promise<unknown> => {
  const bytes = typeof value === 'string' ? utf8(value) : value;
  return store.propose({ type: 'put', key: utf8(key), value: bytes });
};
/** An encoded WatchRequest that watches all keys. */
const WATCH_ALL = Uint8Array.of(0x0a, 6, 0x0a, 1, 0, 0x12, 1, 0);
const ALL_KEYS = { key: utf8('\0'), range_end: utf8('\0') };

async function fetchMetric(name: string): Promise<number> {
  const metrics = await (await fetch(`http://127.0.0.1:${listener.port}/metrics`)).text();
  return Number(new RegExp(`^${name} (.*)$`, 'm').exec(metrics)?.[1]);
}

test('all responses match those of etcd 3.4.23', async () => {
  expect(await recordWatchTranscripts(`127.0.0.1:${listener.port}`)).toEqual(ETCD_WATCH_TRANSCRIPTS);
});

test.skipIf(!(await hasEtcd()))('etcd itself gives the recorded responses', async () => {
  expect(await withEtcd(recordWatchTranscripts)).toEqual(ETCD_WATCH_TRANSCRIPTS);
});

test('a watch from the compacted revision reports a deletion at that revision', async () => {
  await put('a', '1');
  const { signal } = new AbortController();
  await store.propose({ type: 'deleteRange', key: utf8('a') }, { signal });
  await store.propose({ type: 'compact', revision: 3 }, { signal });
  const stream = client.open();
  stream.create({ key: utf8('a'), start_revision: 3 });
  expect(await stream.nextLine()).toBe('watch 0 at 3: created');
  expect(await stream.nextLine()).toBe('watch 0 at 3: DELETE a= (0 3 0)');
});

describe('a slow client', () => {
  test('causes no buffering, is counted in the metrics, and eventually gets every event', async () => {
    const stream = client.open();
    stream.create({ ...ALL_KEYS, prev_kv: true });
    await stream.nextLine();
    stream.pause();
    const value = new Uint8Array(100_000).fill(120);
    for (let i = 0; i < 80; i++) await put('k', value);
    while ((await fetchMetric('etcd_debugging_mvcc_slow_watcher_total')) !== 1);
    // Only a small part of the 16 MB has been sent.
    expect(await fetchMetric('etcd_network_client_grpc_sent_bytes_total')).toBeLessThan(5_000_000);
    stream.resume();
    const events = await stream.readEvents(80);
    expect(events.map((event) => Number(/\(2 (\d+)/.exec(event)?.[1]))).toEqual(
      Array.from({ length: 80 }, (_, i) => i + 2),
    );
    while ((await fetchMetric('etcd_debugging_mvcc_slow_watcher_total')) !== 0);
    expect(await fetchMetric('etcd_debugging_mvcc_events_total')).toBe(80);
  });

  test('does not delay clients on other connections', async () => {
    const other = createWatchClient(`127.0.0.1:${listener.port}`);
    const [slow, quick] = [client.open(), other.open()];
    for (const stream of [slow, quick]) {
      stream.create(ALL_KEYS);
      await stream.nextLine();
    }
    slow.pause();
    const value = new Uint8Array(500_000);
    for (let i = 0; i < 20; i++) {
      await put('k', value);
      expect(await quick.nextLine()).toContain(`(2 ${i + 2} ${i + 1})`);
    }
    other.close();
  });

  test('can reset an unread stream, which cancels its watches without logging an error', async () => {
    const session = connect(`http://127.0.0.1:${listener.port}`);
    const stream = session.request({
      ':method': 'POST',
      ':path': '/etcdserverpb.Watch/Watch',
      'content-type': 'application/grpc',
    });
    stream.write(frameMessage(WATCH_ALL));
    while ((await fetchMetric('etcd_debugging_mvcc_watcher_total')) !== 1);
    const value = new Uint8Array(1_000_000);
    for (let i = 0; i < 3; i++) await put('k', value);
    while ((await fetchMetric('etcd_debugging_mvcc_slow_watcher_total')) !== 1);
    // This creates no second watch, because the server stops reading requests while its responses are unread.
    await new Promise((resolve) => stream.write(frameMessage(WATCH_ALL), resolve));
    expect(await fetchMetric('etcd_debugging_mvcc_watcher_total')).toBe(1);
    stream.close(constants.NGHTTP2_NO_ERROR);
    while ((await fetchMetric('etcd_debugging_mvcc_watcher_total')) > 0);
    session.destroy();
  });
});

describe('a stream', () => {
  test('ends its watches when its client disconnects', async () => {
    const stream = client.open();
    for (const id of [1, 2, 3]) {
      stream.create({ ...ALL_KEYS, watch_id: id });
      await stream.nextLine();
    }
    expect(await fetchMetric('etcd_debugging_mvcc_watcher_total')).toBe(3);
    expect(await fetchMetric('etcd_debugging_mvcc_watch_stream_total')).toBe(1);
    stream.abort();
    while ((await fetchMetric('etcd_debugging_mvcc_watcher_total')) > 0);
    expect(await fetchMetric('etcd_debugging_mvcc_watch_stream_total')).toBe(0);
  });

  test('is rejected if its client requires a leader and there is none', async () => {
    store.failureCode = 'NoLeader';
    expect(await client.open({ hasleader: 'true' }).nextLine()).toBe('code 14: etcdserver: no leader');
    const stream = client.open();
    stream.create(ALL_KEYS);
    expect(await stream.nextLine()).toBe('watch 0 at 1: created');
  });

  test('ends when the server stops, with a status that makes clients try another member', async () => {
    const stream = client.open();
    stream.create(ALL_KEYS);
    await stream.nextLine();
    store.watches.stop();
    expect(await stream.nextLine()).toBe('code 14: etcdserver: server stopped');
  });
});
