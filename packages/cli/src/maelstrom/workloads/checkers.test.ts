import { describe, expect, test } from 'vitest';
import { history, type PartialOperation } from '../../../test/maelstrom/history.ts';
import { checkCounter } from './counter.ts';
import { checkEcho } from './echo.ts';
import { checkLinearizableKeyValue, toRegisterHistory } from './lin-kv.ts';
import { checkGrowOnlySet } from './sets.ts';
import { checkUniqueIds } from './unique-ids.ts';
import type { Operation } from './workload.ts';

test('echo: every payload must be returned unchanged, ignoring key order', () => {
  const unchangedEcho = { f: 'echo', value: { a: 1, b: 2 }, result: { b: 2, a: 1 } };
  expect(checkEcho(history(unchangedEcho)).result).toBe('valid');
  const { result, reasons } = checkEcho(history(unchangedEcho, { f: 'echo', value: 'a', result: 'b', node: 'n3' }));
  expect([result, reasons]).toEqual(['invalid', ['n3 was sent "a" and echoed "b"']]);
});

test('unique IDs: a repeated compound ID is a duplicate, but unacknowledged requests are ignored', () => {
  const generate = { f: 'generate', value: null };
  const indeterminate = { ...generate, outcome: 'info' as const };
  expect(
    checkUniqueIds(history({ ...generate, result: 1 }, { ...generate, result: '1' }, indeterminate, indeterminate))
      .result,
  ).toBe('valid');
  const { result, reasons } = checkUniqueIds(
    history({ ...generate, result: [1, { a: 2 }] }, { ...generate, result: [1, { a: 2 }], node: 'n2' }),
  );
  expect([result, reasons]).toEqual(['invalid', ['the id [1,{"a":2}] was generated 2 times, by n1, n2']]);
});

describe('grow-only sets and broadcast', () => {
  const add = (value: unknown, overrides: Partial<Operation> = {}) => ({ f: 'add', value, ...overrides });
  const read = (result: unknown[], overrides: Partial<Operation> = {}) => ({
    f: 'read',
    value: null,
    result,
    ...overrides,
  });
  const check = (...operations: PartialOperation[]) => checkGrowOnlySet(history(...operations), 'add');

  test('an acknowledged element that is missing from a final read is reported as lost', () => {
    const findings = check(
      add(1),
      add(2),
      read([1, 2]),
      read([1, 2], { final: true }),
      read([2], { final: true, node: 'n4' }),
    );
    expect(findings).toMatchObject({ result: 'invalid', metrics: { lost: 1, stable: 1 } });
    expect(findings.reasons).toEqual(['1 known elements are lost, missing from the final reads of n4: 1']);
  });

  test('an unacknowledged element may be missing, unless a read has returned it', () => {
    const indeterminate = add(1, { outcome: 'info' });
    expect(check(add(0), indeterminate, read([0], { final: true })).result).toBe('valid');
    expect(check(add(0), indeterminate, read([1, 0], { final: true })).result).toBe('valid');
    expect(check(add(0), indeterminate, read([0, 1]), read([0], { final: true })).result).toBe('invalid');
  });

  test('a read that returns a duplicate or a never-added element is a violation', () => {
    expect(check(add(1), read([1, 'x'], { final: true })).reasons).toEqual(['nobody added x, but reads show it']);
    expect(check(add(1), read([1, 1], { final: true })).result).toBe('invalid');
  });

  test('measures the time from an add’s acknowledgement to the last read that misses the element', () => {
    // The add is acknowledged at 10 ms. Reads at 20, 40 and 60 ms miss the element, but stale reads are allowed.
    const findings = check(add(1), read([]), read([]), read([]), read([1], { final: true }));
    expect(findings).toMatchObject({
      result: 'valid',
      metrics: { stale: 1, stableLatencyMs: { median: 50, max: 50 } },
    });
    const findingsWithoutLag = check(add(1), read([1]), read([1], { final: true }));
    expect(findingsWithoutLag).toMatchObject({ metrics: { stale: 0, stableLatencyMs: { max: 0 } } });
  });

  test('ignores reads that began before the add was acknowledged', () => {
    const earlyRead = read([], { invokedMs: 5, completedMs: 15 });
    expect(check(add(1), earlyRead, read([1], { final: true }))).toMatchObject({ metrics: { stale: 0 } });
  });

  test('an unacknowledged element may appear in only one of two concurrent final reads', () => {
    const indeterminate = add(1, { outcome: 'info' });
    const [first, second] = [read([0], { final: true }), read([0, 1], { final: true, invokedMs: 45, completedMs: 55 })];
    expect(check(add(0), indeterminate, first, second).result).toBe('valid');
    expect(check(add(0), indeterminate, second, read([0], { final: true })).result).toBe('invalid');
  });

  test('is undecided without a final read', () => {
    expect(check(add(1), read([1])).result).toBe('unknown');
    expect(check(read([], { final: true })).result).toBe('unknown');
  });
});

