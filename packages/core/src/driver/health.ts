import { type Archive, Archived, bool, varint } from '../consensus/codecs.ts';
import { FITNESS } from '../consensus/eligibility.ts';
import type { Fitness, ReplicaEvent, ReplicaStatus } from '../consensus/replica.ts';
import type { DriverEvent } from './options.ts';
import { ApplyLagMeter, STALL_RULES, StallDetector, type StallRules, type Waits } from './stall-detector.ts';

export interface HealthOptions {
  readonly electionTimeoutUs: number;
  readonly rules: Partial<StallRules> | undefined;
  readonly step: (event: ReplicaEvent<never>) => void;
  readonly report: (event: DriverEvent) => void;
}

export interface HealthSample {
  readonly waits: Waits;
  readonly replica: ReplicaStatus;
  readonly appliedIndex: number;
  readonly isStoreFull: boolean;
  readonly isRepairing: boolean;
}

/**
 * Decides whether a member is healthy enough to lead (its `Fitness`) and to accept requests, and informs its replica.
 */
export class Health extends Archived {
  readonly #options: HealthOptions;
  readonly #rules: StallRules;
  readonly #stalls: StallDetector;
  readonly lag: ApplyLagMeter;
  #fitness: Fitness = 'sound';
  isDiskStalled = false;
  /** Whether requests that depend on applying an entry are rejected, so that their clients try another member. */
  rejectsRequests = false;
  /** Counts the log's completed disk operations, starting at 1. The stall detector treats any change as progress. */
  logProgress = 1;

  constructor(options: HealthOptions) {
    super();
    this.#options = options;
    this.#rules = { ...STALL_RULES, ...options.rules };
    this.#stalls = new StallDetector(options.electionTimeoutUs);
    this.lag = new ApplyLagMeter(this.#rules);
  }

  /** Called at the end of each driver iteration. */
  observe(nowUs: number, { waits, replica, appliedIndex, isStoreFull, isRepairing }: HealthSample): void {
    const { step, report } = this.#options;
    const stalls = this.#stalls;
    stalls.observe(nowUs, waits);
    this.lag.observe(nowUs, replica.role === 'leader' ? replica.lastIndex : 0, appliedIndex);

    const fitness = this.#rules.fitness(stalls, isRepairing);
    if (fitness !== this.#fitness) step({ type: 'fitness', fitness });
    this.#fitness = fitness;

    // A full store is not a stalled disk: it has its own alarm, and a restart would not help.
    const isBlocked = stalls.log || (stalls.apply && !isStoreFull);
    const isDiskStalled = isBlocked || stalls.checkpoint;
    if (isDiskStalled !== this.isDiskStalled) report({ type: isDiskStalled ? 'diskStalled' : 'diskResumed' });
    this.isDiskStalled = isDiskStalled;

    // A single-member cluster keeps accepting requests, because its clients cannot fail over.
    const rejectsRequests = isRepairing || (isBlocked && replica.configuration.members.length > 1);
    if (rejectsRequests && !this.rejectsRequests) step({ type: 'control', command: { type: 'abandonProposals' } });
    this.rejectsRequests = rejectsRequests;
  }

  /** Saves or restores this object's state: `field` writes the given value, or returns the stored one. */
  archive(field: Archive): void {
    this.#stalls.archive(field);
    this.lag.archive(field);
    this.#fitness = field(FITNESS, this.#fitness);
    this.isDiskStalled = field(bool, this.isDiskStalled);
    this.rejectsRequests = field(bool, this.rejectsRequests);
    this.logProgress = field(varint, this.logProgress);
  }
}
