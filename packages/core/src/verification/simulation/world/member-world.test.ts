import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ByteReader, ByteWriter, utf8 } from '../../../base/bytes.ts';
import { EventQueue } from './event-queue.ts';
import { MemberWorld } from './member-world.ts';
import { LOCAL_LATENCY, SimulatedNetwork } from './network.ts';
import { RandomStreams } from './random-streams.ts';

/** Runs a `MemberWorld` without a process, and records the times of wake-ups and disk completions. */
class Harness {
  nowUs = 0;
  readonly queue = new EventQueue();
  readonly world: MemberWorld;
  readonly wakeTimesUs: number[] = [];
  readonly diskCompletions: { atUs: number; token: number }[] = [];

  constructor() {
    const { queue } = this;
    const random = new RandomStreams(5);
    const damage = (frame: Uint8Array): Uint8Array => frame;
    const network = new SimulatedNetwork({ members: 1, queue, random, kindOf: () => 0, damage, calm: LOCAL_LATENCY });
    const shared = { queue, random, network, nowUs: () => this.nowUs };
    this.world = new MemberWorld(shared, 1, { minLatencyUs: 10, maxLatencyUs: 90 });
  }

  run(untilUs: number): void {
    while (this.queue.nextTimeUs() <= untilUs) {
      const queued = this.queue.pop();
      if (queued === null) break;
      this.nowUs = queued.timeUs;
      const { event } = queued;
      if (event.type === 'wake' && this.world.consumeWakeUp(event.atUs)) this.wakeTimesUs.push(this.nowUs);
      if (event.type === 'disk')
        this.diskCompletions.push({ atUs: this.nowUs, token: this.world.completeDisk().token });
    }
    this.nowUs = untilUs;
  }
}

const ppm = fc.integer({ min: -100_000, max: 100_000 });

describe("a member's wake-up", () => {
  it.each([
    [100_000, 909_091],
    [-100_000, 1_111_112],
  ])('follows the member’s clock: at %i ppm, a second takes %i µs of virtual time', (driftPpm, atUs) => {
    const harness = new Harness();
    harness.world.setDrift(driftPpm);
    harness.world.clock.wakeAt(1_000_000);
    harness.run(2_000_000);
    expect(harness.wakeTimesUs).toEqual([atUs]);
  });

  it('fires once, as soon as the clock reaches the requested time, even if the drift changes', async () => {
    const changes = fc.array(fc.record({ afterUs: fc.nat(300_000), driftPpm: ppm }), { maxLength: 5 });
    await fc.assert(
      fc.property(changes, fc.integer({ min: 1, max: 1_000_000 }), (driftChanges, wakeAtUs) => {
        const harness = new Harness();
        const { clock } = harness.world;
        clock.wakeAt(wakeAtUs);
        // Two clock readings per wake-up: one from 1 µs earlier, and one from the wake-up itself. They must be
        // recorded before the drift changes again.
        const readings: (readonly [number, number])[] = [];
        const recordReadings = (): void => {
          for (const atUs of harness.wakeTimesUs.slice(readings.length)) {
            readings.push([harness.world.time.monotonicUs(atUs - 1), harness.world.time.monotonicUs(atUs)]);
          }
        };
        for (const { afterUs, driftPpm } of driftChanges) {
          harness.run(harness.nowUs + afterUs);
          recordReadings();
          harness.world.setDrift(driftPpm);
        }
        harness.run(harness.nowUs + 2_000_000);
        recordReadings();
        expect(readings).toHaveLength(1);
        const [[readingBeforeWake, readingAtWake]] = readings as [readonly [number, number]];
        expect(readingAtWake).toBeGreaterThanOrEqual(wakeAtUs);
        expect(readingBeforeWake).toBeLessThan(wakeAtUs);
      }),
    );
  });

  it('can be replaced by a later request, or cancelled', () => {
    const harness = new Harness();
    harness.world.clock.wakeAt(100);
    harness.world.clock.wakeAt(500);
    harness.run(1_000);
    expect(harness.wakeTimesUs).toEqual([500]);
    harness.world.clock.wakeAt(1_500);
    harness.world.clock.wakeAt(Number.POSITIVE_INFINITY);
    harness.run(2_000);
    expect(harness.wakeTimesUs).toEqual([500]);
  });

  it('is cancelled by a crash', () => {
    const harness = new Harness();
    harness.world.clock.wakeAt(100);
    harness.world.crash();
    harness.run(1_000);
    expect(harness.wakeTimesUs).toEqual([]);
  });
});

describe("a member's disk", () => {
  const getCompletedTokens = (harness: Harness): number[] => harness.diskCompletions.map(({ token }) => token);

  it('takes longer when slowed down, and still completes operations in order', () => {
    const harness = new Harness();
    harness.world.setDiskSlowness(100);
    for (const token of [1, 2, 3]) harness.world.disk.submit(token, { type: 'list' });
    harness.world.setDiskSlowness(1);
    // This operation is fast, but queues behind the slow ones.
    harness.world.disk.submit(4, { type: 'list' });
    harness.run(1_000_000);
    expect(getCompletedTokens(harness)).toEqual([1, 2, 3, 4]);
    let lastUs = 0;
    for (const { atUs, token } of harness.diskCompletions) {
      const slowdown = token === 4 ? 1 : 100;
      expect(atUs - lastUs).toBeGreaterThanOrEqual(10 * slowdown);
      expect(atUs - lastUs).toBeLessThanOrEqual(90 * slowdown);
      lastUs = atUs;
    }
  });

  it('cannot be faster than normal, or more than ten thousand times slower', () => {
    expect(() => new Harness().world.setDiskSlowness(0)).toThrow('a slow disk');
    expect(() => new Harness().world.setDiskSlowness(10_001)).toThrow('a slow disk');
  });

  it('is replaced by an empty one after a wipe', () => {
    const harness = new Harness();
    harness.world.disk.submit(1, { type: 'append', file: 'log', bytes: utf8('x') });
    harness.run(1_000);
    harness.world.crash(false);
    harness.world.wipe();
    expect(harness.world.files.contents('log')).toBeNull();
  });

  it('keeps its slowdown across save and load, along with the pending wake-up and clock drift', () => {
    const harness = new Harness();
    harness.world.setDrift(-50_000);
    harness.world.setDiskSlowness(7);
    harness.world.clock.wakeAt(1_000);
    const writer = new ByteWriter();
    harness.world.save(writer);
    const bytes = writer.finish();
    const copy = new Harness();
    copy.world.load(new ByteReader(bytes));
    const secondWriter = new ByteWriter();
    copy.world.save(secondWriter);
    expect(secondWriter.finish()).toEqual(bytes);
    expect(copy.world.consumeWakeUp(1_053)).toBe(false);
    copy.nowUs = 1_053;
    expect(copy.world.consumeWakeUp(1_053)).toBe(true);
  });
});
