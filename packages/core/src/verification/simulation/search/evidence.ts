/**
 * Measures how much confidence to place in a passing campaign (one scenario run with many seeds). A pass is vacuous if
 * nothing was checked, or if the checks accept every history.
 */

import { checkArgument, OBJECT } from '../../../base/argument-checks.ts';
import { mix } from '../../../base/random.ts';
import type { Protocol, ProtocolTypes } from '../protocol.ts';
import { EVENT_KINDS, type QueuedEvent } from '../world/event-queue.ts';
import type { MutationCounts } from './history-checks.ts';
import { getResponseWarnings } from './responses.ts';
import type { CampaignReport } from './search.ts';
import type { Spec } from './spec.ts';

/**
 * The evidence behind a pass: the properties checked, the checks' ability to detect wrong responses, and the growth of
 * coverage.
 */
export interface Evidence {
  /** Names of the invariants, history checks and liveness properties that were checked. */
  readonly judged: readonly string[];
  /** Notes on what the simulation cannot find. Absent if there are none. */
  readonly blindSpots?: readonly string[];
  /**
   * How many valid histories were mutated to test the checks (`tried`), and how many mutations were detected
   * (`noticed`).
   */
  readonly alterations: MutationCounts;
  /** The lowest and the highest seed. */
  readonly seeds: readonly [first: number, last: number];
  /**
   * A sample of the observed event orders (short sequences of event kinds). Each order is listed with the first seed
   * that produced it.
   */
  readonly orders: readonly SampledEventOrder[];
}

/** Returns the names of all invariants, liveness properties and checks of this scenario with this protocol. */
export function listCheckedProperties<Types extends ProtocolTypes>(
  spec: Spec<Types>,
  protocol: Protocol<Types>,
): readonly string[] {
  const { rules: selectedInvariants, workload, always, eventually, checks } = spec;
  // A protocol may check invariants internally without listing them in `reports`. In that case, use the names that the
  // scenario has selected, or else a generic name.
  const fallbackNames = selectedInvariants ?? (protocol.always === undefined ? [`invariants of ${protocol.name}`] : []);
  const protocolInvariants = [
    ...(protocol.always ?? []).map(({ name }) => name),
    ...(protocol.reports ?? fallbackNames),
  ];
  // Without clients there is no history to check.
  const checkerNames = workload === null ? [] : checks.map((check) => check.begin(workload.model).name);
  return [
    ...protocolInvariants.filter((name) => selectedInvariants === null || selectedInvariants.has(name)),
    ...[...always, ...eventually].map(({ name }) => name),
    ...checkerNames.filter((name) => name !== ''),
  ];
}

export function mergeEvidence(a: Evidence, b: Evidence): Evidence {
  const blindSpots = [...new Set([a, b].flatMap((part) => part.blindSpots ?? []))].sort();
  return {
    ...(blindSpots.length > 0 && { blindSpots }),
    judged: [...new Set([...a.judged, ...b.judged])],
    alterations: {
      tried: a.alterations.tried + b.alterations.tried,
      noticed: a.alterations.noticed + b.alterations.noticed,
    },
    seeds: [Math.min(a.seeds[0], b.seeds[0]), Math.max(a.seeds[1], b.seeds[1])],
    orders: mergeEventOrders(a.orders, b.orders),
  };
}

/** How much of a campaign's coverage came from its last seeds. */
export interface CoverageGrowth {
  /** The number of distinct sequences of four event kinds at one member. Large numbers are estimates. */
  readonly orders: number;
  /** The fraction of these sequences that first appeared in the second half of the seeds. */
  readonly newInLastHalf: number;
}

/**
 * Returns how much coverage the last seeds added, or null with fewer than two seeds. A high value means that more seeds
 * are worthwhile.
 */
export function measureCoverageGrowth({ evidence }: CampaignReport): CoverageGrowth | null {
  if (evidence === undefined || evidence.orders.length === 0 || evidence.seeds[0] === evidence.seeds[1]) return null;
  const { orders, seeds } = evidence;
  const lateOrders = orders.filter(([, seed]) => seed > (seeds[0] + seeds[1]) / 2);
  return { orders: estimateEventOrderCount(orders), newInLastHalf: lateOrders.length / orders.length };
}

/** The name prefix of the counters for unsupported API calls, which the simulator rejects with `NotSimulated`. */
export const REJECTED_CALL = 'not simulated: ';

function getRejectedCallWarnings(counts: CampaignReport['counts']): string[] {
  const calls = Object.keys(counts).flatMap((name) =>
    name.startsWith(REJECTED_CALL) ? name.slice(REJECTED_CALL.length) : [],
  );
  return calls.length === 0
    ? []
    : [
        `The program has caught NotSimulated, so it may behave differently than in Node. It used: ${calls.sort().join('; ')}.`,
      ];
}

