/**
 * Keeps the membership of the registers (the store with per-request consistency levels) in sync with the cluster's.
 * Each change starts a new epoch, and is committed through the cluster's log (core's consensus/epochs.ts). A member
 * proposes a change once it is safe for the registers.
 */
import {
  type DriverStatus,
  encodeEpochChange,
  type Membership,
  mayAdvanceEpoch,
  nextMembership,
  PolderError,
  type Rules,
} from '@polder/core/internal';
import type { HostStatus } from '@polder/core/registers';
import { minBlockingSetSize } from '@polder/core/registers/internal';
import type { Cancel } from '../base/clock.ts';
import type { PeriodicChecks } from '../base/periodic-checks.ts';
import type { ClusterMembers } from '../host/membership/cluster-members.ts';
import type { PlannedChange } from '../host/membership/membership-service.ts';

const CHECK_INTERVAL_MS = 250;
/** A proposal may be lost, so it is retried after this delay if the epoch has not changed. */
const RETRY_DELAY_MS = 2_000;
const NON_LEADER_DELAY_MS = 5_000;
/** Registers that have not followed a change after this long may never do so, and must not prevent the cluster's repair. */
const STALL_TIMEOUT_MS = 60_000;
/** From this state-machine version on, the cluster's state includes the members of the registers. */
const MIN_RULES_VERSION = 2;
const RECONFIGURING =
  'the registers are still applying a membership change, or lack a quorum. Try again. If this lasts, run "polder registers status", and let a member with ready registers lead.';

/** The parts of the cluster that the registers need. */
export interface ClusterView {
  readonly machine: { readonly registers: Membership | null; readonly rules: Pick<Rules, 'agreed'> };
  status(): Pick<DriverStatus, 'role' | 'leader' | 'configuration' | 'configurationIndex' | 'appliedIndex'>;
  readonly clusterMembers: Pick<ClusterMembers, 'nameOf'>;
  readonly checks: Pick<PeriodicChecks, 'every'>;
  readonly requests: { submit(command: Uint8Array): void };
}

/** This member's registers. */
export interface LocalRegisters {
  /** Returns the status, or null if the registers are not running. */
  status(): HostStatus | null;
  changeMembership(membership: Membership): void;
  /** Starts the registers if they are not running yet. */
  open(initialMembers: readonly number[]): void;
  /** Closes the registers if they are running. */
  close(): void;
}

export class MembershipSynchronizer {
  readonly #cluster: ClusterView;
  readonly #member: number;
  readonly #registers: LocalRegisters;
  readonly #stopChecking: Cancel;
  #configuration: DriverStatus['configuration'] | null = null;
  #agreedMembership: Membership | null = null;
  #isInSync = false;
  #lastChangeMs = Number.NEGATIVE_INFINITY;
  #retryAtMs = 0;

