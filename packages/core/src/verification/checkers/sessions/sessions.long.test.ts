import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  type OperationTuple,
  permutations,
  propertyOptions,
  sequentialHistory,
  TIMEOUT_MS,
} from '../../../../test/verification/checkers/recorded.ts';
import { checkCausal } from '../causal/check.ts';
import type { RecordedOperation } from '../recorded.ts';
import { checkSessions } from './check.ts';
import type { SessionGuarantee, VersionedOperation } from './model.ts';

const GUARANTEES: readonly SessionGuarantee[] = [
  'read-your-writes',
  'monotonic-reads',
  'monotonic-writes',
  'writes-follow-reads',
];

/**
 * A reference checker that applies the definitions of the guarantees to one key's history. `rank` gives the version
 * order: larger is newer.
 */
function satisfies(
  history: readonly RecordedOperation[],
  guarantees: readonly SessionGuarantee[],
  rank: (operation: RecordedOperation, role: 'read' | 'write') => number,
): boolean {
  const hasRole = ({ f }: RecordedOperation, role: 'read' | 'write'): boolean => f === role || f === 'cas';
  return history.every((second) =>
    history.every((first) => {
      if (first.process !== second.process || first.invokedAt >= second.invokedAt || first.outcome !== 'ok')
        return true;
      return guarantees.every((guarantee) => {
        const [firstRole, secondRole] = (
          {
            'read-your-writes': ['write', 'read'],
            'monotonic-reads': ['read', 'read'],
            'monotonic-writes': ['write', 'write'],
            'writes-follow-reads': ['read', 'write'],
          } as const
        )[guarantee];
        if (!hasRole(first, firstRole) || !hasRole(second, secondRole) || second.outcome === 'fail') return true;
        if (secondRole === 'read' && second.outcome !== 'ok') return true;
        const [older, newer] = [rank(first, firstRole), rank(second, secondRole)];
        return secondRole === 'write' ? older < newer : older <= newer;
      });
    }),
  );
}

/** Whether some order of the written values, with the initial value first, satisfies the guarantees. */
function hasSatisfyingOrder(history: readonly RecordedOperation[], guarantees: readonly SessionGuarantee[]): boolean {
  const writtenValues = history
    .filter(({ f, outcome }) => f !== 'read' && outcome !== 'fail')
    .map(({ f, value }) => (f === 'cas' ? (value as unknown[])[1] : value));
  return permutations(writtenValues).some((order) => {
    const rank = (value: unknown): number => (value === null ? -1 : order.indexOf(value));
    const successfulCasOps = history.filter(({ f, outcome }) => f === 'cas' && outcome === 'ok');
    if (successfulCasOps.some(({ value }) => rank((value as unknown[])[0]) >= rank((value as unknown[])[1])))
      return false;
    return satisfies(history, guarantees, ({ f, value }, role) =>
      rank(f === 'cas' ? (value as unknown[])[role === 'read' ? 0 : 1] : value),
    );
  });
}

/** Random inputs from which one operation is built. */
const operationInputs = fc.record({
  process: fc.nat(2),
  functionChoice: fc.nat(7),
  readChoice: fc.nat(4),
  outcomeChoice: fc.nat(9),
});

const valueHistories = fc.array(operationInputs, { minLength: 2, maxLength: 8 }).map((inputs) => {
  const isWrite = inputs.map(({ functionChoice }) => functionChoice >= 4);
  const writtenValues = inputs.flatMap(({ outcomeChoice }, index) =>
    isWrite[index] === true && outcomeChoice !== 0 ? [index + 1] : [],
  );
  return sequentialHistory(
    ...inputs.map(({ process, functionChoice, readChoice, outcomeChoice }, index): OperationTuple => {
      const values = [null, ...writtenValues];
      const value = values[readChoice % values.length];
      if (functionChoice < 4) return [process, 'read', value];
      const outcome = outcomeChoice === 0 ? 'fail' : outcomeChoice === 1 ? 'info' : 'ok';
      return functionChoice === 7 && outcome === 'ok'
        ? [process, 'cas', [value, index + 1]]
        : [process, 'write', index + 1, 'x', outcome];
    }),
  );
});

