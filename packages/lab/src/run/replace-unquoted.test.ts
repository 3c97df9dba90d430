import { checkLinearizable, type HistoryEvent, pairOperations, type Violation } from '@polder/core/checkers';
import { expect, test } from 'vitest';
import { describeViolation } from '../views/runs/history-finding.ts';
import { replaceIdsWithNames } from './scene.ts';

test('a quoted value that looks like a member keeps its text', () => {
  expect(replaceIdsWithNames('Member 2 sends "\\"member 1" to member 3.')).toBe('B sends "\\"member 1" to C.');
});

test('a key and a value that contain the word "process" keep their text', () => {
  const history: HistoryEvent[] = [
    { index: 0, time: 0, process: 1, type: 'invoke', f: 'read', key: 'process', value: null },
    { index: 1, time: 1, process: 1, type: 'ok', f: 'read', key: 'process', value: 'Processed' },
  ];
  const violation = checkLinearizable(history).violation as Violation;
  const { more } = describeViolation(violation, pairOperations(history), 'Client');
  expect(more).toMatch(/^Client 1 read "Processed" at key "process", but/);
});
