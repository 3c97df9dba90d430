/** Tests the staleness predictions against the paper "Probabilistically Bounded Staleness" (Bailis et al., 2012). */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { randomAt } from '../../../base/random.ts';
import type { Latency } from '../../simulation/world/latency.ts';
import { missProbability, type QuorumSizes, type WarsReplica, WarsTrials, withinVersions } from './pbs.ts';

const sizes = fc
  .integer({ min: 1, max: 9 })
  .chain((n) => fc.record({ n: fc.constant(n), r: fc.integer({ min: 1, max: n }), w: fc.integer({ min: 1, max: n }) }));

/** Returns `count` random members out of `n`, determined by the stream and the trial. */
function randomQuorum(n: number, count: number, stream: number, trial: number): Set<number> {
  const members = Array.from({ length: n }, (_, i) => ({ i, sortKey: randomAt(7, stream, i, trial) }));
  return new Set(
    members
      .sort((a, b) => a.sortKey - b.sortKey)
      .slice(0, count)
      .map(({ i }) => i),
  );
}

describe('the closed-form probability of reading one of the last k versions', () => {
  it('matches the fraction of random read quorums that see one of the last k writes', () => {
    const trials = 20_000;
    for (const { n, r, w, k } of [
      { n: 3, r: 1, w: 1, k: 1 },
      { n: 3, r: 1, w: 1, k: 3 },
      { n: 5, r: 2, w: 1, k: 2 },
      { n: 7, r: 2, w: 3, k: 2 },
    ]) {
      let hitCount = 0;
      for (let trial = 0; trial < trials; trial++) {
        const read = randomQuorum(n, r, 0, trial);
        const writes = Array.from({ length: k }, (_, i) => randomQuorum(n, w, i + 1, trial));
        if (writes.some((write) => [...write].some((member) => read.has(member)))) hitCount++;
      }
      expect(Math.abs(hitCount / trials - withinVersions({ n, r, w }, k))).toBeLessThan(0.015);
    }
  });

  it('matches the paper for N = 3, R = W = 1: 1/3, 5/9 and 98.3 % for k = 1, 2 and 10', () => {
    const threeReplicas: QuorumSizes = { n: 3, r: 1, w: 1 };
    expect(withinVersions(threeReplicas, 1)).toBeCloseTo(1 / 3, 12);
    expect(withinVersions(threeReplicas, 2)).toBeCloseTo(5 / 9, 12);
    expect(withinVersions(threeReplicas, 10)).toBeCloseTo(0.983, 3);
  });

  it('has a miss probability of zero if and only if R + W > N', async () => {
    await fc.assert(
      fc.property(sizes, (quorumSizes) => {
        expect(missProbability(quorumSizes) === 0).toBe(quorumSizes.r + quorumSizes.w > quorumSizes.n);
        expect(missProbability(quorumSizes)).toBeLessThan(1);
      }),
    );
  });

  it('grows with R, with W and with k', async () => {
    await fc.assert(
      fc.property(sizes, fc.integer({ min: 1, max: 8 }), (quorumSizes, k) => {
        const probability = withinVersions(quorumSizes, k);
        expect(withinVersions(quorumSizes, k + 1)).toBeGreaterThanOrEqual(probability);
        if (quorumSizes.r < quorumSizes.n)
          expect(withinVersions({ ...quorumSizes, r: quorumSizes.r + 1 }, k)).toBeGreaterThanOrEqual(probability);
        if (quorumSizes.w < quorumSizes.n)
          expect(withinVersions({ ...quorumSizes, w: quorumSizes.w + 1 }, k)).toBeGreaterThanOrEqual(probability);
      }),
    );
  });
});

