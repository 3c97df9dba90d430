/**
 * Makes the automatic membership changes.
 *
 * A reserved slot is the configuration entry of a member that was added before its process started. When a process
 * starts at the slot's address, the leader assigns the slot to that process. A member that was added as a voter carries a
 * mark in the configuration, so that any leader promotes it once it has caught up.
 *
 * A member updates the configuration when its client address has changed. It also updates its peer address if it is no
 * longer reachable at the configured address.
 */
import { type DriverStatus, isUnclaimed, PolderError } from '@polder/core/internal';
import { type Cancel, type Clock } from '../../base/clock.ts';
import { asError } from '../../base/errors.ts';
import { isLoopback } from '../../base/loopback.ts';
import type { PeriodicChecks } from '../../base/periodic-checks.ts';
import { withDeadline } from '../../base/waiting.ts';
import { HANDSHAKE_TIMEOUT_MS } from '../../transport/connection.ts';
import type { Hello } from '../../transport/handshake.ts';
import type { TransportLogger } from '../../transport/logger.ts';
import { hasVoterMark } from '../../transport/member-context.ts';
import type { PeerTransport } from '../../transport/peer-transport.ts';
import type { ClusterMember, ClusterMembers } from './cluster-members.ts';
import type { MembershipRequest } from './request.ts';

const CHECK_INTERVAL_MS = 1_000;
const STEP_TIMEOUT_MS = 30_000;
const READDRESS_INTERVAL_MS = 5_000;

export interface MembershipReconcilerOptions {
  readonly clock: Clock;
  /** Schedules the automatic membership changes. Default: the clock, which never backs off. */
  readonly checks?: PeriodicChecks | undefined;
  readonly member: number;
  readonly clusterMembers: ClusterMembers;
  readonly transport: Pick<PeerTransport, 'probe'>;
  readonly logger: TransportLogger;
  readonly status: () => DriverStatus;
  readonly perform: (request: MembershipRequest, signal: AbortSignal) => Promise<number>;
  /** Assigns a reserved slot to the process at its address. Throws the errors of a membership change. */
  readonly claim: (slot: ClusterMember, hello: Hello, signal: AbortSignal) => Promise<void>;
}

export class MembershipReconciler {
  readonly #options: MembershipReconcilerOptions;
  readonly #stopChecking: Cancel;
  readonly #stopController = new AbortController();
  #isChecking = false;
  #nextReaddressAtMs = 0;
  /** The leader that was last asked to update this member's client address, or 0 if no request is outstanding. */
  #lastNotifiedLeader = 0;
  /** The last message that was logged for each reserved slot. */
  readonly #lastLoggedBySlot = new Map<number, string>();

  constructor(options: MembershipReconcilerOptions) {
    this.#options = options;
    this.#stopChecking = (options.checks ?? options.clock).every(CHECK_INTERVAL_MS, () => void this.#check());
  }

  stop(): void {
    this.#stopChecking();
    this.#stopController.abort();
  }

