import { assert } from '../../base/assert.ts';
import { bool, type FieldSerializer, oneOf, SerializableState, varint } from '../codecs.ts';
import { SendWindow, type SendWindowContext } from '../window.ts';

const STALL_HEARTBEATS = 10;
const STATES = ['probe', 'replicate', 'snapshot'] as const;

/**
 * The leader's state for one peer (Figure 2, "Volatile state on leaders": `matchIndex` and `nextIndex`). The states are:
 * - `probe`: the leader does not know yet where the logs agree, so it sends one message at a time;
 * - `replicate`: the leader knows the match point, and sends without waiting for replies;
 * - `snapshot`: the peer needs entries that are compacted away, so it receives a snapshot instead.
 */
export class Progress extends SerializableState {
  peer: number;
  matchIndex = 0;
  nextIndex: number;
  state: (typeof STATES)[number] = 'probe';
  /** Whether a probe is in flight. Used in state `probe`. */
  isProbeInFlight = false;
  /** Whether the peer has responded since the last check-quorum. */
  isRecentlyActive = true;
  /** The newest heartbeat round that the peer has acknowledged. */
  ackedRound = 0;
  sentRound = 0;
  sentCommitIndex = 0;
  /** Whether a client of the peer is waiting for the newest commit index. */
  isAwaitingCommit = false;
  /** Number of heartbeats since the peer last acknowledged entries, capped at `STALL_HEARTBEATS`. */
  #heartbeatsSinceAck = 0;
  /**
   * Nonzero while the leader suspects that the peer has lost acknowledged entries. A rejection from this heartbeat
   * round or a later one cannot be stale, so it confirms the loss.
   */
  lossCheckRound = 0;
  /** Acknowledgements from rounds before this one are ignored, because the peer has since lost entries. */
  minTrustedRound = 0;
  readonly #window: SendWindow;

  constructor(context: SendWindowContext, peer: number, nextIndex: number) {
    super();
    this.#window = new SendWindow(context);
    this.peer = peer;
    this.nextIndex = nextIndex;
  }

  get isWindowOpen(): boolean {
    return this.#window.isOpen;
  }

  get maxMessageBytes(): number {
    return this.#window.congestion.messageBytes;
  }

  onSent(lastIndex: number, bytes: number): void {
    assert(lastIndex >= this.nextIndex, 'sending advances nextIndex');
    this.nextIndex = lastIndex + 1;
    this.#window.onSent(lastIndex, bytes);
  }

  onMatch(matchIndex: number): void {
    this.#heartbeatsSinceAck = 0;
    this.lossCheckRound = 0;
    if (matchIndex > this.matchIndex) this.matchIndex = matchIndex;
    if (this.nextIndex <= this.matchIndex) this.nextIndex = this.matchIndex + 1;
    this.#window.onAcknowledged(this.matchIndex);
  }

  onHeartbeat(): void {
    if (this.#heartbeatsSinceAck < STALL_HEARTBEATS) this.#heartbeatsSinceAck++;
  }

  /** Whether the peer has acknowledged nothing for a long time. If so, a rejection from it is unlikely to be stale. */
  get isStalled(): boolean {
    return this.#heartbeatsSinceAck === STALL_HEARTBEATS;
  }

  /**
   * Resets `matchIndex`, because the peer has lost acknowledged entries. The leader then probes for the match point
   * again.
   */
  resetMatchIndex(): void {
    this.matchIndex = 0;
    this.#heartbeatsSinceAck = 0;
    this.minTrustedRound = this.lossCheckRound;
    this.lossCheckRound = 0;
  }

  transitionTo(state: Progress['state'], nextIndex: number): void {
    this.state = state;
    this.nextIndex = nextIndex;
    this.isProbeInFlight = false;
    this.#window.clear();
    assert(this.nextIndex > this.matchIndex, 'nextIndex is above matchIndex');
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.peer = field(varint, this.peer);
    this.matchIndex = field(varint, this.matchIndex);
    this.nextIndex = field(varint, this.nextIndex);
    this.state = field(oneOf(STATES), this.state);
    this.isProbeInFlight = field(bool, this.isProbeInFlight);
    this.isRecentlyActive = field(bool, this.isRecentlyActive);
    this.ackedRound = field(varint, this.ackedRound);
    this.sentRound = field(varint, this.sentRound);
    this.sentCommitIndex = field(varint, this.sentCommitIndex);
    this.isAwaitingCommit = field(bool, this.isAwaitingCommit);
    this.#heartbeatsSinceAck = field(varint, this.#heartbeatsSinceAck);
    this.lossCheckRound = field(varint, this.lossCheckRound);
    this.minTrustedRound = field(varint, this.minTrustedRound);
    this.#window.serializeFields(field);
  }
}
