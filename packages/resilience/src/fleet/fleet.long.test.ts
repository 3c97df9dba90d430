import { describe, expect, test } from 'vitest';
import { simulateContention } from './contention.ts';
import { BROWNOUT, type FleetPolicies, type FleetSample, simulateFleet } from './fleet.ts';

const RETRY_ONLY: FleetPolicies = {
  maxRetries: 3,
  jitter: 'full',
  budgetRatio: null,
  breaker: false,
  adaptiveLimit: false,
  throttle: false,
};

function run(policies: Partial<FleetPolicies>, untilMs = 45_000): FleetSample[] {
  return simulateFleet({ ...BROWNOUT, untilMs, policies: { ...RETRY_ONLY, ...policies } });
}

function mean(samples: readonly FleetSample[], metric: 'load' | 'goodput', fromMs: number, toMs: number): number {
  const samplesInRange = samples.filter((sample) => sample.atMs >= fromMs && sample.atMs < toMs);
  return samplesInRange.reduce((sum, sample) => sum + sample[metric], 0) / samplesInRange.length;
}

describe('a fleet of clients during a brownout', () => {
  test('P17: retries without a budget keep the backend overloaded after the brownout has ended', () => {
    const samples = run({});
    expect(mean(samples, 'goodput', 0, 10_000)).toBeGreaterThan(750);
    expect(mean(samples, 'load', 35_000, 45_000)).toBeGreaterThan(2_500);
    expect(mean(samples, 'goodput', 35_000, 45_000)).toBeLessThan(10);
  });

  test('P17: a retry budget caps the load at (1 + ratio) × calls, and the fleet recovers', () => {
    const samples = run({ budgetRatio: 0.1 });
    expect(mean(samples, 'load', 12_000, 20_000)).toBeLessThan(800 * 1.15);
    expect(mean(samples, 'goodput', 35_000, 45_000)).toBeGreaterThan(750);
  });

  test.each([
    ['breakers', { breaker: true }],
    ['adaptive limits', { adaptiveLimit: true }],
  ])('%s also let the backend recover', (_, policies) => {
    const samples = run(policies);
    expect(mean(samples, 'load', 12_000, 20_000)).toBeLessThan(800);
    expect(mean(samples, 'goodput', 35_000, 45_000)).toBeGreaterThan(750);
  });

  test('the backend wastes work on timed-out clients, because its queueing delay exceeds the timeout', () => {
    const lastSample = run({}).at(-1);
    expect(lastSample?.goodput).toBe(0);
    expect(lastSample?.served).toBeGreaterThan(900);
    expect(lastSample?.latencyMs).toBeGreaterThan(BROWNOUT.timeoutMs);
  });

  test('an adaptive limit preserves the remaining goodput of the backend during the brownout', () => {
    expect(mean(run({ adaptiveLimit: true }), 'goodput', 12_000, 20_000)).toBeGreaterThan(150);
    expect(mean(run({ budgetRatio: 0.1 }), 'goodput', 12_000, 20_000)).toBeLessThan(20);
  });

  test('is deterministic', () => {
    expect(run({ budgetRatio: 0.1 }, 15_000)).toEqual(run({ budgetRatio: 0.1 }, 15_000));
  });
});

describe('100 clients contending for one row (Brooker’s simulation)', () => {
  const medianResult = (jitter: Parameters<typeof simulateContention>[1]) => {
    const runs = Array.from({ length: 9 }, (_, seed) => simulateContention(100, jitter, seed + 1));
    const median = (values: number[]) => values.sort((left, right) => left - right)[4] as number;
    return {
      completionMs: median(runs.map((each) => each.completionMs)),
      calls: median(runs.map((each) => each.calls)),
    };
  };

  test('P19, S13: full jitter resolves the contention quickly; 10% jitter does not', () => {
    const [none, tenth, equal, full, decorrelated] = [
      medianResult('none'),
      medianResult('tenth'),
      medianResult('equal'),
      medianResult('full'),
      medianResult('decorrelated'),
    ];
    expect(none.completionMs).toBeGreaterThan(40_000);
    expect(tenth.completionMs).toBeGreaterThan(2.5 * full.completionMs);
    expect(equal.completionMs).toBeGreaterThan(full.completionMs);
    expect(full.completionMs).toBeLessThan(6_000);
    expect(decorrelated.completionMs).toBeLessThan(6_000);
    expect(none.calls).toBeGreaterThan(1.8 * full.calls);
    // Full jitter needs the fewest calls, which is why it is the default.
    for (const other of [none, tenth, equal, decorrelated]) expect(other.calls).toBeGreaterThanOrEqual(full.calls);
  });
});