const versionHistories = fc
  .array(fc.record({ process: fc.nat(2), isWrite: fc.boolean(), version: fc.nat(6), key: fc.nat(1) }), {
    minLength: 2,
    maxLength: 8,
  })
  .map((inputs): VersionedOperation[] =>
    sequentialHistory(
      ...inputs.map(({ process, isWrite, version, key }): OperationTuple => {
        return [
          process,
          isWrite ? 'write' : 'read',
          version === 0 && !isWrite ? null : `v${version}`,
          ['x', 'y'][key] as string,
        ];
      }),
    ).map((operation, index) => {
      const version = inputs[index]?.version ?? 0;
      return version === 0 && operation.f === 'read' ? operation : { ...operation, version };
    }),
  );

describe('session guarantees, compared with a reference checker', () => {
  test(
    'unique values: a set of guarantees holds if and only if some version order satisfies it',
    async () => {
      const resultCounts = { valid: 0, invalid: 0, unknown: 0 };
      await fc.assert(
        fc.property(valueHistories, fc.subarray([...GUARANTEES], { minLength: 1 }), (history, guarantees) => {
          const { result, violations } = checkSessions(history, { guarantees });
          resultCounts[result]++;
          if (result === 'unknown') return;
          expect(result, violations[0]?.sentence).toBe(hasSatisfyingOrder(history, guarantees) ? 'valid' : 'invalid');
          for (const violation of violations) {
            for (const each of violation.guarantees) expect(guarantees).toContain(each);
            expect(hasSatisfyingOrder(history, violation.guarantees), violation.sentence).toBe(false);
          }
        }),
        propertyOptions(4_000),
      );
      expect(Math.min(resultCounts.valid, resultCounts.invalid)).toBeGreaterThan(300);
    },
    TIMEOUT_MS,
  );

  test(
    'versions: a guarantee is violated if and only if the versions contradict the order that it requires',
    async () => {
      await fc.assert(
        fc.property(versionHistories, (history) => {
          const { result, violations } = checkSessions(history);
          const rank = ({ version }: VersionedOperation): number => version ?? -1;
          const historiesByKey = ['x', 'y'].map((key) => history.filter((operation) => operation.key === key));
          // Skip keys without versions: the checker infers their order from the values instead.
          const versionedHistories = historiesByKey.filter((keyOperations) =>
            keyOperations.some(({ version }) => version !== undefined),
          );
          for (const guarantee of GUARANTEES) {
            const holds = versionedHistories.every((keyOperations) => satisfies(keyOperations, [guarantee], rank));
            expect(violations.some(({ guarantees }) => guarantees.includes(guarantee))).toBe(!holds);
          }
          if (violations.length > 0) expect(result).toBe('invalid');
          for (const {
            pairs: [pair],
          } of violations) {
            expect(pair?.first?.process).toBe(pair?.second.process);
            expect(pair?.first?.invokedAt).toBeLessThan(pair?.second.invokedAt ?? 0);
          }
        }),
        propertyOptions(4_000),
      );
    },
    TIMEOUT_MS,
  );
});

test(
  'a causally convergent history satisfies all four guarantees',
  async () => {
    const resultCounts = { valid: 0, invalid: 0, unknown: 0 };
    const keys = fc.array(fc.nat(1), { minLength: 8, maxLength: 8 });
    await fc.assert(
      fc.property(valueHistories, keys, (singleKeyHistory, keyIndexes) => {
        const history = singleKeyHistory.map((operation, index) => ({
          ...operation,
          key: `k${keyIndexes[index] ?? 0}`,
        }));
        const { result } = checkCausal(history, { model: 'CCv' });
        resultCounts[result]++;
        if (result === 'valid') expect(checkSessions(history).result).toBe('valid');
      }),
      propertyOptions(2_000),
    );
    expect(resultCounts.valid).toBeGreaterThan(100);
  },
  TIMEOUT_MS,
);

