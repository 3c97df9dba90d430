import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { SYSTEM_CLOCK } from '../../base/clock.ts';
import type { Store } from '../../store/store.ts';
import {
  type AutoCompactionOptions,
  type CompactionHost,
  createSchedule,
  type Schedule,
  startAutoCompaction,
} from './auto-compaction.ts';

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

describe('automatic compaction across restarts', () => {
  const HOURLY = { autoCompactionRetention: '1h' };
  const YEAR_MS = 365 * 24 * 60 * MINUTE_MS;
  let dataDirectory: string;
  let clusterId: bigint;
  /** The minutes of history that each compaction has kept. The store gets one write per minute. */
  let keptMinutes: number[];

  beforeEach(() => {
    vi.useFakeTimers();
    dataDirectory = temporaryDirectory();
    clusterId = 1n;
    keptMinutes = [];
  });
  afterEach(() => void vi.useRealTimers());

  /** Starts a member that leads after a second, and closes it after `minutes`. */
  async function runMember(minutes: number, options: AutoCompactionOptions = HOURLY): Promise<void> {
    const electedMs = performance.now() + 1_000;
    const status = () => ({
      clusterId,
      revision: 1 + Math.floor(performance.now() / MINUTE_MS),
      ...(performance.now() >= electedMs && { role: 'leader', catchUp: 'done' }),
    });
    const propose = async ({ revision }: { revision: number }) => {
      keptMinutes.push(status().revision - revision);
      return { result: { type: 'compact' } };
    };
    const closeHooks: (() => Promise<void>)[] = [];
    const host = {
      options: { dataDirectory, clock: SYSTEM_CLOCK, logger: { info: vi.fn(), warn: vi.fn() } },
      checks: { every: () => vi.fn() },
      onClose: (hook: () => Promise<void>) => closeHooks.push(hook),
    };
    startAutoCompaction(host as unknown as CompactionHost, { status, propose } as unknown as Store, options);
    await vi.advanceTimersByTimeAsync(minutes * MINUTE_MS);
    for (const hook of closeHooks) await hook();
  }

  describe.each([HOURLY, { autoCompactionMode: 'revision', autoCompactionRetention: 60 } as const])(
    'with %j',
    (options) => {
      it.each([
        [2, 0],
        [2, 10],
        [25, 1],
      ])('compacts in a member that is up for %i minutes and down for %i', async (upMinutes, downMinutes) => {
        for (let start = 0; start < 40; start++) {
          await runMember(upMinutes, options);
          vi.advanceTimersByTime(downMinutes * MINUTE_MS);
        }
        expect(keptMinutes).not.toEqual([]);
        expect(Math.min(...keptMinutes)).toBeGreaterThanOrEqual(60);
      });
    },
  );

  it.each([YEAR_MS, -YEAR_MS])('keeps the retention when the clock jumps by %i ms', async (jumpMs) => {
    await runMember(30);
    vi.setSystemTime(Date.now() + jumpMs);
    for (let start = 0; start < 20; start++) await runMember(2);
    expect(keptMinutes[0]).toBeGreaterThanOrEqual(60);
  });

  it.each(['5m', '1h'])('keeps a retention that was raised from %s', async (autoCompactionRetention) => {
    await runMember(100, { autoCompactionRetention });
    keptMinutes = [];
    await runMember(130, { autoCompactionRetention: '2h' });
    expect(keptMinutes[0]).toBeGreaterThanOrEqual(120);
  });

  it.each<[string, (path: string) => unknown]>([
    ['missing', (path) => rmSync(path)],
    ['damaged', (path) => writeFileSync(path, readFileSync(path, 'utf8').replace('[1,', '[41,'))],
    ['from another cluster', () => clusterId++],
  ])('starts afresh if the stored progress is %s', async (_, spoil) => {
    await runMember(50);
    spoil(join(dataDirectory, 'auto-compaction'));
    await runMember(61);
    expect(keptMinutes).toEqual([60]);
  });

  it('compacts although it cannot store its progress', async () => {
    dataDirectory = join(dataDirectory, 'missing');
    await runMember(61);
    expect(keptMinutes).toEqual([60]);
  });
});
