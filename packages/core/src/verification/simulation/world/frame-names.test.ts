import { describe, expect, it } from 'vitest';
import { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import { type FrameName, FrameNames, type FrameOverride, PlannedFrames } from './frame-names.ts';

const STREAM = 7;

/** Names frames that are sent at these times, with steps of a script at others. */
function named(sentUs: readonly number[], stepsUs: readonly number[] = []): FrameName[] {
  const names = new FrameNames();
  const events = [...stepsUs.map((atUs) => ({ atUs, step: true })), ...sentUs.map((atUs) => ({ atUs, step: false }))];
  return events
    .sort((a, b) => a.atUs - b.atUs)
    .flatMap(({ atUs, step }) => {
      if (step) names.onStep(atUs);
      return step ? [] : [names.next(STREAM, atUs)];
    });
}

const planned = (name: FrameName): PlannedFrames => {
  const override: FrameOverride = { from: 1, to: 2, kind: 0, ...name, delaysUs: [] };
  return new PlannedFrames([override], () => STREAM);
};

/** Returns the times of the frames that have this name. */
function timesOf(name: FrameName, sentUs: readonly number[]): number[] {
  const plan = planned(name);
  return sentUs.filter((atUs, number) => plan.delaysOf(STREAM, number, atUs, false) !== null);
}

describe('the name of a frame', () => {
  const sentUs = [100, 900, 900, 900, 4_000, 5_000];

  it('belongs to this frame only', () => {
    const names = named(sentUs, [500, 4_900]);
    expect(names.map((name) => timesOf(name, sentUs))).toEqual(sentUs.map((atUs) => [atUs]));
    expect(new Set(names.map((name) => JSON.stringify(name))).size).toBe(sentUs.length);
  });

  it('begins at the step that led to it, or else between it and the frame before', () => {
    expect(named([100, 900, 5_000], [700])).toEqual([
      { sinceUs: 0, nth: 0 },
      { sinceUs: 700, nth: 0 },
      { sinceUs: 2_951, nth: 0 },
    ]);
  });

  it('stays right if earlier frames are gone, new, or a little later', () => {
    const last = named(sentUs).at(-1) as FrameName;
    for (const changed of [[5_000], [100, 4_200, 5_000], [50, 60, 100, 900, 4_000, 5_000]]) {
      expect(timesOf(last, changed), changed.join(' ')).toEqual([5_000]);
    }
  });

  it('without a moment counts from the start', () => {
    expect(timesOf({ nth: 4 }, sentUs)).toEqual([4_000]);
  });
});

describe('the frames that a trace names', () => {
  it('are sent, cut off or missing', () => {
    const plan = planned({ sinceUs: 10, nth: 1 });
    plan.delaysOf(STREAM, 0, 20, false);
    expect(plan.fates).toEqual(['missing']);
    plan.delaysOf(STREAM, 1, 30, true);
    expect(plan.fates).toEqual(['cut']);
  });

  it('are found after the plan was saved and loaded in the middle of the counting', () => {
    const plan = planned({ sinceUs: 10, nth: 1 });
    plan.delaysOf(STREAM, 5, 20, false);
    const writer = new ByteWriter(64);
    plan.save(writer);
    const loaded = planned({ sinceUs: 10, nth: 1 });
    loaded.load(new ByteReader(writer.finish()));
    expect(loaded.delaysOf(STREAM, 6, 30, false)).toEqual([]);
    expect(loaded.fates).toEqual(['sent']);
  });
});
