/** Tests that the store follows etcd's semantics. In titles, K2 and the like are the invariants of SPEC.md. */
import { beforeEach, describe, expect, test } from 'vitest';
import { text, utf8 } from '../base/bytes.ts';
import { encodeKvRequest } from './codec.ts';
import { KV_ERRORS } from './errors.ts';
import type { Compare, KvRequest, PutRequest, RangeRequest, RequestOp } from './request.ts';
import { KvStateMachine } from './state-machine.ts';

let machine: KvStateMachine;
let sequence: number;

beforeEach(() => {
  machine = new KvStateMachine();
  sequence = 0;
});

function apply(request: KvRequest) {
  const origin = { member: 1, boot: 1, sequence: ++sequence, acknowledgedThrough: 0 };
  const entry = { term: 1, index: machine.appliedIndex() + 1, origin, command: encodeKvRequest(request) };
  return machine.apply(entry);
}

const key = utf8;
const UNBOUNDED_END = utf8('\0');

function putOp(name: string, value = 'v', overrides: Partial<PutRequest> = {}): PutRequest {
  return { type: 'put', key: key(name), value: utf8(value), ...overrides };
}

function put(name: string, value = 'v', overrides: Partial<PutRequest> = {}) {
  return apply(putOp(name, value, overrides));
}

function deleteOp(name: string, end = ''): KvRequest & RequestOp {
  return { type: 'deleteRange', key: key(name), rangeEnd: utf8(end), prevKv: true };
}

function range(name: string, end = '', overrides: Partial<RangeRequest> = {}) {
  const result = machine.query({ type: 'range', key: key(name), rangeEnd: utf8(end), ...overrides });
  if (result.type === 'error') return { error: result.code };
  if (result.response.type !== 'range') throw new Error('expected a range response');
  const { kvs, more: hasMore, count, header } = result.response;
  return { keys: kvs.map((kv) => text(kv.key)), kvs, more: hasMore, count, revision: header.revision };
}

function txn(success: RequestOp[], compare: Compare[] = [], failure: RequestOp[] = []) {
  return apply({ type: 'txn', compare, success, failure });
}

function compareHolds(compare: Compare): boolean {
  const result = machine.query({ type: 'txn', compare: [compare], success: [], failure: [] });
  if (result.type === 'error' || result.response.type !== 'txn') throw new Error('expected a txn response');
  return result.response.succeeded;
}

const error = (code: string) => ({ type: 'error', code });

describe('revisions', () => {
  test('the store starts at revision 1, and the first put has revision 2 (K2)', () => {
    expect(machine.revision()).toBe(1);
    expect(put('a')).toMatchObject({ response: { header: { revision: 2 } } });
  });

  test('one transaction raises the revision by one, however much it changes (K2)', () => {
    expect(txn([putOp('a'), putOp('b'), putOp('c')])).toMatchObject({ response: { header: { revision: 2 } } });
    expect(range('a', 'z').kvs?.map((kv) => kv.modRevision)).toEqual([2, 2, 2]);
  });

  test('no-op deletes, read-only transactions and rejected requests leave the revision unchanged (K2)', () => {
    apply(deleteOp('a'));
    txn([{ type: 'range', key: key('a') }]);
    put('a', '', { ignoreValue: true });
    expect(machine.revision()).toBe(1);
  });

  test('each put raises version and modRevision but not createRevision; a deletion resets them (K3)', () => {
    put('a');
    put('a');
    expect(range('a').kvs).toMatchObject([{ createRevision: 2, modRevision: 3, version: 2, lease: 0n }]);
    apply(deleteOp('a'));
    put('a');
    expect(range('a').kvs).toMatchObject([{ createRevision: 5, modRevision: 5, version: 1 }]);
  });
});

