import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { ByteReader, ByteWriter, compareBytes, utf8 } from '../base/bytes.ts';
import type { Origin } from '../consensus/replica.ts';
import { decodeKvRequest, encodeKvRequest } from './codec.ts';
import { MemoryStore } from './memory-store.ts';
import type { KvRequest } from './request.ts';
import { KvStateMachine } from './state-machine.ts';

function put(value: string): Uint8Array {
  return encodeKvRequest({ type: 'put', key: utf8('k'), value: utf8(value) });
}

function origin(sequence: number, acknowledgedThrough = 0, boot = 1): Origin {
  return { member: 1, boot, sequence, acknowledgedThrough };
}

function readValue(machine: KvStateMachine): unknown {
  return machine.query({ type: 'range', key: utf8('k') });
}

function serialize(machine: KvStateMachine): Uint8Array {
  const writer = new ByteWriter();
  machine.save(writer);
  return writer.finish();
}

const malformedError = expect.objectContaining({ code: 'MalformedBytes' });

describe('exactly-once execution', () => {
  test('a late duplicate of an earlier put does nothing (R27, K10)', () => {
    const machine = new KvStateMachine();
    expect(machine.apply({ term: 1, index: 1, origin: origin(1), command: put('A') })).toMatchObject({ type: 'ok' });
    expect(machine.apply({ term: 1, index: 2, origin: origin(2), command: put('B') })).toMatchObject({ type: 'ok' });
    expect(machine.apply({ term: 2, index: 3, origin: origin(1), command: put('A') })).toBeNull();
    expect(readValue(machine)).toMatchObject({ response: { kvs: [{ value: utf8('B'), version: 2 }] } });
    expect(machine.revision()).toBe(3);
    expect(machine.appliedIndex()).toBe(3);
  });

  test('requests from an expired session are rejected and never re-executed (R21, K10)', () => {
    const machine = new KvStateMachine();
    machine.apply({ term: 1, index: 1, origin: origin(9, 8, 2), command: put('B') });
    expect(machine.apply({ term: 1, index: 2, origin: origin(3, 0, 2), command: put('A') })).toBeNull();
    expect(machine.apply({ term: 1, index: 3, origin: origin(10, 0, 1), command: put('A') })).toBeNull();
    expect(readValue(machine)).toMatchObject({ response: { kvs: [{ value: utf8('B') }] } });
    expect(machine.contains(1, 2, 9)).toBe(true);
    expect(machine.contains(1, 1, 10)).toBe(false);
  });

  test('sessions are part of the saved state, so a duplicate after a reload does nothing (R27, K11)', () => {
    const machine = new KvStateMachine();
    machine.apply({ term: 1, index: 1, origin: origin(1), command: put('A') });
    machine.apply({ term: 1, index: 2, origin: origin(2), command: put('B') });
    const copy = new KvStateMachine();
    const reader = new ByteReader(serialize(machine));
    copy.load(reader);
    reader.end();
    expect(copy.appliedIndex()).toBe(2);
    expect(copy.apply({ term: 2, index: 3, origin: origin(1), command: put('A') })).toBeNull();
    machine.apply({ term: 2, index: 3, origin: origin(1), command: put('A') });
    expect(serialize(copy)).toEqual(serialize(machine));
  });

  test('a duplicate of a rejected request is not executed, even if it would now succeed', () => {
    const machine = new KvStateMachine();
    const command = encodeKvRequest({ type: 'put', key: utf8('k'), ignoreValue: true });
    expect(machine.apply({ term: 1, index: 1, origin: origin(1), command })).toMatchObject({ code: 'keyNotFound' });
    machine.apply({ term: 1, index: 2, origin: origin(2), command: put('B') });
    expect(machine.apply({ term: 1, index: 3, origin: origin(1), command })).toBeNull();
    expect(machine.revision()).toBe(2);
  });
});

