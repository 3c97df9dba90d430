import { beforeAll, describe, expect, test } from 'vitest';
import { utf8 } from '../base/bytes.ts';
import { encodeKvRequest } from './codec.ts';
import type { Compare, InternalRequest, KvRequest, KvResult, RangeRequest, TxnRequest } from './request.ts';
import { KvStateMachine } from './state-machine.ts';

/** More keys than a query can read synchronously, so that it must continue in steps. */
const MANY_KEYS = 6_000;
const LEASE = 7n;
const ALL_KEYS = { key: utf8('\0'), rangeEnd: utf8('\0') };

let machine: KvStateMachine;

function apply(request: KvRequest): KvResult | null {
  const index = machine.appliedIndex() + 1;
  const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: index - 1 };
  return machine.apply({ term: 1, index, origin, command: encodeKvRequest(request) });
}

function put(key: string, value = 'x', lease = 0n): TxnRequest['success'][number] {
  return { type: 'put', key: utf8(key), value: utf8(value), lease };
}

/** Runs a query to completion. `beforeStep` is called before each of its steps. */
function runToEnd(request: KvRequest, beforeStep: () => void = () => undefined): { result: KvResult; steps: number } {
  const query = machine.read(request);
  if (query.type === 'ok' || query.type === 'error') return { result: query, steps: 0 };
  let steps = 0;
  if (query.type === 'steps') {
    let result: KvResult | null = null;
    for (; result === null; steps++) {
      beforeStep();
      result = query.next();
    }
    query.close();
    return { result, steps };
  }
  const kvs = [];
  for (; !query.isDone; steps++) {
    beforeStep();
    kvs.push(...query.next());
  }
  const { more, count } = query.outcome;
  query.close();
  const header = { revision: query.revision };
  return { result: { type: 'ok', response: { type: 'range', header, kvs, more, count } }, steps };
}

beforeAll(() => {
  machine = new KvStateMachine();
  apply({ type: 'leaseGrant', id: LEASE, ttlSeconds: 60 });
  for (let from = 0; from < MANY_KEYS; from += 100) {
    const success = Array.from({ length: 100 }, (_, index) =>
      put(`k${String(from + index).padStart(5, '0')}`, 'x', LEASE),
    );
    apply({ type: 'txn', compare: [], success, failure: [] });
  }
  for (let id = 100; id < 100 + MANY_KEYS; id++) apply({ type: 'leaseGrant', id: BigInt(id), ttlSeconds: 60 });
});

const range: RangeRequest = { type: 'range', ...ALL_KEYS };
const unmodifiedCompare: Compare = { ...ALL_KEYS, target: 'mod', result: 'less', modRevision: 1_000 };
const valueEqualsYCompare: Compare = { ...ALL_KEYS, target: 'value', result: 'equal', value: utf8('y') };

const LONG_QUERIES: [string, InternalRequest][] = [
  ['a range query', range],
  ['a sorted range query', { ...range, sortTarget: 'mod', sortOrder: 'descend' }],
  [
    'a transaction',
    { type: 'txn', compare: [unmodifiedCompare], success: [range, { ...range, limit: 5 }], failure: [] },
  ],
  [
    'a comparison of many keys',
    { type: 'txn', compare: [unmodifiedCompare, valueEqualsYCompare], success: [], failure: [range] },
  ],
  ['a lookup of a lease and its keys', { type: 'leaseGet', id: LEASE, keys: true }],
  ['a lease listing', { type: 'leaseList' }],
];

describe('a long query', () => {
  test.each(LONG_QUERIES)('%s reads the state as of its start, despite concurrent writes (K22)', (_, request) => {
    const expected = machine.query(request);
    let writes = 0;
    const { result, steps } = runToEnd(request, () => {
      apply(put(`k${String(writes++).padStart(5, '0')}`, 'new') as KvRequest);
      apply({ type: 'leaseRevoke', id: BigInt(100 + MANY_KEYS - writes) });
    });
    expect(steps).toBeGreaterThan(1);
    expect(result).toEqual(expected);
  });

  test('takes more steps for more keys, whereas a short query completes synchronously', () => {
    const countSteps = (end: string): number => runToEnd({ type: 'range', key: utf8('k0'), rangeEnd: utf8(end) }).steps;
    expect(countSteps('k00100')).toBe(0);
    expect(countSteps('k05900')).toBeGreaterThan(countSteps('k04000'));
    const gets: RangeRequest[] = Array.from({ length: 100 }, (_, index) => ({
      type: 'range',
      key: utf8(`k000${index}`),
    }));
    expect(runToEnd({ type: 'txn', compare: [], success: gets, failure: [] }).steps).toBe(0);
  });
});