describe('ranges', () => {
  beforeEach(() => {
    for (const name of ['b', 'a', 'c']) put(name, `${name}!`);
  });

  test('an empty key is rejected: "key is not provided"', () => {
    expect(range('')).toEqual({ error: 'emptyKey' });
    expect(put('')).toEqual(error('emptyKey'));
    expect(apply(deleteOp(''))).toEqual(error('emptyKey'));
    expect(txn([putOp('')])).toEqual(error('emptyKey'));
  });

  test('rangeEnd: empty means one key, \\0 means no end, otherwise it is exclusive', () => {
    expect(range('a').keys).toEqual(['a']);
    expect(range('b', '\0').keys).toEqual(['b', 'c']);
    expect(range('\0', '\0').keys).toEqual(['a', 'b', 'c']);
    expect(range('a', 'c').keys).toEqual(['a', 'b']);
    expect(range('c', 'a')).toMatchObject({ keys: [], count: 0, more: false });
  });

  test('`count` ignores the limit and the revision filters; `more` respects the filters', () => {
    expect(range('a', 'z', { limit: 2 })).toMatchObject({ keys: ['a', 'b'], count: 3, more: true });
    expect(range('a', 'z', { limit: 3 })).toMatchObject({ count: 3, more: false });
    expect(range('a', 'z', { limit: 2, maxModRevision: 3 })).toMatchObject({ keys: ['a', 'b'], count: 3, more: false });
    expect(range('a', 'z', { limit: 1, minModRevision: 3 })).toMatchObject({ keys: ['a'], count: 3, more: true });
  });

  test('the min and max filters for mod and create revisions select the matching keys', () => {
    put('a');
    expect(range('a', 'z', { minModRevision: 4 }).keys).toEqual(['a', 'c']);
    expect(range('a', 'z', { maxModRevision: 4 }).keys).toEqual(['b', 'c']);
    expect(range('a', 'z', { minCreateRevision: 3 }).keys).toEqual(['a', 'c']);
    expect(range('a', 'z', { maxCreateRevision: 3 }).keys).toEqual(['a', 'b']);
  });

  test('sorts by each target in both directions; non-key targets default to ascending order', () => {
    put('a', 'z!');
    put('a', 'z!');
    expect(range('a', 'z', { sortOrder: 'descend' }).keys).toEqual(['c', 'b', 'a']);
    expect(range('a', 'z', { sortTarget: 'mod', sortOrder: 'ascend' }).keys).toEqual(['b', 'c', 'a']);
    expect(range('a', 'z', { sortTarget: 'create', sortOrder: 'descend' }).keys).toEqual(['c', 'a', 'b']);
    expect(range('a', 'z', { sortTarget: 'version', sortOrder: 'descend' }).keys).toEqual(['a', 'b', 'c']);
    expect(range('a', 'z', { sortTarget: 'value' }).keys).toEqual(['b', 'c', 'a']);
  });

  test('a sorted range is limited after sorting', () => {
    expect(range('a', 'z', { sortTarget: 'mod', sortOrder: 'descend', limit: 1 })).toMatchObject({
      keys: ['c'],
      more: true,
    });
  });

  test('keysOnly omits values, even when sorting by them; countOnly omits keys', () => {
    const response = range('a', 'z', { keysOnly: true, sortTarget: 'value', sortOrder: 'descend' });
    expect(response.keys).toEqual(['c', 'b', 'a']);
    expect(response.kvs?.every((kv) => kv.value.length === 0)).toBe(true);
    expect(range('a', 'z', { countOnly: true, limit: 1 })).toMatchObject({ keys: [], count: 3, more: false });
  });

  test('a read at an old revision returns exactly the data of that time, and the current revision in the header (K4)', () => {
    apply(deleteOp('a', 'z'));
    put('a', 'new');
    expect(range('a', 'z', { revision: 3 })).toMatchObject({ keys: ['a', 'b'], count: 2, revision: 6 });
    expect(range('a', 'z', { revision: 5 })).toMatchObject({ keys: [], count: 0 });
    expect(range('a', 'z', { revision: 4, countOnly: true }).count).toBe(3);
    expect(range('a', 'z', { revision: 7 })).toEqual({ error: 'futureRevision' });
  });
});

