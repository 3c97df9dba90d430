/**
 * The settings of one simulated run of the job queue. Each seed enables a random subset of the features and faults,
 * because some features mask bugs in others (Groce et al., "Swarm Testing", 2012).
 */
import { DEFAULT_LIMITS } from '@polder/core/kv/internal';
import { DEFAULT_TTL } from '../../../src/recipes/shared/leases.ts';
import type { Priority } from '../../../src/store/types.ts';
import { toMilliseconds } from '../../../src/support/duration.ts';
import { type Condition, randomCondition } from '../conditions.ts';
import type { Random } from './random.ts';

export const HOUR_MS = 3_600_000;

const FEATURES = [
  'ids',
  'addAll',
  'transactions',
  'priorities',
  'delays',
  'failures',
  'slowJobs',
  'commits',
  'followUps',
  'signals',
  'progress',
  'brokenCallbacks',
  'oddInput',
  'cancel',
  'cancelRunning',
  'reschedule',
  'replace',
  'postpone',
  'deadLetters',
  'pause',
  'stops',
  'closes',
  'kills',
  'failingBulkAdds',
  'steps',
] as const;
const RARE_FEATURES = [
  'crashingJobs',
  'longDelays',
  'mixedLimits',
  'largeValues',
  'rateLimit',
  'blockingJobs',
  'secondQueue',
] as const;
const FAULTS = ['requests', 'pauses', 'partitions', 'latency', 'revocations', 'elections', 'compactions'] as const;

export type Feature = (typeof FEATURES)[number] | (typeof RARE_FEATURES)[number];
export type FaultType = (typeof FAULTS)[number];

/** A concurrency group: the jobs that share a key. */
export interface Group {
  readonly key: string;
  /** Each job of the group gets one of these concurrency limits. */
  readonly limits: readonly number[];
  /** Null if the group's jobs have different priorities. */
  readonly priority: Priority | null;
}

export interface Settings {
  readonly features: readonly Feature[];
  /** If empty, the run has no fault phase. */
  readonly faults: readonly FaultType[];
  /** A condition that lasts for the whole run, including the quiet phase. */
  readonly condition?: Condition;
  readonly faultPhaseMs: number;
  readonly quietPhaseMs: number;
  /**
   * If true, requests are encoded for gRPC, which is slower. If false, they are passed directly, as to an embedded
   * member.
   */
  readonly usesGrpc: boolean;
  /** The maximum one-way latency. Liveness (Q8 in `queue/SPEC.md`) assumes that a round trip takes at most 50 ms. */
  readonly maxLatencyMs: number;
  readonly maxRequestBytes: number;
  readonly maxSkewMs: number;
  /** The concurrency of each worker. */
  readonly workers: readonly number[];
  readonly producers: number;
  readonly attempts: number;
  readonly ttlMs: number;
  readonly timeoutMs: number | undefined;
  readonly rateLimit: { readonly limit: number; readonly per: number } | undefined;
  readonly groups: readonly Group[];
  /** The fraction of jobs that belong to a group. */
  readonly keyedShare: number;
  /** The maximum duration of a normal job (one that `slowJobs` does not affect). */
  readonly maxJobMs: number;
  /** The number of jobs added before the first worker starts. */
  readonly backlog: number;
  /** How long the backlog waits for the first worker. */
  readonly backlogAgeMs: number;
  /** The number of `addAll` calls that add the backlog. */
  readonly backlogParts: number;
  /**
   * The fraction of batches that are bursts: all their jobs belong to one group. Without bursts, fair scheduling
   * behaves like FIFO.
   */
  readonly burstShare: number;
  /** Mean time between two calls of one producer. */
  readonly addEveryMs: number;
}

export const PRIORITIES: readonly Priority[] = ['high', 'normal', 'low'];

/** Names that are long, are prefixes of each other, or have a special meaning in paths, URLs or JavaScript. */
const UNUSUAL_NAMES = [
  'a',
  'a/',
  'a/b',
  'a%2Fb',
  '%',
  '/',
  '\0',
  '..',
  '__proto__',
  '"\\',
  'é😀',
  '\uffff',
  ' ',
  'long'.repeat(150),
];

/** Returns a distinct name for each index. */
export function unusualName(index: number): string {
  return `${UNUSUAL_NAMES[index % UNUSUAL_NAMES.length]}${index < UNUSUAL_NAMES.length ? '' : index}`;
}

