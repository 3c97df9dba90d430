import { expect, test } from 'vitest';
import { formatLogTail } from './log-lines.ts';

test('extracts the messages from a JSON log, and passes other lines through unchanged', () => {
  const log = [
    JSON.stringify({ level: 30, time: 1, msg: 'starting' }),
    JSON.stringify({ level: 50, time: 2, msg: 'cannot start', err: { code: 'InUse', message: 'the port is taken' } }),
    'error: m1 stopped',
    '',
  ].join('\n');
  expect(formatLogTail(log)).toBe('  starting\n  cannot start: the port is taken\n  error: m1 stopped');
});
