import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { stubPlatform } from '@polder/test-support/platform';
import { expect, test } from 'vitest';
import { expandWildcards } from './wildcards.ts';

test.each([
  ['win32', 'part-*.json', ['part-1.json', 'part-2.json']],
  ['win32', 'none-*.json', ['none-*.json']],
  ['win32', 'missing/*', ['missing/*']],
  ['win32', 'part-[12].json', ['part-[12].json']],
  ['linux', 'part-*.json', ['part-*.json']],
] as const)('on %s, %s expands to %j', (platform, pattern, expected) => {
  const directory = temporaryDirectory();
  for (const name of ['part-2.json', 'part-1.json', 'part-3-json']) writeFileSync(join(directory, name), '');
  stubPlatform(platform);
  expect(expandWildcards(join(directory, pattern))).toEqual(expected.map((name) => join(directory, name)));
});
