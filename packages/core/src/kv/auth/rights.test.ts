/** Compares the permission checks with a model that looks at one key at a time, for every assignment of permissions. */
import { expect, test } from 'vitest';
import { ByteReader, ByteWriter, utf8 } from '../../base/bytes.ts';
import { encodeKvRequest } from '../codec.ts';
import type { KvRequest, OwnRequest, RequestOp, TxnRequest } from '../request.ts';
import { KvStateMachine } from '../state-machine.ts';
import type { AuthCommand } from './command.ts';

/** Index `i` stands for the interval from key `i` up to key `i + 1`. The last key serves only as a range end. */
const KEYS = ['a', 'b', 'c', 'd'];
const INDEXES = [0, 1, 2];
const ACCESS = [null, 'read', 'write', 'readWrite'] as const;
/** The lease to which the keys `b` and `c` are attached. */
const LEASE = 7n;
const LEASED_KEYS = [1, 2];

type Access = (typeof ACCESS)[number];

/** A request, with the keys that it reveals and those that it changes. */
interface Case<Request = OwnRequest> {
  readonly request: Request;
  readonly reads: readonly number[];
  readonly writes: readonly number[];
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

function isAllowed(machine: KvStateMachine, request: OwnRequest): boolean {
  return machine.refusal({ user: 'ann', since: machine.auth.user('ann')?.since ?? 0 }, request) === null;
}

const spans = INDEXES.flatMap((first) => [
  { bounds: { key: keyAt(first) }, keys: [first] },
  ...INDEXES.slice(first).map((last) => ({
    bounds: { key: keyAt(first), rangeEnd: keyAt(last + 1) },
    keys: INDEXES.slice(first, last + 1),
  })),
]);

const operations: Case<RequestOp>[] = [
  ...spans.flatMap(({ bounds, keys }): Case<RequestOp>[] => [
    { request: { type: 'range', ...bounds }, reads: keys, writes: [] },
    { request: { type: 'deleteRange', ...bounds }, reads: [], writes: keys },
    { request: { type: 'deleteRange', ...bounds, prevKv: true }, reads: keys, writes: keys },
  ]),
  ...INDEXES.flatMap((index): Case<RequestOp>[] => {
    const put = { type: 'put', key: keyAt(index), value: utf8('w') } as const;
    return [
      { request: put, reads: [], writes: [index] },
      { request: { ...put, prevKv: true }, reads: [index], writes: [index] },
      { request: { ...put, lease: LEASE }, reads: [], writes: [index, ...LEASED_KEYS] },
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

const cases: Case[] = [
  ...operations.flatMap(({ request, ...keys }) =>
    [request, txn({ success: [request] }), txn({ failure: [txn({ failure: [request] })] })].map((each) => ({
      request: each,
      ...keys,
    })),
  ),
  ...spans.map(({ bounds, keys }) => ({
    request: txn({ compare: [{ ...bounds, target: 'value', result: 'equal', value: utf8('v') }] }),
    reads: keys,
    writes: [],
  })),
  { request: { type: 'leaseRevoke', id: LEASE }, reads: [], writes: LEASED_KEYS },
  { request: { type: 'leaseGet', id: LEASE, keys: true }, reads: LEASED_KEYS, writes: [] },
  { request: { type: 'leaseGet', id: LEASE }, reads: [], writes: [] },
  { request: { type: 'leaseList' }, reads: LEASED_KEYS, writes: [] },
];

test('a request is allowed iff the user may read each key that it reveals and write each key that it changes', () => {
  for (const accessByKey of ACCESS.flatMap((a) => ACCESS.flatMap((b) => ACCESS.map((c) => [a, b, c])))) {
    const machine = machineWith(accessByKey);
    const has = (access: Access) => (index: number) => [access, 'readWrite'].includes(accessByKey[index] ?? null);
    const mismatches = cases.filter(
      ({ request, reads, writes }) =>
        isAllowed(machine, request) !== (reads.every(has('read')) && writes.every(has('write'))),
    );
    expect(mismatches.slice(0, 1), JSON.stringify(accessByKey)).toEqual([]);
  }
});

test('a member that installs a snapshot forgets the permissions that it had cached', () => {
  const read = { type: 'range', key: keyAt(0) } as const;
  const [leader, follower] = [machineWith(['read']), machineWith(['read'])];
  expect(isAllowed(follower, read)).toBe(true);
  apply(leader, { type: 'auth', command: { do: 'revokeRole', user: 'ann', role: 'some' } });
  const snapshot = new ByteWriter();
  leader.save(snapshot);
  follower.load(new ByteReader(snapshot.finish()));
  expect(isAllowed(follower, read)).toBe(false);
});
