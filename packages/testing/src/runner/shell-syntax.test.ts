import { stubPlatform } from '@polder/test-support/platform';
import { expect, test } from 'vitest';
import { shellQuote, withVariable } from './shell-syntax.ts';

test.each([
  ['linux', `SEED=4 run 'one'\\''s $seat'`],
  ['win32', `$env:SEED=4; run 'one''s $seat'; $env:SEED=$null`],
] as const)('a command for %s has the syntax of its shell', (platform, expected) => {
  stubPlatform(platform);
  expect(withVariable('SEED', 4, `run ${shellQuote("one's $seat")}`)).toBe(expected);
});
