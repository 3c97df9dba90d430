/**
 * Read-only queries have their own incremental implementation. These tests check it against an oracle: the same
 * request, applied as a log entry.
 */
import { beforeAll, expect, test } from 'vitest';
import { assert, defined } from '../base/assert.ts';
import { utf8 } from '../base/bytes.ts';
import { encodeKvRequest } from './codec.ts';
import { CountCache } from './key-count.ts';
import type { PairStream } from './query.ts';
import type { KeyValue, KvRequest, KvResult, RangeRequest, TxnRequest } from './request.ts';
import { KvStateMachine } from './state-machine.ts';

const KEY_COUNT = 6_000;
const READ_ALL: RangeRequest = { type: 'range', key: utf8('k'), rangeEnd: utf8('l') };
const machine = new KvStateMachine();

function apply(request: KvRequest): KvResult | null {
  const index = machine.appliedIndex() + 1;
  const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: index - 1 };
  return machine.apply({ term: 1, index, origin, command: encodeKvRequest(request) });
}

const keyAt = (index: number): Uint8Array => utf8(`k${String(index).padStart(4, '0')}`);
const get = (index: number, revision = 0): RangeRequest => ({ type: 'range', key: keyAt(index), revision });
const txn = (...success: TxnRequest['success']): TxnRequest => ({ type: 'txn', compare: [], success, failure: [] });

function drain(stream: PairStream): KeyValue[] {
  const pairs: KeyValue[] = [];
  while (!stream.isDone) pairs.push(...stream.next());
  return pairs;
}

beforeAll(() => {
  for (let from = 0; from < KEY_COUNT; from += 100) {
    apply(txn(...Array.from({ length: 100 }, (_, index) => ({ type: 'put' as const, key: keyAt(from + index) }))));
  }
  apply({ type: 'compact', revision: 10 });
});

test.each<[string, KvRequest, string]>([
  ['nested transactions', txn(get(1), txn(get(2), txn(get(3, 20)))), 'ok'],
  ['a compacted revision in a nested transaction', txn(get(1), txn(get(2, 9))), 'compacted'],
  ['the oldest retained revision', txn(get(2, 10)), 'ok'],
  ['a future revision in a transaction', txn(get(1, 1_000)), 'futureRevision'],
  ['a future revision in the branch that is not taken', { ...txn(get(1)), failure: [get(1, 1_000)] }, 'ok'],
  ['an unknown lease', { type: 'leaseGet', id: 5n }, 'leaseNotFound'],
])('a query of %s gives the same result as the equivalent log entry', (_, request, outcome) => {
  const result = machine.query(request);
  expect(result.type === 'error' ? result.code : result.type).toBe(outcome);
  expect(result).toEqual(apply(request));
});

// A `long` range is too large for one step, so it is returned as a stream.
test.each([0, 1, 2])('after %i steps, the rest of a long range can be read twice, despite later writes', (steps) => {
  const range = machine.read(READ_ALL);
  assert(range.type === 'long', 'expected the range to need several steps');
  const head = Array.from({ length: steps }, () => range.next()).flat();
  const secondStream = defined(range.fork() ?? undefined, 'an unsorted range can be read again');
  const rest = drain(range);
  apply({ type: 'put', key: keyAt(KEY_COUNT - 1), value: utf8(`after ${steps}`) });
  expect(head.length + rest.length).toBe(KEY_COUNT);
  expect(drain(secondStream)).toEqual(rest);
  range.close();
});

test('a sorted long range cannot be read twice', () => {
  const range = machine.read({ ...READ_ALL, sortTarget: 'mod', sortOrder: 'descend' });
  assert(range.type === 'long', 'expected the range to need several steps');
  expect([range.isSorted, range.fork()]).toEqual([true, null]);
  range.close();
});

test('the count cache evicts the least recently added entry, and does not cache ranges with long keys', () => {
  const counts = new CountCache();
  const range = { from: utf8('a'), to: null };
  for (let revision = 1; revision <= 1_000; revision++) counts.add(revision, range, revision);
  counts.add(1, range, 1);
  counts.add(1_001, range, 1_001);
  expect([1, 2, 3, 1_001].map((revision) => counts.get(revision, range))).toEqual([1, undefined, 3, 1_001]);
  const longRange = { from: new Uint8Array(2_000), to: null };
  counts.add(1, longRange, 7);
  expect([counts.get(1, longRange), counts.get(3, range)]).toEqual([undefined, 3]);
});
