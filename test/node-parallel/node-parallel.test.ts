/** Node's own tests of the simulated modules. `.ci/install` gets them from Debian's source package. */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { expect, it } from 'vitest';
import { ACCEPTED, LEFT_OUT } from './accepted.ts';
import { canIsolate, outcomesOf, prepare } from './outcomes.ts';

const LIMIT_MS = 1_800_000;
const namesIn = (reasons: typeof ACCEPTED): string[] =>
  Object.values(reasons).flatMap((names) => names.map((name) => `test-${name}.js`));

it("passes Node's own tests, refuses them by name, or differs for a known reason", { timeout: LIMIT_MS }, async ({
  skip,
}) => {
  const folder = resolve(import.meta.dirname, '../../.cache/nodejs');
  if (!existsSync(folder)) return skip("Node's tests are missing. Run `bash .ci/install`.");
  if (!canIsolate()) return skip('`unshare` and `ip` cannot give the tests a network of their own');
  const counted = await prepare(folder);
  const [accepted, leftOut] = [namesIn(ACCEPTED), namesIn(LEFT_OUT)];
  const tried = counted.filter((name) => !leftOut.includes(name));
  const outcomes = [...(await outcomesOf('simulated', folder, tried))];
  const [passed = [], refused = [], differing = []] = ['passes', 'refused', 'differs'].map((kind) =>
    outcomes.filter(([, outcome]) => outcome.startsWith(kind)),
  );
  const others = `${refused.length} are refused, ${differing.length} differ, ${counted.length - tried.length} are left out`;
  console.log(`Of ${counted.length} tests that pass in Node ${process.version}, ${passed.length} pass, ${others}.`);
  expect(differing.filter(([name]) => !accepted.includes(name))).toEqual([]);
  expect(
    passed.filter(([name]) => accepted.includes(name)),
    'these no longer differ',
  ).toEqual([]);
  // Rejecting everything is no way to pass.
  expect(passed.length).toBeGreaterThan(0.8 * counted.length);
});
