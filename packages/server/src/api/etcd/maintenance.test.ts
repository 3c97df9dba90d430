import {
  DowngradeRequest,
  HashKVRequest,
  HashKVResponse,
  HashResponse,
  SnapshotResponse,
} from '@polder/client/internal/generated/etcdserverpb/rpc';
import { utf8 } from '@polder/core/internal';
import type { KvRequest } from '@polder/core/kv/internal';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { MemoryStore } from '../../../test/memory-store.ts';
import { yieldToEventLoop } from '../../base/yield-to-event-loop.ts';
import type { DuplexClient, DuplexHandler } from '../grpc/server.ts';
import { maintenanceMethods } from './maintenance.ts';

const put = (key: string, value: string): KvRequest => ({ type: 'put', key: utf8(key), value: utf8(value) });
const LARGE_VALUE = 'x'.repeat(1024 * 1024);

async function createStoreWith(...requests: readonly KvRequest[]): Promise<MemoryStore> {
  const store = new MemoryStore();
  for (const request of requests) await store.propose(request);
  return store;
}

async function call(store: MemoryStore, name: string, message = new Uint8Array(0)): Promise<Uint8Array> {
  const method = new Map(maintenanceMethods(store)).get(`/etcdserverpb.Maintenance/${name}`);
  if (method?.type !== 'unary') throw new Error(`${name} is not a unary method`);
  const response = await method.handle(message, new AbortController().signal, null);
  if (!(response instanceof Uint8Array)) throw new Error(`${name} should return a single buffer`);
  return response;
}

async function hashKv(store: MemoryStore, revision = 0n): Promise<HashKVResponse> {
  return HashKVResponse.decode(await call(store, 'HashKV', HashKVRequest.encode({ revision }).finish()));
}

describe('store hashes', () => {
  it('are equal for the same data at a common revision, and differ for different data', async () => {
    const [base, storeAhead, divergedStore] = await Promise.all([
      createStoreWith(put('a', LARGE_VALUE), put('b', '1')),
      createStoreWith(put('a', LARGE_VALUE), put('b', '1'), put('a', '2')),
      createStoreWith(put('a', LARGE_VALUE), put('b', '2')),
    ]);
    const { hash, compactRevision, header } = await hashKv(base);
    expect([compactRevision, header?.revision]).toEqual([-1n, 3n]);
    expect(await hashKv(storeAhead, 3n)).toMatchObject({ hash, hashRevision: 3n, header: { revision: 4n } });
    expect((await hashKv(storeAhead)).hash).not.toBe(hash);
    expect((await hashKv(divergedStore)).hash).not.toBe(hash);
    const hashAll = async (store: MemoryStore) => HashResponse.decode(await call(store, 'Hash')).hash;
    expect(await hashAll(base)).toBe(await hashAll(await createStoreWith(put('a', LARGE_VALUE), put('b', '1'))));
    expect(await hashAll(base)).not.toBe(await hashAll(divergedStore));
    expect(base.openSnapshotCount).toBe(0);
  });

  it('are equal at the compaction revision; older and future revisions are rejected', async () => {
    const compact: KvRequest = { type: 'compact', revision: 3 };
    const store = await createStoreWith(put('a', '1'), put('a', '2'), compact);
    const storeAhead = await createStoreWith(put('a', '1'), put('a', '2'), put('a', '3'), compact, put('b', '1'));
    const { hash, compactRevision } = await hashKv(store, 3n);
    expect(compactRevision).toBe(3n);
    expect(await hashKv(storeAhead, 3n)).toMatchObject({ hash, compactRevision });
    const compactedError = { code: 11, message: 'etcdserver: mvcc: required revision has been compacted' };
    await expect(hashKv(store, 2n)).rejects.toMatchObject(compactedError);
    const futureRevisionError = { code: 11, message: 'etcdserver: mvcc: required revision is a future revision' };
    await expect(hashKv(store, 4n)).rejects.toMatchObject(futureRevisionError);
  });

  it('are computed one at a time, in small steps that yield to the event loop', async () => {
    const store = await createStoreWith(...Array.from({ length: 4 }, (_, i) => put(`${i}`, LARGE_VALUE)));
    const methods = new Map(maintenanceMethods(store));
    const method = methods.get('/etcdserverpb.Maintenance/Hash');
    if (method?.type !== 'unary') throw new Error('expected a unary method');
    const controller = new AbortController();
    const [first, second] = [controller.signal, new AbortController().signal].map((signal) =>
      Promise.resolve(method.handle(new Uint8Array(0), signal, null)),
    );
    const rejectionCheck = expect(first).rejects.toMatchObject({ code: 1 });
    await new Promise((resolve) => setImmediate(resolve));
    expect(store.openSnapshotCount).toBe(1);
    controller.abort();
    await rejectionCheck;
    await second;
    expect(store.openSnapshotCount).toBe(0);
  });
});