test('a read at an old revision returns each key once, in the version that was current then (K4)', () => {
  put('a', '1');
  put('a', '2');
  put('b');
  expect(range('a', 'z', { revision: 3 })).toMatchObject({ keys: ['a'], kvs: [{ value: utf8('2') }], count: 1 });
  expect(range('a', 'z', { revision: 2 })).toMatchObject({ keys: ['a'], kvs: [{ value: utf8('1') }], count: 1 });
});

describe('compaction', () => {
  test('a read at the compacted revision succeeds; older and future revisions are errors (K5)', () => {
    for (const value of ['1', '2', '3']) put('a', value);
    expect(apply({ type: 'compact', revision: 3 })).toMatchObject({ response: { header: { revision: 4 } } });
    expect(range('a', '', { revision: 3 }).kvs).toMatchObject([{ value: utf8('2') }]);
    expect(range('a', '', { revision: 2 })).toEqual({ error: 'compacted' });
    expect(apply({ type: 'compact', revision: 3 })).toEqual(error('compacted'));
    expect(apply({ type: 'compact', revision: 5 })).toEqual(error('futureRevision'));
    expect(machine.compactRevision()).toBe(3);
  });

  test('compaction frees the space of versions that can no longer be read (K6)', () => {
    put('a', '12345');
    put('a', '12345');
    apply(deleteOp('a'));
    put('b', '1');
    expect(machine.sizeBytes()).toBe(6 + 6 + 1 + 2);
    apply({ type: 'compact', revision: 5 });
    expect(machine.sizeBytes()).toBe(2);
    expect(machine.keyCount()).toBe(1);
  });
});

describe('put and delete', () => {
  test('prevKv returns the previous key-value pair, or null for a new key', () => {
    expect(put('a', '1', { prevKv: true })).toMatchObject({ response: { prevKv: null } });
    expect(put('a', '2', { prevKv: true })).toMatchObject({
      response: { prevKv: { value: utf8('1'), modRevision: 2 } },
    });
    expect(put('a', '3')).toMatchObject({ response: { prevKv: null } });
    expect(apply(deleteOp('a'))).toMatchObject({
      response: { deleted: 1, prevKvs: [{ value: utf8('3'), version: 3 }] },
    });
    put('a', '4');
    expect(apply({ type: 'deleteRange', key: key('a'), rangeEnd: UNBOUNDED_END })).toMatchObject({
      response: { deleted: 1, prevKvs: [] },
    });
  });

  test('ignoreValue and ignoreLease keep the current value and lease, and fail for a missing key', () => {
    expect(put('a', '', { ignoreValue: true })).toEqual(error('keyNotFound'));
    expect(put('a', 'x', { ignoreLease: true })).toEqual(error('keyNotFound'));
    put('a', 'kept');
    put('a', '', { ignoreValue: true });
    expect(range('a').kvs).toMatchObject([{ value: utf8('kept'), version: 2 }]);
    put('a', 'new', { ignoreLease: true });
    expect(range('a').kvs).toMatchObject([{ value: utf8('new'), version: 3 }]);
  });

  test('a put fails if it combines ignoreValue with a value, or ignoreLease with a lease', () => {
    put('a');
    expect(put('a', 'x', { ignoreValue: true })).toEqual(error('valueProvided'));
    expect(put('a', 'x', { ignoreLease: true, lease: 7n })).toEqual(error('leaseProvided'));
  });

  test('a put with an unknown lease fails with "requested lease not found"', () => {
    expect(put('a', 'x', { lease: 2n ** 60n })).toEqual(error('leaseNotFound'));
    expect(put('a', 'x', { lease: -1n })).toEqual(error('leaseNotFound'));
    expect(machine.keyCount()).toBe(0);
  });

  test('a put of over 1.5 MiB fails with "request is too large"', () => {
    const large: PutRequest = { type: 'put', key: key('a'), value: new Uint8Array(1.5 * 1024 * 1024) };
    expect(apply(large)).toEqual(error('requestTooLarge'));
    expect(apply({ ...large, value: new Uint8Array(1.5 * 1024 * 1024 - 1) })).toMatchObject({ type: 'ok' });
  });
});

