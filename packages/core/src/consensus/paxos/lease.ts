import { bool, type FieldSerializer, list, record, SerializableState, varint } from '../codecs.ts';
import type { ReplicaContext } from '../replica-context.ts';
import type { PaxosRules } from './rules.ts';

interface Round {
  readonly round: number;
  readonly sentUs: number;
}

const ROUND_CODEC = record<Round>({ round: varint, sentUs: varint });

/**
 * A leader's lease ("Paxos Made Live" §5.2; Raft dissertation §6.4.1). A member that acknowledges a heartbeat round
 * sends no Paxos promise to another candidate for one election timeout after receiving the heartbeat. Once a majority
 * has acknowledged, no other leader can be elected in that time, so the leader serves reads locally.
 */
export class Lease extends SerializableState {
  readonly isEnabled: boolean;
  readonly #context: ReplicaContext<never>;
  readonly #rules: PaxosRules;
  /** Rounds that no majority has acknowledged yet. */
  #unconfirmedRounds: Round[] = [];
  #expiresAtUs = 0;
  #isRelinquished = false;

  constructor(context: ReplicaContext<never>, isEnabled: boolean, rules: PaxosRules) {
    super();
    this.isEnabled = isEnabled;
    this.#context = context;
    this.#rules = rules;
  }

  get isValid(): boolean {
    return this.#context.nowUs < this.#expiresAtUs;
  }

  onRound(round: number): void {
    if (this.isEnabled) this.#unconfirmedRounds.push({ round, sentUs: this.#context.nowUs });
  }

  /** Extends the lease, with a margin of a tenth of the timeout for clock drift. */
  renew(confirmedRound: number): void {
    const { nowUs, timing } = this.#context;
    const leaseUs = timing.electionTimeoutUs - Math.ceil(timing.electionTimeoutUs / 10);
    for (
      let next = this.#unconfirmedRounds[0];
      next !== undefined && next.round <= confirmedRound;
      next = this.#unconfirmedRounds[0]
    ) {
      this.#unconfirmedRounds.shift();
      this.#expiresAtUs = this.#rules.leaseFromUs(next.sentUs, nowUs) + leaseUs;
    }
    if (this.#isRelinquished) this.#expiresAtUs = 0;
  }

  /** Drops the lease, because the new voters have not granted it. They may do so in the next round. */
  onVotersChanged(): void {
    this.#expiresAtUs = 0;
  }

  /**
   * Gives up the lease when a leadership transfer starts, because the target may be elected without waiting for the
   * lease to expire. The transfer request can be delayed arbitrarily, so the lease stays off for the rest of the
   * ballot.
   */
  relinquish(): void {
    if (this.#rules.keepsLeaseInHandover()) return;
    this.#isRelinquished = true;
    this.#expiresAtUs = 0;
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#unconfirmedRounds = field(list(ROUND_CODEC), this.#unconfirmedRounds);
    this.#expiresAtUs = field(varint, this.#expiresAtUs);
    this.#isRelinquished = field(bool, this.#isRelinquished);
  }
}
