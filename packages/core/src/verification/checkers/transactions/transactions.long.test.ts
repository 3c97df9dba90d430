import { describe, expect, test } from 'vitest';
import { historyCount, sequentialHistory } from '../../../../test/verification/checkers/recorded.ts';
import { type Isolation, runTinyDatabase } from '../../../../test/verification/checkers/transactions/tiny-database.ts';
import { randomAt, scaleRandom } from '../../../base/random.ts';
import type { RecordedOperation } from '../recorded.ts';
import { checkTransactions } from './check.ts';
import type { TransactionModel } from './model.ts';

function txns(...values: unknown[][]): RecordedOperation[] {
  return sequentialHistory(...values.map((value, process) => [process, 'txn', value, ''] as const));
}

function concurrentTxns(...values: unknown[][]): RecordedOperation[] {
  return txns(...values).map((operation) => ({ ...operation, invokedAt: operation.process, completedAt: 100 }));
}

function findAnomalies(history: readonly RecordedOperation[], model?: TransactionModel): string[] {
  return Object.keys(checkTransactions(history, model === undefined ? {} : { model }).anomalies).sort();
}

const RUN_OPTIONS = { clients: 4, transactions: 24, keys: 3, failPercent: 10, noResponsePercent: 10 };

/**
 * Runs a tiny database many times at the given isolation level. Checks each history against `model`, and collects the
 * verdicts and anomalies.
 */
function collectVerdicts(
  isolation: Isolation,
  model: TransactionModel,
  type: 'list-append' | 'register' = 'list-append',
) {
  const results = { valid: 0, invalid: 0, unknown: 0 };
  const anomalies = new Set<string>();
  for (let seed = 0; seed < historyCount(800) / 4; seed++) {
    let randomIndex = 0;
    const randomBelow = (bound: number): number => scaleRandom(randomAt(seed, 0, 0, randomIndex++), bound);
    const verdict = checkTransactions(runTinyDatabase({ ...RUN_OPTIONS, isolation, type }, randomBelow), { model });
    results[verdict.result]++;
    for (const anomaly of Object.keys(verdict.anomalies)) anomalies.add(anomaly);
  }
  return { results, anomalies: [...anomalies].sort() };
}

describe.each(['list-append', 'register'] as const)(
  'tiny databases, %s: histories are classified as the theory says',
  (type) => {
    test('serial execution shows no anomaly, even under strict serializability', () => {
      expect(collectVerdicts('serial', 'strict-serializable', type)).toMatchObject({
        results: { invalid: 0 },
        anomalies: [],
      });
    });

    test('stale read-only transactions are serializable, but not strictly serializable', () => {
      expect(collectVerdicts('stale-reads', 'serializable', type)).toMatchObject({
        results: { invalid: 0 },
        anomalies: [],
      });
      const { results, anomalies } = collectVerdicts('stale-reads', 'strict-serializable', type);
      expect(results.invalid).toBeGreaterThan(10);
      expect(anomalies.every((anomaly) => anomaly.endsWith('-realtime'))).toBe(true);
      expect(collectVerdicts('stale-reads', 'strong-session-serializable', type).results.invalid).toBeGreaterThan(10);
    });

    test('session-consistent reads are strong session serializable, but not strictly serializable', () => {
      expect(collectVerdicts('session-reads', 'strong-session-serializable', type)).toMatchObject({
        results: { invalid: 0 },
      });
      expect(collectVerdicts('session-reads', 'strict-serializable', type).results.invalid).toBeGreaterThan(10);
    });

    test('snapshot isolation shows write skew (G2-item), never read skew (G-single) or anything worse', () => {
      const { results, anomalies } = collectVerdicts('snapshot-isolation', 'serializable', type);
      expect(results.invalid).toBeGreaterThan(10);
      expect(anomalies).toEqual(['G2-item']);
      expect(collectVerdicts('snapshot-isolation', 'snapshot-isolation', type).results.invalid).toBe(0);
    });

    test('read committed shows lost updates and read skew, never a dirty read or a cycle without anti-dependency', () => {
      const { anomalies } = collectVerdicts('read-committed', 'serializable', type);
      expect(anomalies).toEqual(expect.arrayContaining(['G-single', 'internal', 'lost-update']));
      for (const worse of ['G0', 'G1a', 'G1b', 'G1c', 'dirty-update']) expect(anomalies).not.toContain(worse);
      expect(collectVerdicts('read-committed', 'read-committed', type).results.invalid).toBe(0);
      expect(collectVerdicts('read-committed', 'snapshot-isolation', type).results.invalid).toBeGreaterThan(10);
    });
  },
);

