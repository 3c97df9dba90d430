import { stubPlatform } from '@polder/test-support/platform';
import { expect, test } from 'vitest';
import { shellQuote } from './membership.ts';

test.each([
  ['linux', "it's", `'it'\\''s'`],
  ['linux', 'a\\b', `'a\\b'`],
  ['win32', 'C:\\Users\\RUNNER~1\\data', 'C:\\Users\\RUNNER~1\\data'],
  ['win32', "C:\\Ann's files\\a&b", `"C:\\Ann's files\\a&b"`],
  ['win32', 'C:\\my data\\', '"C:\\my data\\\\"'],
  ['win32', '@name', '"@name"'],
  ['win32', "it's $(id)", `'it''s $(id)'`],
  ['win32', '%PATH%', `'%PATH%'`],
] as const)('on %s, %s is quoted as %s', (platform, word, expected) => {
  stubPlatform(platform);
  expect(shellQuote(word)).toBe(expected);
});
