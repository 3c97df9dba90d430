import { bool, type FieldSerializer, oneOf, SerializableState, varint } from './codecs.ts';
import type { LeaderEligibility } from './replica.ts';
import type { ReplicaContext } from './replica-context.ts';

/**
 * Number of election timeouts without a leader before an impaired member campaigns. Healthy members have had several
 * attempts by then.
 */
const LAST_RESORT_TIMEOUTS = 5;
/** Maximum backoff between two attempts to transfer leadership, in election timeouts. */
const MAX_BACKOFF_TIMEOUTS = 16;

/**
 * A member is `sound` if healthy, `impaired` if it should lead only as a last resort, and `unable` if it must not lead.
 */
export const ELIGIBILITY_CODEC = oneOf<LeaderEligibility>(['sound', 'impaired', 'unable']);

/**
 * Keeps leadership away from a member that cannot serve. Only `knowsMembers` affects safety; the rest is for
 * availability.
 *
 * An unhealthy leader always transfers leadership instead of just stepping down. An impaired successor declines the
 * transfer, so the leader stays in place if all members are impaired.
 */
export class Eligibility extends SerializableState {
  readonly #context: ReplicaContext<never>;
  /**
   * Whether this member knows the cluster configuration. False if it started without its state. It must not campaign in
   * that case, because it could count votes from the wrong set of members.
   */
  knowsMembers = true;
  #eligibility: LeaderEligibility = 'sound';
  /** When this member last led or heard from a leader. */
  #leaderSeenUs = 0;
  #transferAttempts = 0;
  #nextTransferUs = 0;

  constructor(context: ReplicaContext<never>) {
    super();
    this.#context = context;
  }

  setEligibility(eligibility: LeaderEligibility): void {
    if (this.#eligibility === 'sound') {
      this.#transferAttempts = 0;
      this.#nextTransferUs = 0;
      this.onLeaderHeard();
    }
    this.#eligibility = eligibility;
  }

  onLeaderHeard(): void {
    this.#leaderSeenUs = this.#context.nowUs;
  }

  /**
   * Whether this member may start an election. An impaired member campaigns only as a last resort, because it could be
   * the only member whose log is recent enough to win.
   */
  get mayCampaign(): boolean {
    if (!this.knowsMembers) return false;
    if (this.#eligibility !== 'impaired') return this.#eligibility === 'sound';
    const { nowUs, timing } = this.#context;
    return nowUs - this.#leaderSeenUs >= LAST_RESORT_TIMEOUTS * timing.electionTimeoutUs;
  }

  /**
   * Called at each leader heartbeat. Returns the peer to transfer leadership to now, or 0. `successors` returns the
   * voting peers, best first. The backoff doubles after each round through all peers, because a Raft leader cannot
   * append entries during a transfer.
   */
  pickTransferTarget(successors: () => readonly number[]): number {
    if (this.#eligibility === 'sound') return 0;
    const { nowUs, timing } = this.#context;
    this.#leaderSeenUs = nowUs;
    const peers = nowUs < this.#nextTransferUs ? [] : successors();
    const successor = peers[this.#transferAttempts % peers.length];
    if (successor === undefined) return 0;
    this.#transferAttempts++;
    const timeouts = Math.min(2 ** Math.floor(this.#transferAttempts / peers.length), MAX_BACKOFF_TIMEOUTS);
    this.#nextTransferUs = nowUs + timeouts * timing.electionTimeoutUs;
    return successor;
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#eligibility = field(ELIGIBILITY_CODEC, this.#eligibility);
    this.knowsMembers = field(bool, this.knowsMembers);
    this.#leaderSeenUs = field(varint, this.#leaderSeenUs);
    this.#transferAttempts = field(varint, this.#transferAttempts);
    this.#nextTransferUs = field(varint, this.#nextTransferUs);
  }
}