test('dirty writes without rollback show every anomaly that locks and snapshots prevent', () => {
  const { anomalies } = collectVerdicts('dirty-writes', 'serializable');
  const expected = ['G0', 'G1a', 'G1b', 'G1c', 'G-single', 'dirty-update', 'lost-update', 'internal'];
  expect(anomalies).toEqual(expect.arrayContaining(expected));
});

describe('examples from the literature', () => {
  test('Adya, H_wcycle: two transactions that overwrite each other are G0', () => {
    const history = txns(
      [
        ['append', 'x', 2],
        ['append', 'y', 8],
      ],
      [
        ['append', 'x', 5],
        ['append', 'y', 5],
      ],
      [
        ['r', 'x', [2, 5]],
        ['r', 'y', [5, 8]],
      ],
    );
    expect(findAnomalies(history)).toContain('G0');
    const violation = checkTransactions(history, { model: 'read-uncommitted' }).violations[0];
    expect(violation).toMatchObject({ anomaly: 'G0', cycle: [{ type: 'ww' }, { type: 'ww' }] });
    expect(violation?.sentence).toContain('T1 appended 2 to "x" and T2 appended 5 after it');
  });

  test('Adya, G1a: a read of a value written by an aborted transaction', () => {
    const history = sequentialHistory([0, 'txn', [['w', 'x', 10]], '', 'fail'], [1, 'txn', [['r', 'x', 10]], '']);
    expect(findAnomalies(history)).toEqual(['G1a']);
  });

  test('Adya, G1b: a read of a value that its writer overwrote before committing', () => {
    expect(
      findAnomalies(
        txns(
          [
            ['w', 'x', 1],
            ['w', 'x', 2],
          ],
          [['r', 'x', 1]],
        ),
      ),
    ).toContain('G1b');
    expect(
      findAnomalies(
        txns(
          [
            ['append', 'x', 1],
            ['append', 'x', 2],
          ],
          [['r', 'x', [1]]],
        ),
      ),
    ).toContain('G1b');
  });

  test('Adya, H_1c: two transactions that read each other’s writes form a G1c cycle', () => {
    const history = concurrentTxns(
      [
        ['w', 'x', 1],
        ['r', 'y', 2],
      ],
      [
        ['w', 'y', 2],
        ['r', 'x', 1],
      ],
    );
    expect(findAnomalies(history)).toEqual(['G1c']);
  });

  test('Adya, H_1 and H_2: observing only half of a transfer between x and y is read skew', () => {
    const h1 = txns(
      [
        ['w', 'x', 5],
        ['w', 'y', 5],
      ],
      [
        ['r', 'x', 5],
        ['w', 'x', 1],
        ['r', 'y', 5],
        ['w', 'y', 9],
      ],
      [
        ['r', 'x', 1],
        ['r', 'y', 5],
      ],
    );
    const h2 = txns(
      [
        ['w', 'x', 5],
        ['w', 'y', 5],
      ],
      [
        ['r', 'x', 5],
        ['w', 'x', 1],
        ['r', 'y', 5],
        ['w', 'y', 9],
      ],
      [
        ['r', 'x', 5],
        ['r', 'y', 9],
      ],
    );
    for (const history of [h1, h2]) {
      expect(findAnomalies(history)).toEqual(['G-single']);
      expect(checkTransactions(history, { model: 'read-committed' })).toMatchObject({ result: 'valid' });
      expect(checkTransactions(history, { model: 'snapshot-isolation' })).toMatchObject({ result: 'invalid' });
    }
  });

  test('Berenson et al., H4: two withdrawals from one balance are a lost update', () => {
    const history = concurrentTxns(
      [['w', 'x', 100]],
      [
        ['r', 'x', 100],
        ['w', 'x', 130],
      ],
      [
        ['r', 'x', 100],
        ['w', 'x', 120],
      ],
    );
    expect(findAnomalies(history)).toContain('lost-update');
  });

  test('Berenson et al., H5: withdrawals from two accounts are write skew, which snapshot isolation allows', () => {
    const history = concurrentTxns(
      [
        ['w', 'x', 50],
        ['w', 'y', 50],
      ],
      [
        ['r', 'x', 50],
        ['r', 'y', 50],
        ['w', 'y', -40],
      ],
      [
        ['r', 'x', 50],
        ['r', 'y', 50],
        ['w', 'x', -40],
      ],
    );
    const verdict = checkTransactions(history);
    expect(verdict.violations).toMatchObject([{ anomaly: 'G2-item', cycle: [{ type: 'rw' }, { type: 'rw' }] }]);
    expect(checkTransactions(history, { model: 'snapshot-isolation' })).toMatchObject({
      result: 'valid',
      tolerated: [{ anomaly: 'G2-item' }],
    });
  });

  test('Elle, section 6.1 (TiDB): not seeing an append that precedes one’s own append is read skew', () => {
    const history = concurrentTxns(
      [
        ['append', 34, 2],
        ['append', 34, 1],
      ],
      [
        ['r', 34, [2, 1]],
        ['append', 36, 5],
        ['append', 34, 4],
      ],
      [['append', 34, 5]],
      [['r', 34, [2, 1, 5, 4]]],
    );
    expect(findAnomalies(history)).toEqual(['G-single']);
    expect(
      checkTransactions(history)
        .violations[0]?.cycle.map(({ type }) => type)
        .sort(),
    ).toEqual(['rw', 'ww']);
  });

  test('Cerone and Gotsman: a long fork violates snapshot isolation, though no two transactions conflict', () => {
    const history = concurrentTxns(
      [['append', 'x', 1]],
      [['append', 'y', 2]],
      [
        ['r', 'x', [1]],
        ['r', 'y', []],
      ],
      [
        ['r', 'x', []],
        ['r', 'y', [2]],
      ],
    );
    expect(findAnomalies(history)).toEqual(['G-nonadjacent']);
    expect(checkTransactions(history, { model: 'snapshot-isolation' }).result).toBe('invalid');
  });
});

