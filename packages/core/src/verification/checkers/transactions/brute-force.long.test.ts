import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { propertyOptions, sequentialHistory, TIMEOUT_MS } from '../../../../test/verification/checkers/recorded.ts';
import { isFullyObserved, isSerializable } from '../../../../test/verification/checkers/transactions/brute-force.ts';
import type { RecordedOperation } from '../recorded.ts';
import { checkTransactions } from './check.ts';

const KEYS = ['x', 'y'];

/**
 * Generates short list-append transactions. Each key has one fixed order of appends, and most reads return a prefix of
 * that order. `corruption` is a random selector: 0 shuffles the read's result, and 1 adds an extra element. Any other
 * value leaves the read intact.
 */
const listHistories = fc
  .record({
    specs: fc.array(
      fc.record({
        steps: fc.array(
          fc.record({ key: fc.nat(1), isAppend: fc.boolean(), length: fc.nat(4), corruption: fc.nat(19) }),
          {
            minLength: 1,
            maxLength: 3,
          },
        ),
        outcome: fc.constantFrom('ok', 'ok', 'ok', 'ok', 'ok', 'info', 'fail'),
        process: fc.nat(2),
        startTime: fc.nat(9),
        duration: fc.integer({ min: 1, max: 5 }),
      }),
      { minLength: 2, maxLength: 4 },
    ),
    shuffleChoices: fc.array(fc.nat(5), { minLength: 8, maxLength: 8 }),
  })
  .map(({ specs, shuffleChoices }): RecordedOperation[] => {
    const appendsByKey: number[][] = [[], []];
    let nextValue = 1;
    const transactions = specs.map((spec) => {
      const steps = spec.steps.map((step) => ({ ...step, value: step.isAppend ? nextValue++ : 0 }));
      const mayCommit = spec.outcome !== 'fail';
      for (const { key, isAppend, value } of steps) if (isAppend && mayCommit) appendsByKey[key]?.push(value);
      return { ...spec, steps };
    });
    const orders = appendsByKey.map((values) => shuffle(values, shuffleChoices));
    return transactions.map(({ steps, outcome, process, startTime, duration }) => {
      const value = steps.map(({ key, isAppend, value: element, length, corruption }) => {
        if (isAppend) return ['append', KEYS[key], element];
        const order = corruption === 0 ? shuffle(orders[key] ?? [], [1, 0, 0, 2, 1, 0, 0, 0]) : (orders[key] ?? []);
        const list = order.slice(0, length);
        return ['r', KEYS[key], outcome !== 'ok' ? null : corruption === 1 ? [...list, 1] : list];
      });
      const completedAt = outcome === 'info' ? Number.POSITIVE_INFINITY : startTime + duration;
      return { process, f: 'txn', key: '', value, outcome: outcome as 'ok', invokedAt: startTime, completedAt };
    });
  });

function shuffle<Item>(items: readonly Item[], shuffleChoices: readonly number[]): Item[] {
  const result: Item[] = [];
  for (const [index, item] of items.entries()) result.splice((shuffleChoices[index] ?? 0) % (index + 1), 0, item);
  return result;
}

describe('transactions against brute force', () => {
  test(
    'serializability: the check is sound, and complete for fully observed histories',
    async () => {
      const counts = { valid: 0, invalid: 0, unknown: 0 };
      await fc.assert(
        fc.property(listHistories, (history) => {
          const verdict = checkTransactions(history);
          counts[verdict.result]++;
          if (verdict.result === 'unknown') return;
          const serializable = isSerializable(history);
          if (verdict.result === 'invalid') expect(serializable, verdict.violations[0]?.sentence).toBe(false);
          else if (isFullyObserved(history)) expect(serializable).toBe(true);
        }),
        propertyOptions(4_000),
      );
      expect(Math.min(...Object.values(counts))).toBeGreaterThan(100);
    },
    TIMEOUT_MS,
  );

  test(
    'strict serializability: the check is sound, and complete for fully observed histories',
    async () => {
      const counts = { valid: 0, invalid: 0, unknown: 0 };
      await fc.assert(
        fc.property(listHistories, (history) => {
          const verdict = checkTransactions(history, { model: 'strict-serializable' });
          counts[verdict.result]++;
          if (verdict.result === 'unknown') return;
          const serializable = isSerializable(history, true);
          if (verdict.result === 'invalid') expect(serializable, verdict.violations[0]?.sentence).toBe(false);
          else if (isFullyObserved(history)) expect(serializable).toBe(true);
        }),
        propertyOptions(4_000),
      );
      expect(Math.min(...Object.values(counts))).toBeGreaterThan(100);
    },
    TIMEOUT_MS,
  );
});

/** Returns every permutation of every subset of the items. */
function partialPermutations(items: readonly number[]): number[][] {
  return [
    [],
    ...items.flatMap((item) =>
      partialPermutations(items.filter((other) => other !== item)).map((rest) => [item, ...rest]),
    ),
  ];
}

/**
 * Generates every history of two transactions with two steps each on two keys. The second transaction either succeeds
 * or has an unknown outcome.
 */
