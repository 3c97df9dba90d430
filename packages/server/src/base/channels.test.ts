import { expect, it } from 'vitest';
import { CHANNELS } from './channels.ts';

it('no two peer channels share a number', () => {
  const numbers = Object.values(CHANNELS);
  expect(new Set(numbers).size).toBe(numbers.length);
});