describe('other anomalies and edge cases', () => {
  test('duplicate elements, thin-air reads and incompatible orders are detected', () => {
    expect(findAnomalies(txns([['append', 'x', 1]], [['r', 'x', [1, 1]]]))).toContain('duplicate-elements');
    expect(findAnomalies(txns([['append', 'x', 1]], [['r', 'x', [7]]]))).toContain('thin-air-read');
    const incompatibleOrders = txns(
      [['append', 'x', 1]],
      [['append', 'x', 2]],
      [['r', 'x', [1, 2]]],
      [['r', 'x', [2, 1]]],
    );
    expect(findAnomalies(incompatibleOrders)).toContain('incompatible-order');
  });

  test('a transaction that misses its own writes is internally inconsistent', () => {
    expect(
      findAnomalies(
        txns([
          ['append', 'x', 1],
          ['r', 'x', []],
        ]),
      ),
    ).toEqual(['internal']);
    expect(
      findAnomalies(
        txns([
          ['w', 'x', 1],
          ['r', 'x', null],
        ]),
      ),
    ).toEqual(['internal']);
  });

  test('reading a value that the same transaction writes later is a future read', () => {
    const histories = [
      [
        ['r', 'x', [1]],
        ['append', 'x', 1],
      ],
      [
        ['r', 'x', 1],
        ['w', 'x', 1],
      ],
      [
        ['r', 'x', null],
        ['r', 'x', 1],
        ['w', 'x', 1],
      ],
      [
        ['w', 'x', 1],
        ['r', 'x', 2],
        ['w', 'x', 2],
      ],
    ];
    for (const history of histories) {
      expect(findAnomalies(txns(history))).toEqual(['future-read']);
      expect(checkTransactions(txns(history), { model: 'read-committed' }).result).toBe('invalid');
      expect(checkTransactions(txns(history), { model: 'read-uncommitted' }).result).toBe('valid');
    }
  });

  test('a transaction that reads what was appended after its own append is G1c', () => {
    const history = concurrentTxns(
      [
        ['append', 'x', 1],
        ['r', 'x', [1, 2]],
      ],
      [['append', 'x', 2]],
    );
    expect(findAnomalies(history)).toContain('G1c');
    expect(checkTransactions(history, { model: 'read-committed' }).result).toBe('invalid');
  });

  test('a visible aborted append does not hide dependencies on later appends', () => {
    const history = sequentialHistory(
      [0, 'txn', [['append', 'x', 1]], '', 'fail'],
      [
        1,
        'txn',
        [
          ['append', 'x', 2],
          ['append', 'y', 3],
        ],
        '',
      ],
      [
        2,
        'txn',
        [
          ['r', 'x', []],
          ['r', 'y', [3]],
        ],
        '',
      ],
      [3, 'txn', [['r', 'x', [1, 2]]], ''],
    );
    expect(findAnomalies(history)).toContain('G-single');
  });

  test('an unobserved append is ordered after all observed ones', () => {
    const history = txns(
      [
        ['append', 'x', 1],
        ['r', 'y', [2]],
      ],
      [
        ['append', 'x', 3],
        ['append', 'y', 2],
      ],
      [['r', 'x', [1]]],
    );
    expect(findAnomalies(history)).toContain('G1c');
  });

  test('a long fork is also found in a history that contains write skew', () => {
    const history = concurrentTxns(
      [['append', 'x', 1]],
      [['append', 'y', 2]],
      [
        ['r', 'x', [1]],
        ['r', 'y', []],
        ['r', 'z', []],
        ['append', 'w', 5],
      ],
      [
        ['r', 'x', []],
        ['r', 'y', [2]],
      ],
      [
        ['r', 'w', []],
        ['append', 'z', 6],
      ],
    );
    expect(checkTransactions(history, { model: 'snapshot-isolation' }).violations).toMatchObject([
      { anomaly: 'G-nonadjacent' },
    ]);
  });

  test('an append on top of an aborted one is a dirty update', () => {
    const history = sequentialHistory(
      [0, 'txn', [['append', 'x', 1]], '', 'fail'],
      [1, 'txn', [['append', 'x', 2]], ''],
      [2, 'txn', [['r', 'x', [1, 2]]], ''],
    );
    expect(findAnomalies(history, 'read-uncommitted')).toEqual(['G1a', 'dirty-update']);
  });

  test('a read that misses an earlier commit is serializable, but not strictly serializable', () => {
    const history = txns([['append', 'x', 1]], [['r', 'x', []]]);
    expect(checkTransactions(history).result).toBe('valid');
    const verdict = checkTransactions(history, { model: 'strict-serializable' });
    expect(verdict.violations).toMatchObject([
      { anomaly: 'G-single-realtime', cycle: [{ type: 'rw' }, { type: 'realtime' }] },
    ]);
    expect(verdict.violations[0]?.sentence).toContain('was over (event 1) when T1 began (event 2)');
  });

  test('an indeterminate transaction may commit late or never, but has committed if it was observed (D6)', () => {
    const unobserved = sequentialHistory(
      [0, 'txn', [['append', 'x', 1]], '', 'info'],
      [1, 'txn', [['r', 'x', []]], ''],
    );
    expect(checkTransactions(unobserved, { model: 'strict-serializable' }).result).toBe('valid');
    const lateCommit = sequentialHistory(
      [0, 'txn', [['append', 'x', 1]], '', 'info'],
      [1, 'txn', [['r', 'x', []]], ''],
      [1, 'txn', [['r', 'x', [1]]], ''],
    );
    expect(checkTransactions(lateCommit, { model: 'strict-serializable' }).result).toBe('valid');
    const partlyObserved = sequentialHistory(
      [
        0,
        'txn',
        [
          ['append', 'x', 1],
          ['append', 'y', 2],
        ],
        '',
        'info',
      ],
      [
        1,
        'txn',
        [
          ['r', 'x', [1]],
          ['r', 'y', []],
        ],
        '',
      ],
    );
    expect(checkTransactions(partlyObserved)).toMatchObject({ result: 'invalid', anomalies: { 'G-single': 1 } });
  });

  test('the verdict is unknown, not valid, without transactions, commits or reads (D5)', () => {
    for (const history of [
      [],
      sequentialHistory([0, 'txn', [['append', 'x', 1]], '', 'info']),
      sequentialHistory([0, 'txn', [['r', 'x', null]], '', 'fail']),
      txns([['append', 'x', 1]], [['append', 'x', 2]]),
    ]) {
      expect(checkTransactions(history)).toMatchObject({ result: 'unknown', violations: [] });
    }
  });

  test('a search that hits its limit never reports a history with cycles as valid', () => {
    const skew = concurrentTxns(
      [
        ['r', 'x', []],
        ['append', 'y', 1],
      ],
      [
        ['r', 'y', []],
        ['append', 'x', 2],
      ],
      [['r', 'x', [2]]],
    );
    expect(checkTransactions(skew, { model: 'snapshot-isolation' }).result).toBe('valid');
    const limitedVerdict = checkTransactions(skew, { model: 'snapshot-isolation', maxVisits: 1 });
    expect(limitedVerdict).toMatchObject({ result: 'unknown', tolerated: [{ anomaly: 'G2-item' }] });
    expect(limitedVerdict.reason).toContain('raise maxVisits');
    expect(checkTransactions(skew, { maxVisits: 1 })).toMatchObject({ result: 'invalid' });
  });

  test('a value that is written twice makes the verdict unknown, with the reason', () => {
    const verdict = checkTransactions(txns([['append', 'x', 1]], [['append', 'x', 1]], [['r', 'x', [1]]]));
    expect(verdict.result).toBe('unknown');
    expect(verdict.reason).toContain('1 at "x" is written more than once');
  });

  test('writing null to a register and then reading null makes the verdict unknown', () => {
    const verdict = checkTransactions(txns([['w', 'x', 1]], [['w', 'x', null]], [['r', 'x', null]]));
    expect(verdict).toMatchObject({ result: 'unknown', anomalies: {} });
    expect(verdict.reason).toContain('wrote null to "x", which looks like the initial value');
    const readOwnNull: unknown[][] = [
      ['w', 'x', null],
      ['r', 'x', null],
    ];
    expect(checkTransactions(txns(readOwnNull))).toMatchObject({ result: 'unknown' });
    expect(checkTransactions(txns([['w', 'x', null]], [['w', 'x', 1]], [['r', 'x', 1]]))).toMatchObject({
      result: 'valid',
    });
  });

  test('a malformed transaction is rejected with a usage hint', () => {
    expect(() => checkTransactions(sequentialHistory([0, 'txn', { x: 1 }, '']))).toThrow('is a txn without a list');
    expect(() => checkTransactions(txns([['cas', 'x', 1]]))).toThrow('has the step ["cas","x",1]');
    expect(() =>
      checkTransactions(
        txns([
          ['append', 'x', 1],
          ['w', 'x', 1],
        ]),
      ),
    ).toThrow('mixes append with w');
  });

  test('keys and values may be any JSON, and long lists are truncated in messages', () => {
    const elements = Array.from({ length: 40 }, (_, i) => i);
    const history = txns(
      elements.map((at) => ['append', ['a', 1], { at }]),
      [['r', ['a', 1], elements.map((at) => ({ at }))]],
    );
    expect(checkTransactions(history).result).toBe('valid');
    const partialReadHistory = txns(
      elements.map((element) => ['append', 7, element]),
      [['r', 7, elements.slice(0, 30)]],
    );
    expect(checkTransactions(partialReadHistory).violations[0]?.sentence).toContain('[(18 more), 18, 19');
  });
});

