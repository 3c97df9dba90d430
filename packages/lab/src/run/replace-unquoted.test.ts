import { checkLinearizable, type HistoryEvent, pairOperations, type Violation } from '@polder/core/checkers';
import { expect, test } from 'vitest';
import { describeViolation } from '../views/runs/history-finding.ts';
import { replaceIdsWithNames } from './scene.ts';

test('text such as "member 1" inside a quoted value is not replaced', () => {
  expect(replaceIdsWithNames('Member 2 sends "\\"member 1" to member 3.')).toBe('B sends "\\"member 1" to C.');
});

test('the word "process" is not replaced inside keys and values', () => {
  const history: HistoryEvent[] = [
    { index: 0, time: 0, process: 1, type: 'invoke', f: 'read', key: 'process', value: null },
    { index: 1, time: 1, process: 1, type: 'ok', f: 'read', key: 'process', value: 'Processed' },
  ];
  const violation = checkLinearizable(history).violation as Violation;
  const { more } = describeViolation({ violation, model: 'register' }, pairOperations(history), 'Client');
  expect(more).toMatch(/^Client 1 read "Processed" at key "process", but/);
});