describe('the applied index', () => {
  test('a no-op advances only the applied index, and an out-of-order entry throws', () => {
    const machine = new KvStateMachine();
    expect(machine.apply({ term: 1, index: 1, origin: null, command: new Uint8Array(0) })).toBeNull();
    expect([machine.appliedIndex(), machine.revision()]).toEqual([1, 1]);
    expect(() => machine.apply({ term: 1, index: 1, origin: null, command: new Uint8Array(0) })).toThrow();
    expect(() => machine.apply({ term: 1, index: 3, origin: null, command: new Uint8Array(0) })).toThrow();
  });
});

describe('malformed input', () => {
  test('an entry that cannot be decoded throws and changes nothing (K12)', () => {
    const machine = new KvStateMachine();
    const initialState = serialize(machine);
    const apply = () => machine.apply({ term: 1, index: 1, origin: origin(1), command: new Uint8Array([1, 99]) });
    expect(apply).toThrow(malformedError);
    expect(serialize(machine)).toEqual(initialState);
  });

  test('arbitrary bytes either decode to a request or throw MalformedBytes (K12)', async () => {
    const sample = encodeKvRequest({
      type: 'txn',
      compare: [{ key: utf8('k'), target: 'value', result: 'less', value: utf8('v') }],
      success: [
        { type: 'range', key: utf8('k'), sortOrder: 'descend' },
        { type: 'txn', compare: [], success: [], failure: [] },
      ],
      failure: [{ type: 'deleteRange', key: utf8('k') }],
    });
    const flip = fc.tuple(fc.nat(sample.length - 1), fc.nat(255));
    const tryDecode = (bytes: Uint8Array): void => {
      try {
        decodeKvRequest(bytes);
      } catch (cause) {
        expect(cause).toEqual(malformedError);
      }
    };
    await fc.assert(fc.property(fc.uint8Array({ maxLength: 40 }), tryDecode));
    await fc.assert(
      fc.property(fc.array(flip, { minLength: 1, maxLength: 3 }), fc.nat(sample.length), (flips, length) => {
        const bytes = sample.slice();
        for (const [offset, value] of flips) bytes[offset] = value;
        tryDecode(bytes);
        tryDecode(bytes.subarray(0, length));
      }),
    );
  });

  test('a request that would be undecodable is rejected before it reaches the log (K12)', () => {
    const invalidSortOrder = { type: 'range', key: utf8('k'), sortOrder: 'descending' } as unknown as KvRequest;
    const nestedCompact = { type: 'txn', compare: [], success: [{ type: 'compact', revision: 1 }], failure: [] };
    const stringKey = { type: 'put', key: 'k', value: utf8('v') } as unknown as KvRequest;
    for (const request of [invalidSortOrder, nestedCompact as unknown as KvRequest, stringKey]) {
      expect(() => encodeKvRequest(request)).toThrow(expect.objectContaining({ code: 'InvalidRequest' }));
    }
  });

  test('transactions that are nested too deeply are rejected without exhausting the stack (K12)', () => {
    const writer = new ByteWriter();
    writer.u8(1);
    for (let depth = 0; depth < 100_000; depth++) for (const byte of [4, 0, 1]) writer.u8(byte);
    expect(() => decodeKvRequest(writer.finish())).toThrow(malformedError);
  });

  test('an incomplete snapshot is rejected and leaves the state unchanged (K12)', () => {
    const machine = new KvStateMachine();
    machine.apply({ term: 1, index: 1, origin: origin(1), command: put('A') });
    machine.apply({ term: 1, index: 2, origin: origin(2), command: put('B') });
    const bytes = serialize(machine);
    for (let length = 0; length < bytes.length; length++) {
      expect(() => machine.load(new ByteReader(bytes.subarray(0, length)))).toThrow(malformedError);
    }
    expect(serialize(machine)).toEqual(bytes);
  });
});

