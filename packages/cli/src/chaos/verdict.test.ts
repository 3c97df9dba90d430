import { readFileSync } from 'node:fs';
import { type HistoryEvent, parseHistory } from '@polder/core/checkers';
import { expect, test } from 'vitest';
import { checkHistory } from './verdict.ts';

/**
 * An excerpt of a history recorded on five real members: writes, reads and compare-and-sets while leaders were killed.
 */
const recordedHistory = parseHistory(readFileSync(new URL('recorded-tour.jsonl', import.meta.url), 'utf8'));
const LOW_MINIMUMS = { read: 1, write: 1, cas: 1 };

function isSameOperation(a: HistoryEvent, b: HistoryEvent): boolean {
  return (
    a.process === b.process && a.key === b.key && a.f === b.f && JSON.stringify(a.value) === JSON.stringify(b.value)
  );
}

function isAcknowledgedWrite(event: HistoryEvent): boolean {
  return event.type === 'ok' && event.f === 'write';
}

function isReadOf(value: unknown): (event: HistoryEvent) => boolean {
  return (event) => event.type === 'ok' && event.f === 'read' && event.value === value;
}

test('accepts a recorded history that contains an unknown outcome', () => {
  expect(recordedHistory.some((event) => event.type === 'info')).toBe(true);
  const verdict = checkHistory(recordedHistory, LOW_MINIMUMS);
  expect(verdict.lines.join('\n')).toContain('linearizable: one order');
  expect(verdict.passed).toBe(true);
});

test('rejects the history if any read is altered', () => {
  const reads = recordedHistory.filter((event) => event.type === 'ok' && event.f === 'read');
  expect(reads.length).toBeGreaterThan(10);
  for (const read of reads) {
    const alteredHistory = recordedHistory.map((event) =>
      event === read ? { ...event, value: 'never written' } : event,
    );
    const verdict = checkHistory(alteredHistory, LOW_MINIMUMS);
    expect(verdict.passed, `read ${read.index} altered`).toBe(false);
    expect(verdict.lines.join('\n')).toContain('NOT linearizable');
  }
});

test('rejects the history after removing any acknowledged write that a read observed', () => {
  const writes = recordedHistory.filter(
    (event) => isAcknowledgedWrite(event) && recordedHistory.some(isReadOf(event.value)),
  );
  expect(writes.length).toBeGreaterThan(5);
  for (const write of writes) {
    const historyWithoutWrite = recordedHistory.filter(
      (event) => !(event.f === 'write' && isSameOperation(event, write)),
    );
    expect(historyWithoutWrite.length, 'both events of the write are removed').toBe(recordedHistory.length - 2);
    const verdict = checkHistory(historyWithoutWrite, LOW_MINIMUMS);
    expect(verdict.passed, `write ${write.index} dropped`).toBe(false);
    expect(verdict.lines.join('\n')).toContain('NOT linearizable');
  }
});

test('detects a lost acknowledged write through the final read of its key', () => {
  const write = recordedHistory.findLast((event) => isAcknowledgedWrite(event) && event.key.includes('/once/'));
  if (write === undefined) throw new Error('the recorded history has no write-once key');
  const historyWithLoss = recordedHistory.map((event) =>
    isReadOf(write.value)(event) ? { ...event, value: null } : event,
  );
  expect(checkHistory(historyWithLoss, LOW_MINIMUMS).passed).toBe(false);
});

test('a valid history with too few operations fails, and the report says what is missing (D5)', () => {
  const verdict = checkHistory(recordedHistory, { read: 100_000, write: 1, cas: 1 });
  expect(verdict.passed).toBe(false);
  expect(verdict.lines.join('\n')).toContain('at least 100000 are needed');
  expect(checkHistory([]).passed).toBe(false);
});