  constructor(cluster: ClusterView, member: number, registers: LocalRegisters) {
    this.#cluster = cluster;
    this.#member = member;
    this.#registers = registers;
    this.#stopChecking = cluster.checks.every(CHECK_INTERVAL_MS, () => {
      this.check();
      return !this.#isInSync;
    });
  }

  stop(): void {
    this.#stopChecking();
  }

  check(): void {
    const { configuration } = this.#cluster.status();
    const agreedMembership = this.#cluster.machine.registers;
    if (configuration !== this.#configuration || agreedMembership !== this.#agreedMembership) {
      this.#isInSync = false;
      this.#lastChangeMs = performance.now();
    }
    if (agreedMembership !== this.#agreedMembership) this.#retryAtMs = 0;
    this.#configuration = configuration;
    this.#agreedMembership = agreedMembership;
    if (this.#isInSync) return;
    if (configuration.members.length === 0) this.#registers.close();
    if (agreedMembership?.members.includes(this.#member) === true) this.#registers.open(agreedMembership.first);
    const status = this.#registers.status();
    if (status !== null) this.#isInSync = this.#advance(status);
  }

  /** Takes the next step towards the cluster's membership. Returns whether the registers already match it. */
  #advance({ membership, voting }: HostStatus): boolean {
    const [agreedMembership, configuration] = [this.#agreedMembership, this.#cluster.status().configuration];
    if (agreedMembership !== null && agreedMembership.epoch > membership.epoch) {
      if (agreedMembership.members.includes(this.#member)) this.#registers.changeMembership(agreedMembership);
      return false;
    }
    const next = nextMembership(membership, configuration);
    if (next === null) return !configuration.joint;
    if (this.#shouldPropose() && mayAdvanceEpoch(membership, voting, next)) this.#propose(membership, voting);
    return false;
  }

  /**
   * Whether this member should propose now. The leader proposes first. Other members propose after a delay, in case the
   * leader's registers have failed. Only the first proposal counts.
   */
  #shouldPropose(): boolean {
    const nowMs = performance.now();
    const isDue = this.#cluster.status().role === 'leader' || nowMs >= this.#lastChangeMs + NON_LEADER_DELAY_MS;
    return isDue && this.#cluster.machine.rules.agreed >= MIN_RULES_VERSION && nowMs >= this.#retryAtMs;
  }

  #propose({ epoch, first }: Membership, caughtUpVoters: readonly number[]): void {
    this.#retryAtMs = performance.now() + RETRY_DELAY_MS;
    this.#cluster.requests.submit(encodeEpochChange({ epoch, first, voting: caughtUpVoters }));
  }

  /**
   * Returns why the leader must delay a membership change, or null if the change is safe. A member can fetch the
   * registers only from a blocking set of voters that hold them. So if the voters changed faster than the registers are
   * copied, one lost machine could end strong requests for good.
   */
  findChangeBlocker(change: PlannedChange): PolderError | null {
    this.check();
    const { configuration, configurationIndex, appliedIndex } = this.#cluster.status();
    const agreed = this.#agreedMembership;
    const voterChange = toVoterChange(configuration.members, agreed, change);
    if (voterChange.promoted.length + voterChange.departing.length === 0) return null;
    // A leader that is replaying its log has an outdated epoch and rules version.
    if (appliedIndex < configurationIndex) return changeUnderWay(RECONFIGURING);
    if (this.#cluster.machine.rules.agreed < MIN_RULES_VERSION) return null;
    // Registers that have lost too many voters can never reconfigure, so there is nothing to wait for.
    if (agreed !== null && !hasBlockingSet(agreed, idsOf(configuration.members))) return null;
    const status = this.#registers.status();
    return status?.phase === 'running' && !isCutOff(status)
      ? this.#checkHolders(voterChange, status)
      : this.#checkWithoutRegisters(voterChange);
  }

  /** A *holder* is a member that responds, and has fetched the registers in the agreed epoch. */
  #checkHolders(change: VoterChange, { membership, joinedMembers, away }: HostStatus): PolderError | null {
    const { members, connected, promoted, departing } = change;
    const responsive = connected.filter((id) => !away.includes(id));
    const isCurrent = membership.epoch === (this.#agreedMembership?.epoch ?? 0);
    const holders = isCurrent ? joinedMembers.filter((id) => responsive.includes(id)) : [];
    const votingHolders = holders.filter((id) => membership.voters.includes(id));
    const pending = nextMembership(membership, this.#cluster.status().configuration);
    const isAdvancing = pending !== null && mayAdvanceEpoch(membership, votingHolders, pending);
    if (isAdvancing || !hasBlockingSet(membership, holders))
      return this.#mayBypassStall(departing, responsive) ? null : changeUnderWay(RECONFIGURING);

    const emptyLearner = promoted.find((id) => !holders.includes(id));
    if (emptyLearner !== undefined) return this.#notFetchedError('LearnerBehind', emptyLearner);
    if (departing.length === 0) return null;
    // A replacement takes two steps, so that the new voter can supply the data once the old one has gone.
    if (promoted.length > 0) return changeUnderWay(RECONFIGURING);
    // An unresponsive member supplies nothing, and may be what the others are waiting for. So its departure waits only
    // for voters that are fetching, and not for ever.
    const isAwaited = departing.some((id) => responsive.includes(id))
      ? (id: number) => connected.includes(id) && !votingHolders.includes(id)
      : (id: number) => responsive.includes(id) && !holders.includes(id);
    const lagging = voterIdsOf(members).find(isAwaited);
    if (lagging !== undefined && !this.#mayBypassStall(departing, responsive))
      return this.#notFetchedError('ChangeUnderWay', lagging);
    const next = nextMembership(membership, { joint: false, members });
    if (next === null || mayAdvanceEpoch(membership, votingHolders, next)) return null;
    return changeUnderWay('too few of the remaining voters hold the registers. Change one member at a time.');
  }

  /** Only the registers know who holds their data. This leader supplies none, so it alone may go. */
  #checkWithoutRegisters({ connected, promoted, departing }: VoterChange): PolderError | null {
    const agreed = this.#agreedMembership;
    const isSettled = agreed === null || nextMembership(agreed, this.#cluster.status().configuration) === null;
    const others = departing.filter((id) => id !== this.#member);
    if ((isSettled && promoted.length + others.length === 0) || this.#mayBypassStall(others, connected)) return null;
    return changeUnderWay(
      "the leader's registers are not running, or reach no peer. Transfer the leadership, and try again.",
    );
  }

  /** No timeout takes away a responsive voter, because the registers may need it to recover. */
  #mayBypassStall(departing: readonly number[], responsive: readonly number[]): boolean {
    const isStalled = performance.now() >= this.#lastChangeMs + STALL_TIMEOUT_MS;
    return isStalled && !departing.some((id) => responsive.includes(id));
  }

  #notFetchedError(code: 'LearnerBehind' | 'ChangeUnderWay', id: number): PolderError {
    const name = this.#cluster.clusterMembers.nameOf(id);
    const remedy = `Try again later. If this lasts, check the log of ${name}, or remove it.`;
    return new PolderError(code, `Cannot change the voters yet: ${name} has not fetched the registers. ${remedy}`);
  }
}

type Members = PlannedChange['members'];

interface VoterChange extends PlannedChange {
  readonly promoted: readonly number[];
  /** The voters that are demoted or removed, and removed learners from which the registers may still have to fetch. */
  readonly departing: readonly number[];
}

function toVoterChange(current: Members, agreed: Membership | null, change: PlannedChange): VoterChange {
  const voters = voterIdsOf(current);
  const nextVoters = voterIdsOf(change.members);
  // Before the first epoch change, the registers' voters are the initial members, whose directory id is 0.
  const sources =
    agreed === null ? idsOf(current.filter(({ directory }) => directory === 0)) : [...agreed.voters, ...agreed.before];
  const departing = idsOf(current).filter((id) =>
    voters.includes(id) ? !nextVoters.includes(id) : sources.includes(id) && !idsOf(change.members).includes(id),
  );
  return { ...change, promoted: nextVoters.filter((id) => !voters.includes(id)), departing };
}

function idsOf(members: Members): number[] {
  return members.map(({ id }) => id);
}

function voterIdsOf(members: Members): number[] {
  return idsOf(members.filter(({ votes }) => votes));
}

/** Whether `ids` intersect every majority of the voters. */
function hasBlockingSet({ voters }: Membership, ids: readonly number[]): boolean {
  return voters.filter((id) => ids.includes(id)).length >= minBlockingSetSize(voters);
}

/** Whether the registers have not joined their epoch and hear no peer, so that they know nothing about the others. */
function isCutOff({ joined, away, membership }: HostStatus): boolean {
  return !joined && away.length === membership.members.length - 1;
}

function changeUnderWay(reason: string): PolderError {
  return new PolderError('ChangeUnderWay', `Cannot change the voters yet: ${reason}`);
}