describe('counters', () => {
  const add = (value: number, outcome: Operation['outcome'] = 'ok') => ({ f: 'add', value, outcome });
  const finalRead = (result: number) => ({ f: 'read', value: null, result, final: true });
  const check = (...operations: PartialOperation[]) => checkCounter(history(...operations)).result;

  test('the final reads must return the sum of the acknowledged deltas', () => {
    expect(check(add(3), { f: 'read', value: null, result: 99 }, add(-1), finalRead(2))).toBe('valid');
    expect(check(add(3), add(-1), finalRead(2), finalRead(3))).toBe('invalid');
    expect(check(add(3), add(4, 'fail'), finalRead(7))).toBe('invalid');
  });

  test('the final reads may include any deltas with an unknown outcome', () => {
    const validSums = [...Array(20).keys()].filter(
      (sum) => check(add(1), add(5, 'info'), add(7, 'info'), finalRead(sum)) === 'valid',
    );
    expect(validSums).toEqual([1, 6, 8, 13]);
  });

  test('is undecided without a final read', () => expect(check(add(3))).toBe('unknown'));
});

describe('lin-kv', () => {
  const write = (value: number) => ({ f: 'write', value: { key: 1, value } });
  const read = (result: unknown) => ({ f: 'read', value: { key: 1, value: null }, result });

  test('a read may return the old value only if it is concurrent with the write', () => {
    const [first, second, lateRead] = [write(1), { ...write(2), process: 1 }, { ...read(1), process: 2 }];
    expect(checkLinearizableKeyValue(history(first, second, lateRead)).result).toBe('invalid');
    const concurrentRead = { ...lateRead, invokedAt: 2.5, completedAt: 2.7 };
    expect(checkLinearizableKeyValue(history(first, second, concurrentRead)).result).toBe('valid');
  });

  test('a missing key is read as null, and keys are independent', () => {
    expect(checkLinearizableKeyValue(history(read(null), write(1), read(1))).result).toBe('valid');
    expect(checkLinearizableKeyValue(history(write(1), read(null))).result).toBe('invalid');
    const otherKeyRead = { f: 'read', value: { key: 2, value: null }, result: null };
    expect(checkLinearizableKeyValue(history(write(1), otherKeyRead)).result).toBe('valid');
  });

  test('a write with an unknown outcome may take effect later, and a failed write has no effect', () => {
    const indeterminate = { ...write(2), outcome: 'info' as const, process: 7 };
    expect(checkLinearizableKeyValue(history(write(1), indeterminate, read(1), read(2))).result).toBe('valid');
    const failedWrite = { ...write(2), outcome: 'fail' as const };
    expect(checkLinearizableKeyValue(history(write(1), failedWrite, read(2))).result).toBe('invalid');
    expect(toRegisterHistory(history(indeterminate)).map(({ type }) => type)).toEqual(['invoke']);
  });
});
