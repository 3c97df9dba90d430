/**
 * Checks the score in README.md: how many known bugs in npm packages the simulator detects. Each detected bug
 * must violate an invariant before its upstream fix, but not after.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { sampleCases } from '@polder/test-support/seeds';
import { run } from '@polder/testing';
import { describe, expect, test } from 'vitest';
import { BUGS, createBugScenario } from './fixed-bugs/bugs.ts';

const MAX_SEEDS = 200;
const MIN_SEEDS_AFTER_FIX = 5;
const isInstalled = existsSync(join(import.meta.dirname, 'node_modules'));
const read = (path: string) => readFileSync(join(import.meta.dirname, path), 'utf8');

/** The violation message that each detected bug produces. */
const SYMPTOMS: Readonly<Record<string, RegExp>> = {
  'write-file-atomic-sync': /the file is damaged/,
  'write-file-atomic-order': /has replaced the later write/,
  streamroller: /ENOENT.*logs\/app\.log/,
  'sonic-boom': /the wait for drain is still pending/,
  'lru-cache': /but no value/,
  'rate-limiter-flexible': /after its window has ended/,
  'node-fetch': /response\.text\(\) is still pending/,
  ws: /the callback of send is still pending/,
  pg: /client\.end\(\) is still pending/,
  'pg-pool': /Error: (?:Connection terminated unexpectedly|read ECONNRESET)/,
  'postgres-migrations': /duplicate key|already exists/,
  'ioredis-scripts': /NOSCRIPT/,
  'ioredis-resend': /INCR is still pending/,
  'node-redis': /TypeError.*reading 'buffers'/,
  'redis-semaphore': /Lost mutex/,
};

const readme = read('README.md');
const ROW = /^\| \[`([\w-]+)`\]\(\S+\) \| `(\S+)` (\S+), \[(\S+)\]\(.* \| (found|\[missed\]\(#misses\)) \|$/gm;
const rows = [...readme.matchAll(ROW)].map(([, name = '', packageName, buggyVersion, fixedVersion, result]) => ({
  name,
  versions: [`npm:${packageName}@${buggyVersion}`, `npm:${packageName}@${fixedVersion}`],
  isFound: result === 'found',
}));

test('the README lists every bug with the versions that are installed', () => {
  const { dependencies } = JSON.parse(read('package.json'));
  const installedVersions = Object.keys(BUGS).map((name) => ({
    name,
    versions: [dependencies[`${name}-before`], dependencies[`${name}-after`]],
  }));
  expect(rows).toMatchObject(installedVersions);
});

test('the score in README.md equals the number of bugs that this test detects', () => {
  const detectedBugs = rows.filter(({ isFound }) => isFound).map(({ name }) => name);
  expect(detectedBugs).toEqual(Object.keys(SYMPTOMS));
  expect(readme).toContain(`**${detectedBugs.length} of ${rows.length}**`);
});

describe.skipIf(!isInstalled)('a fixed bug (needs `npm ci --ignore-scripts` in examples/gallery)', () => {
  test.each(sampleCases(Object.entries(SYMPTOMS), 3))(
    '%s is detected before its fix, but not after',
    async (name, symptom) => {
      const search = { seeds: MAX_SEEDS, onSeed: ({ violation }: { violation: unknown }) => violation === null };
      const [firstViolation] = (await run(await createBugScenario(name, 'before'), search)).violations;
      expect(firstViolation?.sentence, `seed ${firstViolation?.seed}`).toMatch(symptom);
      const seeds = Math.max(firstViolation?.seed ?? 0, MIN_SEEDS_AFTER_FIX);
      expect((await run(await createBugScenario(name, 'after'), { seeds })).violations).toEqual([]);
    },
  );
});
