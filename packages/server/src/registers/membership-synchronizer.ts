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
  type Rules,
} from '@polder/core';
import type { HostStatus } from '@polder/core/registers';
import type { Cancel } from '../base/clock.ts';
import type { PeriodicChecks } from '../base/periodic-checks.ts';

const CHECK_INTERVAL_MS = 250;
/** A proposal may be lost, so it is retried after this delay if the epoch has not changed. */
const RETRY_DELAY_MS = 2_000;
const NON_LEADER_DELAY_MS = 5_000;
/** A voter that is still silent this long after an epoch change is considered unresponsive. */
const UNRESPONSIVE_AFTER_MS = 3_000;
/** Maximum time that a membership change waits for the registers to catch up with the previous change. */
const MAX_WAIT_MS = 60_000;
/** From this state-machine version on, the cluster's state includes the members of the registers. */
const MIN_RULES_VERSION = 2;

/** The parts of the cluster that the registers need. */
export interface ClusterView {
  readonly machine: { readonly registers: Membership | null; readonly rules: Pick<Rules, 'agreed'> };
  status(): Pick<DriverStatus, 'role' | 'leader' | 'configuration'>;
  readonly checks: Pick<PeriodicChecks, 'every'>;
  readonly requests: { submit(command: Uint8Array): void };
}

/** This member's registers. */
export interface LocalRegisters {
  /** Returns the status, or null if the registers are not running. */
  status(): HostStatus | null;
  changeMembership(membership: Membership): void;
  setRulesVersion(version: number): void;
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
    this.#registers.setRulesVersion(this.#cluster.machine.rules.agreed);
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
   * Returns the reason why the cluster cannot yet shrink to `members`, or null if shrinking is safe. Removing members
   * faster than the registers can follow could lose acknowledged writes.
   */
  findRemovalBlocker(members: readonly number[]): string | null {
    this.check();
    const status = this.#registers.status();
    const hasTimedOut = performance.now() >= this.#lastChangeMs + MAX_WAIT_MS;
    if (hasTimedOut || this.#cluster.machine.rules.agreed < MIN_RULES_VERSION) return null;
    if (status?.phase !== 'running') {
      // Only the registers know who has their data. This member has none, so it alone may go.
      const others = this.#cluster.status().configuration.members.filter(({ id }) => id !== this.#member);
      return others.every(({ id }) => members.includes(id))
        ? null
        : "Cannot remove the member yet: the leader's registers are not running. Transfer the leadership, or try again in a minute.";
    }
    const isSafe = mayAdvanceEpoch(status.membership, status.voting, { members, voters: [] });
    if (isSafe && !this.#mustWaitForVoters(status, members)) return null;
    return 'Cannot remove the member yet: the registers are still applying the previous membership change. Try again in a moment.';
  }

  /**
   * Whether the removal must wait until every cluster voter also votes in the registers. The registers gain only one
   * voter per epoch. After several quick replacements, a single failure could therefore break their quorum. An
   * unresponsive member may still be removed, because it may be blocking the addition of voters.
   */
  #mustWaitForVoters({ membership, voting }: HostStatus, remaining: readonly number[]): boolean {
    const next = nextMembership(membership, this.#cluster.status().configuration);
    if (next === null || next.voters.every((id) => membership.voters.includes(id))) return false;
    return (
      voting.some((id) => !remaining.includes(id)) || performance.now() < this.#lastChangeMs + UNRESPONSIVE_AFTER_MS
    );
  }
}
