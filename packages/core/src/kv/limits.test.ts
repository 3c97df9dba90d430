/**
 * Tests per-request resource limits. No request may exhaust a member's resources, because every member executes each
 * logged request, and executes it again on log replay.
 */
import { beforeEach, describe, expect, test } from 'vitest';
import { utf8 } from '../base/bytes.ts';
import { encodeVersionUpgrade } from '../consensus/rules-version.ts';
import { MAX_FRAME_BYTES } from '../driver/frame.ts';
import { checkKvRequest, HIGHEST_LIMITS, MAX_REQUEST_BYTES } from './check.ts';
import { encodeKvRequest } from './codec.ts';
import { leaseStoresInMemory } from './lease/lease-table.ts';
import type { KvRequest, RangeRequest, RequestOp } from './request.ts';
import { KvStateMachine } from './state-machine.ts';
import { createMemoryVersionStores } from './versioned-store.ts';

const MIB = 1024 * 1024;
const allKeys = { key: utf8('\0'), rangeEnd: utf8('\0') };
const put: RequestOp = { type: 'put', key: utf8('z'), value: utf8('v') };

let machine: KvStateMachine;

beforeEach(() => {
  machine = new KvStateMachine();
});

/** Applies a request and returns only its status, because the response can be too large to compare. */
function apply(request: KvRequest): string | undefined {
  const index = machine.appliedIndex() + 1;
  const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: 0 };
  const result = machine.apply({ term: 1, index, origin, command: encodeKvRequest(request) });
  return result?.type === 'error' ? result.code : result?.type;
}

function txn(success: readonly RequestOp[]): RequestOp {
  return { type: 'txn', compare: [], success, failure: [] };
}

function repeat<Item>(count: number, item: Item): Item[] {
  return Array.from({ length: count }, () => item);
}

describe('limits for one request', () => {
  test('a transaction may read everything once, but not repeatedly (K17)', () => {
    for (const name of 'abcdefghijklmnopqrst') apply({ type: 'put', key: utf8(name), value: new Uint8Array(MIB) });
    const revision = machine.revision();
    apply({ type: 'put', key: utf8('a') });
    const allKeysExist = { ...allKeys, target: 'version', result: 'greater', version: 0 } as const;
    const reads: readonly RequestOp[] = [
      { type: 'range', ...allKeys },
      { type: 'range', ...allKeys, revision },
      { type: 'txn', compare: [allKeysExist], success: [], failure: [] },
    ];
    const previousRevision = machine.revision();
    for (const read of reads) {
      expect(apply(txn([...repeat(60, read), put]))).toBe('requestTooLarge');
      expect(machine.revision()).toBe(previousRevision);
    }
    expect(apply(txn([...repeat(3, reads[0] as RequestOp), put]))).toBe('ok');
  });

  test('rejects a read whose result would not fit in memory (K17)', () => {
    const stores = { ...createMemoryVersionStores(), ...leaseStoresInMemory() };
    machine = new KvStateMachine(() => stores);
    apply(put);
    const read = (overrides: Partial<RangeRequest> = {}) => machine.query({ type: 'range', ...allKeys, ...overrides });
    // Pretends that the store has this many keys.
    stores.current.count = () => 2_000_001;
    Object.defineProperty(stores.current, 'size', { value: 2_000_001 });
    for (const overrides of [{}, { limit: 3_000_000 }, { limit: 1, sortOrder: 'ascend', sortTarget: 'mod' }] as const) {
      expect(read(overrides)).toEqual({ type: 'error', code: 'requestTooLarge' });
    }
    for (const overrides of [{ limit: 500 }, { countOnly: true }, { rangeEnd: utf8('') }]) {
      expect(read(overrides)).toMatchObject({ type: 'ok' });
    }
  });

  test('rejects a request whose deletions would not fit in memory (K17)', () => {
    for (let i = 0; i < 5_000; i++) apply({ type: 'put', key: utf8(`${i}`) });
    expect(apply(txn(repeat(101, { type: 'deleteRange', ...allKeys })))).toBe('requestTooLarge');
    expect(machine.keyCount()).toBe(5_000);
    expect(apply(txn(repeat(99, { type: 'deleteRange', ...allKeys })))).toBe('ok');
    expect(machine.keyCount()).toBe(0);
  });

  test('a transaction may not read its own large writes repeatedly (K17)', () => {
    const largePut: RequestOp = { type: 'put', key: utf8('a'), value: new Uint8Array(MIB) };
    const read: RequestOp = { type: 'range', key: utf8('a') };
    expect(apply(txn([largePut, ...repeat(120, read)]))).toBe('ok');
    const manyReads = repeat(4, txn(repeat(100, read)));
    expect(apply(txn([largePut, ...manyReads]))).toBe('requestTooLarge');
  });

  test('a transaction may exceed etcd’s default limits only at state-machine version 1 or later', () => {
    const manyPuts = txn(Array.from({ length: 1_000 }, (_, i) => ({ type: 'put', key: utf8(`${i}`) })));
    const largePut: RequestOp = { type: 'put', key: utf8('large'), value: new Uint8Array(2 * MIB) };
    expect([apply(manyPuts), apply(largePut)]).toEqual(['tooManyOps', 'requestTooLarge']);
    const index = machine.appliedIndex() + 1;
    const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: 0 };
    machine.apply({ term: 1, index, origin, command: encodeVersionUpgrade(1) });
    expect([apply(manyPuts), apply(largePut)]).toEqual(['ok', 'ok']);
    const value = new Uint8Array(HIGHEST_LIMITS.requestBytes);
    expect(apply({ ...largePut, value })).toBe('requestTooLarge');
    expect(MIB + HIGHEST_LIMITS.requestBytes).toBeLessThan(MAX_FRAME_BYTES);
    let nested = txn([]);
    for (let depth = 0; depth < 128; depth++) nested = txn([nested]);
    expect([checkKvRequest(nested, HIGHEST_LIMITS), checkKvRequest(txn([nested]), HIGHEST_LIMITS)]).toEqual([
      null,
      'tooManyOps',
    ]);
    expect(apply(nested)).toBe('ok');
  });

  test('every accepted request fits into a message between members, however many operations it has (K19)', () => {
    // Each such operation takes only 7 bytes in etcd's protocol, which omits unset fields.
    const range: RequestOp = { type: 'range', key: utf8('a') };
    const createNestedTxn = (rangeCount: number): RequestOp =>
      txn(repeat(42, txn(repeat(42, txn(repeat(rangeCount, range))))));
    expect(checkKvRequest(createNestedTxn(40))).toBe('requestTooLarge');
    const longestVarint = -(2 ** 53 - 1);
    const revisions = {
      minModRevision: longestVarint,
      maxModRevision: longestVarint,
      minCreateRevision: longestVarint,
      maxCreateRevision: longestVarint,
    };
    const largestRangeOp: RequestOp = { ...range, limit: longestVarint, revision: longestVarint, ...revisions };
    const acceptedTxn = txn(repeat(42, txn(repeat(42, txn(repeat(11, largestRangeOp))))));
    expect(checkKvRequest(acceptedTxn)).toBeNull();
    expect(encodeKvRequest(acceptedTxn).length).toBeLessThan(MAX_REQUEST_BYTES);
    // A peer message may carry up to 1 MiB of other requests alongside this request.
    expect(MIB + MAX_REQUEST_BYTES).toBeLessThan(MAX_FRAME_BYTES);
  });
});