function* allHistories(): Generator<RecordedOperation[]> {
  for (let stepBits = 0; stepBits < 256; stepBits++) {
    const steps = [0, 1, 2, 3].map((index) => ({
      stepIndex: index,
      key: (stepBits >> (2 * index)) & 1,
      isAppend: ((stepBits >> (2 * index + 1)) & 1) === 1,
    }));
    for (const outcome of ['ok', 'info'] as const) {
      let stepLists: unknown[][] = [[]];
      for (const { stepIndex, key, isAppend } of steps) {
        const appends = steps.filter((step) => step.isAppend && step.key === key).map((step) => step.stepIndex);
        const lists = isAppend || (outcome === 'info' && stepIndex > 1) ? [null] : partialPermutations(appends);
        stepLists = stepLists.flatMap((prefix) =>
          lists.map((list) => [...prefix, isAppend ? ['append', KEYS[key], stepIndex] : ['r', KEYS[key], list]]),
        );
      }
      for (const value of stepLists) {
        yield sequentialHistory([0, 'txn', value.slice(0, 2), ''], [1, 'txn', value.slice(2), '', outcome]);
      }
    }
  }
}

test('the verdict matches brute force on every history of two transactions with two steps each', () => {
  const counts = { valid: 0, invalid: 0, unknown: 0 };
  for (const history of allHistories()) {
    for (const strict of [false, true]) {
      const { result } = checkTransactions(history, { model: strict ? 'strict-serializable' : 'serializable' });
      counts[result]++;
      if (result === 'unknown') continue;
      const context = JSON.stringify(history.map(({ value }) => value));
      if (result === 'invalid') expect(isSerializable(history, strict), context).toBe(false);
      else if (isFullyObserved(history)) expect(isSerializable(history, strict), context).toBe(true);
    }
  }
  expect(counts.valid).toBeGreaterThan(500);
  expect(counts.invalid).toBeGreaterThan(2_000);
});

/** Generates register histories in which every write has a unique value. A read returns any written value, or null. */
const registerHistories = fc
  .array(
    fc.record({
      steps: fc.array(fc.record({ key: fc.nat(1), isWrite: fc.boolean(), readChoice: fc.nat(5) }), {
        minLength: 1,
        maxLength: 3,
      }),
      outcome: fc.constantFrom('ok', 'ok', 'ok', 'ok', 'info', 'fail'),
      startTime: fc.nat(9),
      duration: fc.integer({ min: 1, max: 5 }),
    }),
    { minLength: 2, maxLength: 4 },
  )
  .map((specs): RecordedOperation[] => {
    const writesByKey: number[][] = [[], []];
    let nextValue = 1;
    const transactions = specs.map((spec) => {
      const steps = spec.steps.map((step) => ({ ...step, value: step.isWrite ? nextValue++ : 0 }));
      for (const { key, isWrite, value } of steps)
        if (isWrite && spec.outcome !== 'fail') writesByKey[key]?.push(value);
      return { ...spec, steps };
    });
    return transactions.map(({ steps, outcome, startTime, duration }, process) => {
      const value = steps.map(({ key, isWrite, value: writtenValue, readChoice }) => {
        if (isWrite) return ['w', KEYS[key], writtenValue];
        const readableValues = [null, ...(writesByKey[key] ?? [])];
        return ['r', KEYS[key], outcome === 'ok' ? readableValues[readChoice % readableValues.length] : null];
      });
      const completedAt = outcome === 'info' ? Number.POSITIVE_INFINITY : startTime + duration;
      return { process, f: 'txn', key: '', value, outcome: outcome as 'ok', invokedAt: startTime, completedAt };
    });
  });

describe('registers against brute force', () => {
  test('a later read reveals that a write was lost to a concurrent read-modify-write', () => {
    const txn = (process: number, invokedAt: number, completedAt: number, ...value: unknown[]): RecordedOperation => ({
      process,
      f: 'txn',
      key: '',
      value,
      outcome: 'ok',
      invokedAt,
      completedAt,
    });
    const history = [
      txn(0, 0, 2, ['w', 'x', 1]),
      txn(1, 1, 3, ['r', 'x', null], ['w', 'x', 2]),
      txn(2, 4, 5, ['r', 'x', 2]),
    ];
    expect([isSerializable(history, false), isSerializable(history, true)]).toEqual([true, false]);
    expect(checkTransactions(history, { model: 'serializable' }).result).toBe('valid');
    expect(checkTransactions(history, { model: 'strict-serializable' }).anomalies).toEqual({ 'G-single-realtime': 1 });
  });

  test.each([false, true])(
    'an invalid verdict is sound, and a missed anomaly comes with a caveat (strict: %s)',
    async (strict) => {
      const counts = { valid: 0, invalid: 0, unknown: 0, missed: 0 };
      await fc.assert(
        fc.property(registerHistories, (history) => {
          const model = strict ? 'strict-serializable' : 'serializable';
          const verdict = checkTransactions(history, { model });
          counts[verdict.result]++;
          if (verdict.result === 'unknown') return;
          const serializable = isSerializable(history, strict);
          if (verdict.result === 'invalid') expect(serializable, verdict.violations[0]?.sentence).toBe(false);
          else if (!serializable) {
            counts.missed++;
            expect(verdict.caveat, JSON.stringify(history)).toContain('blind writes');
          }
        }),
        propertyOptions(4_000),
      );
      expect(Math.min(counts.valid, counts.invalid, counts.unknown)).toBeGreaterThan(100);
      // The missed anomalies depend on the order of blind writes.
      expect(counts.missed).toBeLessThan(counts.invalid / 4);
    },
    TIMEOUT_MS,
  );
});
