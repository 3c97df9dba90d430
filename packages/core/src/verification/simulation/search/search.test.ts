import { expect, test } from 'vitest';
import {
  check,
  crash,
  directWorkload,
  findUnfiredFaultSources,
  leaderChurn,
  leaderReturns,
  network,
  participants,
  partition,
  scenario,
  type Trace,
} from '../../index.ts';
import { addReports } from './search.ts';

const replicas = participants({
  name: 'echo',
  members: 1,
  messages: [],
  create: (self) => ({ state: {}, onStart: () => {}, onMessage: () => {}, onOperation: (id) => self.ok(id, 1) }),
});
const workload = directWorkload('asks', 'none', () => ({ f: 'ask', key: '', value: null }));
const echoScenario = scenario({ replicas, faultPhaseUs: 1_000_000, thinkUs: 200_000 }).workload(workload);
const acceptAll = check('Anything', () => ({ result: 'valid', sentence: '' }));
const rejectAll = check('Never', () => ({ result: 'invalid', sentence: 'it is wrong' }));

test('a multi-seed report lists the fault sources that never fired (repairs do not count)', () => {
  const faultyScenario = echoScenario.faults(crash(), partition(), leaderChurn(), leaderReturns()).check(acceptAll);
  const report = faultyScenario.run({ seeds: 12 });
  expect(findUnfiredFaultSources(report)).toEqual(['partition', 'leader churn', 'leader returns']);
  expect(addReports(faultyScenario.run({ seeds: 5 }), faultyScenario.run({ from: 6, seeds: 7 })).struck).toEqual(
    report.struck,
  );
  // `struck` maps each fault source to the number of seeds in which that source fired. Reports from older versions lack
  // this field.
  const { struck: _, ...legacyReport } = report;
  expect(findUnfiredFaultSources(addReports(report, legacyReport))).toEqual([]);
});

test('a slow network counts as a fault, although it drops no frames', () => {
  const slowScenario = echoScenario.faults(network.slow()).check(acceptAll);
  expect(findUnfiredFaultSources(slowScenario.run({ seeds: 2 }))).toEqual([]);
});

test('a fault that waits for a crash point is attributed to its source', () => {
  const report = echoScenario
    .faults(crash({ targeted: true }))
    .check(acceptAll)
    .run({
      seeds: 30,
      onSeed: ({ faults, struck }) => {
        expect(struck).toEqual(faults.crash === undefined ? [] : ['crash']);
      },
    });
  expect(report.struck?.['crash']).toBeGreaterThan(0);
});

test('a multi-seed report gives the reason for its first undecided seed', () => {
  const undecidedScenario = echoScenario.check(check('Unsure', () => ({ result: 'unknown', sentence: 'too hard' })));
  const report = addReports(undecidedScenario.run({ from: 5, seeds: 1 }), undecidedScenario.run({ from: 3, seeds: 2 }));
  expect(report).toMatchObject({ undecided: 3, firstUndecided: { seed: 3, reason: 'Unsure: too hard' } });
});

test('if a seed throws, the error includes the violations of earlier seeds', () => {
  const failingScenario = echoScenario.check(rejectAll).always({
    name: 'Throws',
    holds: ({ simulation }) => {
      if (simulation.seed === 3) throw new RangeError('a bug in the scenario');
      return true;
    },
  });
  expect(() => failingScenario.run({ seeds: 5 })).toThrow(
    expect.objectContaining({
      name: 'RangeError',
      message: 'a bug in the scenario\nBefore that: Seed 1 violates the invariant "Never": it is wrong',
      violations: [expect.objectContaining({ seed: 1 }), expect.objectContaining({ seed: 2 })],
    }),
  );
});

test('shrinking stops when `isOver` returns true, even if no candidate has failed yet', () => {
  const failingScenario = echoScenario.check(rejectAll);
  let calls = 0;
  const shrinkResult = failingScenario.shrink(failingScenario.record(1).trace as Trace, { isOver: () => ++calls > 2 });
  expect(shrinkResult).toMatchObject({ runs: 2, minimal: false, report: { violation: { rule: 'Never' } } });
});

test('with `onError`, shrinking skips candidates that make the scenario throw', () => {
  const throwingScenario = echoScenario.check(
    check('Never', (history) => {
      if (history.length < 4) throw new Error('too short');
      return { result: 'invalid', sentence: 'it is wrong' };
    }),
  );
  const trace = throwingScenario.record(1).trace as Trace;
  expect(() => throwingScenario.shrink(trace)).toThrow('too short');
  expect(throwingScenario.shrink(trace, { onError: () => {} }).report.operations.ok).toBe(2);
});
