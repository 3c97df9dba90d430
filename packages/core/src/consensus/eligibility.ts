import { type Archive, Archived, bool, oneOf, varint } from './codecs.ts';
import type { Fitness } from './replica.ts';
import type { ReplicaContext } from './replica-context.ts';

/** Election timeouts without a leader after which an impaired member campaigns. Sound members have had several attempts by then. */
const LAST_RESORT_TIMEOUTS = 5;
/** Maximum delay between two attempts to hand over, in election timeouts. */
const MAX_BACKOFF_TIMEOUTS = 16;

export const FITNESS = oneOf<Fitness>(['sound', 'impaired', 'unable']);

/**
 * Keeps leadership away from a member that cannot serve. Safety depends only on `knowsMembers`.
 *
 * Such a leader hands over and never merely steps down. An impaired successor declines, so the leader stays if all members are impaired.
 */
export class Eligibility extends Archived {
  readonly #context: ReplicaContext<never>;
  /** False after a start without the state, which holds the configuration. The member could count votes among the wrong members. */
  knowsMembers = true;
  #fitness: Fitness = 'sound';
  /** When this member last led or heard a leader. */
  #ledUs = 0;
  #attempts = 0;
  #nextAttemptUs = 0;

  constructor(context: ReplicaContext<never>) {
    super();
    this.#context = context;
  }

  setFitness(fitness: Fitness): void {
    if (this.#fitness === 'sound') {
      this.#attempts = 0;
      this.#nextAttemptUs = 0;
      this.onLeaderHeard();
    }
    this.#fitness = fitness;
  }

  onLeaderHeard(): void {
    this.#ledUs = this.#context.nowUs;
  }

  /** An impaired member campaigns as a last resort, because it may be the only one whose log can win. */
  get mayCampaign(): boolean {
    if (!this.knowsMembers) return false;
    if (this.#fitness !== 'impaired') return this.#fitness === 'sound';
    const { nowUs, timing } = this.#context;
    return nowUs - this.#ledUs >= LAST_RESORT_TIMEOUTS * timing.electionTimeoutUs;
  }

  /**
   * Called at each heartbeat of a leader. Returns the peer to hand over to now, or 0. `successors` returns the voting peers, best first.
   * Each gets an attempt, then the delay doubles, because Raft appends nothing during an attempt.
   */
  nextSuccessor(successors: () => readonly number[]): number {
    if (this.#fitness === 'sound') return 0;
    const { nowUs, timing } = this.#context;
    this.#ledUs = nowUs;
    const peers = nowUs < this.#nextAttemptUs ? [] : successors();
    const successor = peers[this.#attempts % peers.length];
    if (successor === undefined) return 0;
    this.#attempts++;
    const timeouts = Math.min(2 ** Math.floor(this.#attempts / peers.length), MAX_BACKOFF_TIMEOUTS);
    this.#nextAttemptUs = nowUs + timeouts * timing.electionTimeoutUs;
    return successor;
  }

  archive(field: Archive): void {
    this.#fitness = field(FITNESS, this.#fitness);
    this.knowsMembers = field(bool, this.knowsMembers);
    this.#ledUs = field(varint, this.#ledUs);
    this.#attempts = field(varint, this.#attempts);
    this.#nextAttemptUs = field(varint, this.#nextAttemptUs);
  }
}
