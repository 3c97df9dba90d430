import { readRepoFile } from '@polder/test-support/tree';
import { expect, test } from 'vitest';
import { clock, disk, network } from './index.ts';
import * as processes from './processes.ts';

test('docs/reference/scenarios.md lists every fault source', () => {
  const qualifiedNames = Object.entries({ network, disk, clock }).flatMap(([group, sources]) =>
    Object.keys(sources).map((name) => `${group}.${name}`),
  );
  const page = readRepoFile('docs/reference/scenarios.md');
  expect(
    ['partition', ...Object.keys(processes), ...qualifiedNames].filter((name) => !page.includes(`\`${name}(`)),
  ).toEqual([]);
});
