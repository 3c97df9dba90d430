import { describe, expect, it } from 'vitest';
import { LEVELS, type Level } from '../../../registers/index.ts';
import { REGISTER_TIMING } from '../../../registers/options.ts';
import type { Latency } from '../../simulation/world/latency.ts';
import type { Kind } from './measurements.ts';
import { Plan, type PlanReport } from './plan.ts';
import type { PlanFaults, PlanSpec } from './spec.ts';

const fixedLatency = (us: number): Latency => ({ type: 'uniform', minUs: us, maxUs: us });
const EQUAL_WEIGHTS = { weak: 1, eventual: 1, causal: 1, strong: 1 };
const NO_FAULTS: PlanFaults = {
  memberDownPerMillion: 0,
  memberOutageUs: 1_000_000,
  regionsCutPerMillion: 0,
  cutUs: 1_000_000,
  lossPerMillion: 0,
  stallPerMillion: 0,
  stallUs: 200_000,
};

/** Three regions with round trips of 30, 50 and 80 ms, and a disk that takes 200 µs per durable write. */
const SPEC: PlanSpec = {
  seed: 1,
  regions: ['a', 'b', 'c'].map((name) => ({ name, members: 1, load: 1, sessions: 4 })),
  between: [
    [0, 15_000, 25_000],
    [15_000, 0, 40_000],
    [25_000, 40_000, 0],
  ].map((row) => row.map(fixedLatency)),
  client: fixedLatency(0),
  disk: { minLatencyUs: 100, maxLatencyUs: 100 },
  timing: REGISTER_TIMING,
  requests: 2_000,
  requestsPerSecond: 50,
  readsPerMillion: 500_000,
  readLevels: EQUAL_WEIGHTS,
  writeLevels: EQUAL_WEIGHTS,
  keys: 200,
  keySkewThousandths: 0,
  roamingPerMillion: 0,
  timeoutUs: 1_000_000,
  faults: NO_FAULTS,
  probes: 40,
};

function runPlan(changes: Partial<PlanSpec> = {}): PlanReport {
  const plan = new Plan({ ...SPEC, ...changes });
  while (!plan.finished) plan.advance(10_000);
  return plan.report();
}

const findRow = ({ requests }: PlanReport, kind: Kind, level: Level, region: string | null = null) => {
  const row = requests.find((each) => each.kind === kind && each.level === level && each.region === region);
  if (row?.latency == null) throw new Error(`no ${kind} at ${level} was answered`);
  return { ...row, latency: row.latency };
};
const availability = (report: PlanReport, kind: Kind, level: Level): number => {
  const { answered, asked } = findRow(report, kind, level);
  return answered / asked;
};

const baseline = runPlan();

