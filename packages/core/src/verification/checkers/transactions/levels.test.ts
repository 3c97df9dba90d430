import { expect, test } from 'vitest';
import { checkTransactions } from './check.ts';
import type { TransactionModel } from './model.ts';

const LEVELS: readonly TransactionModel[] = [
  'read-uncommitted',
  'read-committed',
  'snapshot-isolation',
  'serializable',
  'strong-session-serializable',
  'strict-serializable',
];

/**
 * Parses a history of sequential transactions, each written as "PROCESS: STEP, STEP", or "PROCESS fail: …" if it
 * aborted. A step is a list append ("append x 1"), a write ("w x 1"), or a read with its result ("r x [1]").
 */
function parseTransactions(history: string) {
  return history.split('; ').map((transaction, index) => {
    const [head = '', steps = ''] = transaction.split(': ');
    const value = steps.split(', ').map((step) => step.split(' ').map((word, i) => (i < 2 ? word : JSON.parse(word))));
    const outcome = head.endsWith('fail') ? ('fail' as const) : ('ok' as const);
    return {
      process: Number(head[0]),
      f: 'txn',
      key: '',
      value,
      outcome,
      invokedAt: 2 * index,
      completedAt: 2 * index + 1,
    };
  });
}

// The levels follow Adya's definitions and the tables in Elle's `consistency_model.clj`.
test.each<[string, TransactionModel, string]>([
  ['G0', 'read-uncommitted', '0: append x 1, append y 1; 1: append x 2, append y 2; 2: r x [1,2], r y [2,1]'],
  [
    'G0 together with a read of an aborted write',
    'read-uncommitted',
    '3 fail: append x 9; 4: r x [9]; 0: append x 1, append y 1; 1: append x 2, append y 2; 2: r x [1,2], r y [2,1]',
  ],
  ['a duplicate element', 'read-uncommitted', '0: append x 1; 1: r x [1,1]'],
  ['a dirty update', 'read-committed', '0 fail: append x 1; 1: append x 2; 2: r x [1,2]'],
  ['an incompatible order', 'read-committed', '0 fail: append x 1; 1: r x [1]; 2: append x 2; 3: r x [2]'],
  ['G1a', 'read-committed', '0 fail: w x 1; 1: r x 1'],
  ['G1b', 'read-committed', '0: w x 1, w x 2; 1: r x 1'],
  ['G1c on registers', 'read-committed', '0: r x 2, w x 1; 1: r x 1, w x 2'],
  ['a future read', 'read-committed', '0: r x 1, w x 1'],
  ['a non-repeatable read', 'snapshot-isolation', '0: w x 1; 1: r x null, r x 1'],
  ['a lost update', 'snapshot-isolation', '0: r x null, w x 1; 1: r x null, w x 2'],
  ['G-single', 'snapshot-isolation', '0: w x 1, w y 1; 1: r x 1, r y null'],
  ['G-nonadjacent', 'snapshot-isolation', '0: w x 1; 1: w y 1; 2: r x 1, r y null; 3: r x null, r y 1'],
  ['G2-item', 'serializable', '0: r x null, w y 1; 1: r y null, w x 1'],
  ['a stale read by the writer', 'strong-session-serializable', '0: w x 1; 0: r x null'],
  ['a stale read by another client', 'strict-serializable', '0: w x 1; 1: r x null'],
])('%s is forbidden at %s and above', (_, weakestLevel, history) => {
  const results = LEVELS.map((model) => checkTransactions(parseTransactions(history), { model }).result);
  expect(results).toEqual(LEVELS.map((__, index) => (index < LEVELS.indexOf(weakestLevel) ? 'valid' : 'invalid')));
});