describe('the Monte Carlo simulation of the WARS (write, ack, read, response) latency model', () => {
  const exponential = (meanUs: number): Latency => ({ type: 'exponential', minUs: 0, meanUs });
  const identicalReplicas = (n: number, w: Latency, otherDelays: Latency): WarsReplica[] =>
    Array.from({ length: n }, () => ({ w: [w], a: [otherDelays], r: [otherDelays], s: [otherDelays] }));
  const trials = new WarsTrials({
    replicas: identicalReplicas(3, exponential(5_000), exponential(1_000)),
    trials: 20_000,
    seed: 3,
  });

  it('makes every write visible immediately if R + W > N', () => {
    for (const [r, w] of [
      [2, 2],
      [3, 1],
      [1, 3],
    ] as const) {
      expect(trials.visibilityProbability(r, w, 0)).toBe(1);
      expect(trials.visibleUs(r, w, 0.999)).toBe(0);
    }
    expect(trials.visibilityProbability(2, 1, 0)).toBeLessThan(1);
  });

  it('visibility grows with time and quorum size; larger quorums also increase latency', async () => {
    const quorum = fc.integer({ min: 1, max: 2 });
    await fc.assert(
      fc.property(quorum, quorum, fc.nat(50_000), fc.nat(50_000), (r, w, us, extraUs) => {
        const visibleFraction = trials.visibilityProbability(r, w, us);
        expect(trials.visibilityProbability(r, w, us + extraUs)).toBeGreaterThanOrEqual(visibleFraction);
        expect(trials.visibilityProbability(r + 1, w, us)).toBeGreaterThanOrEqual(visibleFraction);
        expect(trials.visibilityProbability(r, w + 1, us)).toBeGreaterThanOrEqual(visibleFraction);
        for (const fraction of [0.5, 0.999]) {
          expect(trials.readUs(r + 1, fraction)).toBeGreaterThanOrEqual(trials.readUs(r, fraction));
          expect(trials.writeUs(w + 1, fraction)).toBeGreaterThanOrEqual(trials.writeUs(w, fraction));
        }
      }),
      { numRuns: 200 },
    );
  });

  it('matches the theoretical latency: the fastest of three exponential round trips', () => {
    // A round trip is the sum of two exponential delays with a mean of 1 ms. The fastest of three round trips has a
    // median of x ms, where (e^-x (1 + x))^3 = 1/2. This gives x = 0.842.
    expect(trials.readUs(1, 0.5) / 842).toBeCloseTo(1, 1);
  });

  it("matches the paper's Yammer data (N = 3, R = W = 1): 89 % visible immediately, 99.9 % after 1.4 s", () => {
    const paretoMixture = (paretoPerMillion: number, minUs: number, alpha: number, meanUs: number): Latency => ({
      type: 'mixture',
      parts: [
        { perMillion: paretoPerMillion, latency: { type: 'pareto', minUs, alphaThousandths: alpha } },
        { perMillion: 1_000_000 - paretoPerMillion, latency: exponential(meanUs) },
      ],
    });
    const replicas = identicalReplicas(
      3,
      paretoMixture(939_000, 3_000, 3_350, 357_143),
      paretoMixture(982_000, 1_500, 3_800, 46_083),
    );
    const yammer = new WarsTrials({ replicas, trials: 60_000, seed: 1 });
    expect(Math.abs(yammer.visibilityProbability(1, 1, 0) - 0.893)).toBeLessThan(0.01);
    expect(Math.abs(yammer.visibleUs(1, 1, 0.999) / 1_364_000 - 1)).toBeLessThan(0.2);
    expect(Math.abs(yammer.writeUs(3, 0.999) / 1_870_860 - 1)).toBeLessThan(0.2);
  });

  it('gives the same samples for the same seed', () => {
    const runTrials = (seed: number) =>
      new WarsTrials({ replicas: identicalReplicas(3, exponential(5_000), exponential(1_000)), trials: 500, seed });
    expect(runTrials(5).readUs(1, 0.9)).toBe(runTrials(5).readUs(1, 0.9));
    expect(runTrials(5).readUs(1, 0.9)).not.toBe(runTrials(6).readUs(1, 0.9));
  });
});
