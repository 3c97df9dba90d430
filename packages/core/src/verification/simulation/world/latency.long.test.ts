import * as fc from 'fast-check';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { randomAt } from '../../../base/random.ts';
import { generalRaft } from '../../protocols/raft/searches.ts';
import { checkLatency, exponential, type Latency, negativeLog, REGIONS, sampleUs } from './latency.ts';

const RANDOM_VALUES = Array.from({ length: 20_000 }, (_, n) => randomAt(11, 1, 0, n));
const sortedSamples = (latency: Latency, from = 1, to = 2): number[] =>
  RANDOM_VALUES.map((randomBits) => sampleUs(latency, from, to, randomBits)).sort((a, b) => a - b);
const mean = (samples: readonly number[]): number => samples.reduce((sum, us) => sum + us, 0) / samples.length;
const fractionAbove = (samples: readonly number[], us: number): number =>
  samples.filter((sample) => sample > us).length / samples.length;

afterEach(() => vi.restoreAllMocks());

describe('logarithms and exponentials computed without Math.log and Math.exp', () => {
  const uint32 = fc.integer({ min: 0, max: 0xffffffff });

  it('the logarithm and the exponential have a relative error below 1e-8', async () => {
    await fc.assert(
      fc.property(uint32, (randomBits) => {
        const exact = -Math.log((randomBits + 1) / 0x100000000);
        expect(Math.abs(negativeLog(randomBits) - exact)).toBeLessThanOrEqual(1e-8 * Math.max(1, exact));
      }),
    );
    await fc.assert(
      fc.property(fc.double({ min: 0, max: 40, noNaN: true }), (x) => {
        expect(Math.abs(exponential(x) / Math.exp(x) - 1)).toBeLessThan(1e-8);
      }),
    );
  });

  it('the largest random value gives zero, and the smallest gives a finite result', () => {
    expect(negativeLog(0xffffffff)).toBe(0);
    expect(negativeLog(0)).toBeCloseTo(32 * Math.LN2, 9);
    expect(exponential(0)).toBe(1);
    expect(exponential(1_000)).toBe(Number.MAX_SAFE_INTEGER);
  });
});

