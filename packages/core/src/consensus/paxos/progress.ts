import { bool, type FieldSerializer, SerializableState, varint } from '../codecs.ts';
import { NEGLIGIBLE_BYTES } from '../congestion-window.ts';
import { RetransmissionTimer } from '../retransmission-timer.ts';
import { SendWindow, type SendWindowContext } from '../window.ts';

/** The leader's state for one peer. */
export class Progress extends SerializableState {
  peer: number;
  /** The peer has everything up to this index, either chosen or accepted at this ballot. */
  matchIndex = 0;
  /** The next index to send. */
  nextIndex: number;
  /** Until its first reply, the peer is assumed to have everything up to this index. 0 after that reply. */
  #assumedMatchIndex: number;
  /** Whether the peer has replied since the last quorum check. */
  isRecentlyActive = true;
  /** The newest heartbeat round that the peer has acknowledged. */
  ackedRound = 0;
  sentRound = 0;
  sentChosenIndex = 0;
  /** `throughIndex` in the peer's latest reply. It may be lower than before if the peer crashed or the reply is late. */
  #lastReportedIndex = 0;
  /** Replies to heartbeat rounds below this one are ignored, because the peer may have lost entries since. */
  minTrustedRound = 0;
  readonly #window: SendWindow;
  /** Restarts when the peer makes progress, and when sending begins. */
  readonly retransmitTimer = new RetransmissionTimer(0);

  constructor(context: SendWindowContext, peer: number, assumedIndex: number) {
    super();
    this.#window = new SendWindow(context);
    this.peer = peer;
    this.#assumedMatchIndex = assumedIndex;
    this.nextIndex = assumedIndex + 1;
  }

  get isWindowOpen(): boolean {
    return this.#window.isOpen;
  }

  get maxMessageBytes(): number {
    return this.#window.congestion.messageBytes;
  }

  onSent(lastIndex: number, bytes: number, nowUs: number): void {
    if (this.#window.isEmpty) this.retransmitTimer.restart(nowUs);
    this.nextIndex = lastIndex + 1;
    this.#window.onSent(lastIndex, bytes);
  }

  onAcceptedThrough(throughIndex: number, nowUs: number): void {
    if (throughIndex < this.#assumedMatchIndex) {
      this.nextIndex = throughIndex + 1;
      this.#window.clear();
    }
    this.#assumedMatchIndex = 0;
    this.#lastReportedIndex = throughIndex;
    if (throughIndex <= this.matchIndex) return;
    this.matchIndex = throughIndex;
    this.retransmitTimer.restart(nowUs);
    this.nextIndex = Math.max(this.nextIndex, throughIndex + 1);
    this.#window.onAcknowledged(throughIndex);
  }

  /**
   * If the peer has made no progress for `stallTimeoutUs`, rewinds to the index in its latest reply, so that later
   * entries are retransmitted. Returns whether the peer may have lost entries that it had accepted.
   */
  rewindIfStalled(nowUs: number, stallTimeoutUs: number): boolean {
    const hasRegressed = this.#lastReportedIndex < this.matchIndex;
    const isStalled = !this.#window.isEmpty || hasRegressed;
    const { bytes, congestion } = this.#window;
    // The entries, or their acknowledgements, may be waiting in a queue that copies would lengthen.
    const timeoutUs = Math.max(stallTimeoutUs, bytes > NEGLIGIBLE_BYTES ? 2 * congestion.targetDelayUs : 0);
    if (!isStalled || !this.retransmitTimer.hasExpired(nowUs, timeoutUs, bytes)) return false;
    this.matchIndex = Math.min(this.matchIndex, this.#lastReportedIndex);
    this.nextIndex = this.matchIndex + 1;
    this.#window.rewind();
    return hasRegressed;
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.peer = field(varint, this.peer);
    this.matchIndex = field(varint, this.matchIndex);
    this.nextIndex = field(varint, this.nextIndex);
    this.#assumedMatchIndex = field(varint, this.#assumedMatchIndex);
    this.ackedRound = field(varint, this.ackedRound);
    this.sentRound = field(varint, this.sentRound);
    this.sentChosenIndex = field(varint, this.sentChosenIndex);
    this.isRecentlyActive = field(bool, this.isRecentlyActive);
    this.minTrustedRound = field(varint, this.minTrustedRound);
    this.retransmitTimer.serializeFields(field);
    this.#lastReportedIndex = field(varint, this.#lastReportedIndex);
    this.#window.serializeFields(field);
  }
}
