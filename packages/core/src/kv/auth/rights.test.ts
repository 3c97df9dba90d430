/** Compares the permission checks with a simple per-key model, for every combination of permissions. */
import { expect, test } from 'vitest';
import { ByteReader, ByteWriter, utf8 } from '../../base/bytes.ts';
import { encodeKvRequest } from '../codec.ts';
import type { InternalRequest, KvRequest, RequestOp, TxnRequest } from '../request.ts';
import { KvStateMachine } from '../state-machine.ts';
import type { AuthCommand } from './command.ts';

/** Index `i` stands for the interval from key `i` up to key `i + 1`. The last key serves only as a range end. */
const KEYS = ['a', 'b', 'c', 'd'];
const INDEXES = [0, 1, 2];
const ACCESS_LEVELS = [null, 'read', 'write', 'readWrite'] as const;
/** The lease to which the keys `b` and `c` are attached. */
const LEASE = 7n;
const LEASED_KEYS = [1, 2];

type Access = (typeof ACCESS_LEVELS)[number];

/** A request, with the indexes of the keys that it reads and writes. */
interface AccessCase<Request = InternalRequest> {
  readonly request: Request;
  readonly readKeys: readonly number[];
  readonly writtenKeys: readonly number[];
}

const keyAt = (index: number): Uint8Array => utf8(KEYS[index] ?? '');

function apply(machine: KvStateMachine, request: KvRequest): void {
  const index = machine.appliedIndex() + 1;
  const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: 0 };
  expect(machine.apply({ term: 1, index, origin, command: encodeKvRequest(request) })).toMatchObject({ type: 'ok' });
}

function machineWith(accessByKey: readonly Access[]): KvStateMachine {
  const machine = new KvStateMachine();
  apply(machine, { type: 'leaseGrant', id: LEASE, ttlSeconds: 60 });
  for (const index of LEASED_KEYS) apply(machine, { type: 'put', key: keyAt(index), value: utf8('v'), lease: LEASE });
  const grants = accessByKey.flatMap((access, index): AuthCommand[] => {
    if (access === null) return [];
    return [
      { do: 'grantPermission', role: 'some', permission: { access, key: keyAt(index), rangeEnd: keyAt(index + 1) } },
    ];
  });
  const users = [
    ['root', 'root'],
    ['ann', 'some'],
  ].flatMap(([user = '', role = '']): AuthCommand[] => [
    { do: 'addUser', user, password: utf8('#') },
    { do: 'addRole', role },
    { do: 'grantRole', user, role },
  ]);
  for (const command of [...users, ...grants, { do: 'enable' } as const]) apply(machine, { type: 'auth', command });
  return machine;
}

function isAllowed(machine: KvStateMachine, request: InternalRequest): boolean {
  return machine.findAuthError({ user: 'ann', since: machine.auth.user('ann')?.since ?? 0 }, request) === null;
}

const spans = INDEXES.flatMap((first) => [
  { bounds: { key: keyAt(first) }, keys: [first] },
  ...INDEXES.slice(first).map((last) => ({
    bounds: { key: keyAt(first), rangeEnd: keyAt(last + 1) },
    keys: INDEXES.slice(first, last + 1),
  })),
]);

const operations: AccessCase<RequestOp>[] = [
  ...spans.flatMap(({ bounds, keys }): AccessCase<RequestOp>[] => [
    { request: { type: 'range', ...bounds }, readKeys: keys, writtenKeys: [] },
    { request: { type: 'deleteRange', ...bounds }, readKeys: [], writtenKeys: keys },
    { request: { type: 'deleteRange', ...bounds, prevKv: true }, readKeys: keys, writtenKeys: keys },
  ]),
  ...INDEXES.flatMap((index): AccessCase<RequestOp>[] => {
    const put = { type: 'put', key: keyAt(index), value: utf8('w') } as const;
    return [
      { request: put, readKeys: [], writtenKeys: [index] },
      { request: { ...put, prevKv: true }, readKeys: [index], writtenKeys: [index] },
      { request: { ...put, lease: LEASE }, readKeys: [], writtenKeys: [index, ...LEASED_KEYS] },
    ];
  }),
];

const txn = (parts: Partial<TxnRequest>): TxnRequest => ({
  type: 'txn',
  compare: [],
  success: [],
  failure: [],
  ...parts,
});

const cases: AccessCase[] = [
  ...operations.flatMap(({ request, ...keys }) =>
    [request, txn({ success: [request] }), txn({ failure: [txn({ failure: [request] })] })].map((variant) => ({
      request: variant,
      ...keys,
    })),
  ),
  ...spans.map(({ bounds, keys }) => ({
    request: txn({ compare: [{ ...bounds, target: 'value', result: 'equal', value: utf8('v') }] }),
    readKeys: keys,
    writtenKeys: [],
  })),
  { request: { type: 'leaseRevoke', id: LEASE }, readKeys: [], writtenKeys: LEASED_KEYS },
  { request: { type: 'leaseGet', id: LEASE, keys: true }, readKeys: LEASED_KEYS, writtenKeys: [] },
  { request: { type: 'leaseGet', id: LEASE }, readKeys: [], writtenKeys: [] },
  { request: { type: 'leaseList' }, readKeys: LEASED_KEYS, writtenKeys: [] },
];

test('a request is allowed iff the user has permission for every key that it reads or writes', () => {
  for (const accessByKey of ACCESS_LEVELS.flatMap((a) =>
    ACCESS_LEVELS.flatMap((b) => ACCESS_LEVELS.map((c) => [a, b, c])),
  )) {
    const machine = machineWith(accessByKey);
    const hasAccess = (access: Access) => (index: number) => [access, 'readWrite'].includes(accessByKey[index] ?? null);
    const mismatches = cases.filter(
      ({ request, readKeys, writtenKeys }) =>
        isAllowed(machine, request) !== (readKeys.every(hasAccess('read')) && writtenKeys.every(hasAccess('write'))),
    );
    expect(mismatches.slice(0, 1), JSON.stringify(accessByKey)).toEqual([]);
  }
});

test('installing a snapshot invalidates the permission cache', () => {
  const read = { type: 'range', key: keyAt(0) } as const;
  const [leader, follower] = [machineWith(['read']), machineWith(['read'])];
  expect(isAllowed(follower, read)).toBe(true);
  apply(leader, { type: 'auth', command: { do: 'revokeRole', user: 'ann', role: 'some' } });
  const snapshot = new ByteWriter();
  leader.save(snapshot);
  follower.load(new ByteReader(snapshot.finish()));
  expect(isAllowed(follower, read)).toBe(false);
});
