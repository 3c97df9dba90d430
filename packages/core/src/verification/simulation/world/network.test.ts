import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ByteReader, ByteWriter, utf8 } from '../../../base/bytes.ts';
import { EventQueue } from './event-queue.ts';
import type { FrameOverride } from './frame-names.ts';
import type { Latency } from './latency.ts';
import { damageFrame, type NetworkConditions, NORMAL_NETWORK, SimulatedNetwork } from './network.ts';
import { RandomStreams } from './random-streams.ts';

const FIXED_LATENCY: Latency = { type: 'uniform', minUs: 500, maxUs: 500 };
const BAD_CONDITIONS: NetworkConditions = {
  latency: { type: 'pareto', minUs: 100, alphaThousandths: 1_300 },
  lossPerMillion: 150_000,
  duplicatePerMillion: 150_000,
  corruptPerMillion: 50_000,
  spikePerMillion: 100_000,
  spikeUs: 50_000,
  bytesPerSecond: 100_000,
};

interface Arrival {
  readonly atUs: number;
  readonly from: number;
  readonly member: number;
  readonly frame: Uint8Array;
}

class TestNetwork {
  readonly queue = new EventQueue();
  readonly network: SimulatedNetwork;

  constructor(baseLatency: Latency = FIXED_LATENCY, seed = 1) {
    this.network = new SimulatedNetwork({
      members: 3,
      queue: this.queue,
      random: new RandomStreams(seed),
      kindOf: (frame) => frame[0] ?? 0,
      damage: damageFrame,
      // The latency when no network fault is active.
      calm: baseLatency,
    });
  }

  drainArrivals(): Arrival[] {
    const arrivals: Arrival[] = [];
    for (let queued = this.queue.pop(); queued !== null; queued = this.queue.pop()) {
      const { event } = queued;
      if (event.type !== 'frame') continue;
      arrivals.push({ atUs: queued.timeUs, from: event.from, member: event.member, frame: event.frame });
    }
    return arrivals;
  }

  /** Sends frames of three kinds over the links, one every 100 µs. */
  sendFrames(count: number, fromUs = 0): void {
    for (let i = 0; i < count; i++) {
      const from = 1 + (i % 3);
      const to = 1 + ((from + (i % 2)) % 3);
      this.network.send(fromUs + i * 100, from, to, new Uint8Array([i % 3, i & 255, i >> 8]));
    }
  }

  save(): Uint8Array {
    const writer = new ByteWriter();
    this.queue.save(writer);
    this.network.save(writer);
    return writer.finish();
  }

  load(bytes: Uint8Array): void {
    const reader = new ByteReader(bytes);
    this.queue.load(reader);
    this.network.load(reader);
  }
}

describe('a link with limited bandwidth', () => {
  const frame = new Uint8Array(100);

  it('transmits frames serially, in a time proportional to their size', () => {
    const harness = new TestNetwork();
    harness.network.setConditions({ ...NORMAL_NETWORK, bytesPerSecond: 1_000 });
    for (let i = 0; i < 4; i++) harness.network.send(0, 1, 2, frame);
    expect(harness.drainArrivals().map(({ atUs }) => atUs)).toEqual([100_500, 200_500, 300_500, 400_500]);
  });

  it('delays no frames on other links or in the other direction', () => {
    const harness = new TestNetwork();
    harness.network.setConditions({ ...NORMAL_NETWORK, bytesPerSecond: 1_000 });
    for (let i = 0; i < 4; i++) harness.network.send(0, 1, 2, frame);
    harness.network.send(0, 2, 1, frame);
    harness.network.send(0, 1, 3, frame);
    const otherArrivals = harness.drainArrivals().filter(({ member }) => member !== 2);
    expect(otherArrivals.map(({ atUs }) => atUs)).toEqual([100_500, 100_500]);
  });

  it('adds no queueing delay once earlier frames have been transmitted', () => {
    const harness = new TestNetwork();
    harness.network.setConditions({ ...NORMAL_NETWORK, bytesPerSecond: 1_000 });
    harness.network.send(0, 1, 2, frame);
    harness.network.send(1_000_000, 1, 2, frame);
    expect(harness.drainArrivals().map(({ atUs }) => atUs)).toEqual([100_500, 1_100_500]);
  });
});

describe('a frame in flight', () => {
  it.each([
    { what: 'is lost', atUs: [], counts: { lost: 1, duplicated: 0 } },
    { what: 'arrives later', atUs: [900], counts: { lost: 0, duplicated: 0 } },
    { what: 'arrives twice', atUs: [500, 900], counts: { lost: 0, duplicated: 1 } },
  ])('can be rescheduled so that it $what, without affecting other frames', ({ atUs, counts }) => {
    const harness = new TestNetwork();
    for (const to of [2, 3]) harness.network.send(0, 1, to, new Uint8Array([0]));
    const targetFrame = harness.network.inFlight.find(({ event }) => event.member === 2);
    if (targetFrame === undefined) expect.fail('nothing is in flight');
    harness.network.redirect(targetFrame, atUs);
    expect(harness.network.counts).toMatchObject(counts);
    const arrivals = harness.drainArrivals();
    expect(arrivals.filter(({ member }) => member === 2).map((arrival) => arrival.atUs)).toEqual(atUs);
    expect(arrivals.filter(({ member }) => member === 3).map((arrival) => arrival.atUs)).toEqual([500]);
  });
});

