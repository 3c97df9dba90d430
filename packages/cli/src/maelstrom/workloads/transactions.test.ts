import { describe, expect, test } from 'vitest';
import { checkTxnHistory, type MicroOperation } from './transactions.ts';
import type { ConsistencyModel, Operation } from './workload.ts';

type Transaction = Pick<Operation, 'process' | 'outcome' | 'value' | 'result'>;

const transaction = (process: number, outcome: Operation['outcome'], value: MicroOperation[]): Transaction => {
  return { process, outcome, value, result: value };
};
const committed = (...operations: MicroOperation[]): Transaction => transaction(0, 'ok', operations);
const failed = (...operations: MicroOperation[]): Transaction => transaction(1, 'fail', operations);
const indeterminate = (...operations: MicroOperation[]): Transaction => transaction(2, 'info', operations);

function findAnomalies(model: ConsistencyModel, ...transactions: Transaction[]): string[] {
  const history = transactions.map((each, i) => ({ ...each, invokedAt: 2 * i, completedAt: 2 * i + 1 }) as Operation);
  return Object.keys(checkTxnHistory(history, model).metrics['anomalies'] as object);
}
const anomaliesInRegisters = (...transactions: Transaction[]): string[] =>
  findAnomalies('read-committed', ...transactions);
const anomaliesInLists = anomaliesInRegisters;

describe('registers', () => {
  test('allows reads of committed writes, of absent keys, and of writes with an unknown outcome', () => {
    expect(anomaliesInRegisters(committed(['w', 1, 1], ['r', 1, 1]), committed(['r', 1, 1], ['r', 2, null]))).toEqual(
      [],
    );
    expect(anomaliesInRegisters(indeterminate(['w', 1, 1]), committed(['r', 1, 1]))).toEqual([]);
  });

  test('finds transactions that do not see their own writes (internal)', () => {
    expect(anomaliesInRegisters(committed(['w', 1, 5]), committed(['w', 1, 1], ['w', 1, 2], ['r', 1, 2]))).toEqual([]);
    expect(anomaliesInRegisters(committed(['w', 1, 5]), committed(['w', 1, 1], ['r', 1, 5]))).toEqual(['internal']);
    expect(anomaliesInRegisters(committed(['w', 1, 1], ['r', 1, null]))).toEqual(['internal']);
    expect(anomaliesInRegisters(committed(['r', 1, 1], ['w', 1, 1]))).toEqual(['internal']);
  });

  test('finds reads of aborted writes (G1a)', () => {
    expect(anomaliesInRegisters(failed(['w', 1, 1]), committed(['r', 1, 1]))).toEqual(['G1a']);
  });

  test('finds reads of intermediate writes (G1b)', () => {
    expect(anomaliesInRegisters(committed(['w', 1, 1], ['w', 1, 2]), committed(['r', 1, 1]))).toEqual(['G1b']);
    expect(anomaliesInRegisters(committed(['w', 1, 1], ['w', 2, 2]), committed(['r', 1, 1]))).toEqual([]);
    expect(anomaliesInRegisters(committed(['w', 1, 1], ['r', 1, 1], ['w', 1, 2]))).toEqual([]);
  });

  test('finds write-read cycles of any length (G1c)', () => {
    const [a, b] = [committed(['w', 1, 1], ['r', 2, 2]), committed(['w', 2, 2], ['r', 1, 1])];
    expect(anomaliesInRegisters(a, b)).toEqual(['G1c']);
    const ring = [0, 1, 2, 3].map((key) => committed(['w', key, 9], ['r', (key + 1) % 4, 9]));
    expect(anomaliesInRegisters(...ring)).toEqual(['G1c']);
    expect(anomaliesInRegisters(...ring.slice(0, 3), committed(['w', 3, 9]))).toEqual([]);
    const writeThenRead = (key: number, ...readKeys: number[]) =>
      committed(['w', key, 9], ...readKeys.map((k) => ['r', k, 9] as const));
    expect(
      anomaliesInRegisters(writeThenRead(0), writeThenRead(1, 0), writeThenRead(2, 0), writeThenRead(3, 1, 2)),
    ).toEqual([]);
  });

  test('finds values that were never written', () => {
    expect(anomaliesInRegisters(committed(['w', 1, 1]), committed(['r', 1, 2]))).toEqual(['invented-value']);
  });

  test('read-uncommitted allows G1 anomalies, but not internal anomalies', () => {
    const dirtyReads = [failed(['w', 1, 1]), committed(['w', 2, 1], ['w', 2, 2]), committed(['r', 1, 1], ['r', 2, 1])];
    expect(findAnomalies('read-uncommitted', ...dirtyReads)).toEqual([]);
    expect(anomaliesInRegisters(...dirtyReads)).toEqual(['G1a', 'G1b']);
    expect(findAnomalies('read-uncommitted', committed(['w', 1, 1], ['r', 1, null]))).toEqual(['internal']);
  });
});

describe('lists', () => {
  const appends = [committed(['append', 1, 1]), committed(['append', 1, 2], ['append', 1, 3])];

  test('allows a read that is a prefix of a later read', () => {
    const reads = [null, [1], [1, 2, 3]].map((list) => committed(['r', 1, list]));
    expect(anomaliesInLists(...appends, ...reads)).toEqual([]);
    // A read that follows the transaction's own append says nothing about the global order of the list.
    expect(
      anomaliesInLists(...appends, committed(['append', 1, 9], ['r', 1, [9]]), committed(['r', 1, [1, 2, 3, 9]])),
    ).toEqual([]);
    expect(anomaliesInLists(committed(['append', 1, 1], ['r', 1, [1]], ['append', 1, 2], ['r', 1, [1, 2]]))).toEqual(
      [],
    );
  });

  test('finds incompatible orders, duplicates, intermediate and aborted reads, and internal anomalies', () => {
    expect(anomaliesInLists(...appends, committed(['r', 1, [1, 2, 3]]), committed(['r', 1, [2, 3, 1]]))).toEqual([
      'incompatible-order',
    ]);
    expect(anomaliesInLists(...appends, committed(['r', 1, [1, 1]]))).toEqual(['duplicate-elements']);
    expect(anomaliesInLists(...appends, committed(['r', 1, [1, 2]]))).toEqual(['G1b']);
    expect(anomaliesInLists(failed(['append', 1, 1]), committed(['r', 1, [1]]))).toEqual(['G1a']);
    expect(anomaliesInLists(committed(['append', 1, 1], ['r', 1, null]))).toEqual(['internal']);
  });
});
