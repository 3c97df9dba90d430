/** Runs Node's own tests against the simulated modules. `.ci/install` extracts them from Debian's source package. */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { sampleCases } from '@polder/test-support/seeds';
import { expect, it } from 'vitest';
import { KNOWN_DIFFERENCES, SKIPPED } from './known-differences.ts';
import { canIsolateNetwork, prepareBaseline, runTests } from './outcomes.ts';

const TIMEOUT_MS = 1_800_000;
const toFileNames = (namesByReason: typeof KNOWN_DIFFERENCES): string[] =>
  Object.values(namesByReason).flatMap((names) => names.map((name) => `test-${name}.js`));

it('each Node test passes, hits an unsupported API, or differs for a known reason', { timeout: TIMEOUT_MS }, async ({
  skip,
}) => {
  const folder = resolve(import.meta.dirname, '../../.cache/nodejs');
  if (!existsSync(folder)) return skip("Node's tests are missing. Run `bash .ci/install`.");
  if (!canIsolateNetwork()) return skip('`unshare` and `ip` cannot give the tests their own network namespace');
  const passingInNode = sampleCases(await prepareBaseline(folder), 50);
  const [expectedDifferences, skippedTests] = [toFileNames(KNOWN_DIFFERENCES), toFileNames(SKIPPED)];
  const selected = passingInNode.filter((name) => !skippedTests.includes(name));
  const outcomes = [...(await runTests('simulated', folder, selected))];
  const [passed = [], unsupported = [], differing = []] = ['passes', 'refused', 'differs'].map((kind) =>
    outcomes.filter(([, outcome]) => outcome.startsWith(kind)),
  );
  const otherCounts = `${unsupported.length} are unsupported, ${differing.length} differ, ${passingInNode.length - selected.length} are skipped`;
  console.log(
    `Of ${passingInNode.length} tests that pass in Node ${process.version}, ${passed.length} pass, ${otherCounts}.`,
  );
  expect(differing.filter(([name]) => !expectedDifferences.includes(name))).toEqual([]);
  expect(
    passed.filter(([name]) => expectedDifferences.includes(name)),
    'tests in KNOWN_DIFFERENCES that now pass',
  ).toEqual([]);
  // Guard against a simulator that passes by rejecting most tests as unsupported.
  expect(passed.length).toBeGreaterThan(0.8 * passingInNode.length);
});
