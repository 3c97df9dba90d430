/** Tests the final status of failed calls, as seen by a client whose deadline timer never fires. */
import { type ClientHttp2Session, connect, constants, type IncomingHttpHeaders } from 'node:http2';
import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import {
  CampaignRequest,
  LeaderRequest,
  ResignRequest,
} from '@polder/client/internal/generated/v3electionpb/v3election';
import { LockRequest, UnlockRequest } from '@polder/client/internal/generated/v3lockpb/v3lock';
import { frameMessage } from '@polder/client/internal/grpc/frame';
import { decodeGrpcMessage, GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import { PolderError, utf8 } from '@polder/core/internal';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { MEMBER_ID, MemoryStore } from '../../../test/memory-store.ts';
import type { LeaseOperations, MembershipOperations } from '../../store/store.ts';
import { type ClientListener, startClientListener } from '../http/listener.ts';
import { STORE_DAMAGED, serverTimeoutMs, TIMED_OUT, toFinalStatus } from './final-status.ts';
import { STALL_TIMEOUT_MS } from './server.ts';

const key = utf8('k');
const ALL_KEYS = { key: utf8('\0'), rangeEnd: utf8('\0') };
const encode = <Request>(type: rpc.MessageFns<Request>, fields: object): Uint8Array =>
  type.encode({ ...type.decode(new Uint8Array(0)), ...fields }).finish();
const put = { request: { $case: 'requestPut', value: rpc.PutRequest.decode(encode(rpc.PutRequest, { key })) } };

const WRITES = Object.entries({
  '/etcdserverpb.KV/Put': encode(rpc.PutRequest, { key }),
  '/etcdserverpb.KV/DeleteRange': encode(rpc.DeleteRangeRequest, { key }),
  '/etcdserverpb.KV/Txn': encode(rpc.TxnRequest, { success: [put] }),
  '/etcdserverpb.KV/Compact': encode(rpc.CompactionRequest, { revision: 1n }),
  '/etcdserverpb.Lease/LeaseGrant': encode(rpc.LeaseGrantRequest, { TTL: 5n }),
  '/etcdserverpb.Lease/LeaseRevoke': encode(rpc.LeaseRevokeRequest, { ID: 1n }),
  '/etcdserverpb.Cluster/MemberRemove': encode(rpc.MemberRemoveRequest, { ID: MEMBER_ID }),
  '/v3lockpb.Lock/Lock': encode(LockRequest, { name: key, lease: 1n }),
  '/v3lockpb.Lock/Unlock': encode(UnlockRequest, { key }),
  '/v3electionpb.Election/Campaign': encode(CampaignRequest, { name: key, lease: 1n }),
  '/v3electionpb.Election/Resign': encode(ResignRequest, { leader: { name: key, key, rev: 2n, lease: 1n } }),
});

let store: MemoryStore;
let listener: ClientListener;
let session: ClientHttp2Session;
let reportedBugs: unknown[];

beforeEach(async () => {
  store = new MemoryStore();
  reportedBugs = [];
  const leases: LeaseOperations = {
    buildGrantRequest: (_, ttlSeconds) => ({ type: 'leaseGrant', id: 1n, ttlSeconds }),
    remainingSeconds: async () => 1,
    keepAlive: () => throwCorruptStore(),
  };
  const membership: MembershipOperations = { perform: () => new Promise(() => undefined) };
  const services = { store, leases, membership, faults: null };
  listener = await startClientListener({
    host: '127.0.0.1',
    port: 0,
    ...services,
    onBug: (bug) => reportedBugs.push(bug),
  });
  session = connect(`http://127.0.0.1:${listener.port}`);
});

afterEach(async () => {
  vi.useRealTimers();
  session.destroy();
  await listener.close();
  expect(reportedBugs).toEqual([]);
});

function send(path: string, message: Uint8Array, extraHeaders: Record<string, string> = {}) {
  const stream = session.request({
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
    ...extraHeaders,
  });
  return stream.on('error', () => undefined).end(frameMessage(message));
}

function sendAndGetStatus(...args: Parameters<typeof send>): Promise<[number, string]> {
  return new Promise((resolve) => {
    const onHeaders = ({ 'grpc-status': code, 'grpc-message': text }: IncomingHttpHeaders): void => {
      if (code !== undefined) resolve([Number(code), decodeGrpcMessage(String(text))]);
    };
    send(...args)
      .on('response', onHeaders)
      .on('trailers', onHeaders)
      .resume();
  });
}

async function post(path: string, body: object, headers: Record<string, string> = {}): Promise<unknown> {
  const url = `http://127.0.0.1:${listener.port}/v3/${path}`;
  return (await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) })).json();
}

async function fillStore(keyCount: number, valueBytes: number): Promise<void> {
  const value = new Uint8Array(valueBytes);
  for (let index = 0; index < keyCount; index++) await store.propose({ type: 'put', key: utf8(`k${index}`), value });
}

function throwCorruptStore(): never {
  throw new PolderError('CorruptStore', 'A checksum is wrong.');
}

