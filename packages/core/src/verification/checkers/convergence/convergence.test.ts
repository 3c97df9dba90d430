import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  type OperationTuple,
  propertyOptions,
  sequentialHistory,
  TIMEOUT_MS,
} from '../../../../test/verification/checkers/recorded.ts';
import { checkConvergence, checkReplicaStates } from './check.ts';

describe('final reads', () => {
  test('the history has converged if the final reads agree, regardless of earlier reads', () => {
    const history = sequentialHistory(
      [0, 'write', 1],
      [1, 'read', null],
      [0, 'write', 2],
      [0, 'read', 2],
      [1, 'read', 1],
      [1, 'read', 2],
    );
    expect(checkConvergence(history)).toEqual({ result: 'valid', reason: null, violations: [], keys: 1 });
  });

  test('a violation lists each value with the processes that read it', () => {
    const history = sequentialHistory(
      [0, 'write', 1],
      [1, 'write', 2],
      [0, 'read', 2],
      [1, 'read', 2],
      [2, 'read', 1],
      [3, 'read', null],
    );
    const { result, violations } = checkConvergence(history);
    expect(result).toBe('invalid');
    expect(violations[0]?.groups[0]).toEqual({ value: 2, holders: ['process 0', 'process 1'] });
    expect(violations[0]?.sentence).toBe(
      'At "x", process 0, process 1 have 2, but process 2 has 1; process 3 has nothing.',
    );
  });

  test(
    'the verdict matches a pairwise comparison of the last reads',
    async () => {
      const step = fc.tuple(fc.nat(2), fc.boolean(), fc.nat(2), fc.nat(1));
      const verdictCounts = { valid: 0, invalid: 0, unknown: 0 };
      await fc.assert(
        fc.property(fc.array(step, { minLength: 1, maxLength: 10 }), (steps) => {
          const history = sequentialHistory(
            ...steps.map(
              ([process, isWrite, value, key]): OperationTuple => [
                process,
                isWrite ? 'write' : 'read',
                value + 1,
                `k${key}`,
              ],
            ),
          );
          const lastWriteIndex = history.findLastIndex(({ f }) => f === 'write');
          const reads = history.slice(lastWriteIndex + 1);
          const finalReads = reads.filter((read, index) => {
            return !reads.slice(index + 1).some(({ key, process }) => key === read.key && process === read.process);
          });
          const pairs = finalReads.flatMap((one) =>
            finalReads.filter((two) => two.key === one.key && two !== one).map((two) => [one, two]),
          );
          const expected =
            pairs.length === 0 ? 'unknown' : pairs.every(([a, b]) => a?.value === b?.value) ? 'valid' : 'invalid';
          verdictCounts[expected]++;
          expect(checkConvergence(history).result).toBe(expected);
        }),
        propertyOptions(2_000),
      );
      expect(Math.min(...Object.values(verdictCounts))).toBeGreaterThan(50);
    },
    TIMEOUT_MS,
  );

  test('a write of unknown outcome may explain differing final reads, unless `settled` is set (D6)', () => {
    const history = sequentialHistory([0, 'write', 1], [1, 'write', 2, 'x', 'info'], [0, 'read', 1], [1, 'read', 2]);
    expect(checkConvergence(history)).toMatchObject({ result: 'unknown', violations: [] });
    expect(checkConvergence(history, { settled: true }).result).toBe('invalid');
    const unexplainedHistory = sequentialHistory(
      [0, 'write', 1],
      [0, 'write', 3],
      [1, 'write', 2, 'x', 'info'],
      [0, 'read', 1],
      [1, 'read', 3],
    );
    expect(checkConvergence(unexplainedHistory).result).toBe('invalid');
  });

  test('without two readers after the last write, the result is unknown (D5)', () => {
    for (const history of [
      [],
      sequentialHistory([0, 'write', 1], [0, 'read', 1]),
      sequentialHistory([0, 'read', 1], [1, 'read', 1], [0, 'write', 2]),
    ]) {
      expect(checkConvergence(history)).toMatchObject({ result: 'unknown', keys: 0 });
    }
    expect(checkConvergence(sequentialHistory([0, 'read', null], [1, 'read', null]))).toMatchObject({
      result: 'unknown',
    });
    const earlyReadsHistory = sequentialHistory([0, 'read', 1], [1, 'read', 2], [0, 'write', 2]);
    expect(checkConvergence(earlyReadsHistory, { quietFrom: 0 }).result).toBe('invalid');
  });
});

describe('replica states', () => {
  test('replicas are compared key by key, and the message names the differing elements', () => {
    const { result, violations } = checkReplicaStates([
      {
        name: 'a',
        entries: [
          ['set', [1, 2, 3]],
          ['map', { x: 1 }],
          ['same', 7],
        ],
      },
      {
        name: 'b',
        entries: [
          ['same', 7],
          ['set', [1, 2, 3]],
          ['map', { x: 1 }],
        ],
      },
      {
        name: 'c',
        entries: [
          ['set', [1, 4]],
          ['map', { x: 2 }],
          ['same', 7],
        ],
      },
    ]);
    expect(result).toBe('invalid');
    expect(violations.map(({ sentence }) => sentence)).toEqual([
      'At "set", a, b have [1,2,3], but c has [1,4]: without 2, 3 and with 4 added.',
      'At "map", a, b have {"x":1}, but c has {"x":2}: without ["x",1] and with ["x",2] added.',
    ]);
    expect(
      checkReplicaStates([
        { name: 'a', entries: [['l', [1, 2]]] },
        { name: 'b', entries: [['l', [2, 1]]] },
      ]).violations[0]?.sentence,
    ).toContain('the same elements in a different order');
  });

  test('a missing key is a difference, but the order of object properties is not', () => {
    expect(
      checkReplicaStates([
        { name: 'a', entries: [['x', 1]] },
        { name: 'b', entries: [] },
      ]).violations[0]?.sentence,
    ).toBe('At "x", a has 1, but b has nothing.');
    expect(
      checkReplicaStates([
        { name: 'a', entries: [['x', null]] },
        { name: 'b', entries: [] },
      ]).violations[0]?.sentence,
    ).toBe('At "x", a has null, but b has nothing.');
    const [one, two] = [
      { a: 1, b: 2 },
      { b: 2, a: 1 },
    ];
    expect(
      checkReplicaStates([
        { name: 'a', entries: [['x', one]] },
        { name: 'b', entries: [['x', two]] },
      ]).result,
    ).toBe('valid');
  });

  test('the result is unknown for fewer than two replicas, or only empty ones (D5)', () => {
    expect(checkReplicaStates([])).toMatchObject({ result: 'unknown' });
    expect(checkReplicaStates([{ name: 'a', entries: [['x', 1]] }])).toMatchObject({ result: 'unknown' });
    expect(
      checkReplicaStates([
        { name: 'a', entries: [] },
        { name: 'b', entries: [] },
      ]),
    ).toMatchObject({ result: 'unknown' });
  });
});