describe('compares', () => {
  const keyA = { key: key('a') };

  test('VALUE on a missing key is always false', () => {
    for (const result of ['equal', 'notEqual', 'greater', 'less'] as const) {
      expect(compareHolds({ ...keyA, target: 'value', result, value: utf8('') })).toBe(false);
      expect(compareHolds({ ...keyA, rangeEnd: UNBOUNDED_END, target: 'value', result, value: utf8('x') })).toBe(false);
    }
  });

  test('VERSION, CREATE, MOD and LEASE compare as 0 for a missing key or an empty range', () => {
    for (const keyRange of [keyA, { ...keyA, rangeEnd: UNBOUNDED_END }]) {
      expect(compareHolds({ ...keyRange, target: 'version', result: 'equal', version: 0 })).toBe(true);
      expect(compareHolds({ ...keyRange, target: 'create', result: 'equal', createRevision: 0 })).toBe(true);
      expect(compareHolds({ ...keyRange, target: 'mod', result: 'less', modRevision: 1 })).toBe(true);
      expect(compareHolds({ ...keyRange, target: 'lease', result: 'notEqual', lease: 0n })).toBe(false);
      expect(compareHolds({ ...keyRange, target: 'version', result: 'greater', version: 0 })).toBe(false);
    }
  });

  test('every compare target works with every operator on an existing key', () => {
    put('a', 'm');
    put('a', 'm');
    const checkOperators = (
      buildCompare: (operand: number, result: Compare['result']) => Compare,
      actual: number,
    ): void => {
      const results = (operand: number) =>
        (['equal', 'notEqual', 'less', 'greater'] as const).map((result) =>
          compareHolds(buildCompare(operand, result)),
        );
      expect(results(actual)).toEqual([true, false, false, false]);
      expect(results(actual + 1)).toEqual([false, true, true, false]);
      expect(results(actual - 1)).toEqual([false, true, false, true]);
    };
    checkOperators((version, result) => ({ ...keyA, target: 'version', result, version }), 2);
    checkOperators((createRevision, result) => ({ ...keyA, target: 'create', result, createRevision }), 2);
    checkOperators((modRevision, result) => ({ ...keyA, target: 'mod', result, modRevision }), 3);
    checkOperators((lease, result) => ({ ...keyA, target: 'lease', result, lease: BigInt(lease) }), 0);
    checkOperators((byte, result) => ({ ...keyA, target: 'value', result, value: new Uint8Array([byte]) }), 0x6d);
  });

  test('a range compare must hold for every key of the range', () => {
    put('a', 'x');
    put('b', 'x');
    expect(compareHolds({ ...keyA, rangeEnd: UNBOUNDED_END, target: 'value', result: 'equal', value: utf8('x') })).toBe(
      true,
    );
    put('b', 'y');
    expect(compareHolds({ ...keyA, rangeEnd: UNBOUNDED_END, target: 'value', result: 'equal', value: utf8('x') })).toBe(
      false,
    );
  });
});

