import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Watermark } from './watermark.ts';

const step = fc.record({ distance: fc.integer({ min: 1, max: 5 }), afterUs: fc.integer({ min: 20, max: 1_000 }) });

describe('a watermark', () => {
  it('knows when each position was first reached', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
        const watermark = new Watermark();
        const expected = new Map<number, number>();
        let [position, nowUs] = [0, 0];
        for (const { distance, afterUs } of steps) {
          nowUs += afterUs;
          for (let i = 1; i <= distance; i++) expected.set(position + i, nowUs);
          position += distance;
          watermark.advanceTo(position, nowUs);
        }
        for (const [reachedPosition, timeUs] of expected) expect(watermark.timeOf(reachedPosition)).toBe(timeUs);
        expect(watermark.timeOf(position + 1)).toBeNull();
        expect(watermark.position).toBe(position);
      }),
    );
  });

  it('coalesces updates that are close in time, and keeps the earliest timestamp', () => {
    const watermark = new Watermark();
    watermark.advanceTo(1, 100);
    watermark.advanceTo(2, 110);
    watermark.advanceTo(3, 119);
    watermark.advanceTo(4, 120);
    expect([1, 2, 3, 4].map((position) => watermark.timeOf(position))).toEqual([100, 100, 100, 120]);
  });

  it('forgets rewound positions until they are reached again', () => {
    const watermark = new Watermark();
    for (let position = 1; position <= 5; position++) watermark.advanceTo(position, position * 100);
    watermark.rewind(2);
    expect(watermark.timeOf(3)).toBeNull();
    watermark.advanceTo(4, 900);
    expect([2, 3, 4, 5].map((position) => watermark.timeOf(position))).toEqual([200, 900, 900, null]);
  });

  it('keeps the timestamps of the remaining positions after a partial rewind', () => {
    const watermark = new Watermark();
    watermark.advanceTo(5, 100);
    watermark.rewind(3);
    expect([3, 4].map((position) => watermark.timeOf(position))).toEqual([100, null]);
    watermark.rewind(0);
    expect(watermark.position).toBe(0);
  });

  it('returns null for a position that has left the ring buffer', () => {
    const watermark = new Watermark();
    for (let position = 1; position <= 10_000; position++) watermark.advanceTo(position, position * 100);
    expect(watermark.timeOf(1)).toBeNull();
    expect(watermark.timeOf(9_999)).toBe(999_900);
  });
});
