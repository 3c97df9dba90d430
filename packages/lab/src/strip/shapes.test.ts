import { describe, expect, test } from 'vitest';
import { createTestRun } from '../../test/engine/session.ts';
import { linksIsolating } from '../ring/partition.ts';
import { DEFAULT_SETUP } from '../run/setup.ts';
import { computeBands } from './bands.ts';
import { computeWindowEndUs, formatTime, stripShapes } from './shapes.ts';
import { findNextStepUs } from './steps.ts';

/** Returns a forked run in which the leader is cut off, and the majority elects a new leader. */
async function runPartition() {
  const { run, settle } = createTestRun();
  run.openNewRun(DEFAULT_SETUP);
  await settle();
  run.seek(650_000);
  await settle();
  run.fork();
  run.setCutLinks(linksIsolating([1, 2], 5));
  await settle();
  run.seek(900_000);
  await settle();
  const { recording, original } = run;
  if (recording === null || original === null) expect.fail('there is no fork');
  return { run, recording, original };
}

describe('the timeline strip', () => {
  test('shows two simultaneous leaders, and which of them has no quorum', async () => {
    const { recording } = await runPartition();
    const bandsAfterFork = computeBands(recording).filter(({ toUs }) => toUs > 650_000);
    expect(bandsAfterFork.map(({ type }) => type)).toEqual(expect.arrayContaining(['leads', 'isolated']));
    const ends = new Map(bandsAfterFork.map((band) => [band.type, band.toUs]));
    expect(ends.get('isolated')).toBeLessThan(recording.endUs);
  });

  test('shows the original run above the forked one', async () => {
    const { run, recording, original } = await runPartition();
    const { forkUs, divergedUs } = { forkUs: run.forkUs.value, divergedUs: run.divergedAtUs.value };
    const shapes = stripShapes({
      recording,
      original,
      forkUs,
      divergedUs,
      fromUs: 0,
      toUs: 1_300_000,
      width: 1_300,
    });
    expect(shapes.fork).toEqual({ x: 650, divergedX: 650 });
    expect(shapes.bands.every(({ x }) => x >= 650)).toBe(true);
    expect(shapes.originalBands[0]?.x).toBe(0);
    expect(shapes.partitions).toHaveLength(1);
  });

  test('uses round numbers as tick labels, and doubles its span when playback nears the right edge', () => {
    expect([0, 300_000, 1_200_000].map((atUs) => formatTime(atUs, 300_000))).toEqual(['0', '0.3', '1.2']);
    expect(computeWindowEndUs(0, 13_000)).toBe(1_200_000);
    expect(computeWindowEndUs(1_100_000, 13_000)).toBe(2_400_000);
  });
});

describe('stepping through a run', () => {
  test('moves to the next visible event, and back again', async () => {
    const { recording } = await runPartition();
    const times = [700_000];
    for (let i = 0; i < 20; i++) times.push(findNextStepUs(recording, times[i] ?? 0, 1, false));
    expect(times).toEqual([...new Set(times)].sort((a, b) => a - b));
    for (let i = 20; i > 1; i--) expect(findNextStepUs(recording, times[i] ?? 0, -1, false)).toBe(times[i - 1]);
  });

  test('skips to the next election, fault or commit with importantOnly', async () => {
    const { recording } = await runPartition();
    const next = findNextStepUs(recording, 640_000, 1, true);
    expect(recording.markers.find(({ atUs }) => atUs === next)).toMatchObject({ type: 'fault', text: 'partition' });
  });
});
