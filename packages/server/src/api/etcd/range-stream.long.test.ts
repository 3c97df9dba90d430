import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import { GrpcCode } from '@polder/client/internal/grpc/status';
import { assert, utf8 } from '@polder/core/internal';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { MemoryStore } from '../../../test/memory-store.ts';
import { type ClientListener, startClientListener } from '../http/listener.ts';
import { rangeStreamMethod } from './range-stream.ts';

const KEY_COUNT = 4_000;
const ALL_KEYS = { key: utf8('\0'), rangeEnd: utf8('\0') };
const keyAt = (index: number): Uint8Array => utf8(`k${String(index).padStart(5, '0')}`);
const encodeRequest = (fields: Partial<rpc.RangeRequest>): Uint8Array =>
  rpc.RangeRequest.encode({ ...rpc.RangeRequest.decode(new Uint8Array(0)), ...fields }).finish();

let store: MemoryStore;
let listener: ClientListener;
let client: GrpcClient;

async function createFilledStore(): Promise<MemoryStore> {
  const newStore = new MemoryStore();
  for (let index = 0; index < KEY_COUNT; index++)
    await newStore.propose({ type: 'put', key: keyAt(index), value: utf8(`v${index}`) });
  return newStore;
}

beforeAll(async () => {
  store = await createFilledStore();
  for (let index = 0; index < KEY_COUNT; index += 7) await store.propose({ type: 'deleteRange', key: keyAt(index) });
  for (let index = 0; index < KEY_COUNT; index += 5)
    await store.propose({ type: 'put', key: keyAt(index), value: utf8('new') });
  await store.propose({ type: 'compact', revision: 500 });
  const onBug = (error: unknown): never => {
    throw error;
  };
  listener = await startClientListener({ host: '127.0.0.1', port: 0, store, faults: null, onBug });
  client = await GrpcClient.connect('127.0.0.1', listener.port, 60_000);
});

afterAll(async () => {
  await client.close();
  await listener.close();
});

function decodeChunk(message: Uint8Array): rpc.RangeResponse {
  const { rangeResponse } = rpc.RangeStreamResponse.decode(message);
  assert(rangeResponse !== undefined, 'each chunk has a response');
  return rangeResponse;
}

async function readStream(request: Uint8Array): Promise<rpc.RangeResponse[]> {
  const chunks: rpc.RangeResponse[] = [];
  for await (const message of client.stream('/etcdserverpb.KV/RangeStream', request)) chunks.push(decodeChunk(message));
  return chunks;
}

/** Merges the chunks, and checks that all but the last contain only key-value pairs. */
function mergeChunks(chunks: readonly rpc.RangeResponse[]): rpc.RangeResponse {
  const last = chunks.at(-1);
  assert(last !== undefined, 'a stream has a last chunk');
  for (const { kvs: _, ...rest } of chunks.slice(0, -1)) expect(rest).toEqual({ more: false, count: 0n });
  return { ...last, kvs: chunks.flatMap(({ kvs }) => kvs) };
}

/** Opens a stream whose client reads nothing until the test calls `handler.onDrain`. */
function openSlowStream(sourceStore: MemoryStore, stallMs?: number) {
  const [, method] = rangeStreamMethod(sourceStore, stallMs);
  assert(method.type === 'duplex', 'RangeStream is a stream');
  const view = sourceStore.machine.versions.view();
  vi.spyOn(sourceStore.machine.versions, 'view').mockReturnValueOnce(view);
  const recorded = {
    chunks: [] as rpc.RangeResponse[],
    endReason: null as unknown,
    closeView: vi.spyOn(view.current, 'close'),
  };
  const finish = (reason: unknown): void => {
    recorded.endReason ??= reason;
    handler.onClose?.();
  };
  const send = (prefix: Uint8Array, rest = new Uint8Array(0) as Uint8Array): boolean => {
    recorded.chunks.push(decodeChunk(Buffer.concat([prefix, rest])));
    return false;
  };
  const handler = method.open({ metadata: {}, send, fail: finish, end: () => finish('ok') });
  handler.onMessage(encodeRequest(ALL_KEYS));
  return { handler, recorded };
}

