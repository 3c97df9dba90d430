import type { HistoryEvent } from '@polder/core/checkers';
import { expect, test } from 'vitest';
import type { ChaosRecord } from './chaos-run.ts';
import { checkRun, formatResultJson, formatResultText, toExitCode } from './result.ts';

/**
 * Builds a sequential history with enough writes, reads and compare-and-sets for a conclusive check. The final read
 * returns `lastRead`.
 */
function buildHistory(lastRead: string): HistoryEvent[] {
  const events: HistoryEvent[] = [];
  const add = (f: 'read' | 'write' | 'cas', input: unknown, output: unknown): void => {
    for (const [type, value] of [
      ['invoke', input],
      ['ok', output],
    ] as const) {
      events.push({ index: events.length, process: 0, type, f, key: 'x', value, time: events.length });
    }
  };
  for (let i = 0; i < 200; i++) {
    add('write', `v${i}`, `v${i}`);
    add('cas', [`v${i}`, `w${i}`], [`v${i}`, `w${i}`]);
    add('read', null, i === 199 ? lastRead : `w${i}`);
  }
  return events;
}

const createRecord = (overrides: Partial<Extract<ChaosRecord, { history: unknown }>>): ChaosRecord => ({
  history: buildHistory('w199'),
  injectedFaults: [
    { atUs: 1, fault: { type: 'crash', member: 1, power: true } },
    { atUs: 2, fault: { type: 'restart', member: 1 } },
  ],
  stepsRun: 2,
  watchedRevisionCount: 400,
  timeline: '',
  leftOut: {},
  failures: [],
  interrupted: false,
  ...overrides,
});

test.each([
  ['a clean run', {}, 0, 'No write was lost'],
  ['a non-linearizable read', { history: buildHistory('v3') }, 1, 'NOT linearizable'],
  ['an unexpected member exit', { failures: ['m2 exited unexpectedly.'] }, 1, 'm2 exited unexpectedly.'],
  ['an interrupted run', { interrupted: true }, 2, 'Interrupted, with no violation so far'],
  [
    'a run in which almost no operation succeeded (D5)',
    { history: buildHistory('w199').slice(0, 60) },
    2,
    'Inconclusive',
  ],
] as const)('picks the exit code and message for %s', (_, overrides, code, message) => {
  const result = checkRun(createRecord(overrides));
  expect(formatResultText(result)).toContain(message);
  expect(toExitCode(result)).toBe(code);
  expect(JSON.parse(formatResultJson(result, {}))).toMatchObject({ faults: { 'power cut': 1 }, revisions: 400 });
});

test('reports which faults of a trace were skipped', () => {
  const text = formatResultText(
    checkRun(createRecord({ leftOut: { 'rot (the files of real members have other contents)': 3 } })),
  );
  expect(text).toContain('skipped 3 rot (the files of real members have other contents)');
});
