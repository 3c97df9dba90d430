import type { HistoryEvent } from '@polder/core/checkers';
import { expect, test } from 'vitest';
import type { ChaosRecord } from './chaos-run.ts';
import { checkRun, exitCodeOf, resultJson, resultText } from './result.ts';

/** Enough writes, reads and compare-and-sets, one after the other. `last` is what the last read returns. */
function historyOf(last: string): HistoryEvent[] {
  const events: HistoryEvent[] = [];
  const add = (f: 'read' | 'write' | 'cas', asked: unknown, answer: unknown): void => {
    for (const [type, value] of [
      ['invoke', asked],
      ['ok', answer],
    ] as const) {
      events.push({ index: events.length, process: 0, type, f, key: 'x', value, time: events.length });
    }
  };
  for (let i = 0; i < 200; i++) {
    add('write', `v${i}`, `v${i}`);
    add('cas', [`v${i}`, `w${i}`], [`v${i}`, `w${i}`]);
    add('read', null, i === 199 ? last : `w${i}`);
  }
  return events;
}

const record = (changes: Partial<Extract<ChaosRecord, { history: unknown }>>): ChaosRecord => ({
  history: historyOf('w199'),
  faultTimes: [
    { atUs: 1, fault: { type: 'crash', member: 1, power: true } },
    { atUs: 2, fault: { type: 'restart', member: 1 } },
  ],
  played: 2,
  revisions: 400,
  timeline: '',
  leftOut: {},
  failures: [],
  interrupted: false,
  ...changes,
});

test.each([
  ['a clean run', {}, 0, 'No write was lost'],
  ['an answer that no order explains', { history: historyOf('v3') }, 1, 'NOT linearizable'],
  ['a member that stopped by itself', { failures: ['m2 exited unexpectedly.'] }, 1, 'm2 exited unexpectedly.'],
  ['an interrupted run', { interrupted: true }, 2, 'Interrupted, with no violation so far'],
  ['a run in which clients got nearly no answers (D5)', { history: historyOf('w199').slice(0, 60) }, 2, 'Inconclusive'],
] as const)('%s decides the exit code', (_, changes, code, said) => {
  const result = checkRun(record(changes));
  expect(resultText(result)).toContain(said);
  expect(exitCodeOf(result)).toBe(code);
  expect(JSON.parse(resultJson(result, {}))).toMatchObject({ faults: { 'power cut': 1 }, revisions: 400 });
});

test('says which faults of a trace were left out', () => {
  const text = resultText(checkRun(record({ leftOut: { 'rot (the files of real members have other contents)': 3 } })));
  expect(text).toContain('skipped 3 rot (the files of real members have other contents)');
});
