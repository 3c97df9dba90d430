/**
 * Responses with more than a thousand items use a separate encoder. These tests check that encoder's output with the
 * generated protobuf decoders.
 */
import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import { text, utf8 } from '@polder/core/internal';
import { loopbackMembers } from '@polder/test-support/ports';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { type Member, startMember } from '../../embed/member/member.ts';

const EMPTY = new Uint8Array(0);
const KEYS = Array.from({ length: 2_100 }, (_, index) => `k${String(index).padStart(4, '0')}`);
const ALL_KEYS = { key: utf8('k'), rangeEnd: utf8('l') };
const LEASE = 7n;

let member: Member;
let client: GrpcClient;

function call<Request extends object>(path: string, codec: rpc.MessageFns<Request>, fields: Partial<Request>) {
  const request = codec.encode({ ...codec.decode(EMPTY), ...fields }).finish();
  return client.call(`/etcdserverpb.${path}`, request, { timeoutMs: 60_000 });
}

beforeAll(async () => {
  member = await startMember({ name: 'm1', members: await loopbackMembers(1) });
  client = await GrpcClient.connect('127.0.0.1', Number(new URL(member.clientUrl ?? '').port), 60_000);
  await member.propose({ type: 'leaseGrant', id: LEASE, ttlSeconds: 3_600 }, { timeoutMs: 60_000 });
});
beforeEach(async () => {
  for (let from = 0; from < KEYS.length; from += 100) {
    const keys = KEYS.slice(from, from + 100);
    await member.txn({ success: keys.map((key) => ({ type: 'put', key, value: key, lease: LEASE })) });
  }
});
afterAll(async () => {
  await client.close();
  await member.close();
});

test('a DeleteRange response has all previous values, the number of deleted keys and the revision', async () => {
  const bytes = await call('KV/DeleteRange', rpc.DeleteRangeRequest, { ...ALL_KEYS, prevKv: true });
  const { header, deleted, prevKvs } = rpc.DeleteRangeResponse.decode(bytes);
  expect([header?.revision, deleted]).toEqual([BigInt(member.status().revision), BigInt(KEYS.length)]);
  expect(prevKvs.map(({ value }) => text(value))).toEqual(KEYS);
});

test('a LeaseTimeToLive response has all the lease’s keys as well as its other fields', async () => {
  const bytes = await call('Lease/LeaseTimeToLive', rpc.LeaseTimeToLiveRequest, { ID: LEASE, keys: true });
  const { ID, grantedTTL, keys } = rpc.LeaseTimeToLiveResponse.decode(bytes);
  expect([ID, grantedTTL, keys.map((key) => text(key))]).toEqual([LEASE, 3_600n, KEYS]);
});

test('a JSON transaction returns both a put’s previous value and a long range', async () => {
  const [key, value, from, to] = ['k0000', 'new', 'k', 'l'].map((each) => btoa(each));
  const success = [{ request_put: { key, value, prev_kv: true } }, { request_range: { key: from, range_end: to } }];
  const response = await fetch(`${member.clientUrl}/v3/kv/txn`, { method: 'POST', body: JSON.stringify({ success }) });
  const kvs = KEYS.map((each, index) => ({ key: btoa(each), value: index === 0 ? value : btoa(each) }));
  expect(await response.json()).toMatchObject({
    succeeded: true,
    responses: [{ response_put: { prev_kv: { key, value: key } } }, { response_range: { kvs, count: '2100' } }],
  });
});