export function randomSettings(random: Random): Settings {
  const features = [...random.subset(FEATURES, random.pick([0.15, 0.4, 0.7])), ...random.subset(RARE_FEATURES, 0.06)];
  const faults = random.chance(0.6) ? random.subset(FAULTS, random.pick([0.3, 0.7])) : [];
  const workerCount = random.chance(0.08) ? random.between(6, 20) : random.between(1, 4);
  const settings: Settings = {
    features,
    faults,
    faultPhaseMs: faults.length === 0 ? 0 : random.between(2_000, 10_000),
    quietPhaseMs: random.between(2_000, 6_000),
    usesGrpc: random.chance(0.15),
    maxLatencyMs: random.pick([2, 10, 25]),
    maxRequestBytes: random.chance(0.15) ? 65_536 : DEFAULT_LIMITS.requestBytes,
    maxSkewMs: random.pick([0, 0, 0, 0, 200, 5_000, 25_000, HOUR_MS]),
    workers: Array.from({ length: workerCount }, () => random.pick([1, 1, 2, 4, 16])),
    producers: random.between(1, 3),
    attempts: random.pick([1, 2, 3, 5]),
    ttlMs: random.pick([2_000, 3_000, 3_000, 10_000]),
    timeoutMs: random.pick([undefined, undefined, 300, 2_000]),
    rateLimit: features.includes('rateLimit')
      ? { limit: random.pick([2, 5, 20]), per: random.pick([300, 1_000]) }
      : undefined,
    groups: createGroups(random, features, random.pick([0, 1, 2, 3, 8])),
    keyedShare: random.pick([0.5, 0.8, 1]),
    maxJobMs: random.pick([0, 20, 300]),
    backlog: random.pick([0, 0, 5, 25]),
    backlogAgeMs: random.pick([0, 15_000, 3 * HOUR_MS]),
    backlogParts: random.between(1, 3),
    burstShare: 0.3,
    addEveryMs: random.pick([700, 2_000, 4_000]),
  };
  // Quick jobs make a worker prefetch the jobs that then block it.
  if (features.includes('blockingJobs'))
    return { ...settings, workers: [1], maxJobMs: 0, backlog: 40, keyedShare: 0.2 };
  if (features.includes('secondQueue') && random.chance(0.5))
    return {
      ...settings,
      features: ['secondQueue', 'crashingJobs'],
      faults: [],
      workers: [2],
      attempts: 3,
      backlog: 25,
    };
  // With this many workers and jobs, each worker reads on after its last page of the index.
  if (workerCount >= 8 && settings.backlog > 0 && settings.rateLimit === undefined)
    return { ...settings, backlog: 150 + 4 * settings.backlog, keyedShare: 0.2 };
  const profileRoll = random.between(1, 100);
  if (profileRoll <= 10) return withLongBacklog(random, settings);
  // Races need overlapping calls. These runs are short, to keep them cheap.
  if (profileRoll <= 30) {
    const groups = settings.groups.slice(0, 2);
    return {
      ...settings,
      groups,
      addEveryMs: 80,
      faultPhaseMs: Math.min(settings.faultPhaseMs, 1_000),
      quietPhaseMs: 600,
      maxJobMs: 20,
    };
  }
  return settings;
}

/** Returns settings with a lasting condition instead of a fault phase, and with the default `ttl`. */
export function randomLastingSettings(random: Random): Settings {
  const settings = randomSettings(random);
  // The operator has a process too.
  const condition = randomCondition(random, settings.producers + 1 + settings.workers.length);
  return {
    ...settings,
    condition,
    faults: [],
    faultPhaseMs: 0,
    quietPhaseMs: 4 * settings.quietPhaseMs,
    ttlMs: toMilliseconds(DEFAULT_TTL, 'ttl'),
    maxSkewMs: condition.type === 'wrongClock' ? Math.abs(condition.skewMs) : 0,
  };
}

/**
 * Returns settings with a long backlog, which is needed to exercise fairness, high limits and full batches. The other
 * phases are shortened to keep the run cheap.
 */
function withLongBacklog(random: Random, settings: Settings): Settings {
  const shortRunSettings = {
    ...settings,
    features: settings.features.filter((feature) => !['slowJobs', 'crashingJobs', 'delays'].includes(feature)),
    faultPhaseMs: Math.min(settings.faultPhaseMs, 2_000),
    quietPhaseMs: 2_000,
    addEveryMs: 4_000,
    maxJobMs: 50,
    rateLimit: undefined,
  };
  const fewWorkers = settings.workers.slice(0, 2);
  const highConcurrencyWorkers = [random.pick([50, 150]), ...fewWorkers.slice(1)];
  const highLimitGroups = [{ key: 'wide', limits: [random.pick([50, 100])], priority: 'normal' } as const];
  const profileRoll = random.between(1, 100);
  if (profileRoll <= 70) {
    const groups = createGroups(random, [], random.between(2, 8));
    const bursts = {
      backlog: random.between(60, 110),
      backlogParts: 5,
      burstShare: 0.9,
      maxJobMs: random.pick([50, 300]),
    };
    // A fault phase would drain the backlog before fairness is checked.
    const faults = random.chance(0.7) ? [] : settings.faults;
    return {
      ...shortRunSettings,
      ...bursts,
      groups,
      faults,
      workers: fewWorkers.map((concurrency) => Math.min(concurrency, 4)),
    };
  }
  if (profileRoll <= 85)
    return {
      ...shortRunSettings,
      groups: highLimitGroups,
      workers: highConcurrencyWorkers,
      backlog: random.between(150, 300),
    };
  if (profileRoll <= 97) {
    const groups = createGroups(random, settings.features, random.between(50, 200));
    return { ...shortRunSettings, groups, workers: highConcurrencyWorkers, backlog: random.between(150, 300) };
  }
  // A backlog this deep exercises a separate code path, which reads very large key ranges.
  const deepBacklog = {
    groups: random.pick([[], highLimitGroups]),
    keyedShare: 1,
    backlog: random.between(1_200, 1_500),
  };
  return { ...shortRunSettings, ...deepBacklog, workers: highConcurrencyWorkers };
}

function createGroups(random: Random, features: readonly Feature[], count: number): Group[] {
  const firstNameIndex = random.between(0, UNUSUAL_NAMES.length - 1);
  const pickLimit = (): number => random.pick([1, 1, 1, 2, 3, 5]);
  return Array.from({ length: count }, (_, index) => ({
    key: features.includes('oddInput') ? unusualName(firstNameIndex + index) : `g${index}`,
    limits: features.includes('mixedLimits') ? [pickLimit(), pickLimit()] : [pickLimit()],
    priority: features.includes('priorities') ? random.pick([...PRIORITIES, null]) : 'normal',
  }));
}
