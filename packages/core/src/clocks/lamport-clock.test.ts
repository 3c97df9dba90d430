import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ByteReader, ByteWriter } from '../base/bytes.ts';
import { LamportClock } from './lamport-clock.ts';
import { VectorClock } from './vector-clock.ts';

test('if one event happens before another, it has a smaller timestamp (LC1)', async () => {
  const step = fc.record({
    processIndex: fc.nat(2),
    senderIndex: fc.nat(2),
    type: fc.constantFrom('local', 'message'),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      const lamport = [0, 1, 2].map(() => new LamportClock());
      const vector = [VectorClock.empty, VectorClock.empty, VectorClock.empty];
      const events: { time: number; clock: VectorClock }[] = [];
      const recordEvent = (processIndex: number, time: number): void => {
        const clock = (vector[processIndex] as VectorClock).tick(`p${processIndex}`);
        vector[processIndex] = clock;
        events.push({ time, clock });
      };
      for (const { processIndex, senderIndex, type } of steps) {
        const sender = lamport[senderIndex] as LamportClock;
        if (type === 'local') recordEvent(processIndex, (lamport[processIndex] as LamportClock).tick());
        else {
          recordEvent(senderIndex, sender.tick());
          vector[processIndex] = (vector[processIndex] as VectorClock).merge(vector[senderIndex] as VectorClock);
          recordEvent(processIndex, (lamport[processIndex] as LamportClock).receive(sender.time));
        }
      }
      for (const a of events)
        for (const b of events) if (a.clock.compare(b.clock) === 'before') expect(a.time).toBeLessThan(b.time);
    }),
  );
});

test('an invalid or maximal time is rejected and leaves the clock unchanged (LC2)', () => {
  const clock = new LamportClock(5);
  for (const invalidTime of [Number.MAX_SAFE_INTEGER, -1, 1.5, Number.NaN, 1e300]) {
    expect(() => clock.receive(invalidTime)).toThrow(expect.objectContaining({ code: 'ClockOverflow' }));
  }
  expect(clock.time).toBe(5);
  expect(() => new LamportClock(-1)).toThrow(expect.objectContaining({ code: 'ClockOverflow' }));
  expect(() => new LamportClock(Number.MAX_SAFE_INTEGER).tick()).toThrow(
    expect.objectContaining({ code: 'ClockOverflow' }),
  );
  expect(new LamportClock(0).receive(7)).toBe(8);
});

test('the clock continues after it was saved and loaded (LC3)', () => {
  const writer = new ByteWriter();
  new LamportClock(41).save(writer);
  const loaded = new LamportClock();
  loaded.load(new ByteReader(writer.finish()));
  expect(loaded.tick()).toBe(42);
});
