import { expect, test } from 'vitest';
import { errorDetails, errorText, MAX_ERROR_LENGTH } from './error-text.ts';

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

test.each([
  ['a string', new Error('failed', { cause: 'declined' }), /\nCaused by: declined$/],
  ['an object', new Error('failed', { cause: { message: 'no', status: 402 } }), /by: {"message":"no","status":402}$/],
  ['a circular object', new Error('failed', { cause: circular }), /by: an error without a message$/],
  ['behind a long message', new Error('x'.repeat(50_000), { cause: new Error('declined') }), /by: Error: declined/],
  ['that of a thrown object', { message: 'failed', cause: new Error('declined') }, /by: Error: declined\n +at /],
  ['behind another', new Error('a', { cause: new Error('b', { cause: 404 }) }), /by: Error: b\n[^]*by: 404$/],
])('the details keep a cause that is %s', (_, thrown, expected) => {
  expect(errorDetails(thrown)).toMatch(expected);
  expect(errorDetails(thrown)?.length).toBeLessThan(1.1 * MAX_ERROR_LENGTH);
});
