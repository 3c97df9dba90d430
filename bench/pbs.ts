/**
 * Compares the published results of Probabilistically Bounded Staleness (Bailis et al., VLDB 2012, tables 3 and 4) with
 * Polder's Monte Carlo simulation of the same model. This checks accuracy, not speed.
 */

import { missProbability, type WarsReplica } from '@polder/core/protocols/internal';
import { type Latency, WarsTrials, withinVersions } from '@polder/core/simulation';

const TRIALS = 500_000;
const QUICK_TRIALS = 100_000;
const REPLICAS = 3;
/** Relative tolerance for tail latencies. Probabilities must be within one percentage point. */
const TAIL_TOLERANCE = 0.2;
const PERCENTAGE_POINT_TOLERANCE = 1;
/** Times below this threshold appear as 0 in the published table. */
const PUBLISHED_ZERO_MS = 0.05;

type PublishedRow = readonly [r: number, w: number, readMs: number, writeMs: number, visibleMs: number];

interface Store {
  readonly name: string;
  readonly writeLatency: Latency;
  /** The other three message delays in the WARS model: acknowledgement, read request and read response. */
  readonly otherLatency: Latency;
  /** The published 99.9th percentiles, for each pair of read and write quorum sizes. */
  readonly rows: readonly PublishedRow[];
  /** With R = W = 1, the probability in percent that a read sees a write `afterMs` after its acknowledgement. */
  readonly visibility: readonly (readonly [afterMs: number, percent: number])[];
}

/** Times are in milliseconds, as in the paper. Rates are per millisecond. */
const pareto = (minMs: number, alpha: number): Latency => ({
  type: 'pareto',
  minUs: minMs * 1_000,
  alphaThousandths: alpha * 1_000,
});
const exponential = (lambda: number): Latency => ({ type: 'exponential', minUs: 0, meanUs: 1_000 / lambda });
const mixture = (bodyWeight: number, body: Latency, tail: Latency): Latency => ({
  type: 'mixture',
  parts: [
    { perMillion: Math.round(bodyWeight * 1_000_000), latency: body },
    { perMillion: Math.round((1 - bodyWeight) * 1_000_000), latency: tail },
  ],
});

const LINKEDIN_SSD = mixture(0.9122, pareto(0.235, 10), exponential(1.66));

const STORES: readonly Store[] = [
  {
    name: 'LinkedIn, SSD',
    writeLatency: LINKEDIN_SSD,
    otherLatency: LINKEDIN_SSD,
    rows: [
      [1, 1, 0.66, 0.66, 1.85],
      [1, 2, 0.66, 1.63, 1.79],
      [2, 1, 1.63, 0.65, 0],
      [2, 2, 1.62, 1.64, 0],
      [3, 1, 4.14, 0.65, 0],
      [1, 3, 0.65, 4.09, 0],
    ],
    visibility: [
      [0, 97.4],
      [10, 100],
    ],
  },
  {
    name: 'LinkedIn, disk',
    writeLatency: mixture(0.38, pareto(1.05, 1.51), exponential(0.183)),
    otherLatency: LINKEDIN_SSD,
    rows: [
      [1, 1, 0.66, 10.99, 45.5],
      [1, 2, 0.65, 20.97, 43.3],
      [2, 1, 1.63, 10.9, 13.6],
      [2, 2, 1.64, 20.96, 0],
      [3, 1, 4.12, 10.89, 0],
      [1, 3, 0.65, 112.65, 0],
    ],
    visibility: [
      [0, 43.9],
      [10, 92.5],
    ],
  },
  {
    name: 'Yammer',
    writeLatency: mixture(0.939, pareto(3, 3.35), exponential(0.0028)),
    otherLatency: mixture(0.982, pareto(1.5, 3.8), exponential(0.0217)),
    rows: [
      [1, 1, 5.58, 10.83, 1_364],
      [1, 2, 5.61, 427.12, 1_352],
      [2, 1, 32.6, 10.73, 202],
      [2, 2, 33.18, 428.11, 0],
      [3, 1, 219.27, 10.79, 0],
      [1, 3, 5.63, 1_870.86, 0],
    ],
    visibility: [
      [0, 89.3],
      [10, 93.9],
    ],
  },
];

interface Comparison {
  readonly published: number;
  readonly ours: number;
  /** Whether our value is within tolerance of the published one. */
  readonly within: boolean;
}