describe('a damaged frame', () => {
  it('is detected by the transport’s checksum, whichever bit has flipped', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ minLength: 1, maxLength: 200 }), fc.nat(0xffffffff), (frame, randomBits) => {
        expect(damageFrame(frame, randomBits)).toBeNull();
      }),
      { numRuns: 500 },
    );
  });

  it('is dropped, and counts as both damaged and lost', () => {
    const harness = new TestNetwork();
    harness.network.setConditions({ ...NORMAL_NETWORK, corruptPerMillion: 1_000_000 });
    harness.sendFrames(50);
    expect(harness.drainArrivals()).toEqual([]);
    expect(harness.network.counts).toEqual({ sent: 50, lost: 50, duplicated: 0, damaged: 50 });
  });
});

describe('a latency spike', () => {
  it('makes a frame arrive after frames that were sent later', () => {
    const harness = new TestNetwork();
    harness.network.setConditions({ ...NORMAL_NETWORK, spikePerMillion: 300_000, spikeUs: 20_000 });
    harness.sendFrames(300);
    const linkArrivals = harness.drainArrivals().filter(({ from, member }) => from === 1 && member === 2);
    const sequenceNumbers = linkArrivals.map(({ frame }) => (frame[1] as number) + 256 * (frame[2] as number));
    expect(sequenceNumbers).not.toEqual(sequenceNumbers.toSorted((a, b) => a - b));
    expect(sequenceNumbers.length).toBe(new Set(sequenceNumbers).size);
  });
});

describe('a replay of network faults', () => {
  it.each([1, 2, 3])(
    'reproduces every arrival to the microsecond, without reapplying the conditions (seed %i)',
    (seed) => {
      const baseLatency: Latency = { type: 'uniform', minUs: 100, maxUs: 600 };
      const recorded = new TestNetwork(baseLatency, seed);
      const overrides: FrameOverride[] = [];
      recorded.network.record = overrides;
      recorded.sendFrames(200);
      recorded.network.setConditions(BAD_CONDITIONS);
      recorded.sendFrames(1_000, 20_000);
      recorded.network.setConditions(NORMAL_NETWORK);
      recorded.sendFrames(200, 120_000);
      const replayed = new TestNetwork(baseLatency, seed);
      replayed.network.playBack(overrides);
      replayed.sendFrames(200);
      replayed.sendFrames(1_000, 20_000);
      replayed.sendFrames(200, 120_000);
      expect(overrides.length).toBeGreaterThan(300);
      expect(replayed.drainArrivals()).toEqual(recorded.drainArrivals());
      // A trace records corrupted frames only as lost.
      const { damaged: _, ...counts } = recorded.network.counts;
      expect(replayed.network.counts).toMatchObject(counts);
    },
  );

  it('affects only the frames listed in the trace', () => {
    const baseline = new TestNetwork({ type: 'uniform', minUs: 100, maxUs: 600 });
    baseline.sendFrames(60);
    const baselineArrivals = baseline.drainArrivals();
    const replayed = new TestNetwork({ type: 'uniform', minUs: 100, maxUs: 600 });
    replayed.network.playBack([{ from: 1, to: 2, kind: 0, nth: 0, delaysUs: [] }]);
    replayed.sendFrames(60);
    const replayedArrivals = replayed.drainArrivals();
    expect(replayedArrivals).toHaveLength(baselineArrivals.length - 1);
    expect(
      baselineArrivals.filter(
        (arrival) => !replayedArrivals.some((other) => JSON.stringify(other) === JSON.stringify(arrival)),
      ),
    ).toEqual([expect.objectContaining({ from: 1, member: 2, frame: new Uint8Array([0, 0, 0]) })]);
  });
});

describe('a network restored from saved state', () => {
  it('behaves like the original, with its conditions, blocked links and pending frames', () => {
    const original = new TestNetwork({ type: 'uniform', minUs: 100, maxUs: 600 });
    // The bandwidth is so low that frames are still queued when the network is saved.
    original.network.setConditions({ ...BAD_CONDITIONS, bytesPerSecond: 2_000 });
    original.network.block(2, 3);
    original.sendFrames(500);
    original.network.filter = () => 'hold';
    original.network.send(50_000, 1, 2, new Uint8Array([2, 7, 7]));
    original.network.filter = null;
    const bytes = original.save();
    const copy = new TestNetwork({ type: 'uniform', minUs: 100, maxUs: 600 });
    copy.load(bytes);
    expect(copy.save()).toEqual(bytes);
    expect(copy.network.isBlocked(2, 3)).toBe(true);
    expect(copy.network.isBlocked(3, 2)).toBe(false);
    for (const each of [original, copy]) {
      expect(each.network.releaseHeld(51_000, 1)).toBe(1);
      each.sendFrames(500, 52_000);
    }
    expect(copy.drainArrivals()).toEqual(original.drainArrivals());
    expect(copy.network.counts).toEqual(original.network.counts);
  });
});

describe('the network', () => {
  it('rejects a frame addressed to its sender or to an unknown member, or with a message type number above 63', () => {
    const { network } = new TestNetwork();
    expect(() => network.send(0, 1, 1, utf8('x'))).toThrow('does not send to itself');
    expect(() => network.send(0, 1, 4, utf8('x'))).toThrow('a member of the cluster');
    expect(() => network.send(0, 1, 2, new Uint8Array([64]))).toThrow('at most 64 kinds');
  });
});
