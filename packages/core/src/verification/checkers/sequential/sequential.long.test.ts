import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  type OperationTuple,
  propertyOptions,
  sequentialHistory,
  subsets,
  TIMEOUT_MS,
} from '../../../../test/verification/checkers/recorded.ts';
import { randomAt, scaleRandom } from '../../../base/random.ts';
import { checkCausal } from '../causal/check.ts';
import type { RecordedOperation } from '../recorded.ts';
import { checkSequential } from './check.ts';

/** A reference checker that tries every subset of the indeterminate operations, in every interleaving. */
function isSequentiallyConsistent(history: readonly RecordedOperation[]): boolean {
  const required = history.filter(({ outcome }) => outcome === 'ok');
  const optional = history.filter(({ outcome, f }) => outcome === 'info' && f !== 'read');
  return subsets(optional).some((appliedOperations) => canOrder([...required, ...appliedOperations], new Map()));
}

function canOrder(rest: readonly RecordedOperation[], state: ReadonlyMap<string, unknown>): boolean {
  if (rest.length === 0) return true;
  return rest.some((next) => {
    const mustPrecedeNext = (other: RecordedOperation): boolean =>
      other.process === next.process && other.invokedAt < next.invokedAt && other.outcome === 'ok';
    if (rest.some(mustPrecedeNext)) return false;
    const value = state.get(next.key) ?? null;
    const others = rest.filter((other) => other !== next);
    if (next.f === 'read') return value === next.value && canOrder(others, state);
    const [old, newValue] = next.f === 'cas' ? (next.value as unknown[]) : [value, next.value];
    return old === value && canOrder(others, new Map(state).set(next.key, newValue));
  });
}

const operationArbitrary = fc.record({
  process: fc.nat(2),
  f: fc.constantFrom('read', 'read', 'read', 'write', 'write', 'cas'),
  key: fc.constantFrom('x', 'x', 'y'),
  firstValue: fc.nat(3),
  secondValue: fc.nat(3),
  outcome: fc.constantFrom('ok', 'ok', 'ok', 'ok', 'ok', 'ok', 'info', 'fail'),
});

const historyArbitrary = fc.array(operationArbitrary, { minLength: 2, maxLength: 7 }).map((operations) =>
  sequentialHistory(
    ...operations.map(({ process, f, key, firstValue, secondValue, outcome }): OperationTuple => {
      const toValue = (choice: number): number | null => (choice === 0 ? null : choice);
      const argument =
        f === 'cas'
          ? [toValue(firstValue), toValue(secondValue)]
          : f === 'write'
            ? Math.max(1, firstValue)
            : toValue(firstValue);
      return [process, f, argument, key, outcome as 'ok'];
    }),
  ),
);

