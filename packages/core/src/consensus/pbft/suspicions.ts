/**
 * Replaces a crashed primary before the view timeout expires (SPEC.md, "A primary that has died"):
 *
 *   connection closed ── the primary stays silent ──► suspicion ── a quorum suspects ──► every member leaves the view
 *
 * A member cannot return to a view that it has left, so it does not leave on its own suspicion alone. It sends the
 * suspicion to its peers and stays in the view until a quorum agrees. One false suspicion is therefore harmless.
 */
import { bool, type FieldSerializer, map, orNull, record, SerializableState, varint } from '../codecs.ts';
import { signedCodec, suspicionsCodec } from './codec.ts';
import type { Context } from './context.ts';
import type { Suspicion } from './message.ts';

/** Tracks the primary's silence since its connection closed. */
interface Disconnect {
  closedAtUs: number;
  silentSinceUs: number;
  /** Whether the primary has been silent long enough to be suspected. */
  isConfirmed: boolean;
}

const disconnectCodec = record<Disconnect>({ closedAtUs: varint, silentSinceUs: varint, isConfirmed: bool });
/**
 * The primary is suspected after this many status (heartbeat) intervals of silence. One interval is not enough, because
 * a status message may be lost during a reconnect.
 */
const SILENT_INTERVALS = 1.5;

/**
 * Collects suspicions of the current primary. The caller must call `reset` on each view change, and report only events
 * that concern the current primary.
 */
export class Suspicions extends SerializableState {
  readonly #context: Context;
  readonly #statusIntervalUs: number;
  #disconnect: Disconnect | null = null;
  /** The latest suspicion of each member in this view. */
  #latestByMember = new Map<number, Suspicion>();
  /** The quorum of suspicions that most recently made this member leave a view. */
  #proof: readonly Suspicion[] = [];

  constructor(context: Context, statusIntervalUs: number) {
    super();
    this.#context = context;
    this.#statusIntervalUs = statusIntervalUs;
  }

  /** When this member will start to suspect the primary, unless a message from the primary arrives first. */
  get deadlineUs(): number {
    if (this.#disconnect === null || this.#disconnect.isConfirmed) return Number.POSITIVE_INFINITY;
    return this.#disconnect.silentSinceUs + Math.ceil(SILENT_INTERVALS * this.#statusIntervalUs);
  }

  get proof(): readonly Suspicion[] {
    return this.#proof;
  }

  onConnectionClosed(): void {
    const nowUs = this.#context.nowUs();
    this.#disconnect = { silentSinceUs: nowUs, isConfirmed: false, ...this.#disconnect, closedAtUs: nowUs };
  }

  /**
   * Called for each message from the primary. The message proves that the primary is alive, unless it arrives right
   * after the disconnect: then it may have been sent before a crash.
   */
  onPrimaryMessage(): void {
    if (this.#disconnect !== null && this.#context.nowUs() - this.#disconnect.closedAtUs >= this.#statusIntervalUs)
      this.#disconnect = null;
    this.restartSilenceTimer();
  }

  restartSilenceTimer(): void {
    if (this.#disconnect !== null)
      this.#disconnect = { ...this.#disconnect, silentSinceUs: this.#context.nowUs(), isConfirmed: false };
  }

  /** Signs a suspicion if the primary has been silent for long enough since its connection closed. */
  signIfSuspected(view: number, lastExecuted: number): Suspicion | null {
    const { member, proofs, nowUs } = this.#context;
    if (this.#disconnect === null) return null;
    this.#disconnect.isConfirmed ||= nowUs() >= this.deadlineUs;
    return this.#disconnect.isConfirmed
      ? proofs.sign<Suspicion>({ type: 'suspicion', member, view, executed: lastExecuted })
      : null;
  }

  /**
   * Records a suspicion. Returns all suspicions with the same last executed sequence number, which may now form a
   * quorum.
   */
  add(suspicion: Suspicion): readonly Suspicion[] {
    const { member, executed } = suspicion;
    if (
      (this.#latestByMember.get(member)?.executed ?? -1) >= executed ||
      !this.#context.proofs.hasValidSignature(suspicion)
    )
      return [];
    this.#latestByMember.set(member, suspicion);
    return [...this.#latestByMember.values()].filter((other) => other.executed === executed);
  }

  /** Stores the proof, to retransmit it to members that missed it. */
  storeProof(proof: readonly Suspicion[]): void {
    this.#proof = proof;
  }

  /** Resets the state for a new primary. */
  reset(): void {
    this.#disconnect = null;
    this.#latestByMember.clear();
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#disconnect = field(orNull(disconnectCodec), this.#disconnect);
    this.#latestByMember = field(map(varint, signedCodec('suspicion')), this.#latestByMember);
    this.#proof = field(suspicionsCodec, this.#proof);
  }
}