test('RangeStream returns the same data and the same errors as Range', async () => {
  const key = fc.oneof(fc.nat(KEY_COUNT + 10).map(keyAt), fc.constantFrom(ALL_KEYS.key, utf8('')));
  const numberUpTo = (max: number) => fc.oneof(fc.constant(0), fc.integer({ min: -1, max })).map(BigInt);
  const requests = fc.record({
    key,
    rangeEnd: key,
    limit: numberUpTo(KEY_COUNT),
    revision: numberUpTo(store.machine.revision() + 500),
    sortOrder: fc.constantFrom(rpc.RangeRequest_SortOrder.NONE, rpc.RangeRequest_SortOrder.ASCEND),
    serializable: fc.boolean(),
    keysOnly: fc.boolean(),
    countOnly: fc.constantFrom(false, false, false, true),
  });
  const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
  const expectSameAsRange = async (fields: Partial<rpc.RangeRequest>): Promise<void> => {
    const request = encodeRequest(fields);
    const expected = await client.call('/etcdserverpb.KV/Range', request, { timeoutMs: 60_000 }).then(hex, String);
    const merged = await readStream(request).then(
      (chunks) => hex(rpc.RangeResponse.encode(mergeChunks(chunks)).finish()),
      String,
    );
    expect(merged).toBe(expected);
  };
  await expectSameAsRange(ALL_KEYS);
  await expectSameAsRange({ ...ALL_KEYS, limit: 3_200n, revision: BigInt(KEY_COUNT) });
  await fc.assert(fc.asyncProperty(requests, expectSameAsRange), { numRuns: 200 });
});

test('a chunk of large values stays below the message limit of gRPC clients', async () => {
  const value = new Uint8Array(1_500_000);
  for (let index = 0; index < 5; index++) await store.propose({ type: 'put', key: utf8(`large${index}`), value });
  const chunks = await readStream(encodeRequest({ key: utf8('large'), rangeEnd: utf8('largf') }));
  expect(chunks.map(({ kvs }) => kvs.length).filter((pairs) => pairs > 0)).toEqual([1, 1, 1, 1, 1]);
  expect(mergeChunks(chunks).count).toBe(5n);
});

test.each([
  { sortOrder: rpc.RangeRequest_SortOrder.DESCEND },
  { sortTarget: rpc.RangeRequest_SortTarget.MOD },
  { minModRevision: 1n },
  { maxCreateRevision: 1n },
])('%o is UNIMPLEMENTED, so that clients fall back to Range', async (fields) => {
  await expect(readStream(encodeRequest({ ...ALL_KEYS, ...fields }))).rejects.toMatchObject({
    code: GrpcCode.unimplemented,
  });
});

test('waits for a slow client, and stays at one revision despite deletions and a compaction', async () => {
  const changingStore = await createFilledStore();
  const { handler, recorded } = openSlowStream(changingStore);
  await expect.poll(() => recorded.chunks.length).toBe(1);
  await changingStore.propose({ type: 'deleteRange', ...ALL_KEYS });
  await changingStore.propose({ type: 'compact', revision: KEY_COUNT + 2 });
  await changingStore.read({ type: 'range', ...ALL_KEYS });
  expect(recorded.chunks).toHaveLength(1);
  await expect.poll(() => handler.onDrain?.() ?? recorded.endReason).toBe('ok');
  const { header, kvs, count } = mergeChunks(recorded.chunks);
  expect([header?.revision, kvs.length, count]).toEqual([BigInt(KEY_COUNT + 1), KEY_COUNT, BigInt(KEY_COUNT)]);
  expect(recorded.closeView).toHaveBeenCalledOnce();
});

test('releases the store’s read view when the client disconnects or stops reading', async () => {
  const disconnected = openSlowStream(store);
  await expect.poll(() => disconnected.recorded.chunks.length).toBe(1);
  disconnected.handler.onClose?.();
  await expect.poll(() => disconnected.recorded.closeView).toHaveBeenCalledOnce();
  const stalled = openSlowStream(store, 1);
  await expect.poll(() => stalled.recorded.closeView).toHaveBeenCalledOnce();
  expect(stalled.recorded.endReason).toMatchObject({ code: GrpcCode.deadlineExceeded });
});

test('each stream’s grpc_type metric label matches its type in the proto files', async () => {
  const metrics = await (await fetch(`http://127.0.0.1:${listener.port}/metrics`)).text();
  const findGrpcType = (method: string) => new RegExp(`grpc_type="(\\w+)".*grpc_method="${method}"`).exec(metrics)?.[1];
  expect(['RangeStream', 'Snapshot', 'Watch'].map(findGrpcType)).toEqual([
    'server_stream',
    'server_stream',
    'bidi_stream',
  ]);
});
