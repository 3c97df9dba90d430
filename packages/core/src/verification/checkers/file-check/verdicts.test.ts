import { expect, test } from 'vitest';
import { readHistory } from '../index.ts';
import { checkRecordedHistory } from './check-recorded-history.ts';

type Row = [process: number, type: string, f: string, value: unknown, time?: number];

function check(rows: Row[], options = {}): string {
  const lines = rows.map(([process, type, f, value, time]) => JSON.stringify({ process, type, f, value, time }));
  return checkRecordedHistory(readHistory(lines.join('\n')), options).verdict.result;
}

const call = (f: string, argument: unknown, result: unknown = argument): Row[] => [
  [0, 'invoke', f, argument],
  [0, 'ok', f, result],
];

test.each(['increment', 'decrement'])('a counter refuses a value of %s that it cannot check', (f) => {
  expect(() => check([...call(f, null, 1), ...call(f, null, 1)])).toThrow('cannot check');
  expect(() => check(call(f, 5))).toThrow('use add');
  expect(check([...call(f, null), ...call('read', null, 2)])).toBe('invalid');
});

test.each<[string, Row[]]>([
  ['put and get', [...call('put', ['a', 1]), ...call('put', ['b', 2]), ...call('get', ['a', null], ['a', 1])]],
  ['locks', [...call('acquire', ['a', null]), ...call('acquire', ['b', null])]],
])('independent keys are told apart: %s', (_, rows) => {
  expect(check(rows)).toBe('valid');
});

test('equal times give no violation, but a stale read in a later instant does', () => {
  const history = (readAt: number): Row[] => [
    [0, 'invoke', 'write', 1, 1],
    [0, 'ok', 'write', 1, 1],
    [0, 'invoke', 'write', 2, 1],
    [0, 'ok', 'write', 2, 1],
    [1, 'invoke', 'read', null, readAt],
    [1, 'ok', 'read', 2, readAt],
    [1, 'invoke', 'read', null, readAt],
    [1, 'ok', 'read', readAt === 1 ? 2 : null, readAt],
  ];
  expect(check(history(1), { order: 'time' })).not.toBe('invalid');
  expect(check(history(2), { order: 'time' })).toBe('invalid');
});