  async #check(): Promise<void> {
    const { status, clusterMembers } = this.#options;
    const { leader, role } = status();
    if (leader === 0 || this.#isChecking) return;
    this.#isChecking = true;
    try {
      await this.#announceClientAddress(leader);
      await this.#updatePeerAddress();
      if (role !== 'leader') return;
      await Promise.all(clusterMembers.members.filter(isUnclaimed).map((slot) => this.#fillSlot(slot)));
      for (const { id, votes, leaves, context } of status().configuration.members)
        if (!votes && !leaves && hasVoterMark(context)) await this.#promote(id);
    } finally {
      this.#isChecking = false;
    }
  }

  /** Updates this member's client address in the configuration, as etcd's members do when they start. */
  async #announceClientAddress(leader: number): Promise<void> {
    const { member, clusterMembers, perform, logger } = this.#options;
    const [ownEntry, clientAddress] = [clusterMembers.byId(member), clusterMembers.findChangedClientAddress()];
    if (clientAddress === null) {
      if (this.#lastNotifiedLeader !== 0) logger.info({}, "updated this member's client address in the configuration");
      this.#lastNotifiedLeader = 0;
      return;
    }
    // A single-member cluster needs no update, because there are no peers that would pass the address on to clients.
    if (ownEntry === undefined || clusterMembers.members.length === 1) return;
    this.#lastNotifiedLeader = leader;
    const request = {
      type: 'readdress',
      member,
      host: ownEntry.peerHost,
      port: ownEntry.peerPort,
      client: clientAddress,
    } as const;
    try {
      await this.#runStep((signal) => perform(request, signal));
    } catch (error) {
      logger.warn({}, `cannot update this member's client address in the configuration: ${asError(error).message}`);
    }
  }

  /**
   * Updates this member's peer address in the configuration after the member has moved. The local and configured
   * addresses may legitimately differ, for example behind a gateway, so the configured address is replaced only if this
   * member does not respond there.
   */
  async #updatePeerAddress(): Promise<void> {
    const { member, clusterMembers, transport, perform, logger } = this.#options;
    const addressMismatch = clusterMembers.findChangedPeerAddress();
    const ownEntry = clusterMembers.byId(member);
    if (addressMismatch === null || ownEntry === undefined || this.#options.clock.nowMs() < this.#nextReaddressAtMs)
      return;
    this.#nextReaddressAtMs = this.#options.clock.nowMs() + READDRESS_INTERVAL_MS;
    const { actual, configured } = addressMismatch;
    // Do not replace a routable address with a loopback address, which peers could not reach.
    if (configured !== null && isLoopback(actual.host) && !isLoopback(configured.host)) return;
    const hello =
      configured === null ? null : await transport.probe(configured, HANDSHAKE_TIMEOUT_MS).catch(() => null);
    if (hello?.member === member) return;
    const client = { host: ownEntry.clientHost || actual.host, port: ownEntry.clientPort };
    try {
      await this.#runStep((signal) => perform({ type: 'readdress', member, ...actual, client }, signal));
      logger.info({}, `updated this member's peer address to ${actual.host}:${actual.port}`);
    } catch (error) {
      logger.warn({}, `cannot update this member's peer address in the configuration: ${asError(error).message}`);
    }
  }

  async #fillSlot(slot: ClusterMember): Promise<void> {
    const { transport, claim, logger } = this.#options;
    const { id, peerHost: host, peerPort: port } = slot;
    try {
      const hello = await transport.probe({ host, port }, HANDSHAKE_TIMEOUT_MS);
      await this.#runStep((signal) => claim(slot, hello, signal));
      logger.info({ peer: id }, `${hello.about.name} has started and claimed the slot reserved for member ${id}`);
    } catch (error) {
      const reason = asError(error).message;
      // This is expected while the process for the slot has not started.
      const isNotStarted = error instanceof PolderError && error.code === 'NotReachable';
      if (!isNotStarted && this.#lastLoggedBySlot.get(id) !== reason)
        logger.warn({ peer: id }, `the slot reserved for member ${id} is still unclaimed: ${reason}`);
      this.#lastLoggedBySlot.set(id, reason);
    }
  }

  /** Promotes a learner. If it has not caught up, the next check retries. */
  async #promote(id: number): Promise<void> {
    const { clusterMembers, perform, logger } = this.#options;
    const request = { type: 'change', changes: [{ type: 'promote', member: id }], waits: false } as const;
    const promotedId = await this.#runStep((signal) => perform(request, signal)).catch(() => null);
    if (promotedId !== null) logger.info({ peer: id }, `${clusterMembers.nameOf(id)} has caught up and is now a voter`);
  }

  #runStep<Value>(step: (signal: AbortSignal) => Promise<Value>): Promise<Value> {
    return withDeadline(this.#options.clock, { signal: this.#stopController.signal, timeoutMs: STEP_TIMEOUT_MS }, step);
  }
}
