/** Measures, over many trials, how long a simulated five-member cluster stays leaderless after its leader crashes. */
import { assert, type RaftRules, type RaftTiming, utf8 } from '@polder/core/internal';
import { RandomStreams, SimulatedCluster } from '@polder/core/simulation';
import { NORMAL_NETWORK } from '@polder/core/simulation/internal';

export type NetworkConditions = Parameters<SimulatedCluster['setNetworkConditions']>[0];
type Filter = Exclude<SimulatedCluster['filter'], null>;

/** One-way latency, uniformly distributed. */
export interface LatencyRange {
  readonly minLatencyUs: number;
  readonly maxLatencyUs: number;
}

export function toNetworkConditions({ minLatencyUs: minUs, maxLatencyUs: maxUs }: LatencyRange): NetworkConditions {
  return { ...NORMAL_NETWORK, latency: { type: 'uniform', minUs, maxUs } };
}

export interface TrialOptions {
  readonly seed: number;
  readonly trials: number;
  readonly timing: Partial<RaftTiming> & Pick<RaftTiming, 'heartbeatUs'>;
  readonly rules: RaftRules;
  /** Network conditions after the crash. With `hasSlowHeartbeats`, they apply before the crash too. */
  readonly network: NetworkConditions;
  /** Whether the last heartbeats before the crash are subject to the latency of `network`. */
  readonly hasSlowHeartbeats: boolean;
  /** Whether two of the four survivors lag behind (by one and two entries), and so cannot be elected. */
  readonly hasUnequalLogs: boolean;
  /** Time limit for the election in one trial. */
  readonly limitUs: number;
}

export interface Downtimes {
  /** Times from the crash until another member leads, in ascending order. */
  readonly durationsMs: readonly number[];
  /** Number of trials that timed out. */
  readonly unfinished: number;
  /** Number of trials that were rerun, because an election timeout expired before the crash. */
  readonly repeated: number;
}

const MEMBERS = 5;
/** The cluster is replaced after this many trials, because its log is never compacted. */
const TRIALS_PER_CLUSTER = 50;
const SETTLE_LIMIT_US = 10_000_000;
const SETTLE_ATTEMPTS = 20;
/** Number of heartbeats to wait after setting up the network and the logs, before crashing the leader. */
const HEARTBEATS_BEFORE_CRASH = 2;
const FAST_DISK = { minLatencyUs: 20, maxLatencyUs: 50 };
const RANDOM_STREAM = { order: 1, crash: 2, latency: 3, start: 4 } as const;
const PUT = { type: 'put', key: utf8('k'), value: utf8('v') } as const;

export function measureDowntimes(options: TrialOptions): Downtimes {
  const random = new RandomStreams(options.seed);
  const durationsMs: number[] = [];
  let unfinished = 0;
  let repeated = 0;
  let clusterCount = 0;
  let runner: TrialRunner | null = null;
  for (let completedTrials = 0; completedTrials < options.trials;) {
    if (runner === null || runner.runCount === TRIALS_PER_CLUSTER) {
      runner = new TrialRunner(options.seed * 1_000 + ++clusterCount, options, random);
    }
    const downtimeUs = runner.run();
    if (downtimeUs === 'repeat') {
      repeated++;
      assert(repeated < 20 * options.trials, 'too many trials lost their leader before the crash');
      continue;
    }
    completedTrials++;
    if (downtimeUs === 'unfinished') {
      unfinished++;
      runner = null;
    } else {
      durationsMs.push(downtimeUs / 1_000);
    }
  }
  return { durationsMs: durationsMs.sort((a, b) => a - b), unfinished, repeated };
}

/** Returns the mean time from a broadcast to the slowest of the four responses. */
export function estimateBroadcastMs({ minLatencyUs, maxLatencyUs }: LatencyRange, rounds = 10_000): number {
  const random = new RandomStreams(1);
  const latencyUs = (peer: number): number => {
    return minLatencyUs + random.nextInt(RANDOM_STREAM.latency, peer, maxLatencyUs - minLatencyUs + 1);
  };
  let sumUs = 0;
  for (let i = 0; i < rounds; i++) sumUs += Math.max(...[1, 2, 3, 4].map((peer) => latencyUs(peer) + latencyUs(peer)));
  return sumUs / rounds / 1_000;
}

class TrialRunner {
  runCount = 0;
  readonly #cluster: SimulatedCluster;
  readonly #options: TrialOptions;
  readonly #random: RandomStreams;

