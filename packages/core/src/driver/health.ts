import { bool, type FieldSerializer, SerializableState, varint } from '../consensus/codecs.ts';
import { ELIGIBILITY_CODEC } from '../consensus/eligibility.ts';
import type { LeaderEligibility, ReplicaEvent, ReplicaStatus } from '../consensus/replica.ts';
import type { DriverEvent } from './options.ts';
import { ApplyLagMeter, type ProgressCounters, STALL_RULES, StallDetector, type StallRules } from './stall-detector.ts';

export interface HealthOptions {
  readonly electionTimeoutUs: number;
  /** Overrides of the stall detection rules. */
  readonly rules: Partial<StallRules> | undefined;
  readonly stepReplica: (event: ReplicaEvent<never>) => void;
  readonly report: (event: DriverEvent) => void;
}

export interface HealthSample {
  /** Progress counters for log writes, applying and checkpoints. A counter is 0 if no such work is pending. */
  readonly progressCounters: ProgressCounters;
  readonly replica: ReplicaStatus;
  readonly appliedIndex: number;
  readonly isStoreFull: boolean;
  /** Whether a checkpoint or a snapshot is waiting for disk space. */
  readonly lacksSpace: boolean;
  readonly isRepairing: boolean;
  readonly isIndexing: boolean;
}

/**
 * Decides whether a member is healthy enough to lead and to accept requests, and notifies the replica when that
 * changes.
 */
export class Health extends SerializableState {
  readonly #options: HealthOptions;
  readonly #rules: StallRules;
  readonly #stallDetector: StallDetector;
  readonly applyLag: ApplyLagMeter;
  /** Whether this member may lead. `sound` means healthy. */
  #eligibility: LeaderEligibility = 'sound';
  isDiskStalled = false;
  /**
   * Whether this member rejects requests that depend on applying a log entry. Rejecting them makes clients fail over to
   * another member.
   */
  isRejectingRequests = false;
  /** Counts the log's completed disk operations, starting at 1. The stall detector treats any change as progress. */
  logOperationCount = 1;

  constructor(options: HealthOptions) {
    super();
    this.#options = options;
    this.#rules = { ...STALL_RULES, ...options.rules };
    this.#stallDetector = new StallDetector(options.electionTimeoutUs);
    this.applyLag = new ApplyLagMeter(this.#rules);
  }

  /** Called at the end of each driver iteration. */
  observe(
    nowUs: number,
    { progressCounters, replica, appliedIndex, isStoreFull, lacksSpace, isRepairing, isIndexing }: HealthSample,
  ): void {
    const { stepReplica, report } = this.#options;
    const stalls = this.#stallDetector;
    stalls.observe(nowUs, progressCounters);
    this.applyLag.observe(nowUs, replica.role === 'leader' ? replica.lastIndex : 0, appliedIndex);

    // A single member has nobody to wait for, so it elects itself while it indexes.
    const hasPeers = replica.configuration.members.length > 1;
    const eligibility = this.#rules.getLeaderEligibility(stalls, isRepairing || lacksSpace || (isIndexing && hasPeers));
    if (eligibility !== this.#eligibility) stepReplica({ type: 'fitness', fitness: eligibility });
    this.#eligibility = eligibility;

    // A full store is not a stalled disk: it has its own alarm, and a restart would not help.
    const isBlocked = stalls.log || (stalls.apply && !isStoreFull);
    const isDiskStalled = isBlocked || stalls.checkpoint;
    if (isDiskStalled !== this.isDiskStalled) report({ type: isDiskStalled ? 'diskStalled' : 'diskResumed' });
    this.isDiskStalled = isDiskStalled;

    // A single-member cluster keeps accepting requests, because its clients cannot fail over.
    const rejectsRequests = isRepairing || (isBlocked && hasPeers);
    if (rejectsRequests && !this.isRejectingRequests)
      stepReplica({ type: 'control', command: { type: 'abandonProposals' } });
    this.isRejectingRequests = rejectsRequests;
  }

  /** Saves or restores this object's state: `field` writes the given value, or returns the stored one. */
  serializeFields(field: FieldSerializer): void {
    this.#stallDetector.serializeFields(field);
    this.applyLag.serializeFields(field);
    this.#eligibility = field(ELIGIBILITY_CODEC, this.#eligibility);
    this.isDiskStalled = field(bool, this.isDiskStalled);
    this.isRejectingRequests = field(bool, this.isRejectingRequests);
    this.logOperationCount = field(varint, this.logOperationCount);
  }
}