describe('sequential consistency', () => {
  test(
    'the verdict matches brute force over all interleavings',
    async () => {
      const counts = { valid: 0, invalid: 0, unknown: 0 };
      await fc.assert(
        fc.property(historyArbitrary, (history) => {
          const { result, violations, order } = checkSequential(history);
          counts[result]++;
          expect(result === 'unknown').toBe(history.every(({ f, outcome }) => f === 'write' || outcome !== 'ok'));
          if (result === 'unknown') return;
          expect(result, violations[0]?.sentence).toBe(isSequentiallyConsistent(history) ? 'valid' : 'invalid');
          if (order !== null)
            expect(
              canOrder(
                order.map((each, index) => ({ ...each, process: 0, invokedAt: index })),
                new Map(),
              ),
            ).toBe(true);
        }),
        propertyOptions(5_000),
      );
      expect(Math.min(counts.valid, counts.invalid)).toBeGreaterThan(300);
    },
    TIMEOUT_MS,
  );

  test('matches brute force on every one-key history of two processes with two operations each', () => {
    const kinds: OperationTuple[] = [null, 1, 2].map((value): OperationTuple => [0, 'read', value]);
    kinds.push(
      [0, 'write', 1],
      [0, 'write', 2],
      [0, 'write', 1, 'x', 'info'],
      [0, 'cas', [1, 2]],
      [0, 'cas', [2, 1], 'x', 'info'],
    );
    let count = 0;
    for (const a of kinds) {
      for (const b of kinds) {
        for (const c of kinds) {
          for (const d of kinds) {
            const history = sequentialHistory(
              ...[a, b, c, d].map(([, ...rest], index): OperationTuple => [index >> 1, ...rest]),
            );
            const { result } = checkSequential(history);
            if (result === 'unknown') continue;
            count++;
            expect(result, JSON.stringify(history)).toBe(isSequentiallyConsistent(history) ? 'valid' : 'invalid');
          }
        }
      }
    }
    expect(count).toBeGreaterThan(3_000);
  });

  test(
    'a sequentially consistent history also satisfies the causal models CC, CCv and CM',
    async () => {
      await fc.assert(
        fc.property(historyArbitrary, (history) => {
          if (checkSequential(history).result !== 'valid') return;
          for (const model of ['CC', 'CCv', 'CM'] as const)
            expect(checkCausal(history, { model }).result).not.toBe('invalid');
        }),
        propertyOptions(1_500),
      );
    },
    TIMEOUT_MS,
  );

  test("rejects Lamport's example, in which two processes each read the other's flag as unset", () => {
    const history = sequentialHistory(
      [0, 'write', 1, 'a'],
      [0, 'read', null, 'b'],
      [1, 'write', 1, 'b'],
      [1, 'read', null, 'a'],
    );
    const { result, violations } = checkSequential(history);
    expect(result).toBe('invalid');
    expect(violations[0]?.sentence).toContain('then none of these fits');
    expect(violations[0]?.stuck.length).toBeGreaterThan(0);
  });

  test('allows stale reads, but rejects two processes seeing writes in different orders', () => {
    expect(checkSequential(sequentialHistory([0, 'write', 1], [1, 'read', null])).result).toBe('valid');
    const writes: OperationTuple[] = [
      [0, 'write', 1],
      [1, 'write', 2],
    ];
    expect(checkSequential(sequentialHistory(...writes, [2, 'read', 1], [2, 'read', 2], [3, 'read', 1])).result).toBe(
      'valid',
    );
    const conflictingOrders = sequentialHistory(
      ...writes,
      [2, 'read', 1],
      [2, 'read', 2],
      [3, 'read', 2],
      [3, 'read', 1],
    );
    expect(checkSequential(conflictingOrders).result).toBe('invalid');
  });

  test('an indeterminate write may take effect after a later read by the same process (D6)', () => {
    const history = sequentialHistory([0, 'write', 1, 'x', 'info'], [0, 'read', null], [1, 'read', 1], [0, 'read', 1]);
    expect(checkSequential(history).result).toBe('valid');
    expect(
      checkSequential(sequentialHistory([0, 'write', 1, 'x', 'fail'], [1, 'read', 1])).violations[0]?.sentence,
    ).toContain('saw a value that no operation could have written');
  });

  test('backtracks if an indeterminate write was placed too early', () => {
    const history = sequentialHistory(
      [0, 'write', 1, 'x', 'info'],
      [1, 'read', 1],
      [2, 'write', 1],
      [2, 'write', 2],
      [2, 'read', 1],
    );
    expect(checkSequential(history).result).toBe('valid');
  });

  test('the result is unknown if no read succeeded or the search hits its limit (D5)', () => {
    expect(checkSequential([])).toMatchObject({ result: 'unknown', violations: [] });
    expect(checkSequential(sequentialHistory([0, 'write', 1, 'x', 'info']))).toMatchObject({ result: 'unknown' });
    expect(checkSequential(sequentialHistory([0, 'write', 1]))).toMatchObject({ result: 'unknown' });
    const concurrentHistory = sequentialHistory(
      ...[0, 1, 2, 3].flatMap((process): OperationTuple[] => [
        [process, 'write', 1],
        [process, 'read', 2],
        [process, 'write', 2],
      ]),
    );
    const verdict = checkSequential(concurrentHistory, { maxStates: 2 });
    expect(verdict).toMatchObject({ result: 'unknown' });
    expect(verdict.reason).toContain('raise maxStates');
  });

  test('finds an order for 10,000 operations with stale reads, within the default limit', () => {
    let randomCallCount = 0;
    const randomInt = (bound: number): number => scaleRandom(randomAt(1, 0, 0, randomCallCount++), bound);
    const log: (readonly [string, number])[] = [];
    const seenUpTo = [0, 0, 0, 0, 0];
    const operations = Array.from({ length: 10_000 }, (_, index): OperationTuple => {
      const process = randomInt(5);
      const key = `k${randomInt(3)}`;
      if (randomInt(3) === 0) {
        log.push([key, index]);
        seenUpTo[process] = log.length;
        return [process, 'write', index, key];
      }
      const from = seenUpTo[process] ?? 0;
      seenUpTo[process] = Math.min(log.length, from + randomInt(5));
      return [process, 'read', log.slice(0, seenUpTo[process]).findLast(([name]) => name === key)?.[1] ?? null, key];
    });
    expect(checkSequential(sequentialHistory(...operations))).toMatchObject({ result: 'valid' });
  });

  test('an unsupported operation type is rejected', () => {
    expect(() => checkSequential(sequentialHistory([0, 'enqueue', 1]))).toThrow('use read, write or cas');
  });
});