describe('a deployment plan’s simulation', () => {
  it('answers every request when nothing fails', () => {
    for (const { asked, answered } of baseline.requests) expect(answered).toBe(asked);
    const totals = baseline.requests.filter(({ region }) => region === null);
    expect(totals.reduce((sum, { asked }) => sum + asked, 0)).toBe(SPEC.requests);
  });

  it('serves weak requests locally, and strong ones after a round trip to the nearest other member', () => {
    for (const level of ['weak', 'eventual', 'causal'] as const) {
      expect(findRow(baseline, 'read', level).latency.p99Us).toBeLessThan(100);
    }
    expect(findRow(baseline, 'write', 'weak').latency.p99Us).toBeLessThan(100);
    expect(findRow(baseline, 'write', 'eventual').latency.p50Us).toBeGreaterThanOrEqual(200);
    expect(findRow(baseline, 'write', 'eventual').latency.p99Us).toBeLessThan(2_000);
    // The quorum is the local member and the nearest one. A read takes one round trip; a write takes two, plus two disk
    // writes.
    for (const [region, roundTripUs] of [
      ['a', 30_000],
      ['b', 30_000],
      ['c', 50_000],
    ] as const) {
      const readLatencyUs = findRow(baseline, 'read', 'strong', region).latency.p50Us;
      const writeLatencyUs = findRow(baseline, 'write', 'strong', region).latency.p50Us;
      expect(readLatencyUs).toBeGreaterThanOrEqual(roundTripUs);
      expect(readLatencyUs).toBeLessThan(roundTripUs + 200);
      expect(writeLatencyUs).toBeGreaterThanOrEqual(2 * roundTripUs + 400);
      expect(writeLatencyUs).toBeLessThan(2 * roundTripUs + 1_200);
    }
  });

  it('includes the latency between a client and its member in both directions', () => {
    const { latency } = findRow(runPlan({ client: fixedLatency(3_000), requests: 200, probes: 0 }), 'read', 'eventual');
    expect(latency.p50Us).toBeGreaterThanOrEqual(6_000);
    expect(latency.p99Us).toBeLessThan(6_100);
  });

  it('strong reads see strong writes immediately; eventual writes appear after replication', () => {
    const getVisibility = (writeLevel: Level, readLevel: Level, writer: string | null, reader: string | null) => {
      const series = baseline.visibility.find(
        (each) =>
          each.written === writeLevel && each.read === readLevel && each.writer === writer && each.reader === reader,
      );
      return (us: number) => series?.seen[baseline.probedUs.indexOf(us)] ?? null;
    };
    expect(getVisibility('strong', 'strong', null, null)(0)).toBe(1);
    expect(getVisibility('eventual', 'eventual', 'a', 'a')(0)).toBe(1);
    // The write needs 25 ms to reach region c, plus a disk write there.
    expect(getVisibility('eventual', 'eventual', 'a', 'c')(20_000)).toBe(0);
    expect(getVisibility('eventual', 'eventual', 'a', 'c')(30_000)).toBe(1);
    expect(getVisibility('eventual', 'eventual', 'c', 'b')(30_000)).toBe(0);
    expect(getVisibility('eventual', 'eventual', 'c', 'b')(50_000)).toBe(1);
  });

  it('reports visibility that grows monotonically with elapsed time and with tolerated staleness', () => {
    for (const { read, seen } of baseline.visibility) {
      if (read === 'strong') continue;
      for (const [step, share] of seen.entries())
        if (step > 0) expect(share).toBeGreaterThanOrEqual(seen[step - 1] ?? 0);
    }
    for (const { withinVersions } of baseline.requests) {
      for (const [k, share] of (withinVersions ?? []).entries()) {
        if (k > 0) expect(share).toBeGreaterThanOrEqual(withinVersions?.[k - 1] ?? 0);
      }
    }
  });

  it('returns stale versions more often if keys are hot and members are far apart', () => {
    const hotKeySpec = {
      keys: 2,
      readLevels: { ...EQUAL_WEIGHTS, strong: 0 },
      writeLevels: { ...EQUAL_WEIGHTS, strong: 0 },
      probes: 0,
    };
    const freshFraction = (report: PlanReport): number => findRow(report, 'read', 'eventual').withinVersions?.[0] ?? 0;
    const distantFreshFraction = freshFraction(runPlan(hotKeySpec));
    expect(distantFreshFraction).toBeLessThan(0.95);
    const shortLatencies = SPEC.between.map((row) => row.map(() => fixedLatency(300)));
    expect(freshFraction(runPlan({ ...hotKeySpec, between: shortLatencies }))).toBeGreaterThan(
      distantFreshFraction + 0.02,
    );
    expect(freshFraction(baseline)).toBeGreaterThan(distantFreshFraction + 0.02);
  });

  it('delays causal sessions only if they move between regions', () => {
    const roamingReport = runPlan({ roamingPerMillion: 500_000, requestsPerSecond: 500, probes: 0 });
    expect(findRow(roamingReport, 'read', 'causal').latency.p99Us).toBeGreaterThan(5_000);
    expect(findRow(baseline, 'read', 'causal').latency.p99Us).toBeLessThan(100);
    expect(findRow(roamingReport, 'read', 'eventual').latency.p99Us).toBeLessThan(100);
  });
});