  constructor(seed: number, options: TrialOptions, random: RandomStreams) {
    const { timing, rules } = options;
    const noCompaction = { snapshotEntries: 1_000_000, trailingEntries: 1_000_000 };
    this.#cluster = new SimulatedCluster({
      seed,
      members: MEMBERS,
      timing,
      rules,
      diskSpeed: FAST_DISK,
      ...noCompaction,
    });
    this.#options = options;
    this.#random = random;
  }

  /**
   * Runs one trial, and returns the microseconds from the crash until a new leader is elected. Returns 'repeat' if the
   * trial is invalid and must be rerun, or 'unfinished' if the election timed out.
   */
  run(): number | 'repeat' | 'unfinished' {
    const cluster = this.#cluster;
    const { timing, network, hasSlowHeartbeats, hasUnequalLogs, limitUs } = this.#options;
    this.runCount++;
    this.#settle();
    const leader = cluster.leader();
    const targetIndexes = hasUnequalLogs ? this.#pickTargetIndexes(leader) : [];
    let lastHeartbeatUs = 0;
    const lagFilter = createLagFilter(leader, new Map(targetIndexes));
    cluster.filter = (from, to, message) => {
      if (from === leader && message.type === 'append') lastHeartbeatUs = cluster.nowUs;
      return lagFilter(from, to, message);
    };
    if (hasUnequalLogs) this.#replicateToTargets(leader, targetIndexes);
    if (hasSlowHeartbeats) cluster.setNetworkConditions(network);
    for (let beat = 0; beat <= HEARTBEATS_BEFORE_CRASH; beat++) {
      const startUs = cluster.nowUs;
      cluster.runUntil(() => lastHeartbeatUs > startUs, 2 * timing.heartbeatUs);
    }
    cluster.run(this.#random.nextInt(RANDOM_STREAM.crash, 0, timing.heartbeatUs));
    const keptLeadership = cluster.leader() === leader && cluster.status().every((status) => status?.leader === leader);
    const logsMatchTargets = targetIndexes.every(
      ([member, last]) => cluster.member(member).status()?.lastIndex === last,
    );
    const crashedUs = cluster.nowUs;
    cluster.setNetworkConditions(network);
    cluster.crash(leader);
    const hasNewLeader = cluster.runUntil(() => cluster.leader() !== 0, limitUs);
    const downtimeUs = cluster.nowUs - crashedUs;
    cluster.restart(leader);
    if (!keptLeadership || !logsMatchTargets) return 'repeat';
    return hasNewLeader ? downtimeUs : 'unfinished';
  }

  /** Waits until all members are up, follow the same leader, and have committed its whole log. */
  #settle(): void {
    const cluster = this.#cluster;
    const isSettled = (): boolean => {
      const leader = cluster.leader();
      if (leader === 0) return false;
      const lastIndex = cluster.member(leader).status()?.lastIndex;
      return cluster.status().every((status) => status?.leader === leader && status.commitIndex === lastIndex);
    };
    cluster.filter = null;
    cluster.setNetworkConditions(NORMAL_NETWORK);
    for (let attempt = 0; attempt < SETTLE_ATTEMPTS; attempt++) {
      if (cluster.runUntil(isSettled, SETTLE_LIMIT_US)) return;
      // With fixed timeouts, members that time out together split the vote forever. Restart the members one by one to
      // stagger their timers.
      for (const id of cluster.ids) {
        cluster.crash(id);
        cluster.run(5_000 + this.#random.nextInt(RANDOM_STREAM.start, id, 20_000));
        cluster.restart(id);
      }
    }
    throw new Error('a fault-free cluster failed to elect a leader: check the benchmark setup');
  }

  /** Returns each follower's target last index. The four followers get 2, 2, 1 and 0 more entries. */
  #pickTargetIndexes(leader: number): [number, number][] {
    const lastIndex = this.#cluster.member(leader).status()?.lastIndex ?? 0;
    const followers = this.#shuffle(this.#cluster.ids.filter((id) => id !== leader));
    return followers.map((id, i) => [id, lastIndex + (i < 2 ? 2 : 3 - i)]);
  }

  #replicateToTargets(leader: number, targetIndexes: readonly [number, number][]): void {
    const cluster = this.#cluster;
    const lastIndex = cluster.member(leader).status()?.lastIndex ?? 0;
    for (let entries = 1; entries <= 2; entries++) {
      cluster.propose(leader, PUT);
      const hasArrived = ([id, last]: readonly [number, number]): boolean =>
        cluster.member(id).status()?.lastIndex === Math.min(last, lastIndex + entries);
      cluster.runUntil(() => targetIndexes.every(hasArrived), 5_000);
    }
  }

  #shuffle(members: number[]): number[] {
    for (let i = members.length - 1; i > 0; i--) {
      const j = this.#random.nextInt(RANDOM_STREAM.order, i, i + 1);
      [members[i], members[j]] = [members[j] ?? 0, members[i] ?? 0];
    }
    return members;
  }
}

/**
 * Returns a message filter that keeps each follower's log at or below its target index. Conflict responses are dropped
 * too. If they arrived, the leader would attach the missing entries to every heartbeat, the filter would drop those
 * heartbeats, and the follower would time out.
 */
function createLagFilter(leader: number, maxIndexes: ReadonlyMap<number, number>): Filter {
  return (from, to, message) => {
    if (maxIndexes.size > 0 && to === leader && message.type === 'conflict') return 'drop';
    const last = from === leader && message.type === 'append' ? message.entries.at(-1) : undefined;
    return last !== undefined && last.index > (maxIndexes.get(to) ?? last.index) ? 'drop' : 'deliver';
  };
}