describe('a write that may still take effect', () => {
  test.each(WRITES)('%s ends with "request timed out" after its deadline', async (path, message) => {
    store.isStuck = true;
    const status = await sendAndGetStatus(path, message, { 'grpc-timeout': '1m' });
    expect(status).toEqual([GrpcCode.unavailable, 'etcdserver: request timed out']);
  });

  test('a timed-out write gets UNAVAILABLE in the gateway, while a read gets DEADLINE_EXCEEDED', async () => {
    store.isStuck = true;
    const deadline = { 'grpc-timeout': '1m' };
    expect(await post('kv/put', { key: 'aw==' }, deadline)).toMatchObject({ code: GrpcCode.unavailable });
    expect(await post('kv/range', { key: 'aw==' }, deadline)).toMatchObject({ code: GrpcCode.deadlineExceeded });
  });

  test('never gets CANCELLED or DEADLINE_EXCEEDED, which the Go client would retry', () => {
    for (const code of [GrpcCode.cancelled, GrpcCode.deadlineExceeded]) {
      const error = new GrpcError(code, 'late');
      for (const method of ['Auth/UserChangePassword', 'Auth/RoleAdd', 'Cluster/MemberAdd', 'Maintenance/Alarm']) {
        expect(toFinalStatus(`/etcdserverpb.${method}`, error)).toBe(TIMED_OUT);
      }
      expect(toFinalStatus('/polder.registers.v1.Registers/Write', error)).toBe(error);
    }
  });

  test('the timeout plus the grace period is capped at the maximum timer delay', () => {
    expect(serverTimeoutMs('/etcdserverpb.KV/Put', 2 ** 31 - 1)).toBe(2 ** 31 - 1);
  });

  test('is not reset with CANCEL when its client stops reading the response', async () => {
    await fillStore(2_000, 1_000);
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const stream = send('/etcdserverpb.KV/DeleteRange', encode(rpc.DeleteRangeRequest, { ...ALL_KEYS, prevKv: true }));
    await new Promise((resolve) => stream.once('response', resolve));
    vi.advanceTimersByTime(STALL_TIMEOUT_MS);
    vi.useRealTimers();
    await new Promise((resolve) => stream.resume().once('close', resolve));
    expect(stream.rstCode).toBe(constants.NGHTTP2_INTERNAL_ERROR);
  });
});

describe('a damaged store is reported as UNAVAILABLE', () => {
  const DAMAGED = [GrpcCode.unavailable, STORE_DAMAGED.message];
  const createRequest = { ...rpc.WatchCreateRequest.decode(new Uint8Array(0)), key };
  const watchRequest = encode(rpc.WatchRequest, { requestUnion: { $case: 'createRequest', value: createRequest } });

  test.each([
    ['/etcdserverpb.KV/Range', encode(rpc.RangeRequest, { key })],
    ['/etcdserverpb.KV/RangeStream', encode(rpc.RangeRequest, { key })],
    ['/etcdserverpb.KV/Txn', encode(rpc.TxnRequest, {})],
    ['/etcdserverpb.Lease/LeaseTimeToLive', encode(rpc.LeaseTimeToLiveRequest, { ID: 1n })],
    ['/etcdserverpb.Lease/LeaseKeepAlive', encode(rpc.LeaseKeepAliveRequest, { ID: 1n })],
    ['/etcdserverpb.Maintenance/Status', encode(rpc.StatusRequest, {})],
    ['/etcdserverpb.Watch/Watch', watchRequest],
    ['/v3electionpb.Election/Observe', encode(LeaderRequest, { name: key })],
  ])('for %s', async (path, message) => {
    vi.spyOn(store, 'startRead').mockImplementation(throwCorruptStore);
    vi.spyOn(store, 'findAuthError').mockImplementation(throwCorruptStore);
    expect(await sendAndGetStatus(path, message)).toEqual(DAMAGED);
  });

  test.each(['Range', 'RangeStream'])('in the middle of a long %s', async (method) => {
    await fillStore(5_000, 1);
    const { versions } = store.machine;
    const view = versions.view();
    vi.spyOn(view.current, 'scan').mockImplementation(throwCorruptStore);
    vi.spyOn(versions, 'view').mockReturnValue(view);
    expect(await sendAndGetStatus(`/etcdserverpb.KV/${method}`, encode(rpc.RangeRequest, ALL_KEYS))).toEqual(DAMAGED);
  });

  test('while a watch is reading its events', async () => {
    const open = store.watches.open.bind(store.watches);
    vi.spyOn(store.watches, 'open').mockImplementation((...args) =>
      Object.assign(open(...args), { read: throwCorruptStore }),
    );
    expect(await sendAndGetStatus('/etcdserverpb.Watch/Watch', watchRequest)).toEqual(DAMAGED);
  });

  test('in the gateway', async () => {
    vi.spyOn(store, 'findAuthError').mockImplementation(throwCorruptStore);
    expect(await post('maintenance/snapshot', {})).toMatchObject({ code: GrpcCode.unavailable });
  });
});