describe('a plan with faults', () => {
  it('fails strong requests when members are down, and weak ones only while no member is available', () => {
    const report = runPlan({
      faults: { ...NO_FAULTS, memberDownPerMillion: 400_000, memberOutageUs: 3_000_000 },
      requestsPerSecond: 20,
      probes: 0,
    });
    expect(report.memberOutages).toBeGreaterThan(20);
    expect(availability(report, 'read', 'strong')).toBeLessThan(0.85);
    expect(availability(report, 'read', 'eventual')).toBeGreaterThan(availability(report, 'read', 'strong') + 0.1);
    expect(findRow(report, 'read', 'eventual').failures).toHaveProperty('NobodyThere');
    expect(findRow(report, 'read', 'strong').failures).toHaveProperty('NoMajority');
    // If its member is down, a client fails over to the next member, which adds a cross-region round trip.
    expect(findRow(report, 'read', 'eventual', 'a').latency.p99Us).toBeGreaterThanOrEqual(30_000);
  });

  it('still serves non-strong reads while regions are partitioned from each other', () => {
    const report = runPlan({
      faults: { ...NO_FAULTS, regionsCutPerMillion: 600_000, cutUs: 4_000_000 },
      requestsPerSecond: 20,
      probes: 0,
    });
    expect(report.regionCuts).toBeGreaterThan(20);
    for (const level of ['weak', 'eventual', 'causal'] as const) expect(availability(report, 'read', level)).toBe(1);
    expect(availability(report, 'write', 'strong')).toBeLessThan(0.95);
  });

  it('partitions both directions, so each region’s writes stay invisible in the other', () => {
    const eventualOnly = { weak: 0, eventual: 1, causal: 0, strong: 0 };
    const report = runPlan({
      regions: SPEC.regions.slice(0, 2),
      faults: { ...NO_FAULTS, regionsCutPerMillion: 600_000, cutUs: 4_000_000 },
      readLevels: eventualOnly,
      writeLevels: eventualOnly,
      requests: 600,
      requestsPerSecond: 5,
      probes: 300,
    });
    for (const writer of ['a', 'b']) {
      for (const { reader, seen } of report.visibility.filter((each) => each.writer === writer)) {
        const visibleFraction = seen[report.probedUs.indexOf(100_000)] ?? 0;
        if (reader === writer) expect(visibleFraction).toBe(1);
        else expect(visibleFraction).toBeLessThan(0.7);
      }
    }
  });

  it('a lost frame delays the response by the retry interval', () => {
    const report = runPlan({ faults: { ...NO_FAULTS, lossPerMillion: 100_000 }, probes: 0 });
    expect(findRow(report, 'read', 'strong').latency.p99Us).toBeGreaterThan(REGISTER_TIMING.retryUs);
    expect(findRow(baseline, 'read', 'strong').latency.p90Us).toBeLessThan(REGISTER_TIMING.retryUs);
  });
});

describe('a plan is reproducible', () => {
  const faults = { ...NO_FAULTS, memberDownPerMillion: 50_000, stallPerMillion: 10_000 };
  const smallSpec = { faults, requests: 300, probes: 10, roamingPerMillion: 100_000 };

  it('the report depends on the seed, but not on the step size', () => {
    const report = runPlan({ ...smallSpec, seed: 7 });
    const smallStepPlan = new Plan({ ...SPEC, ...smallSpec, seed: 7 });
    while (!smallStepPlan.finished) smallStepPlan.advance(17);
    expect(smallStepPlan.report()).toEqual(report);
    expect(runPlan({ ...smallSpec, seed: 8 })).not.toEqual(report);
  });

  it('the report omits consistency levels that no request uses', () => {
    const eventualOnly = { weak: 0, eventual: 1, causal: 0, strong: 0 };
    const report = runPlan({ ...smallSpec, readLevels: eventualOnly, writeLevels: eventualOnly });
    expect(new Set(report.requests.map(({ level }) => level))).toEqual(new Set(['eventual']));
    expect(LEVELS.filter((level) => report.visibility.some(({ read }) => read === level))).toEqual(['eventual']);
  });
});