it('a downgrade is rejected with the errors of etcd 3.5', async () => {
  const downgrade = (action: 0 | 1 | 2, version: string) =>
    call(new MemoryStore(), 'Downgrade', DowngradeRequest.encode({ action, version }).finish());
  const invalidVersionError = { code: 3, message: 'etcdserver: invalid downgrade target version' };
  await expect(downgrade(0, '3.3')).rejects.toMatchObject(invalidVersionError);
  await expect(downgrade(1, '3.3.0')).rejects.toMatchObject(invalidVersionError);
  const malformedVersionError = { code: 3, message: 'etcdserver: wrong downgrade target version format' };
  await expect(downgrade(1, 'older')).rejects.toMatchObject(malformedVersionError);
  await expect(downgrade(2, '')).rejects.toMatchObject({ code: 9, message: 'etcdserver: no inflight downgrade job' });
});

describe('a backup over gRPC', () => {
  let store: MemoryStore;
  let received: SnapshotResponse[];
  let endReasons: unknown[];
  let isClientSlow: boolean;
  let stream: DuplexHandler;

  beforeEach(async () => {
    store = await createStoreWith(put('a', LARGE_VALUE));
    [received, endReasons, isClientSlow] = [[], [], false];
    const method = new Map(maintenanceMethods(store)).get('/etcdserverpb.Maintenance/Snapshot');
    if (method?.type !== 'duplex') throw new Error('expected a streaming method');
    const finish = (reason: unknown): void => {
      endReasons.push(reason);
      stream.onClose?.();
    };
    const client: DuplexClient = {
      metadata: {},
      send: (...parts) =>
        received.push(SnapshotResponse.decode(Buffer.concat(parts as Uint8Array[]))) > 0 && !isClientSlow,
      fail: finish,
      end: () => finish('ok'),
    };
    stream = method.open(client);
  });

  afterEach(() => {
    vi.useRealTimers();
  });

  it('reports zero remaining bytes only in its last chunk', async () => {
    stream.onMessage(new Uint8Array(0));
    await expect.poll(() => endReasons).toEqual(['ok']);
    const hasRemainingBytes = received.map(({ remainingBytes }) => remainingBytes > 0n);
    expect(hasRemainingBytes).toEqual([...hasRemainingBytes.slice(1).map(() => true), false]);
    expect(received.length).toBeGreaterThan(4);
    expect(received.reduce((sum, { blob }) => sum + blob.length, 0) % 512).toBe(32);
    expect(store.openSnapshotCount).toBe(0);
  });

  it('contains the state at the time of its read barrier, however slow the client is', async () => {
    stream.onMessage(new Uint8Array(0));
    await expect.poll(() => endReasons.length).toBe(1);
    const concatBlobs = (responses: readonly SnapshotResponse[]) => Buffer.concat(responses.map(({ blob }) => blob));
    const firstBackup = concatBlobs(received.splice(0));
    isClientSlow = true;
    stream.onMessage(new Uint8Array(0));
    await yieldToEventLoop();
    for (let round = 0; endReasons.length < 2; round++) {
      await store.propose(put('a', `${round}`));
      await store.propose({ type: 'compact', revision: round + 2 });
      stream.onDrain?.();
      await yieldToEventLoop();
    }
    expect(concatBlobs(received).equals(firstBackup)).toBe(true);
  });

  it('takes its snapshot only after the read barrier, and none for a client that has left', async () => {
    const barrier = Promise.withResolvers<boolean>();
    store.catchUpForBackup = () => barrier.promise;
    stream.onMessage(new Uint8Array(0));
    await yieldToEventLoop();
    expect(store.openSnapshotCount).toBe(0);
    stream.onClose?.();
    barrier.resolve(true);
    await yieldToEventLoop();
    expect([store.openSnapshotCount, received]).toEqual([0, []]);
  });

  it('releases its snapshot if the client reads nothing for a minute', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    isClientSlow = true;
    stream.onMessage(new Uint8Array(0));
    await expect.poll(() => received.length).toBe(1);
    vi.advanceTimersByTime(59_000);
    stream.onDrain?.();
    await expect.poll(() => received.length).toBe(2);
    vi.advanceTimersByTime(59_000);
    expect([store.openSnapshotCount, received.length]).toEqual([1, 2]);
    vi.advanceTimersByTime(1_000);
    expect(endReasons).toMatchObject([{ code: 4 }]);
    expect(store.openSnapshotCount).toBe(0);
    expect(vi.getTimerCount()).toBe(0);
  });
});
