import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import { MAX_DRIFT_PPM, MemberClock } from './member-clock.ts';

const SECOND_US = 1_000_000;
const EPOCH_MS = Date.UTC(2024, 0, 1);

const driftArbitrary = fc.integer({ min: -MAX_DRIFT_PPM, max: MAX_DRIFT_PPM });
/** Changes of drift, each `afterUs` after the previous one. */
const changesArbitrary = fc.array(fc.record({ afterUs: fc.nat(10 * SECOND_US), driftPpm: driftArbitrary }), {
  maxLength: 6,
});
type Changes = readonly { readonly afterUs: number; readonly driftPpm: number }[];

function applyChanges(driftChanges: Changes): { clock: MemberClock; nowUs: number } {
  const clock = new MemberClock();
  let nowUs = 0;
  for (const { afterUs, driftPpm } of driftChanges) {
    nowUs += afterUs;
    clock.setDrift(nowUs, driftPpm);
  }
  return { clock, nowUs };
}

describe("a member's clock", () => {
  it.each([
    [500, 1_000_500],
    [-500, 999_500],
    [0, 1_000_000],
  ])('a clock that drifts by %i ppm shows %i µs after a second', (driftPpm, clockUs) => {
    const clock = new MemberClock();
    clock.setDrift(0, driftPpm);
    expect(clock.monotonicUs(SECOND_US)).toBe(clockUs);
  });

  it('does not jump when its drift changes', () => {
    const clock = new MemberClock();
    clock.setDrift(0, 100_000);
    clock.setDrift(10 * SECOND_US, -100_000);
    expect(clock.monotonicUs(10 * SECOND_US)).toBe(11 * SECOND_US);
    expect(clock.monotonicUs(20 * SECOND_US)).toBe(20 * SECOND_US);
  });

  it('never runs backward, however its drift changes', async () => {
    await fc.assert(
      fc.property(changesArbitrary, fc.nat(SECOND_US), (driftChanges, laterUs) => {
        const clock = new MemberClock();
        let [nowUs, clockUs] = [0, 0];
        for (const { afterUs, driftPpm } of [...driftChanges, { afterUs: laterUs, driftPpm: 0 }]) {
          nowUs += afterUs;
          expect(clock.monotonicUs(nowUs)).toBeGreaterThanOrEqual(clockUs);
          clockUs = clock.monotonicUs(nowUs);
          clock.setDrift(nowUs, driftPpm);
          expect(clock.monotonicUs(nowUs)).toBe(clockUs);
        }
      }),
    );
  });

  it('computes the earliest time at which it will show a given value', async () => {
    await fc.assert(
      fc.property(changesArbitrary, fc.nat(100 * SECOND_US), (driftChanges, aheadUs) => {
        const { clock, nowUs } = applyChanges(driftChanges);
        const localUs = clock.monotonicUs(nowUs) + aheadUs;
        const atUs = clock.toSimulationUs(localUs);
        expect(atUs).toBeGreaterThanOrEqual(nowUs);
        expect(clock.monotonicUs(atUs)).toBeGreaterThanOrEqual(localUs);
        if (atUs > nowUs) expect(clock.monotonicUs(atUs - 1)).toBeLessThan(localUs);
      }),
    );
  });

  it('changes only its wall time when it is set forward or back', () => {
    const clock = new MemberClock();
    expect(clock.wallMs(0)).toBe(EPOCH_MS);
    clock.step(60_000);
    expect(clock.wallMs(SECOND_US)).toBe(EPOCH_MS + 61_000);
    clock.step(-90_000);
    expect(clock.wallMs(SECOND_US)).toBe(EPOCH_MS - 29_000);
    expect(clock.monotonicUs(SECOND_US)).toBe(SECOND_US);
  });

  it('is restored from its saved bytes', async () => {
    await fc.assert(
      fc.property(
        changesArbitrary,
        fc.integer({ min: -100_000, max: 100_000 }),
        fc.nat(SECOND_US),
        (driftChanges, stepMs, laterUs) => {
          const { clock, nowUs } = applyChanges(driftChanges);
          clock.step(stepMs);
          const writer = new ByteWriter();
          clock.save(writer);
          const copy = new MemberClock();
          copy.load(new ByteReader(writer.finish()));
          expect(copy.driftPpm).toBe(clock.driftPpm);
          for (const atUs of [nowUs, nowUs + laterUs]) {
            expect(copy.monotonicUs(atUs)).toBe(clock.monotonicUs(atUs));
            expect(copy.wallMs(atUs)).toBe(clock.wallMs(atUs));
          }
        },
      ),
    );
  });

  it('cannot drift by more than 90 %, so it never stands still', () => {
    expect(() => new MemberClock().setDrift(0, MAX_DRIFT_PPM + 1)).toThrow('at most 90 %');
  });
});