function getSkipWarnings({ seeds, skipped }: CampaignReport): string[] {
  if (skipped === undefined) return [];
  const { count, firstSeed, reason } = skipped;
  return [`Skipped ${count} of ${seeds} seeds, which could not be simulated. Seed ${firstSeed}: ${reason}`];
}

/** With fewer mutated responses than this, all of them may go undetected by chance. */
const MIN_MUTATIONS = 4;

/** Returns warnings about why a campaign without violations may prove less than it seems. */
export function vacuityWarnings(report: CampaignReport): readonly string[] {
  checkArgument(OBJECT, report, 'report', 'vacuityWarnings(scenario.run({ seeds: 100 }))');
  const { tried, noticed } = report.evidence?.alterations ?? { tried: 0, noticed: 0 };
  const warnings = [
    ...getSkipWarnings(report),
    ...getResponseWarnings(report.responses ?? {}),
    ...getRejectedCallWarnings(report.counts ?? {}),
  ];
  if (tried < MIN_MUTATIONS || noticed > 0) return warnings;
  return [
    ...warnings,
    `The checks may be too weak: ${tried} responses were mutated in recorded histories, and no check detected any. Make sure that they inspect the responses.`,
  ];
}

/**
 * Coverage is the number of distinct event orders: sequences of four consecutive event kinds at one member. It is
 * estimated with a bottom-k sketch, which hashes each order and keeps the `SAMPLE_SIZE` smallest hashes.
 */
const SAMPLE_SIZE = 256;
const HASH_RANGE = 0x1_0000_0000;
/** A network frame's kind is its message type. Other events add this offset to their kind, to avoid collisions. */
const NON_FRAME_KIND_OFFSET = 64;

/** The hash of an event order, and the first seed that produced it. */
export type SampledEventOrder = readonly [hash: number, seed: number];

/** Samples the event orders of one run. */
export class EventOrderSketch {
  readonly #kindOf: (frame: Uint8Array) => number;
  /** The kinds of the last four events at each member, packed into one byte each. */
  readonly #recentKinds: number[];
  readonly #hashes = new Set<number>();
  /** Hashes at or above this limit are not in the sample. */
  #hashLimit: number;

  /** `campaignSample` is the campaign's sample so far. Orders that would not enter that sample are ignored. */
  constructor(
    { kindOf, members }: { readonly kindOf: (frame: Uint8Array) => number; readonly members: number },
    campaignSample: readonly SampledEventOrder[],
  ) {
    this.#kindOf = kindOf;
    this.#recentKinds = Array.from({ length: members + 1 }, () => 0);
    this.#hashLimit = campaignSample.length < SAMPLE_SIZE ? HASH_RANGE : lastHash(campaignSample) + 1;
  }

  record({ event }: QueuedEvent): void {
    if (event.type === 'timer' || event.type === 'turn') return;
    const kind = event.type === 'frame' ? this.#kindOf(event.frame) : NON_FRAME_KIND_OFFSET + EVENT_KINDS[event.type];
    const recentKinds = (((this.#recentKinds[event.member] ?? 0) << 8) | kind) >>> 0;
    this.#recentKinds[event.member] = recentKinds;
    const hash = mix(0, recentKinds);
    if (hash >= this.#hashLimit || this.#hashes.has(hash)) return;
    this.#hashes.add(hash);
    if (this.#hashes.size <= SAMPLE_SIZE) return;
    this.#hashLimit = Math.max(...this.#hashes);
    this.#hashes.delete(this.#hashLimit);
  }

  /** Returns this run's sample, attributed to `seed`. */
  sample(seed: number): readonly SampledEventOrder[] {
    return [...this.#hashes].sort((a, b) => a - b).map((hash) => [hash, seed]);
  }
}

export function mergeEventOrders(
  a: readonly SampledEventOrder[],
  b: readonly SampledEventOrder[],
): readonly SampledEventOrder[] {
  const merged: SampledEventOrder[] = [];
  for (let i = 0, j = 0; merged.length < SAMPLE_SIZE && (i < a.length || j < b.length);) {
    const [left, right] = [a[i], b[j]];
    const comparison = Math.sign((left?.[0] ?? HASH_RANGE) - (right?.[0] ?? HASH_RANGE));
    if (comparison <= 0) i++;
    if (comparison >= 0) j++;
    const [hash, seed] = (comparison <= 0 ? left : right) as SampledEventOrder;
    merged.push(comparison === 0 ? [hash, Math.min(seed, right?.[1] ?? seed)] : [hash, seed]);
  }
  return merged;
}

/** Estimates the number of distinct event orders seen. The result is exact below `SAMPLE_SIZE`. */
export function estimateEventOrderCount(sample: readonly SampledEventOrder[]): number {
  return sample.length < SAMPLE_SIZE ? sample.length : Math.round(((SAMPLE_SIZE - 1) * HASH_RANGE) / lastHash(sample));
}

function lastHash(sample: readonly SampledEventOrder[]): number {
  return sample.at(-1)?.[0] ?? 0;
}