describe('transactions', () => {
  test('a read inside a transaction sees the writes before it, not those after it (K7)', () => {
    const read: RequestOp = { type: 'range', key: key('a'), rangeEnd: UNBOUNDED_END };
    expect(txn([read, putOp('a'), read, putOp('b'), read])).toMatchObject({
      response: { responses: [{ count: 0 }, {}, { count: 1, header: { revision: 2 } }, {}, { count: 2 }] },
    });
  });

  test('a read at the pre-transaction revision does not see the transaction’s writes (K7)', () => {
    put('a', 'old');
    expect(txn([putOp('a', 'new'), { type: 'range', key: key('a'), revision: 2 }])).toMatchObject({
      response: { responses: [{}, { kvs: [{ value: utf8('old') }] }] },
    });
  });

  test('nested compares see the state before the whole transaction (K8)', () => {
    const nested: RequestOp = {
      type: 'txn',
      compare: [{ key: key('a'), target: 'version', result: 'equal', version: 0 }],
      success: [putOp('b', 'before')],
      failure: [putOp('b', 'after')],
    };
    txn([putOp('a'), nested]);
    expect(range('b').kvs).toMatchObject([{ value: utf8('before') }]);
    txn([putOp('c'), nested]);
    expect(range('b').kvs).toMatchObject([{ value: utf8('after') }]);
  });

  test('the success branch runs only if all compares hold', () => {
    const trueCompare: Compare = { key: key('a'), target: 'version', result: 'equal', version: 0 };
    expect(txn([putOp('s')], [trueCompare, { ...trueCompare, result: 'notEqual' }], [putOp('f')])).toMatchObject({
      response: { succeeded: false },
    });
    expect(range('\0', '\0').keys).toEqual(['f']);
  });

  test('a transaction that fails changes nothing (K9)', () => {
    expect(txn([putOp('a'), putOp('b', '', { ignoreValue: true })])).toEqual(error('keyNotFound'));
    expect(txn([putOp('a'), putOp('b', 'x', { lease: 1n })])).toEqual(error('leaseNotFound'));
    expect(txn([putOp('a'), { type: 'range', key: key('a'), revision: 2 }])).toEqual(error('futureRevision'));
    expect(machine.revision()).toBe(1);
    expect(machine.keyCount()).toBe(0);
  });

  test('an operation that would fail is ignored if its branch is not taken', () => {
    expect(txn([putOp('a')], [], [putOp('b', 'x', { lease: 1n })])).toMatchObject({ type: 'ok' });
  });

  test('fails with duplicateKey if a key is put twice, or if a put overlaps a delete', () => {
    const nest = (success: RequestOp[], failure: RequestOp[] = []): RequestOp => {
      return { type: 'txn', compare: [], success, failure };
    };
    const duplicate = error('duplicateKey');
    expect(txn([putOp('a'), putOp('a')])).toEqual(duplicate);
    expect(txn([putOp('b'), deleteOp('a', 'c')])).toEqual(duplicate);
    expect(txn([deleteOp('b'), putOp('b')])).toEqual(duplicate);
    expect(txn([], [], [putOp('a'), putOp('a')])).toEqual(duplicate);
    expect(txn([putOp('a'), nest([putOp('a')])])).toEqual(duplicate);
    expect(txn([deleteOp('a', 'c'), nest([], [putOp('b')])])).toEqual(duplicate);
    expect(txn([nest([putOp('a')]), nest([putOp('a')])])).toEqual(duplicate);
    expect(txn([nest([deleteOp('a')]), putOp('a')])).toEqual(duplicate);
    expect(txn([nest([putOp('a')], [putOp('a')])])).toMatchObject({ type: 'ok' });
    expect(txn([deleteOp('a', 'c'), deleteOp('b'), putOp('c')])).toMatchObject({ type: 'ok' });
  });

  test('a put may follow an open-ended delete, and may precede a delete in a sibling transaction', () => {
    put('a', 'old');
    put('b', 'old');
    txn([deleteOp('a', '\0'), putOp('b', 'new')]);
    expect(range('\0', '\0').kvs).toMatchObject([{ key: key('b'), createRevision: 4, modRevision: 4, version: 1 }]);
    txn([
      { type: 'txn', compare: [], success: [putOp('c')], failure: [] },
      { type: 'txn', compare: [], success: [deleteOp('c')], failure: [] },
    ]);
    put('b', 'newer');
    expect(range('\0', '\0', { revision: 5 }).keys).toEqual(['b']);
    expect(range('\0', '\0', { revision: 4 }).kvs).toMatchObject([{ value: utf8('new') }]);
    apply({ type: 'compact', revision: 4 });
    expect(range('\0', '\0', { revision: 4 }).kvs).toMatchObject([{ value: utf8('new') }]);
    apply({ type: 'compact', revision: 6 });
    expect(machine.sizeBytes()).toBe('bnewer'.length);
  });

  test('ignoreValue and ignoreLease fail cleanly if the same transaction deleted the key (K17)', () => {
    put('a');
    const putsNeedingKey = [putOp('a', '', { ignoreValue: true }), putOp('a', 'v', { ignoreLease: true })];
    for (const putNeedingKey of putsNeedingKey) {
      expect(txn([deleteOp('a', '\0'), putNeedingKey])).toEqual(error('keyNotFound'));
      expect(txn([{ type: 'txn', compare: [], success: [deleteOp('a', '\0')], failure: [] }, putNeedingKey])).toEqual(
        error('keyNotFound'),
      );
      expect(txn([deleteOp('b', '\0'), putNeedingKey])).toMatchObject({ type: 'ok' });
    }
    expect(range('a')).toMatchObject({ kvs: [{ version: 3 }] });
  });

  test('if both key and lease are missing, a standalone put reports the lease, and a transaction the key', () => {
    const doublyInvalid = putOp('z', '', { ignoreValue: true, lease: 5n });
    expect(apply(doublyInvalid)).toEqual(error('leaseNotFound'));
    expect(txn([doublyInvalid])).toEqual(error('keyNotFound'));
  });

  test('a nested transaction has an empty header, but its operations have full headers', () => {
    expect(txn([{ type: 'txn', compare: [], success: [putOp('a')], failure: [] }])).toMatchObject({
      response: {
        header: { revision: 2 },
        responses: [{ header: { revision: 0 }, responses: [{ header: { revision: 2 } }] }],
      },
    });
  });

  test('with a limit and sortOrder "none", sorting by value considers only the first limit + 1 keys', () => {
    for (const [name, value] of [
      ['a', 'z'],
      ['b', 'y'],
      ['c', 'x'],
    ] as const)
      put(name, value);
    expect(range('a', 'z', { sortTarget: 'value', limit: 1 })).toMatchObject({ keys: ['b'], more: true, count: 3 });
  });

  test('fails with tooManyOps above 128 operations, including nested operations', () => {
    const puts = (n: number): RequestOp[] => Array.from({ length: n }, (_, i) => putOp(`k${i}`));
    expect(txn(puts(128))).toMatchObject({ type: 'ok' });
    expect(txn(puts(129))).toEqual(error('tooManyOps'));
    expect(txn([], [], puts(129))).toEqual(error('tooManyOps'));
    expect(txn([{ type: 'txn', compare: [], success: puts(127), failure: [] }])).toMatchObject({ type: 'ok' });
    expect(txn([{ type: 'txn', compare: [], success: puts(128), failure: [] }])).toEqual(error('tooManyOps'));
  });
});

test("errors carry etcd's gRPC codes and messages", () => {
  expect(KV_ERRORS.compacted).toEqual({ grpc: 11, text: 'etcdserver: mvcc: required revision has been compacted' });
  expect(KV_ERRORS.futureRevision.text).toBe('etcdserver: mvcc: required revision is a future revision');
  expect(KV_ERRORS.leaseNotFound).toEqual({ grpc: 5, text: 'etcdserver: requested lease not found' });
  expect(KV_ERRORS.emptyKey).toEqual({ grpc: 3, text: 'etcdserver: key is not provided' });
  expect(KV_ERRORS.duplicateKey.text).toBe('etcdserver: duplicate key given in txn request');
});