interface PbsRow {
  readonly r: number;
  readonly w: number;
  /** 99.9th percentiles in ms. */
  readonly read: Comparison;
  readonly write: Comparison;
  /** Time from the acknowledgement of a write until reads see it. */
  readonly visible: Comparison;
}

interface PbsStore {
  readonly name: string;
  readonly rows: readonly PbsRow[];
  /** The probability, in percent, that a read sees a write `afterMs` after its acknowledgement. */
  readonly seen: readonly (Comparison & { readonly afterMs: number })[];
}

export interface PbsReport {
  readonly trials: number;
  readonly stores: readonly PbsStore[];
  /** Number of values that were compared with published ones. */
  readonly figures: number;
  /** Number of compared values that are within tolerance. */
  readonly within: number;
}

export function benchPbs(progress: (line: string) => void, quick: boolean): PbsReport {
  const trials = quick ? QUICK_TRIALS : TRIALS;
  const stores = STORES.map((store) => {
    progress(`${store.name}: ${trials} trials`);
    return measure(store, trials);
  });
  const figures = stores.flatMap(({ rows, seen }) => [
    ...rows.flatMap(({ read, write, visible }) => [read, write, visible]),
    ...seen,
  ]);
  return { trials, stores, figures: figures.length, within: figures.filter(({ within }) => within).length };
}

function measure({ name, writeLatency, otherLatency, rows, visibility }: Store, trials: number): PbsStore {
  const replica: WarsReplica = { w: [writeLatency], a: [otherLatency], r: [otherLatency], s: [otherLatency] };
  const wars = new WarsTrials({ replicas: Array.from({ length: REPLICAS }, () => replica), trials, seed: 1 });
  return {
    name,
    rows: rows.map(([r, w, readMs, writeMs, visibleMs]) => ({
      r,
      w,
      read: compareTail(readMs, wars.readUs(r, 0.999) / 1_000),
      write: compareTail(writeMs, wars.writeUs(w, 0.999) / 1_000),
      visible: compareTail(visibleMs, wars.visibleUs(r, w, 0.999) / 1_000),
    })),
    seen: visibility.map(([afterMs, published]) => {
      const ours = 100 * wars.visibilityProbability(1, 1, afterMs * 1_000);
      return { afterMs, published, ours, within: Math.abs(ours - published) <= PERCENTAGE_POINT_TOLERANCE };
    }),
  };
}

function compareTail(published: number, ours: number): Comparison {
  const within = published === 0 ? ours < PUBLISHED_ZERO_MS : Math.abs(ours / published - 1) <= TAIL_TOLERANCE;
  return { published, ours, within };
}

export function formatPbs({ trials, stores, figures, within }: PbsReport): string {
  const lines = [`PBS, N = 3, 99.9th percentiles in ms, ${trials} trials; published, ours, difference:`];
  for (const { name, rows, seen } of stores) {
    lines.push(`  ${name}`);
    for (const { r, w, read, write, visible } of rows) {
      lines.push(
        `    R=${r} W=${w}  read ${formatComparison(read)}   write ${formatComparison(write)}   visible ${formatComparison(visible)}`,
      );
    }
    for (const { afterMs, published, ours, within: isWithin } of seen) {
      const difference = `${ours >= published ? '+' : ''}${(ours - published).toFixed(1)} points`;
      const verdict = isWithin ? '' : '  OUT OF TOLERANCE';
      lines.push(
        `    visible ${afterMs} ms after the ack, R=W=1: ${published} %, ${ours.toFixed(1)} %, ${difference}${verdict}`,
      );
    }
  }
  const quorumSizes = { n: REPLICAS, r: 1, w: 1 };
  const versions = [1, 2, 3, 5, 10]
    .map((k) => `${k}: ${(100 * withinVersions(quorumSizes, k)).toFixed(1)} %`)
    .join(', ');
  lines.push(
    `  closed form, R=W=1: misses the last write ${(100 * missProbability(quorumSizes)).toFixed(1)} %; within versions ${versions}`,
  );
  lines.push(
    `  ${within} of ${figures} within ${100 * TAIL_TOLERANCE} % (tails) and ${PERCENTAGE_POINT_TOLERANCE} point (probabilities)`,
  );
  return lines.join('\n');
}

function formatComparison({ published, ours, within }: Comparison): string {
  const difference =
    published === 0 ? '' : ` ${ours >= published ? '+' : ''}${(100 * (ours / published - 1)).toFixed(0)} %`;
  return `${published} → ${ours.toFixed(2)}${difference}${within ? '' : ' OUT OF TOLERANCE'}`;
}
