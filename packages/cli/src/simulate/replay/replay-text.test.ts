import type { RunReport, Trace } from '@polder/core/simulation';
import { expect, test } from 'vitest';
import { formatReplay, formatReplayJson, type ReplayResult } from './replay-text.ts';

const violationFor = (rule: string) => ({ rule, sentence: `how ${rule} broke`, atUs: 5_000 });

function createResult(
  recordedRule: string | null,
  currentRule: string | null,
  overrides: Partial<ReplayResult> = {},
): ReplayResult {
  const trace = {
    scenario: 'raft',
    seed: 6,
    frames: [],
    hashes: [1, 2],
    violation: recordedRule === null ? null : violationFor(recordedRule),
  } as unknown as Trace;
  const violation = currentRule === null ? null : violationFor(currentRule);
  const report = {
    history: [],
    faultTimes: [],
    events: 2_500,
    simulatedUs: 9_000_000,
    violation,
    unplayed: [],
  } as unknown as RunReport;
  const defaults = { varied: false, story: [], divergence: null, shrunk: null, out: null };
  return { path: 'x.trace.json', trace, report, ...defaults, ...overrides };
}

test('reports whether the same invariant is still violated', () => {
  expect(formatReplay(createResult('A', 'A'))).toContain('x.trace.json still violates "A"\n  how A broke\n');
  expect(formatReplay(createResult('A', 'A', { varied: true }))).toContain(
    'x.trace.json still violates "A", with slightly different timing\n  how A broke\n',
  );
  expect(formatReplay(createResult('A', 'B'))).toContain('x.trace.json violates "B"; when recorded, it violated "A"');
  expect(formatReplay(createResult('A', null))).toContain('x.trace.json no longer violates "A" or any other invariant');
  expect(formatReplay(createResult(null, null))).toContain('x.trace.json has no violation');
  expect(formatReplay(createResult(null, 'B'))).toMatch(/^x\.trace\.json violates "B"\n/);
});

test('reports where the run diverges from the recorded one', () => {
  expect(formatReplay(createResult('A', 'A'))).toContain('the first 2,000 events are identical to the recording');
  const divergence = { afterEvent: 1_000, beforeEvent: 2_000, afterUs: 4_000_000, beforeUs: 5_000_000 };
  expect(formatReplay(createResult('A', null, { divergence }))).toContain(
    'diverges from the recorded one somewhere between event 1,000 (at 4.000 s) and event 2,000 (at 5.000 s). A run without a violation',
  );
  const earlyDivergence = { afterEvent: 0, beforeEvent: 1_000, afterUs: 0, beforeUs: null };
  expect(formatReplay(createResult('A', null, { divergence: earlyDivergence }))).toContain(
    'somewhere between the start and the end',
  );
});

test('lists the steps of the trace that did not occur in the run', () => {
  const baseResult = createResult('A', null);
  const unplayed = ['The protocol has no message "ask". It has "request".'];
  const withUnplayedStep = { ...baseResult, report: { ...baseResult.report, unplayed } };
  const text = formatReplay(withUnplayedStep);
  expect(text).toContain('x.trace.json could not be replayed as recorded, and had no violation\n  The protocol has no');
  expect(text).toContain('rename it in the trace');
  expect(text).not.toContain('no longer violates');
  expect(JSON.parse(formatReplayJson(withUnplayedStep))).toMatchObject({ outcome: 'none', unplayed });
  const withManyUnplayedSteps = {
    ...baseResult,
    report: { ...baseResult.report, unplayed: Array.from({ length: 9 }, (_, i) => `No ${i}.`) },
  };
  expect(formatReplay(withManyUnplayedSteps)).toContain('  No 4.\n  and 4 more\n');
});

test('the JSON has the outcome, both violations and the divergence', () => {
  expect(JSON.parse(formatReplayJson(createResult('A', 'B')))).toMatchObject({
    outcome: 'other',
    recorded: { rule: 'A' },
    violation: { rule: 'B' },
    divergence: null,
    events: 2_500,
    shrunk: null,
  });
});
