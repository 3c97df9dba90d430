import type { RunReport } from '@polder/core/simulation';
import { describeFault } from '@polder/core/simulation/internal';
import { expect, test } from 'vitest';
import type { SimEvent } from './events.ts';
import { narrate, STATUS_EVERY_US } from './narrator.ts';
import { formatEvent } from './sim-text.ts';

function runNarration(seed: number, members = 5, faultPhaseUs = 6_000_000): { events: SimEvent[]; report: RunReport } {
  const events: SimEvent[] = [];
  const report = narrate({ members, faultPhaseUs, seed }, (event) => events.push(event));
  return { events, report };
}

const { events, report } = runNarration(3);

test('reports every fault and election in chronological order', () => {
  expect(events.filter((event) => event.type === 'fault')).toEqual(
    report.faultTimes.map(({ atUs, fault }) => ({ type: 'fault', atUs, fault, words: describeFault(fault) })),
  );
  expect(report.faultTimes.length).toBeGreaterThan(0);
  const times = events.map(({ atUs }) => atUs);
  expect(times).toEqual([...times].sort((a, b) => a - b));
  expect(events.filter((event) => event.type === 'elected').length).toBe(report.counts['elections']);
});

test('prints a table of the members every five simulated seconds', () => {
  const statuses = events.filter((event) => event.type === 'status');
  expect(statuses.map(({ atUs }) => atUs)).toEqual([STATUS_EVERY_US]);
  expect(statuses[0]?.members.map(({ member }) => member)).toEqual([1, 2, 3, 4, 5]);
  const table = formatEvent(statuses[0] as SimEvent);
  expect(table).toContain('MEMBER  STATE');
  expect(table.split('\n')).toHaveLength(7);
});

test('starts with the seed, and ends with the counts and the verdict', () => {
  expect(formatEvent(events[0] as SimEvent)).toBe('seed 3: 5 members; faults occur for 6 simulated seconds');
  const summary = formatEvent(events.at(-1) as SimEvent);
  expect(summary).toContain('summary of ');
  expect(summary).toContain('no violation');
  // The summary does not say why the members halted, because each may have a different reason. The reasons are in the
  // `stopped` events.
  const summaryWithTwoStops = formatEvent({ type: 'end', atUs: 0, report: { ...report, stopped: 2 } });
  expect(summaryWithTwoStops).toContain('  stopped     2 members halted before the end\n');
  expect(events.filter((event) => event.type === 'healed').map(({ atUs }) => atUs)).toEqual([6_000_000]);
});

test('the same seed gives the same events, and another seed gives different ones', () => {
  expect(runNarration(3).events).toEqual(events);
  expect(runNarration(4).events).not.toEqual(events);
});

test('reports why a member stopped by itself', () => {
  // One of these seeds has a disk failure that stops a member.
  for (let seed = 1; seed <= 30; seed++) {
    const stopEvent = runNarration(seed, 3, 3_000_000).events.find((event) => event.type === 'stopped');
    if (stopEvent === undefined) continue;
    expect(formatEvent(stopEvent)).toMatch(/■ member \d halts: .+/);
    return;
  }
  throw new Error('no member stopped in 30 seeds');
});
