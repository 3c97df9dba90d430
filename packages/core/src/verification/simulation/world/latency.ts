/**
 * Latency distributions for the frames (messages) of the simulated network. Logarithms and exponentials are computed
 * with basic arithmetic, because `Math.log` and `Math.exp` give different results in different JavaScript engines,
 * which would break determinism (rule D3 in zoo/README.md).
 */
import { AssertionError, assert, defined, unreachable } from '../../../base/assert.ts';

/** A distribution of latencies. */
export type Latency =
  | { readonly type: 'uniform'; readonly minUs: number; readonly maxUs: number }
  /** `minUs` plus an exponentially distributed time, which models queueing delay. */
  | { readonly type: 'exponential'; readonly minUs: number; readonly meanUs: number }
  /**
   * A Pareto distribution. Its heavy tail is typical of disks and shared networks. `alphaThousandths` is alpha × 1,000,
   * so 1510 means 1.51.
   */
  | { readonly type: 'pareto'; readonly minUs: number; readonly alphaThousandths: number }
  /**
   * Member i + 1 is in `regions[i]`. Each frame takes half the round-trip time between the two regions, plus up to
   * `jitterPercent` percent.
   */
  | { readonly type: 'regions'; readonly regions: readonly Region[]; readonly jitterPercent: number }
  /** One of several distributions, chosen by weight; for example, usual latencies and a tail. */
  | { readonly type: 'mixture'; readonly parts: readonly MixturePart[] }
  /**
   * Measured latencies, as evenly spaced quantiles in ascending order, from the minimum to the maximum. Values between
   * them are interpolated.
   */
  | { readonly type: 'measured'; readonly quantilesUs: readonly number[] }
  /** Member i + 1 is at site `placeOf[i]`. `between[a][b]` is the latency from site a to site b. */
  | {
      readonly type: 'links';
      readonly placeOf: readonly number[];
      readonly between: readonly (readonly Latency[])[];
    };

/** One part of a mixture of latencies. */
export interface MixturePart {
  /** The part's probability, per million. The last part takes the remainder. */
  readonly perMillion: number;
  readonly latency: Latency;
}

/** The name of a cloud region. */
export type Region = (typeof REGIONS)[number];

/** Cloud regions whose round trips are known. */
export const REGIONS = ['virginia', 'oregon', 'ireland', 'frankfurt', 'singapore', 'sydney', 'saopaulo'] as const;

/** Median round-trip times between public cloud regions, rounded to milliseconds. Within a region, the time is 1 ms. */
const ROUND_TRIP_MS: readonly (readonly number[])[] = [
  [1, 62, 68, 90, 216, 198, 114],
  [62, 1, 124, 145, 165, 139, 175],
  [68, 124, 1, 25, 176, 256, 177],
  [90, 145, 25, 1, 158, 280, 202],
  [216, 165, 176, 158, 1, 92, 326],
  [198, 139, 256, 280, 92, 1, 311],
  [114, 175, 177, 202, 326, 311, 1],
];

/** A cap on the latency of any frame, which truncates heavy tails. */
const MAX_LATENCY_US = 600_000_000;
const TWO_TO_32 = 0x100000000;
const LN_2 = 0.6931471805599453;

/** Samples a latency in whole microseconds. `randomBits` is a random 32-bit value. */
export function sampleUs(latency: Latency, from: number, to: number, randomBits: number): number {
  switch (latency.type) {
    case 'uniform':
      return latency.minUs + Math.floor((randomBits / TWO_TO_32) * (latency.maxUs - latency.minUs + 1));
    case 'exponential':
      return clampLatency(latency.minUs + Math.floor(negativeLog(randomBits) * latency.meanUs));
    case 'pareto':
      return clampLatency(
        Math.floor(latency.minUs * exponential((negativeLog(randomBits) * 1_000) / latency.alphaThousandths)),
      );
    case 'regions': {
      const oneWayUs = roundTripMs(latency, from, to) * 500;
      return oneWayUs + Math.floor((randomBits / TWO_TO_32) * ((oneWayUs * latency.jitterPercent) / 100));
    }
    case 'mixture':
      return sampleMixtureUs(latency.parts, from, to, randomBits);
    case 'measured':
      return sampleMeasuredUs(latency.quantilesUs, randomBits);
    case 'links':
      return sampleUs(getLinkLatency(latency, from, to), from, to, randomBits);
    default:
      return unreachable(latency);
  }
}

