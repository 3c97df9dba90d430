import { expect, test } from 'vitest';
import { toMilliseconds } from './duration.ts';

test('the error for an invalid duration names the option, the value and the remedy', () => {
  expect(() => toMilliseconds('5x' as never, 'The option ttl of lock')).toThrow(
    'The option ttl of lock has the invalid duration "5x". Use milliseconds (0 or more), or a string in ms, s, m, h or d, such as "1h30m".',
  );
});