test('a request round-trips through the codec, with defaults filled in and 64-bit integers clamped (K13)', () => {
  const request: KvRequest = {
    type: 'range',
    key: utf8('k'),
    rangeEnd: utf8('z'),
    limit: 3,
    revision: -1,
    sortOrder: 'descend',
    sortTarget: 'mod',
    serializable: true,
    keysOnly: true,
    countOnly: true,
    minModRevision: 1,
    maxModRevision: 2 ** 62,
    minCreateRevision: 3,
    maxCreateRevision: 4,
  };
  expect(decodeKvRequest(encodeKvRequest(request))).toEqual({ ...request, maxModRevision: Number.MAX_SAFE_INTEGER });
});

describe('the ordered store', () => {
  test('scans in byte order in both directions, and counts ranges, after any puts and deletes (K14)', async () => {
    const operation = fc.tuple(fc.boolean(), fc.nat(2000));
    await fc.assert(
      fc.property(
        fc.array(operation, { minLength: 800, maxLength: 3000 }),
        fc.nat(2000),
        fc.nat(2000),
        (operations, a, b) => {
          const store = new MemoryStore<number>();
          const model = new Map<number, number>();
          const key = (n: number) => new Uint8Array([n >> 8, n & 0xff]);
          operations.forEach(([isPut, n], i) => {
            if (isPut || n % 3 > 0) {
              store.put(key(n), i);
              model.set(n, i);
            } else expect(store.delete(key(n))).toBe(model.delete(n));
          });
          const snapshot = store.snapshot();
          const expected = [...model].filter(([n]) => n >= a && n < b).sort((x, y) => x[0] - y[0]);
          for (const n of [...model.keys()]) if (n % 2 === 0) store.delete(key(n));
          const collect = (direction: 'scan' | 'scanBackward') => {
            const found: [number, number][] = [];
            snapshot[direction](key(a), key(b), (keyBytes, value) => {
              found.push([((keyBytes[0] as number) << 8) + (keyBytes[1] as number), value]);
              return true;
            });
            return found;
          };
          expect(collect('scan')).toEqual(expected);
          expect(collect('scanBackward')).toEqual(expected.reverse());
          expect(snapshot.count(key(a), key(b))).toBe(expected.length);
          expect(snapshot.size).toBe(model.size);
          expect(snapshot.count(new Uint8Array(0), null)).toBe(model.size);
        },
      ),
      { numRuns: 30 },
    );
  });

  test('compares keys as unsigned bytes, and sorts a prefix before its extensions (K14)', () => {
    const store = new MemoryStore<null>();
    const keys = [[255], [0], [127, 0], [128], [127]].map((bytes) => new Uint8Array(bytes));
    for (const key of keys) store.put(key, null);
    const scannedKeys: Uint8Array[] = [];
    store.scan(new Uint8Array(0), null, (key) => scannedKeys.push(key) > 0);
    expect(scannedKeys).toEqual(keys.toSorted(compareBytes));
    expect(scannedKeys[0]).toEqual(new Uint8Array([0]));
  });
});

test('metrics count each operation, and count a txn only if it has several operations, as in etcd', () => {
  const machine = new KvStateMachine();
  const [put, range] = [{ type: 'put', key: utf8('k') } as const, { type: 'range', key: utf8('k') } as const];
  const nested = { type: 'txn', compare: [], success: [put, range], failure: [range] } as const;
  const requests: KvRequest[] = [
    put,
    { type: 'txn', compare: [], success: [put], failure: [] },
    { type: 'txn', compare: [], success: [nested, { type: 'deleteRange', key: utf8('l') }], failure: [] },
  ];
  for (const [i, request] of requests.entries()) {
    machine.apply({ term: 1, index: i + 1, origin: origin(i + 1), command: encodeKvRequest(request) });
  }
  machine.read(range);
  machine.read({ type: 'txn', compare: [], success: [range, range], failure: [] });
  expect(machine.versions.operations).toEqual({ range: 4, put: 3, deleteRange: 1, txn: 2 });
});
