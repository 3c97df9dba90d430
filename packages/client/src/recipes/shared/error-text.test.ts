import { expect, test } from 'vitest';
import { errorText } from './error-text.ts';

const circular: Record<string, unknown> = {};
circular['self'] = circular;

test.each([
  [new Error('no such address'), 'no such address'],
  [new RangeError(), 'RangeError'],
  ['a string', 'a string'],
  [{ code: 'P2002', message: 'Unique constraint failed' }, 'Unique constraint failed'],
  [{ status: 503 }, '{"status":503}'],
  [
    new AggregateError([new Error('::1 refused'), new Error('127.0.0.1 refused')]),
    'Error: ::1 refused; Error: 127.0.0.1 refused',
  ],
  [circular, 'an error without a message'],
])('thrown value %# is converted to a readable message', (thrown, message) => {
  expect(errorText(thrown)).toBe(message);
});