describe('histories that violate a single guarantee (Terry et al.)', () => {
  test.each<[SessionGuarantee, VersionedOperation[]]>([
    ['read-your-writes', sequentialHistory([0, 'write', 1], [0, 'read', null])],
    ['monotonic-reads', sequentialHistory([0, 'write', 1], [1, 'read', 1], [1, 'read', null])],
    [
      'monotonic-reads',
      sequentialHistory([0, 'write', 1], [2, 'write', 2], [1, 'read', 1], [1, 'read', 2], [1, 'read', 1]),
    ],
    ['writes-follow-reads', sequentialHistory([0, 'read', 1], [0, 'write', 2], [1, 'read', 2], [1, 'write', 1])],
  ])('detects a violation of %s', (guarantee, history) => {
    const { violations } = checkSessions(history);
    expect(violations.map(({ guarantees }) => guarantees)).toEqual([[guarantee]]);
    expect(violations[0]?.sentence).toMatch(new RegExp(`^${guarantee} is broken at "x".*event \\d`));
    for (const other of GUARANTEES.filter((each) => each !== guarantee)) {
      expect(checkSessions(history, { guarantees: [other] }).result).toBe('valid');
    }
  });

  test('detects a violation of monotonic-writes from versions', () => {
    const [first, second, third] = sequentialHistory([0, 'write', 'a'], [0, 'write', 'b'], [1, 'read', 'a']) as [
      VersionedOperation,
      VersionedOperation,
      VersionedOperation,
    ];
    const history = [
      { ...first, version: 7 },
      { ...second, version: 4 },
      { ...third, version: 7 },
    ];
    expect(checkSessions(history).violations).toMatchObject([
      { guarantees: ['monotonic-writes'], pairs: [{ first: { version: 7 }, second: { version: 4 } }] },
    ]);
  });

  test('without versions, reports both guarantees if it is unclear which one is violated', () => {
    const { violations } = checkSessions(
      sequentialHistory([0, 'write', 1], [0, 'write', 2], [1, 'read', 2], [1, 'read', 1]),
    );
    expect(violations).toMatchObject([{ guarantees: ['monotonic-reads', 'monotonic-writes'] }]);
    expect(violations[0]?.sentence).toContain('monotonic-reads and monotonic-writes cannot both hold at "x"');
  });
});

describe('edge cases and inconclusive histories', () => {
  test('the verdict is unknown for an empty history or one without successful reads (D5)', () => {
    for (const history of [[], sequentialHistory([0, 'write', 1]), sequentialHistory([0, 'read', null, 'x', 'info'])]) {
      expect(checkSessions(history)).toMatchObject({ result: 'unknown', violations: [] });
    }
  });

  test('a write of unknown outcome constrains later reads only after it has been read (D6)', () => {
    expect(
      checkSessions(sequentialHistory([0, 'write', 1, 'x', 'info'], [0, 'read', null], [0, 'read', 1])).result,
    ).toBe('valid');
    expect(
      checkSessions(sequentialHistory([0, 'write', 1, 'x', 'info'], [0, 'read', 1], [0, 'read', null])).result,
    ).toBe('invalid');
  });

  test('the verdict is unknown if values repeat or only some operations have versions', () => {
    expect(checkSessions(sequentialHistory([0, 'write', 1], [1, 'write', 1], [0, 'read', 1])).reason).toContain(
      'write the same',
    );
    const [write, read] = sequentialHistory([0, 'write', 1], [0, 'read', 1]);
    const mixed = [{ ...write, version: 3 }, read] as VersionedOperation[];
    expect(checkSessions(mixed).reason).toContain('give versions to all of them or to none');
  });

  test('with versions, values may repeat and deletes are fine', () => {
    const history = sequentialHistory([0, 'write', 1], [0, 'write', null], [0, 'write', 1], [0, 'read', 1]);
    const versionedHistory = history.map((operation, index) => ({ ...operation, version: Math.min(index + 1, 3) }));
    expect(checkSessions(versionedHistory).result).toBe('valid');
  });

  test('a thin-air read is reported', () => {
    expect(checkSessions(sequentialHistory([0, 'read', 7])).violations[0]?.sentence).toContain(
      'no operation could have written',
    );
  });

  test('an unsupported function is rejected', () => {
    expect(() => checkSessions(sequentialHistory([0, 'enqueue', 1]))).toThrow('use read, write or cas');
  });
});
