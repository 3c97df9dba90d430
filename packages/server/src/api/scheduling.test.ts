import { PutRequest, RangeRequest, TxnRequest } from '@polder/client/internal/generated/etcdserverpb/rpc';
import { expect, test } from 'vitest';
import { findScheduler } from './scheduling.ts';

const EMPTY = new Uint8Array(0);
const range = { request: { $case: 'requestRange', value: RangeRequest.decode(EMPTY) } } as const;
const put = { request: { $case: 'requestPut', value: PutRequest.decode(EMPTY) } } as const;
const encodeTxn = (...failure: TxnRequest['failure']) =>
  TxnRequest.encode({ compare: [], success: [range], failure }).finish();

test.each([
  ['a transaction that only reads waits with the reads', 'KV/Txn', encodeTxn(range), 'read'],
  ['a transaction that may write waits with the writes', 'KV/Txn', encodeTxn(put), 'write'],
  ['a malformed transaction waits with the writes', 'KV/Txn', Uint8Array.of(0x12, 9), 'write'],
  ['a JSON transaction that only reads waits with the reads', 'KV/Txn', '{"success":[{"requestRange":{}}]}', 'read'],
  ['a JSON transaction that may write waits with the writes', 'KV/Txn', '{"failure":[{"request_put":{}}]}', 'write'],
  ['a grant waits with the writes', 'Lease/LeaseGrant', EMPTY, 'write'],
  ['a method that is not listed does not wait', 'KV/Future', EMPTY, undefined],
  ['a revocation does not wait', 'Lease/LeaseRevoke', EMPTY, undefined],
])('%s', (_, method, message, expected) => {
  expect(findScheduler({ read: 'read', write: 'write' } as never, `/etcdserverpb.${method}`, message)).toBe(expected);
});