describe('registers with blind writes', () => {
  test('reading an already overwritten value violates both real-time order and process order', () => {
    const stale = sequentialHistory(
      [0, 'txn', [['w', 'x', 1]], ''],
      [0, 'txn', [['w', 'x', 2]], ''],
      [0, 'txn', [['r', 'x', 1]], ''],
    );
    expect(findAnomalies(stale, 'strict-serializable')).toEqual(['G-single-realtime']);
    expect(findAnomalies(stale, 'strong-session-serializable')).toEqual(['G-single-process']);
    expect(checkTransactions(stale)).toMatchObject({ result: 'valid', anomalies: {} });
    const { violations } = checkTransactions(stale, { model: 'strict-serializable' });
    expect(violations[0]?.sentence).toContain('read "x" when its newest value was 1, without 2');
  });

  test('either of two concurrent writes may win, but all reads after both complete must agree', () => {
    const concurrentWrites = concurrentTxns([['w', 'x', 1]], [['w', 'x', 2]]);
    const withReads = (...values: number[]): RecordedOperation[] => [
      ...concurrentWrites,
      ...txns(...values.map((value) => [['r', 'x', value]])).map((operation) => {
        return { ...operation, invokedAt: operation.invokedAt + 200, completedAt: operation.completedAt + 200 };
      }),
    ];
    expect(checkTransactions(withReads(1, 1), { model: 'strict-serializable' }).result).toBe('valid');
    expect(checkTransactions(withReads(2, 2), { model: 'strict-serializable' }).result).toBe('valid');
    expect(checkTransactions(withReads(1, 2), { model: 'strict-serializable' }).result).toBe('invalid');
  });

  test('two transactions that each overwrite what the other read are write skew', () => {
    const history = concurrentTxns(
      [
        ['w', 'x', 1],
        ['w', 'y', 1],
      ],
      [
        ['r', 'x', 1],
        ['w', 'y', 2],
      ],
      [
        ['r', 'y', 1],
        ['w', 'x', 2],
      ],
    );
    expect(findAnomalies(history)).toEqual(['G2-item']);
    expect(checkTransactions(history, { model: 'snapshot-isolation' }).result).toBe('valid');
  });
});
