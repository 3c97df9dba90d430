import { readHistory } from '@polder/core/checkers';
import { checkRecordedHistory } from '@polder/core/checkers/internal';
import { expect, test } from 'vitest';
import { describeCheck } from './history-finding.ts';

function describeWrongRead(f: string, result: unknown) {
  const operations = [
    [f, 2, 2],
    [f, 3, 3],
    ['read', null, result],
  ];
  const lines = operations.flatMap(([name, request, response]) => [
    JSON.stringify({ process: 0, type: 'invoke', f: name, value: request }),
    JSON.stringify({ process: 0, type: 'ok', f: name, value: response }),
  ]);
  const { result: verdict, order } = describeCheck(checkRecordedHistory(readHistory(lines.join('\n'))));
  expect(verdict).toBe('broken');
  return order?.steps.map(({ after }) => after);
}

test('a wrong read of a register is explained by its values', () => {
  expect(describeWrongRead('write', 2)).toEqual(['it is 2', 'it is 3', 'must give 3']);
});

test.each([
  ['a counter', 'add', 3],
  ['a set', 'add', [2]],
  ['a log', 'append', [2]],
])('a wrong read of %s is not explained as if the last write had replaced its value', (_, f, result) => {
  expect(describeWrongRead(f, result)).toEqual(['', '', 'does not fit']);
});
