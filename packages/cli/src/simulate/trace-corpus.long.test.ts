/** Regression tests that replay the traces of fixed bugs. See test/traces/README.md. */
import { parseTrace } from '@polder/core/simulation';
import { listRepositoryPaths, readRepoFile } from '@polder/test-support/tree';
import { describe, expect, test } from 'vitest';
import { BUILT_IN_NAMES, loadScenario } from './scenarios.ts';

const FOLDER = 'test/traces/';
const traces = listRepositoryPaths().filter((path) => path.startsWith(FOLDER) && path.endsWith('.trace.json'));

describe('the trace corpus', () => {
  test('has traces, unless its README says that there are none yet', () => {
    const readmeSaysEmpty = readRepoFile(`${FOLDER}README.md`).includes('There is none yet');
    expect(readmeSaysEmpty, 'the README must say "There is none yet" only if there are no traces').toBe(
      traces.length === 0,
    );
  });

  for (const path of traces) {
    test(`${path} no longer violates any invariant`, async () => {
      const trace = parseTrace(readRepoFile(path));
      expect(trace.violation, 'a corpus trace must record the invariant that it once violated').not.toBeNull();
      const name = BUILT_IN_NAMES.find((builtIn) => builtIn === trace.scenario);
      if (name === undefined) throw new Error(`no built-in scenario is called ${trace.scenario}`);
      const scenario = await loadScenario({ type: 'builtIn', name });
      expect(scenario.replay(trace).violation).toBeNull();
    });
  }
});
