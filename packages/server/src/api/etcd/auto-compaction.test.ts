import { describe, expect, it } from 'vitest';
import { type AutoCompactionOptions, createSchedule, type Schedule } from './auto-compaction.ts';

const MINUTE_MS = 60_000;

/**
 * Returns a [minute, revision] pair for each compaction. The store gets one write per minute, so its current
 * revision is always `minute + 1`. The member compacts only once it leads, from `leaderFromMinute` on.
 */
function runSchedule(schedule: Schedule | null, minutes: number, leaderFromMinute = 0): [number, number][] {
  if (schedule === null) return [];
  const compactions: [number, number][] = [];
  for (let nowMs = schedule.checkIntervalMs; nowMs <= minutes * MINUTE_MS; nowMs += schedule.checkIntervalMs) {
    const minute = nowMs / MINUTE_MS;
    const targetRevision = schedule.nextTargetRevision(nowMs, Math.floor(minute) + 1);
    if (targetRevision === null || minute < leaderFromMinute) continue;
    schedule.onCompacted(nowMs, targetRevision);
    compactions.push([minute, targetRevision]);
  }
  return compactions;
}

const scheduleFor = (options: AutoCompactionOptions) => createSchedule(options, 0, 1);

describe('automatic compaction', () => {
  it('in periodic mode, compacts once per period, or hourly if the period is longer', () => {
    expect(runSchedule(scheduleFor({ autoCompactionRetention: '30m' }), 100)).toEqual([
      [30, 1],
      [60, 28],
      [90, 58],
    ]);
    const longPeriodCompactions = runSchedule(scheduleFor({ autoCompactionRetention: '3' }), 400);
    expect(longPeriodCompactions.map(([minute]) => minute)).toEqual([180, 240, 300, 360]);
    for (const [minute, revision] of longPeriodCompactions) expect(minute - revision).toBeGreaterThanOrEqual(179);
  });

  it('in revision mode, retains the configured number of revisions and checks every five minutes', () => {
    const options = { autoCompactionMode: 'revision', autoCompactionRetention: '12' } as const;
    expect(runSchedule(scheduleFor(options), 22)).toEqual([
      [15, 4],
      [20, 9],
    ]);
  });

  it('continues under a new leader, because every member knows the recent revisions', () => {
    expect(runSchedule(scheduleFor({ autoCompactionRetention: '30m' }), 50, 45)[0]).toEqual([45, 13]);
  });

  it('accepts etcd’s retention formats, and names the option when it rejects a value', () => {
    expect(scheduleFor({})).toBeNull();
    for (const retention of ['0', 0, '0h']) expect(scheduleFor({ autoCompactionRetention: retention })).toBeNull();
    expect(scheduleFor({ autoCompactionRetention: '1h30m' })?.checkIntervalMs).toBe(6 * MINUTE_MS);
    expect(scheduleFor({ autoCompactionRetention: 1 })?.checkIntervalMs).toBe(6 * MINUTE_MS);
    expect(scheduleFor({ autoCompactionRetention: '1.5s' })?.checkIntervalMs).toBe(150);
    for (const retention of ['', 'h', '-1', '5x', '1h 30m', '1e3']) {
      expect(() => scheduleFor({ autoCompactionRetention: retention }), retention).toThrow(
        /^autoCompactionRetention is /,
      );
    }
    expect(() => scheduleFor({ autoCompactionMode: 'revision', autoCompactionRetention: '30m' })).toThrow(
      /number of revisions/,
    );
  });
});