/**
 * Samples a mixture with a single random number. The random range is split into one interval per part, by weight. The
 * interval that the number falls into selects the part. The position within that interval selects the value.
 */
function sampleMixtureUs(parts: readonly MixturePart[], from: number, to: number, randomBits: number): number {
  let remainder = randomBits;
  let remainingRange = TWO_TO_32;
  for (const [i, { perMillion, latency }] of parts.entries()) {
    const intervalWidth = i === parts.length - 1 ? remainingRange : (perMillion / 1_000_000) * TWO_TO_32;
    if (remainder < intervalWidth)
      return sampleUs(latency, from, to, Math.floor((remainder / intervalWidth) * TWO_TO_32));
    remainder -= intervalWidth;
    remainingRange -= intervalWidth;
  }
  throw new AssertionError('the last part of a mixture covers the remaining probability');
}

function sampleMeasuredUs(quantilesUs: readonly number[], randomBits: number): number {
  const position = (randomBits / TWO_TO_32) * (quantilesUs.length - 1);
  const index = Math.floor(position);
  const low = defined(quantilesUs[index], 'a measured latency has quantiles');
  const high = quantilesUs[index + 1] ?? low;
  return low + Math.floor((position - index) * (high - low));
}

function getLinkLatency({ placeOf, between }: Extract<Latency, { type: 'links' }>, from: number, to: number): Latency {
  const row = between[defined(placeOf[from - 1], 'every member has a site')];
  const column = defined(placeOf[to - 1], 'every member has a site');
  return defined(row?.[column], 'every pair of sites has a link');
}

/** Throws an AssertionError if a distribution is invalid. */
export function checkLatency(latency: Latency): void {
  if (latency.type === 'uniform') assert(latency.maxUs >= latency.minUs, 'a latency range must not be empty');
  if (latency.type === 'pareto')
    assert(latency.alphaThousandths >= 500, 'a Pareto tail needs an alpha of at least 0.5');
  if (latency.type === 'mixture') {
    assert(latency.parts.length > 0, 'a mixture needs at least one part');
    for (const part of latency.parts) checkLatency(part.latency);
  }
  if (latency.type === 'measured')
    assert(isAscending(latency.quantilesUs), 'measured quantiles must be non-empty and ascending');
  if (latency.type === 'links') for (const each of latency.between.flat()) checkLatency(each);
}

function isAscending(values: readonly number[]): boolean {
  return values.length > 0 && values.every((value, i) => value >= (values[i - 1] ?? 0));
}

/** Returns the round trip between two regions, in milliseconds. */
export function knownRoundTripMs(from: Region, to: Region): number {
  return defined(ROUND_TRIP_MS[REGIONS.indexOf(from)]?.[REGIONS.indexOf(to)], 'every pair of regions has a round trip');
}

function roundTripMs({ regions }: Extract<Latency, { type: 'regions' }>, from: number, to: number): number {
  const endpoints = [regions[from - 1], regions[to - 1]].map((region) => defined(region, 'every member has a region'));
  return knownRoundTripMs(...(endpoints as [Region, Region]));
}

function clampLatency(us: number): number {
  return us < MAX_LATENCY_US ? us : MAX_LATENCY_US;
}

/** Maps a random 32-bit value to x in (0, 1] and returns -ln(x). */
export function negativeLog(randomBits: number): number {
  const x = (randomBits + 1) / TWO_TO_32;
  // x = mantissa / 2^shift with the mantissa in [1, 2).
  let mantissa = x;
  let shift = 0;
  while (mantissa < 1) {
    mantissa *= 2;
    shift++;
  }
  // ln m = 2 atanh((m - 1) / (m + 1)). The argument is below 1/3, so eleven terms are exact enough for microseconds.
  const z = (mantissa - 1) / (mantissa + 1);
  let power = z;
  let sum = 0;
  for (let k = 1; k <= 21; k += 2) {
    sum += power / k;
    power *= z * z;
  }
  return shift * LN_2 - 2 * sum;
}

/** Returns e^x for x >= 0. */
export function exponential(x: number): number {
  const doublings = Math.floor(x / LN_2);
  if (doublings > 60) return Number.MAX_SAFE_INTEGER;
  const remainder = x - doublings * LN_2;
  let term = 1;
  let sum = 1;
  for (let k = 1; k <= 16; k++) {
    term *= remainder / k;
    sum += term;
  }
  for (let i = 0; i < doublings; i++) sum *= 2;
  return sum;
}
