import type { RegistersStatus } from '@polder/server';
import { expect, test } from 'vitest';
import { formatRegistersTable, listProblems, withLag } from './status.ts';

function createStatus(vector: Record<string, number>): RegistersStatus {
  const counts = {
    isLogSuspect: false,
    records: 2,
    hintBacklog: 1,
    uncovered: 0,
    underway: 0,
    superseded: 0,
    collected: 0,
    malformedFrames: 0,
    logBytes: 0,
    tombstones: 0,
    liveBytes: 0,
    failure: null,
    notReady: null,
  };
  const peers = [{ name: 'm2', id: 2, away: true }];
  return { state: 'ready', clock: 'trusted', ...counts, peers, vector, stalenessMs: null, counters: {} };
}

test('counts how many writes each member is missing', () => {
  const rows = withLag([
    { name: 'm1', status: createStatus({ '1#7': 5, '2#8': 1 }) },
    { name: 'm2', status: createStatus({ '2#8': 4 }) },
    { name: 'm3', status: null },
  ]);
  expect(rows.map(({ behind }) => behind)).toEqual([3, 5, null]);
  const [headerRow, firstRow, , downRow] = formatRegistersTable(rows).split('\n');
  expect(headerRow).toContain('BEHIND');
  expect(firstRow?.split(/ {2,}/)).toEqual(['m1', 'ready', '2', '3', '1', 'unknown', 'ok', 'm2', '1#7:5 2#8:1']);
  expect(downRow?.split(/ {2,}/).slice(0, 2)).toEqual(['m3', 'no answer']);
});

test('names a wrong clock, a suspect log and the reason for not being ready', () => {
  const status = { ...createStatus({}), clock: 'behind', isLogSuspect: true, notReady: 'the disk hangs' } as const;
  expect(listProblems({ name: 'm1', status, behind: 0 }).join('\n')).toMatch(/disk hangs.*is behind.*--trust-log/s);
  expect(listProblems({ name: 'm1', status: createStatus({}), behind: 0 })).toEqual([]);
  const full = { ...createStatus({}), whyFull: 'Delete registers.' };
  expect(listProblems({ name: 'm1', status: full, behind: 0 })).toEqual([
    'The registers of m1 are full: Delete registers.',
  ]);
});
