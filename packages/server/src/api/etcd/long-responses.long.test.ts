import { once } from 'node:events';
import { connect } from 'node:http2';
import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import { frameMessage } from '@polder/client/internal/grpc/frame';
import { text, utf8 } from '@polder/core/internal';
import type { RangeRequest, RequestOp } from '@polder/core/kv/internal';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { MemoryStore } from '../../../test/memory-store.ts';
import type { LongResponse } from '../grpc/long-response.ts';
import { type ClientListener, startClientListener } from '../http/listener.ts';
import { LongRangeResponse } from './long-range.ts';
import { encodeRangeResponse } from './response-bytes.ts';

/** More keys than a member reads or encodes in one step. */
const KEY_COUNT = 5_000;
const ALL_KEYS = { key: utf8('\0'), rangeEnd: utf8('\0') };
const READ_ALL_REQUEST: RangeRequest = { type: 'range', ...ALL_KEYS };
const HEADER = { clusterId: 1n, memberId: 2n, revision: KEY_COUNT / 100 + 1, term: 3 };
const NEVER_ABORTED = new AbortController().signal;

let store: MemoryStore;
let listener: ClientListener;
let client: GrpcClient;
/** Number of open read views (point-in-time snapshots) of the store. */
let openViews: number;
let onViewOpened: () => void;

beforeEach(async () => {
  store = new MemoryStore();
  for (let from = 0; from < KEY_COUNT; from += 100) {
    const put = (index: number): RequestOp => ({
      type: 'put',
      key: utf8(`k${from + index}`),
      value: utf8(`v${from + index}`),
    });
    await store.propose({
      type: 'txn',
      compare: [],
      success: Array.from({ length: 100 }, (_, index) => put(index)),
      failure: [],
    });
  }
  openViews = 0;
  onViewOpened = () => undefined;
  const { versions } = store.machine;
  const originalView = versions.view.bind(versions);
  vi.spyOn(versions, 'view').mockImplementation(() => {
    const newView = originalView();
    openViews++;
    onViewOpened();
    vi.spyOn(newView.current, 'close').mockImplementation(() => void openViews--);
    return newView;
  });
  const onBug = (error: unknown): never => {
    throw error;
  };
  listener = await startClientListener({ host: '127.0.0.1', port: 0, store, faults: null, onBug });
  client = await GrpcClient.connect('127.0.0.1', listener.port, 10_000);
});

afterEach(async () => {
  await client.close();
  await listener.close();
});

function call<Request extends object>(
  method: string,
  codec: rpc.MessageFns<Request>,
  fields: object,
  signal = NEVER_ABORTED,
) {
  const message = codec.encode({ ...codec.decode(new Uint8Array(0)), ...fields }).finish();
  return client.call(`/etcdserverpb.KV/${method}`, message, { timeoutMs: 30_000, signal });
}

async function readAll(response: LongResponse): Promise<Uint8Array> {
  const pieces: Uint8Array[] = [];
  for (let piece = await response.next(); piece !== null; piece = await response.next()) pieces.push(piece);
  response.close();
  return new Uint8Array(Buffer.concat(pieces));
}

function openLongRange(request: RangeRequest) {
  const range = store.machine.read(request);
  if (range.type !== 'long') throw new Error('expected a long range');
  return range;
}

