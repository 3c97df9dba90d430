import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { ByteReader, ByteWriter, compareBytes } from '../base/bytes.ts';
import {
  compareHybridTimes,
  HYBRID_TIME_ZERO,
  HybridClock,
  type HybridReading,
  type HybridTime,
  MAX_LOGICAL,
  MAX_PHYSICAL_MS,
  packHybridTime,
  readHybridTime,
  successorOf,
  unpackHybridTime,
  writeHybridTime,
} from './hybrid-clock.ts';

const time: fc.Arbitrary<HybridTime> = fc.record({
  physicalMs: fc.oneof(
    fc.nat(5),
    fc.maxSafeNat().map((n) => n % (MAX_PHYSICAL_MS + 1)),
    fc.constant(MAX_PHYSICAL_MS),
  ),
  logical: fc.oneof(fc.nat(3), fc.constantFrom(MAX_LOGICAL - 1, MAX_LOGICAL)),
});

function unwrapTime(reading: HybridReading): HybridTime {
  if (reading.type === 'drift') throw new Error(`rejected: ${reading.aheadMs} ms ahead`);
  return reading.time;
}

function encode(value: HybridTime): Uint8Array {
  const writer = new ByteWriter();
  writeHybridTime(writer, value);
  return writer.finish();
}

describe('the clock', () => {
  test('accepted times increase, exceed the received time, and stay within the drift limit (HC1)', async () => {
    const step = fc.oneof(
      fc.record({ type: fc.constant('send' as const), physicalMs: fc.nat(60) }),
      fc.record({
        type: fc.constant('receive' as const),
        physicalMs: fc.nat(60),
        remote: fc.record({ physicalMs: fc.nat(90), logical: fc.oneof(fc.nat(3), fc.constant(MAX_LOGICAL)) }),
      }),
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 30 }), fc.nat(20), (steps, maxDriftMs) => {
        const clock = new HybridClock({ maxDriftMs });
        let rejections = 0;
        for (const action of steps) {
          const previousTime = clock.last;
          const remote = action.type === 'receive' ? action.remote : HYBRID_TIME_ZERO;
          const reading =
            action.type === 'send' ? clock.send(action.physicalMs) : clock.receive(remote, action.physicalMs);
          if (reading.type === 'drift') {
            rejections++;
            expect(reading.aheadMs).toBeGreaterThan(maxDriftMs);
            expect(clock.last).toEqual(previousTime);
          } else {
            expect(compareHybridTimes(reading.time, previousTime)).toBeGreaterThan(0);
            if (action.type === 'receive') expect(compareHybridTimes(reading.time, remote)).toBeGreaterThan(0);
            expect(reading.time.physicalMs).toBeGreaterThanOrEqual(action.physicalMs);
            expect(reading.time.physicalMs - action.physicalMs).toBeLessThanOrEqual(maxDriftMs);
            expect(clock.last).toEqual(reading.time);
          }
        }
        expect(clock.refusedSends + clock.refusedReceives).toBe(rejections);
      }),
      { numRuns: 1000 },
    );
  });

  test('follows the paper: uses physical time if that is ahead, otherwise the counter (HC2)', () => {
    const clock = new HybridClock({ maxDriftMs: 10 });
    expect(unwrapTime(clock.send(100))).toEqual({ physicalMs: 100, logical: 0 });
    expect(unwrapTime(clock.send(100))).toEqual({ physicalMs: 100, logical: 1 });
    expect(unwrapTime(clock.receive({ physicalMs: 100, logical: 7 }, 99))).toEqual({ physicalMs: 100, logical: 8 });
    expect(unwrapTime(clock.receive({ physicalMs: 105, logical: 3 }, 101))).toEqual({ physicalMs: 105, logical: 4 });
    expect(unwrapTime(clock.receive({ physicalMs: 101, logical: 9 }, 102))).toEqual({ physicalMs: 105, logical: 5 });
    expect(unwrapTime(clock.receive({ physicalMs: 90, logical: 0 }, 200))).toEqual({ physicalMs: 200, logical: 0 });
  });

  test('a received time beyond the limit is rejected and counted, and does not change the clock (G10)', () => {
    const clock = new HybridClock({ maxDriftMs: 500 });
    clock.send(1_000);
    expect(clock.receive({ physicalMs: 1_501, logical: 0 }, 1_000)).toEqual({
      type: 'drift',
      aheadMs: 501,
      maxDriftMs: 500,
    });
    expect(clock.receive({ physicalMs: MAX_PHYSICAL_MS, logical: MAX_LOGICAL }, 1_000).type).toBe('drift');
    expect([clock.refusedReceives, clock.refusedSends]).toEqual([2, 0]);
    expect(unwrapTime(clock.send(1_000))).toEqual({ physicalMs: 1_000, logical: 1 });
    expect(unwrapTime(clock.receive({ physicalMs: 1_500, logical: 0 }, 1_000)).physicalMs).toBe(1_500);
  });

  test('after physical time jumps back too far, sends are rejected and counted until it recovers (G10)', () => {
    const clock = new HybridClock({ maxDriftMs: 500 });
    clock.send(10_000);
    expect(clock.send(9_499)).toEqual({ type: 'drift', aheadMs: 501, maxDriftMs: 500 });
    expect([clock.refusedReceives, clock.refusedSends]).toEqual([0, 1]);
    expect(unwrapTime(clock.send(9_500))).toEqual({ physicalMs: 10_000, logical: 1 });
  });

  test('a counter overflow carries into physicalMs, and counts towards the drift limit (HC3)', () => {
    const timeAtMaxLogical = { physicalMs: 1_000, logical: MAX_LOGICAL };
    expect(unwrapTime(new HybridClock({ maxDriftMs: 1 }).receive(timeAtMaxLogical, 1_000))).toEqual({
      physicalMs: 1_001,
      logical: 0,
    });
    expect(new HybridClock({ maxDriftMs: 0 }).receive(timeAtMaxLogical, 1_000)).toEqual({
      type: 'drift',
      aheadMs: 1,
      maxDriftMs: 0,
    });
  });

  test('the last possible time has no successor (HC3)', () => {
    const last = { physicalMs: MAX_PHYSICAL_MS, logical: MAX_LOGICAL };
    expect(() => successorOf(last)).toThrow(expect.objectContaining({ code: 'ClockOverflow' }));
    expect(new HybridClock({ maxDriftMs: 10 }).receive(last, MAX_PHYSICAL_MS).type).toBe('drift');
  });

  test('save and load preserve the last time and the rejection counters (HC4)', () => {
    const clock = new HybridClock({ maxDriftMs: 5 });
    clock.send(100);
    clock.send(10);
    clock.receive({ physicalMs: 900, logical: 0 }, 100);
    const writer = new ByteWriter();
    clock.save(writer);
    const loaded = new HybridClock({ maxDriftMs: 5 });
    loaded.load(new ByteReader(writer.finish()));
    expect([loaded.last, loaded.refusedSends, loaded.refusedReceives]).toEqual([{ physicalMs: 100, logical: 0 }, 1, 1]);
  });
});

describe('the 64-bit form', () => {
  test('packed times round-trip and preserve their order, both as integers and as bytes (HC5)', async () => {
    await fc.assert(
      fc.property(time, time, (a, b) => {
        expect(unpackHybridTime(packHybridTime(a))).toEqual(a);
        expect(readHybridTime(new ByteReader(encode(a)))).toEqual(a);
        expect(encode(a).length).toBe(8);
        const order = Math.sign(compareHybridTimes(a, b));
        const [x, y] = [packHybridTime(a), packHybridTime(b)];
        expect(x < y ? -1 : x > y ? 1 : 0).toBe(order);
        expect(Math.sign(compareBytes(encode(a), encode(b)))).toBe(order);
      }),
    );
    expect(packHybridTime({ physicalMs: MAX_PHYSICAL_MS, logical: MAX_LOGICAL })).toBe(2n ** 64n - 1n);
  });

  test('unpacking rejects values outside the unsigned 64-bit range (HC5)', () => {
    for (const packed of [-1n, 2n ** 64n]) {
      expect(() => unpackHybridTime(packed)).toThrow(expect.objectContaining({ code: 'MalformedHybridTime' }));
    }
  });
});
