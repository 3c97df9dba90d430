import { posix } from 'node:path';
import { listRepositoryPaths, readRepoFile } from '@polder/test-support/tree';
import { expect, test } from 'vitest';

const { overrides } = JSON.parse(readRepoFile('.oxlintrc.json'));
const files = listRepositoryPaths().filter((path) => /\.(tsx?|mjs)$/.test(path));

/** Expands `{a,b}`, so that a live alternative cannot hide one whose files have moved. */
function expandBraces(pattern: string): string[] {
  const [group, alternatives] = /\{([^{}]*)\}/.exec(pattern) ?? [];
  if (group === undefined) return [pattern];
  return alternatives.split(',').flatMap((each) => expandBraces(pattern.replace(group, each)));
}

test('every file pattern of the linter matches a file', () => {
  const patterns = overrides.flatMap((override) => override.files.flatMap(expandBraces));
  expect(patterns.filter((pattern) => !files.some((file) => posix.matchesGlob(file, pattern)))).toEqual([]);
});

test.each(['core/src/driver/driver.ts', 'client/src/recipes/lock.ts', 'client/src/queue/worker/worker.ts'])(
  'the linter forbids real clocks in %s',
  (file) => {
    expect(files).toContain(`packages/${file}`);
    const [, ...forbidden] = overrides
      .filter((override) => override.files.some((pattern) => posix.matchesGlob(`packages/${file}`, pattern)))
      .findLast(({ rules }) => 'no-restricted-globals' in rules).rules['no-restricted-globals'];
    expect(forbidden.map(({ name }) => name)).toEqual(expect.arrayContaining(['Date', 'performance', 'setTimeout']));
  },
);

test('the linter lets each folder of the queue import only from the lower layers of its specification', () => {
  const rows = [...readRepoFile('packages/client/src/queue/SPEC.md').matchAll(/^\| \d \| (.*?) \|/gm)].map(([, cell]) =>
    cell.replaceAll('`', '').split(', '),
  );
  const folders = new Set(files.flatMap((file) => /^packages\/client\/src\/queue\/([^/]+)\//.exec(file)?.[1] ?? []));
  expect(rows.flat().sort()).toEqual([...folders].sort());
  for (const [index, row] of rows.entries()) {
    for (const folder of row) {
      const { rules } = overrides.findLast(
        (override) =>
          'no-restricted-imports' in override.rules &&
          override.files.some((pattern) => posix.matchesGlob(`packages/client/src/queue/${folder}/x.ts`, pattern)),
      );
      const others = rows
        .slice(0, index + 1)
        .flat()
        .filter((other) => other !== folder);
      const forbidden = ['../queue.ts', ...others.map((other) => `../${other}/*`)];
      expect(rules['no-restricted-imports'][1].patterns[0].group, folder).toEqual(expect.arrayContaining(forbidden));
    }
  }
});
