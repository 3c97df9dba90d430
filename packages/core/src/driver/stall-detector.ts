/** Detects that a member makes no progress although its process is running. SPEC.md, "A stalled disk", explains the limits. */
import { type FieldSerializer, SerializableState, varint } from '../consensus/codecs.ts';
import type { LeaderEligibility } from '../consensus/replica.ts';

/**
 * Stall limits, in election timeouts. The checkpoint limit is higher because a checkpoint writes much more than a log
 * batch.
 */
const LOG_STALL_LIMIT = 3;
const APPLY_STALL_LIMIT = 3;
const CHECKPOINT_STALL_LIMIT = 5;
/** A leader that applies entries within this time counts as able to serve lease renewals. */
const MAX_SERVING_LAG_US = 250_000;

export interface Stalls {
  /** Whether a log operation is overdue. */
  readonly log: boolean;
  /** Whether a store checkpoint is overdue. */
  readonly checkpoint: boolean;
  /** Whether committed entries have waited too long to be applied, because the store is hung or full. */
  readonly apply: boolean;
}

/** The rules for handling stalls. Tests replace one rule at a time to inject bugs. */
export interface StallRules {
  /** Decides whether a member may lead. */
  readonly getLeaderEligibility: (stalls: Stalls, isStoreImpaired: boolean) => LeaderEligibility;
  /**
   * Returns how much of a leader's apply latency (`waitedUs`) counts as an outage. Leases do not age during an outage.
   */
  readonly computeOutageUs: (waitedUs: number) => number;
}

export const STALL_RULES: StallRules = {
  getLeaderEligibility: ({ log, checkpoint, apply }, isStoreImpaired) => {
    if (log) return 'unable';
    return checkpoint || apply || isStoreImpaired ? 'impaired' : 'sound';
  },
  computeOutageUs: (waitedUs) => Math.max(0, waitedUs - MAX_SERVING_LAG_US),
};

/**
 * Detects when one kind of operation takes too long. The limit is at least twice the previous operation's duration, so
 * a consistently slow disk is reported as stalled only once.
 */
class Watchdog extends SerializableState {
  readonly #limitUs: number;
  /** Identifies the current wait; 0 if there is none. */
  #waitId = 0;
  #waitedUs = 0;
  #previousWaitUs = 0;

  constructor(limitUs: number) {
    super();
    this.#limitUs = limitUs;
  }

  get isOverdue(): boolean {
    return this.#waitedUs >= Math.max(this.#limitUs, 2 * this.#previousWaitUs);
  }

  observe(waitId: number, elapsedUs: number): void {
    if (this.#waitId !== 0) this.#waitedUs += elapsedUs;
    if (waitId === this.#waitId) return;
    if (this.#waitId !== 0) this.#previousWaitUs = this.#waitedUs;
    this.#waitId = waitId;
    this.#waitedUs = 0;
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#waitId = field(varint, this.#waitId);
    this.#waitedUs = field(varint, this.#waitedUs);
    this.#previousWaitUs = field(varint, this.#previousWaitUs);
  }
}

/** The ID of the pending operation of each kind, or 0 if there is none. A new ID means that there was progress. */
export type ProgressCounters = Readonly<Record<keyof Stalls, number>>;

/**
 * The driver calls `observe` at the end of each iteration. The detector needs no timer, because the replica's own
 * deadlines cause regular iterations.
 */
export class StallDetector extends SerializableState implements Stalls {
  readonly #electionTimeoutUs: number;
  readonly #log: Watchdog;
  readonly #checkpoint: Watchdog;
  readonly #apply: Watchdog;
  #lastObservedUs = 0;

  constructor(electionTimeoutUs: number) {
    super();
    this.#electionTimeoutUs = electionTimeoutUs;
    this.#log = new Watchdog(LOG_STALL_LIMIT * electionTimeoutUs);
    this.#checkpoint = new Watchdog(CHECKPOINT_STALL_LIMIT * electionTimeoutUs);
    this.#apply = new Watchdog(APPLY_STALL_LIMIT * electionTimeoutUs);
  }

  get log(): boolean {
    return this.#log.isOverdue;
  }

  get checkpoint(): boolean {
    return this.#checkpoint.isOverdue;
  }

  get apply(): boolean {
    return this.#apply.isOverdue;
  }

  /**
   * Advances the watchdogs. Each call adds at most one election timeout. A longer gap suggests that the whole process
   * was paused, and then the disk may have finished long ago, with its result still queued.
   */
  observe(nowUs: number, { log, checkpoint, apply }: ProgressCounters): void {
    const elapsedUs = Math.min(nowUs - this.#lastObservedUs, this.#electionTimeoutUs);
    this.#lastObservedUs = nowUs;
    this.#log.observe(log, elapsedUs);
    this.#checkpoint.observe(checkpoint, elapsedUs);
    this.#apply.observe(apply, elapsedUs);
  }

  serializeFields(field: FieldSerializer): void {
    this.#lastObservedUs = field(varint, this.#lastObservedUs);
    for (const watchdog of [this.#log, this.#checkpoint, this.#apply]) watchdog.serializeFields(field);
  }
}

/**
 * Measures how long a leader is unable to serve lease renewals. A renewal is a linearizable read, so it waits until all
 * earlier entries are applied. The meter samples one entry at a time, timing it from append to apply.
 */
export class ApplyLagMeter extends SerializableState {
  readonly #rules: StallRules;
  /** Index of the sampled entry, or 0. */
  #sampledIndex = 0;
  #sampledAtUs = 0;
  #reportedOutageUs = 0;

  constructor(rules: StallRules) {
    super();
    this.#rules = rules;
  }

  /** Called at the end of each driver iteration. `lastIndex` is 0 unless this member leads. */
  observe(nowUs: number, lastIndex: number, appliedIndex: number): void {
    if (this.#sampledIndex > appliedIndex && lastIndex > 0) return;
    this.#sampledIndex = lastIndex > appliedIndex ? lastIndex : 0;
    this.#sampledAtUs = nowUs;
    this.#reportedOutageUs = 0;
  }

  /** Returns how long the leader has been unable to serve renewals since the last call. */
  takeOutageUs(nowUs: number): number {
    if (this.#sampledIndex === 0) return 0;
    const previouslyReportedUs = this.#reportedOutageUs;
    this.#reportedOutageUs = this.#rules.computeOutageUs(nowUs - this.#sampledAtUs);
    return this.#reportedOutageUs - previouslyReportedUs;
  }

  serializeFields(field: FieldSerializer): void {
    this.#sampledIndex = field(varint, this.#sampledIndex);
    this.#sampledAtUs = field(varint, this.#sampledAtUs);
    this.#reportedOutageUs = field(varint, this.#reportedOutageUs);
  }
}