describe('a range response that is too long to encode in one step', () => {
  test.each([
    ['it is fully buffered', Number.POSITIVE_INFINITY, {}],
    ['it is unbuffered, so that the store is read twice', 0, {}],
    ['it is partly buffered', 40_000, { keysOnly: true }],
    ['it is sorted', 0, { sortTarget: 'value', sortOrder: 'descend' }],
  ] as const)(
    'encodes to the same bytes as with the single-step encoder if %s',
    async (_, maxBufferedBytes, overrides) => {
      const request = { ...READ_ALL_REQUEST, ...overrides };
      const response = await LongRangeResponse.create(openLongRange(request), HEADER, NEVER_ABORTED, maxBufferedBytes);
      await store.propose({ type: 'deleteRange', ...ALL_KEYS });
      const bytes = await readAll(response);
      expect(bytes).toHaveLength(response.length);
      expect(openViews).toBe(0);
      const expected = store.machine.query({ ...request, revision: HEADER.revision });
      if (expected.type !== 'ok' || expected.response.type !== 'range') throw new Error('expected a range response');
      expect(Buffer.compare(bytes, encodeRangeResponse(expected.response, HEADER))).toBe(0);
    },
  );

  test('does not block other requests while the range is being read', async () => {
    const order: string[] = [];
    const read = call('Range', rpc.RangeRequest, ALL_KEYS).then(() => order.push('range'));
    const put = call('Put', rpc.PutRequest, { key: utf8('other') }).then(() => order.push('put'));
    await Promise.all([read, put]);
    expect(order).toEqual(['put', 'range']);
  });

  test('is closed on a client disconnect, both while it is read from the store and while it is sent', async () => {
    const controller = new AbortController();
    const response = LongRangeResponse.create(openLongRange(READ_ALL_REQUEST), HEADER, controller.signal);
    controller.abort();
    await expect(response).rejects.toThrow();
    expect(openViews).toBe(0);
    const disconnect = new AbortController();
    onViewOpened = () => disconnect.abort();
    await expect(call('Range', rpc.RangeRequest, ALL_KEYS, disconnect.signal)).rejects.toThrow();
    await expect.poll(() => openViews).toBe(0);
  });

  test('is closed if the client disconnects without reading it', async () => {
    const close = vi.spyOn(LongRangeResponse.prototype, 'close');
    const session = connect(`http://127.0.0.1:${listener.port}`);
    const headers = { ':method': 'POST', ':path': '/etcdserverpb.KV/Range', 'content-type': 'application/grpc' };
    const stream = session.request(headers);
    const message = rpc.RangeRequest.encode({ ...rpc.RangeRequest.decode(new Uint8Array(0)), ...ALL_KEYS }).finish();
    stream.end(frameMessage(message));
    await once(stream, 'response');
    // The response is larger than the HTTP/2 flow-control window.
    expect(close).not.toHaveBeenCalled();
    session.destroy();
    await expect.poll(() => close.mock.calls.length).toBe(1);
  });

  test('has the same content over the JSON gateway as over gRPC', async () => {
    const request = { key: 'AA==', range_end: 'AA==', limit: KEY_COUNT - 1 };
    const response = await fetch(`http://127.0.0.1:${listener.port}/v3/kv/range`, {
      method: 'POST',
      body: JSON.stringify(request),
    });
    const { header, kvs, more, count } = (await response.json()) as {
      header: object;
      kvs: { key: string; value: string }[];
      more: boolean;
      count: string;
    };
    expect([header, more, count]).toEqual([expect.objectContaining({ raft_term: '7' }), true, `${KEY_COUNT}`]);
    const values = kvs.map(({ value }) => Buffer.from(value, 'base64').toString());
    const expected = rpc.RangeResponse.decode(
      await call('Range', rpc.RangeRequest, { ...ALL_KEYS, limit: BigInt(KEY_COUNT - 1) }),
    );
    expect(values).toEqual(expected.kvs.map(({ value }) => text(value)));
  });
});

test('a large response to a transaction or a deletion is complete', async () => {
  const rangeOp = {
    $case: 'requestRange',
    value: { ...rpc.RangeRequest.decode(new Uint8Array(0)), ...ALL_KEYS },
  } as const;
  const deleteRequest = { ...rpc.DeleteRangeRequest.decode(new Uint8Array(0)), ...ALL_KEYS, prevKv: true };
  const nestedTxn = { ...rpc.TxnRequest.decode(new Uint8Array(0)), success: [{ request: rangeOp }] };
  const success = [
    { request: rangeOp },
    { request: { $case: 'requestTxn', value: nestedTxn } as const },
    { request: { $case: 'requestDeleteRange', value: deleteRequest } as const },
  ];
  const { responses } = rpc.TxnResponse.decode(await call('Txn', rpc.TxnRequest, { success }));
  const [range, nested, deleted] = responses.map(({ response }) => response);
  if (range?.$case !== 'responseRange' || deleted?.$case !== 'responseDeleteRange')
    throw new Error('unexpected response order');
  expect(range.value.kvs).toHaveLength(KEY_COUNT);
  expect(range.value.count).toBe(BigInt(KEY_COUNT));
  expect(deleted.value.prevKvs).toEqual(range.value.kvs);
  expect(nested).toMatchObject({ value: { responses: [{ response: range }] } });
});
