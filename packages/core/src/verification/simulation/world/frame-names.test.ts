import { describe, expect, it } from 'vitest';
import { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import { type FrameName, FrameNames, type FrameOverride, PlannedFrames } from './frame-names.ts';

const STREAM = 7;

/**
 * Returns the name of each frame (network message). `stepTimesUs` holds the times of the scripted faults and client
 * operations. A name identifies a frame in a trace as the `nth` frame sent since `sinceUs`.
 */
function nameFrames(sendTimesUs: readonly number[], stepTimesUs: readonly number[] = []): FrameName[] {
  const names = new FrameNames();
  const events = [
    ...stepTimesUs.map((atUs) => ({ atUs, step: true })),
    ...sendTimesUs.map((atUs) => ({ atUs, step: false })),
  ];
  return events
    .sort((a, b) => a.atUs - b.atUs)
    .flatMap(({ atUs, step }) => {
      if (step) names.onStep(atUs);
      return step ? [] : [names.next(STREAM, atUs)];
    });
}

const planFrame = (name: FrameName): PlannedFrames => {
  const override: FrameOverride = { from: 1, to: 2, kind: 0, ...name, delaysUs: [] };
  return new PlannedFrames([override], () => STREAM);
};

/** Returns the send times of the frames that match this name. */
function findMatches(name: FrameName, sendTimesUs: readonly number[]): number[] {
  const plan = planFrame(name);
  return sendTimesUs.filter((atUs, sequence) => plan.delaysOf(STREAM, sequence, atUs, false) !== null);
}

describe('the name of a frame', () => {
  const sendTimesUs = [100, 900, 900, 900, 4_000, 5_000];

  it('matches exactly one frame', () => {
    const names = nameFrames(sendTimesUs, [500, 4_900]);
    expect(names.map((name) => findMatches(name, sendTimesUs))).toEqual(sendTimesUs.map((atUs) => [atUs]));
    expect(new Set(names.map((name) => JSON.stringify(name))).size).toBe(sendTimesUs.length);
  });

  it('sets `sinceUs` to the step that caused the frame, or else to the midpoint between frames', () => {
    expect(nameFrames([100, 900, 5_000], [700])).toEqual([
      { sinceUs: 0, nth: 0 },
      { sinceUs: 700, nth: 0 },
      { sinceUs: 2_951, nth: 0 },
    ]);
  });

  it('stays valid if earlier frames are removed, added or slightly delayed', () => {
    const lastFrameName = nameFrames(sendTimesUs).at(-1) as FrameName;
    for (const changedTimesUs of [[5_000], [100, 4_200, 5_000], [50, 60, 100, 900, 4_000, 5_000]]) {
      expect(findMatches(lastFrameName, changedTimesUs), changedTimesUs.join(' ')).toEqual([5_000]);
    }
  });

  it('counts from the start of the run if it has no `sinceUs`', () => {
    expect(findMatches({ nth: 4 }, sendTimesUs)).toEqual([4_000]);
  });
});

describe('PlannedFrames (the frames that a trace overrides)', () => {
  it('reports whether an overridden frame was never sent or was sent on a cut link', () => {
    const plan = planFrame({ sinceUs: 10, nth: 1 });
    plan.delaysOf(STREAM, 0, 20, false);
    expect(plan.fates).toEqual(['missing']);
    plan.delaysOf(STREAM, 1, 30, true);
    expect(plan.fates).toEqual(['cut']);
  });

  it('still matches an overridden frame after the plan is saved and loaded midway', () => {
    const plan = planFrame({ sinceUs: 10, nth: 1 });
    plan.delaysOf(STREAM, 5, 20, false);
    const writer = new ByteWriter(64);
    plan.save(writer);
    const loadedPlan = planFrame({ sinceUs: 10, nth: 1 });
    loadedPlan.load(new ByteReader(writer.finish()));
    expect(loadedPlan.delaysOf(STREAM, 6, 30, false)).toEqual([]);
    expect(loadedPlan.fates).toEqual(['sent']);
  });
});
