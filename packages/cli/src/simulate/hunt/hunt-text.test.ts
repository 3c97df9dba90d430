import type { CampaignReport } from '@polder/core/simulation';
import { expect, test } from 'vitest';
import { firstPerRule, traceFileName } from './findings.ts';
import {
  findMissedExpectations,
  formatFinding,
  formatHuntJson,
  formatHuntSummary,
  formatProgress,
  type HuntResult,
  lacksCoverage,
} from './hunt-text.ts';

const REPORT: CampaignReport = {
  scenario: 'raft',
  seeds: 200,
  violations: [],
  undecided: 0,
  events: 3_000_000,
  simulatedUs: 800_000_000,
  counts: { elections: 900 },
  faults: { crash: 12 },
  operations: { ok: 5_000, fail: 40, info: 3 },
  frames: { sent: 10_000, lost: 30, duplicated: 2, damaged: 1 },
  stopped: 1,
  sometimes: { 'the leader changes': 180, 'a snapshot is installed': 20 },
};

const violation = (rule: string, seed: number) => ({ rule, seed, sentence: `how ${rule} broke`, atUs: 4_000_000 });

function createResult(reportOverrides: Partial<CampaignReport>, resultOverrides: Partial<HuntResult> = {}): HuntResult {
  const report = { ...REPORT, ...reportOverrides };
  return { report, realSeconds: 10, threads: 2, interrupted: false, findings: [], ...resultOverrides };
}

test('the JSON has seeds, violations, throughput, durations and coverage points', () => {
  expect(JSON.parse(formatHuntJson(createResult({})))).toMatchObject({
    seeds: 200,
    violations: [],
    events: 3_000_000,
    eventsPerSecond: 300_000,
    simulatedSeconds: 800,
    realSeconds: 10,
    sometimes: REPORT.sometimes,
    unseen: [],
    scenario: 'raft',
    operations: REPORT.operations,
  });
});

test('the summary has the result, the speed and the counts', () => {
  const text = formatHuntSummary(createResult({}));
  expect(text).toContain('raft: 200 seeds, no violation\n');
  expect(text).toContain('300,000 per second on 2 threads');
  expect(text).toContain('80× real time');
  expect(text).toContain('5,000 ok, 40 failed, 3 unknown');
  expect(text).toMatch(/the leader changes +in 180 of 200 seeds/);
  expect(formatHuntSummary(createResult({}, { interrupted: true }))).toContain('no violation (interrupted)');
  expect(formatHuntSummary(createResult({ undecided: 2 }))).toContain('2 histories could not be checked');
});

test('an unreached coverage point is a failure with 100 seeds, and a warning with fewer (D5)', () => {
  const withUnreachedPoint = { sometimes: { 'the leader changes': 0, 'a snapshot is installed': 3 } };
  expect(findMissedExpectations({ ...REPORT, ...withUnreachedPoint })).toEqual(['the leader changes']);
  expect(formatHuntSummary(createResult(withUnreachedPoint))).toContain(
    'Never seen: the leader changes. The campaign fails',
  );
  expect(findMissedExpectations({ ...REPORT, ...withUnreachedPoint, seeds: 99 })).toEqual([]);
  expect(formatHuntSummary(createResult({ ...withUnreachedPoint, seeds: 99 }))).toContain(
    'This fails a campaign only with 100 or more seeds',
  );
  expect(findMissedExpectations(REPORT)).toEqual([]);
});

test('picks the lowest seed per violated invariant, and names the file after invariant and seed', () => {
  const violations = [violation('Log Matching', 9), violation('Election Safety', 5), violation('Log Matching', 2)];
  expect(firstPerRule(violations)).toEqual([violation('Log Matching', 2), violation('Election Safety', 5)]);
  expect(traceFileName(violation('Election Safety', 5))).toBe('election-safety-5.trace.json');
  expect(traceFileName(violation('../../etc', 5))).toBe('etc-5.trace.json');
  expect(traceFileName(violation('平衡', 5))).toBe('violation-5.trace.json');
  expect(formatHuntSummary(createResult({ violations }))).toContain(
    '3 violations: Log Matching (seeds 9, 2); Election Safety (seed 5)',
  );
});

test('describes a violation with its invariant, history, faults and replay command', () => {
  const foundViolation = violation('Linearizability', 6);
  const fault = { type: 'crash', member: 2, power: true } as const;
  const event = { index: 0, process: 4, f: 'read', key: 'k', value: null } as const;
  const text = formatFinding(
    {
      violation: foundViolation,
      file: 'out/linearizability-6.trace.json',
      story: [],
      steps: [],
      runs: 17,
      size: 'minimal',
      trace: {
        polder: 'trace',
        version: 1,
        scenario: 'raft',
        seed: 6,
        members: 3,
        troubleUs: 1,
        script: [{ atUs: 1_000, do: 'fault', fault }],
        frames: [{ from: 1, to: 2, kind: 'append', nth: 0, delaysUs: [] }],
        violation: foundViolation,
        hashes: [],
      },
      report: {
        history: [
          { ...event, type: 'invoke', time: 2_000 },
          { ...event, index: 1, type: 'ok', time: 3_000 },
        ],
        faultTimes: [{ atUs: 1_000, fault }],
        violation: foundViolation,
      } as never,
    },
    {
      page: 'out/linearizability-6.html',
      replay: 'polder replay out/linearizability-6.trace.json',
      lab: 'polder lab out/linearizability-6.trace.json',
    },
  );
  expect(text).toMatch(/^Seed 6 violates the invariant "Linearizability":\n {2}how Linearizability broke\n/);
  expect(text).toContain('shrunk to a minimal trace in 17 runs: 3 members, 0 operations, 1 fault, 1 frame');
  expect(text).toContain('p4 read k → nothing');
  expect(text).toContain('member 2 loses power');
  expect(text).toContain('append number 1 from member 1 to 2 is lost');
  expect(text).toContain('out/linearizability-6.trace.json');
  expect(text).toContain('out/linearizability-6.html');
  expect(text).toContain('\n  polder replay out/linearizability-6.trace.json\n');
  expect(text).toContain('\n  polder lab out/linearizability-6.trace.json\n');
});

test('the progress line shows the seed count, the throughput and the coverage points reached', () => {
  const session = { seeds: 50, events: 1_000_000, simulatedUs: 200_000_000 };
  const progress = { report: REPORT, session, sessionMs: 2_000, completedFraction: 0.5 };
  expect(formatProgress(progress, false)).toBe(
    '50 %  200 seeds  25.0 seeds/s  500,000 events/s  100x real time  seen 2/2  no violation',
  );
  expect(formatProgress(progress, true)).toMatch(/^\[█{10}░{10}\] 200 seeds/);
});

test("labels the built-in counters, and prints a user's counters under their own names", () => {
  const summarize = (counts: Record<string, number>) => formatHuntSummary(createResult({ counts }));
  expect(summarize({ lies: 2, malformedFrames: 0 })).toContain('Byzantine faults 2, malformed frames 0');
  expect(summarize({ lies: 2, control: 1 })).toContain('lies 2, control 1');
});

test.each([
  [5, false, 'no violation'],
  [6, true, 'no verdict'],
])('with %i of 10 seeds skipped, the hunt fails: %s', (count, fails, verdict) => {
  const result = createResult({ seeds: 10, skipped: { count, firstSeed: 2, reason: 'a cursor' } });
  expect(lacksCoverage(result.report)).toBe(fails);
  expect(formatHuntSummary(result)).toMatch(new RegExp(`${verdict}.*Skipped ${count} of 10 .*Seed 2: a cursor`, 's'));
});
