import type { HistoryEvent } from '@polder/core/checkers';
import type { Fault, StoryStep } from '@polder/core/simulation';
import { NORMAL_NETWORK } from '@polder/core/simulation/internal';
import { expect, test } from 'vitest';
import { computeFaultSpans, faultSymbol } from './fault-spans.ts';
import { drawRun, formatFrames } from './picture.ts';

const event = (process: number, type: HistoryEvent['type'], time: number, f = 'write', value: unknown = 1) =>
  ({ index: 0, process, type, f, key: 'k', value, time }) as HistoryEvent;

const history = [
  event(1, 'invoke', 1_000),
  event(1, 'ok', 2_000),
  event(2, 'invoke', 3_000, 'read', null),
  event(2, 'ok', 4_000, 'read', null),
  event(3, 'invoke', 5_000, 'cas', [1, 2]),
  event(3, 'info', 6_000, 'cas', [1, 2]),
].map((each, index) => ({ ...each, index }));
const violation = { rule: 'Linearizability', sentence: 'an acknowledged write is gone', atUs: 6_000 };
const faultTimes = [{ atUs: 2_500, fault: { type: 'crash', member: 1, power: true } as const }];

test('draws a line for each operation, and marks the one that violates linearizability', () => {
  const lines = drawRun({ history, faultTimes, violation }).split('\n');
  expect(lines.find((line) => line.startsWith('→'))).toContain('p2 read k → nothing');
  expect(lines.some((line) => line.includes('p1 write k 1'))).toBe(true);
  expect(lines.some((line) => line.includes('cas k 1→2 ? unknown'))).toBe(true);
  expect(lines.some((line) => line.includes('an acknowledged write is gone'))).toBe(true);
  expect(lines[0]).toContain('member 1 loses power');
});

test('also draws violations of other invariants, and histories with custom operations', () => {
  const otherViolation = { ...violation, rule: 'Election Safety' };
  expect(drawRun({ history, faultTimes, violation: otherViolation })).not.toContain('→ p2');
  const customHistory = history.map((each) => ({ ...each, f: 'push' }) as unknown as HistoryEvent);
  expect(drawRun({ history: customHistory, faultTimes: [], violation })).toContain('p1 push k 1');
  expect(drawRun({ history: [], faultTimes: [], violation: null })).toContain('no operations');
});

test('lists the events leading to a violation first, then draws only the operations involved', () => {
  const step = (id: number, atUs: number, member: number, event: StoryStep['event']): StoryStep => {
    return { id, atUs, member, causes: [], asked: -1, event };
  };
  const read = { f: 'read', key: 'k', value: null };
  const story = [
    step(0, 3_000, 3, { type: 'asked', client: 2, operation: read }),
    step(1, 4_000, 3, { type: 'answered', client: 2, operation: read, completion: 'ok', value: '<b>\u001b' }),
  ];
  const report = { history, faultTimes, violation, members: 3, story };
  const text = drawRun(report);
  expect(text).toContain('Client p2 asks member 3: read k');
  expect(text).toMatch(/^→ p2 read k at m3 → nothing/m);
  expect(text).not.toContain('p1 write');
  expect(text).not.toContain('\u001b');
});

test('a fault lasts until its repair, or until the end of the run', () => {
  const timedFault = (atUs: number, fault: Fault) => ({ atUs, fault });
  const spans = computeFaultSpans([
    timedFault(1, { type: 'crash', member: 1, power: false }),
    timedFault(2, { type: 'crash', member: 2, power: true }),
    timedFault(3, { type: 'restart', member: 1 }),
    timedFault(4, {
      type: 'partition',
      shape: 'split',
      links: [
        [1, 2],
        [2, 1],
      ],
    }),
    timedFault(5, { type: 'partition', shape: 'one-way', links: [[3, 1]] }),
    timedFault(6, { type: 'heal' }),
    timedFault(7, { type: 'rot', member: 3, file: 'f', offset: 1, bit: 1 }),
    timedFault(8, { type: 'weather', weather: { ...NORMAL_NETWORK, lossPerMillion: 10_000 } }),
    timedFault(9, { type: 'weather', weather: NORMAL_NETWORK }),
    timedFault(10, { type: 'restartAll', how: 'stop' }),
  ]);
  expect(spans.map(({ kind, members, fromUs, toUs }) => [kind, members, fromUs, toUs])).toEqual([
    ['down', [1], 1, 3],
    ['down', [2], 2, 10],
    ['partitioned', [1, 2], 4, 6],
    ['partitioned', [3, 1], 5, 6],
    ['disk', [3], 7, 7],
    ['network', [], 8, 9],
    ['other', [], 10, 10],
  ]);
});

test('faults and repairs have different symbols', () => {
  const repairs: Fault[] = [
    { type: 'heal' },
    { type: 'restart', member: 1 },
    { type: 'diskSlow', member: 1, times: 1 },
    { type: 'diskFull', member: 1, full: false },
    { type: 'weather', weather: NORMAL_NETWORK },
  ];
  const faults: Fault[] = [
    { type: 'pause', member: 1 },
    { type: 'diskFull', member: 1, full: true },
    { type: 'weather', weather: { ...NORMAL_NETWORK, lossPerMillion: 5_000 } },
  ];
  expect(repairs.map(faultSymbol).join('')).toBe('✓✓✓✓✓');
  expect(faults.map(faultSymbol).join('')).toBe('✗✗✗');
});

test('describes network frames by link, message kind and sequence number', () => {
  const frame = { from: 1, to: 2, kind: 'append', nth: 11 };
  expect(
    formatFrames([
      { ...frame, delaysUs: [] },
      { ...frame, delaysUs: [1_500, 30_000] },
    ]),
  ).toEqual([
    'append number 12 from member 1 to 2 is lost',
    'append number 12 from member 1 to 2 arrives after 1.5 ms and 30 ms',
  ]);
  const truncatedLines = formatFrames(Array.from({ length: 50 }, () => ({ ...frame, delaysUs: [] })));
  expect(truncatedLines.at(-1)).toBe('and 30 more frames');
});
