import { expect, test } from 'vitest';
import { findMentions } from './mentions.ts';

const texts = Array.from({ length: 40 }, (_, index) => `Member 1 books \`orders/order-${index}\` (shop.js:12).`);
const violation = (sentence: string) => ({ type: 'violation', rule: 'Books', sentence }) as const;

test('the entries that share a rare word with the violation are found, and not those with a common one', () => {
  expect([...findMentions(texts, violation('Member 1 books order-12 twice'), 15)]).toEqual([12]);
});

test('a source line is no mention', () => {
  expect(findMentions(texts.slice(0, 3), violation('12 is too many'), 15).size).toBe(0);
});