describe('latencies', () => {
  it('uniform latencies cover exactly the configured range', () => {
    const samples = sortedSamples({ type: 'uniform', minUs: 100, maxUs: 119 });
    expect([samples[0], samples.at(-1)]).toEqual([100, 119]);
    expect(new Set(samples).size).toBe(20);
    expect(mean(samples)).toBeCloseTo(109.5, 0);
  });

  it('exponential latencies have the theoretical mean and tail', () => {
    const samples = sortedSamples({ type: 'exponential', minUs: 200, meanUs: 1_000 });
    expect(samples[0]).toBeGreaterThanOrEqual(200);
    expect(mean(samples) / 1_200).toBeCloseTo(1, 1.5);
    for (const us of [500, 1_000, 3_000]) {
      expect(Math.abs(fractionAbove(samples, 200 + us) - Math.exp(-us / 1_000))).toBeLessThan(0.01);
    }
  });

  it("a mixture picks each part by its weight, and follows that part's distribution", () => {
    const mixture: Latency = {
      type: 'mixture',
      parts: [
        { perMillion: 900_000, latency: { type: 'uniform', minUs: 100, maxUs: 199 } },
        { perMillion: 100_000, latency: { type: 'exponential', minUs: 1_000, meanUs: 1_000 } },
      ],
    };
    const samples = sortedSamples(mixture);
    expect(Math.abs(fractionAbove(samples, 500) - 0.1)).toBeLessThan(0.01);
    const [body, tail] = [samples.filter((us) => us < 500), samples.filter((us) => us >= 500)];
    expect([body[0], body.at(-1)]).toEqual([100, 199]);
    expect(mean(body) / 149.5).toBeCloseTo(1, 1);
    expect(mean(tail) / 2_000).toBeCloseTo(1, 1);
  });

  it('measured latencies reproduce the given quantiles', () => {
    const samples = sortedSamples({ type: 'measured', quantilesUs: [100, 200, 400, 800, 10_000] });
    const quantile = (fraction: number): number => samples[Math.floor(fraction * samples.length)] as number;
    expect(samples[0]).toBe(100);
    for (const [fraction, us] of [
      [0.25, 200],
      [0.5, 400],
      [0.75, 800],
    ] as const) {
      expect(Math.abs(quantile(fraction) / us - 1)).toBeLessThan(0.05);
    }
    expect(samples.at(-1)).toBeLessThanOrEqual(10_000);
    expect(sampleUs({ type: 'measured', quantilesUs: [7] }, 1, 2, 0xffffffff)).toBe(7);
  });

  it('link latencies depend on the sites of the two members', () => {
    const fixed = (us: number): Latency => ({ type: 'uniform', minUs: us, maxUs: us });
    const between = [
      [fixed(1), fixed(50)],
      [fixed(70), fixed(2)],
    ];
    const links: Latency = { type: 'links', placeOf: [0, 0, 1], between };
    expect(sampleUs(links, 1, 2, 0)).toBe(1);
    expect(sampleUs(links, 2, 3, 0)).toBe(50);
    expect(sampleUs(links, 3, 1, 0)).toBe(70);
    expect(() => sampleUs(links, 1, 4, 0)).toThrow('every member has a site');
  });

  it('Pareto latencies have the theoretical median, mean and heavy tail', () => {
    const alpha = 2.5;
    const samples = sortedSamples({ type: 'pareto', minUs: 1_000, alphaThousandths: 2_500 });
    expect(samples[0]).toBeGreaterThanOrEqual(1_000);
    expect((samples[samples.length >> 1] ?? 0) / (1_000 * 2 ** (1 / alpha))).toBeCloseTo(1, 1.5);
    expect(mean(samples) / ((alpha * 1_000) / (alpha - 1))).toBeCloseTo(1, 1.5);
    for (const multiple of [2, 4, 10]) {
      const expectedFraction = multiple ** -alpha;
      expect(Math.abs(fractionAbove(samples, multiple * 1_000) / expectedFraction - 1)).toBeLessThan(
        multiple < 10 ? 0.1 : 0.3,
      );
    }
  });

  it('latencies never exceed ten minutes, however heavy the tail', () => {
    expect(sampleUs({ type: 'pareto', minUs: 1_000, alphaThousandths: 500 }, 1, 2, 0)).toBe(600_000_000);
    expect(sampleUs({ type: 'exponential', minUs: 0, meanUs: 1e9 }, 1, 2, 0)).toBe(600_000_000);
  });

  it('latencies between regions are half the round trip plus jitter, and the same in both directions', () => {
    const latency: Latency = { type: 'regions', regions: ['virginia', 'sydney', 'virginia'], jitterPercent: 10 };
    const samples = sortedSamples(latency);
    expect(samples[0]).toBeGreaterThanOrEqual(99_000);
    expect(samples.at(-1)).toBeLessThan(99_000 * 1.1);
    expect(samples.at(-1)).toBeGreaterThan(99_000 * 1.099);
    expect(sortedSamples(latency, 2, 1)).toEqual(samples);
    expect(sortedSamples(latency, 1, 3)[0]).toBe(500);
    for (const a of REGIONS) {
      for (const b of REGIONS) {
        const outboundUs = sampleUs({ type: 'regions', regions: [a, b], jitterPercent: 0 }, 1, 2, 7);
        expect(sampleUs({ type: 'regions', regions: [a, b], jitterPercent: 0 }, 2, 1, 7)).toBe(outboundUs);
        expect(outboundUs === 500).toBe(a === b);
      }
    }
  });

  it('latencies depend only on the random number, and are whole microseconds', async () => {
    const latency = fc.oneof(
      fc.record({ type: fc.constant('exponential' as const), minUs: fc.nat(1_000), meanUs: fc.nat(1_000_000) }),
      fc.record({
        type: fc.constant('pareto' as const),
        minUs: fc.nat(10_000),
        alphaThousandths: fc.integer({ min: 500, max: 9_000 }),
      }),
    );
    await fc.assert(
      fc.property(latency, fc.integer({ min: 0, max: 0xffffffff }), (distribution, randomBits) => {
        const us = sampleUs(distribution, 1, 2, randomBits);
        expect(Number.isSafeInteger(us) && us >= distribution.minUs).toBe(true);
        expect(sampleUs(distribution, 1, 2, randomBits)).toBe(us);
      }),
    );
  });

  it('invalid distributions are rejected', () => {
    expect(() => checkLatency({ type: 'uniform', minUs: 2, maxUs: 1 })).toThrow('must not be empty');
    expect(() => checkLatency({ type: 'pareto', minUs: 2, alphaThousandths: 499 })).toThrow('at least 0.5');
    expect(() => checkLatency({ type: 'measured', quantilesUs: [] })).toThrow('non-empty and ascending');
    expect(() => checkLatency({ type: 'measured', quantilesUs: [2, 1] })).toThrow('non-empty and ascending');
    expect(() => checkLatency({ type: 'mixture', parts: [] })).toThrow('at least one part');
    const emptyRange: Latency = { type: 'uniform', minUs: 2, maxUs: 1 };
    expect(() => checkLatency({ type: 'links', placeOf: [0], between: [[emptyRange]] })).toThrow('must not be empty');
  });
});

describe('a whole simulated run', () => {
  it('uses no Math function whose results differ between JavaScript engines (D3)', () => {
    const { hash } = generalRaft().record(3);
    const engineDependentFunctions = [
      'log',
      'log2',
      'log10',
      'log1p',
      'exp',
      'expm1',
      'pow',
      'sin',
      'cos',
      'tan',
      'cbrt',
    ] as const;
    for (const name of [...engineDependentFunctions, 'random' as const]) {
      vi.spyOn(Math, name).mockImplementation(() => {
        throw new Error(`Math.${name} is used`);
      });
    }
    expect(generalRaft().record(3).hash).toBe(hash);
  });

  it('is synchronous: no promise resolves while it runs (D4)', async () => {
    let resolved = false;
    const microtask = Promise.resolve().then(() => {
      resolved = true;
    });
    const report = generalRaft().record(4);
    expect(report.violation).toBeNull();
    expect(report.operations.ok).toBeGreaterThan(0);
    expect(resolved).toBe(false);
    await microtask;
  });
});
