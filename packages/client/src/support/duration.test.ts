import { expect, test } from 'vitest';
import { toMilliseconds } from './duration.ts';

test('the error for an invalid duration names the option, the value and the remedy', () => {
  expect(() => toMilliseconds('5x' as never, 'The option ttl of lock')).toThrow(
    'The option ttl of lock has the invalid duration "5x". Use milliseconds or a string such as "5s".',
  );
});
