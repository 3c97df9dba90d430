import { expect, test } from 'vitest';
import { formatKey, parseKey } from './key-text.ts';

test.each([
  [Buffer.from('zoë/日本/😀\\n'), 'zoë/日本/😀\\n'],
  [Buffer.of(0x61, 0xff, 0xc3, 0x2f), 'a\\xff\\xc3/'],
  [Buffer.of(0xed, 0xa0, 0x80), '\\xed\\xa0\\x80'],
  [Buffer.from('a\nb'), 'a\\x0ab'],
  [Buffer.from('\\xff'), '\\x5cxff'],
])('the text of key %# leads back to its bytes', (key, text) => {
  expect(formatKey(key)).toBe(text);
  expect(parseKey(Buffer.from(text))).toEqual(key);
});
