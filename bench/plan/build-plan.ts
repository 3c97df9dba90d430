/**
 * Runs the latency predictor (`polder plan`) on the calibration data. The model has three regions, each with one member
 * and one client.
 */

import { Plan, type PlanReport } from '@polder/core/protocols/internal';
import { REGISTER_TIMING } from '@polder/core/registers/internal';
import type { Latency } from '@polder/core/simulation';
import { quantile } from '../statistics.ts';
import { type Calibration, estimateDiskMs, linkName } from './calibration.ts';

const REQUESTS = 6_000;
const PROBES = 600;
const LEVEL_WEIGHTS = { weak: 0, eventual: 1, causal: 0, strong: 1 };

export function buildPlan(calibration: Calibration, names: readonly string[]): PlanReport {
  const clientMs = quantile(calibration.clientOverheadMs, 0.5);
  const interRegionLatencies = names.map((from) =>
    names.map((to) => {
      const roundTrips = calibration.linkLatenciesMs.get(linkName(from, to)) ?? [];
      return toOneWayLatency(roundTrips.map((ms) => Math.max(0, ms - clientMs)));
    }),
  );
  const [minDiskMs, maxDiskMs] = estimateDiskMs(calibration);
  const plan = new Plan({
    seed: 1,
    regions: names.map((name) => ({ name, members: 1, load: 1, sessions: 1 })),
    between: interRegionLatencies,
    client: toOneWayLatency(calibration.clientOverheadMs),
    disk: { minLatencyUs: Math.round(minDiskMs * 500), maxLatencyUs: Math.round(maxDiskMs * 500) },
    timing: REGISTER_TIMING,
    requests: REQUESTS,
    requestsPerSecond: 4,
    readsPerMillion: 500_000,
    readLevels: LEVEL_WEIGHTS,
    writeLevels: LEVEL_WEIGHTS,
    keys: 10_000,
    keySkewThousandths: 0,
    roamingPerMillion: 0,
    timeoutUs: 5_000_000,
    faults: {
      memberDownPerMillion: 0,
      memberOutageUs: 1_000_000,
      regionsCutPerMillion: 0,
      cutUs: 1_000_000,
      lossPerMillion: 0,
      stallPerMillion: 0,
      stallUs: 0,
    },
    probes: PROBES,
  });
  while (!plan.finished) plan.advance(100_000);
  return plan.report();
}

/** Converts round-trip times in ms to a one-way latency distribution in µs, hence the factor 500. */
function toOneWayLatency(samplesMs: readonly number[]): Latency {
  const sorted = samplesMs.map((ms) => Math.round(ms * 500)).sort((a, b) => a - b);
  return { type: 'measured', quantilesUs: sorted.length === 0 ? [0] : sorted };
}
