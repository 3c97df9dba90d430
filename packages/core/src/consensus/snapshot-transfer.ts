/**
 * Decides which chunks of a snapshot a leader sends to one peer next (Raft §7):
 *
 *   ask for the newest snapshot ──► read and send chunks, at most a window beyond the last ack ──► installed
 *                                         ▲                           │
 *                                         └── resend from the peer's offset, after a gap or when the transfer stalls
 */

import { type FieldSerializer, SerializableState, varint, varintOr } from './codecs.ts';
import { RetransmissionTimer } from './retransmission-timer.ts';
import { SendWindow, type SendWindowContext } from './window.ts';

export interface SnapshotTransferOptions {
  /** Maximum size of the data in one message. */
  readonly chunkBytes: number;
  /** Maximum number of chunks that are being read, in flight, or not acknowledged. */
  readonly windowChunks: number;
  /**
   * Memory limit for the log entries that are retained until a snapshot's receiver has caught up. See
   * `SnapshotSender.computeRetention`.
   */
  readonly heldBytes: number;
}

export const DEFAULT_SNAPSHOT_TRANSFER: SnapshotTransferOptions = {
  chunkBytes: 256 * 1024,
  windowChunks: 4,
  heldBytes: 128 * 1024 * 1024,
};

export interface ChunkRequest {
  readonly index: number;
  readonly offset: number;
  readonly lengthMax: number;
}

export class SnapshotTransfer extends SerializableState {
  readonly #options: SnapshotTransferOptions;
  /** Index of the snapshot. 0 until the first chunk has been read. */
  #index = 0;
  #sizeBytes = 0;
  /** The offset up to which the peer has stored the snapshot. */
  #acknowledgedOffset = 0;
  /**
   * Offset in the peer's latest reply. It may be lower than `#acknowledgedOffset` if the peer restarted or the reply is
   * late.
   */
  #latestReplyOffset = 0;
  #nextOffset = 0;
  /** The offset of the last fast retransmit, or -1. Retransmitting from there again requires a timeout. */
  #fastRetransmitOffset = -1;
  /** Counts in offsets, and keeps chunks small and few on a narrow link. */
  readonly #window: SendWindow;
  readonly timer: RetransmissionTimer;

  constructor(options: SnapshotTransferOptions, context: SendWindowContext) {
    super();
    this.#options = options;
    this.#window = new SendWindow(context);
    this.timer = new RetransmissionTimer(context.nowUs);
  }

  get index(): number {
    return this.#index;
  }

  get #chunkBytes(): number {
    const { chunkBytes, windowChunks } = this.#options;
    const { bytes, messageBytes } = this.#window.congestion;
    return Math.min(chunkBytes, Math.max(messageBytes, Math.floor(bytes / windowChunks)));
  }

  firstChunk(): ChunkRequest {
    return { index: 0, offset: 0, lengthMax: this.#chunkBytes };
  }

  /** Returns the chunks to read now, which fill the window. */
  nextChunks(): ChunkRequest[] {
    const chunkBytes = this.#chunkBytes;
    const end = Math.min(this.#sizeBytes, this.#acknowledgedOffset + this.#options.windowChunks * chunkBytes);
    const chunks: ChunkRequest[] = [];
    while (this.#nextOffset < end && this.#window.isOpen) {
      const offset = this.#nextOffset;
      // The file is read and checksummed in whole pieces, so a chunk that straddles two of them costs double.
      const pieceBytesLeft = this.#options.chunkBytes - (offset % this.#options.chunkBytes);
      const isLast = offset + chunkBytes >= this.#sizeBytes;
      const lengthMax = isLast ? chunkBytes : Math.min(chunkBytes, pieceBytesLeft);
      chunks.push({ index: this.#index, offset, lengthMax });
      this.#nextOffset += lengthMax;
      this.#window.onSent(this.#nextOffset, lengthMax);
    }
    return chunks;
  }

  /**
   * Returns whether a chunk that was read belongs to this transfer. With a slow disk, the leader may request the newest
   * snapshot twice. The second read may return a newer snapshot, which then replaces the first.
   */
  onRead(index: number, sizeBytes: number, offset: number, end: number): boolean {
    if (this.#index === 0 || (offset === 0 && index > this.#index)) {
      this.#index = index;
      this.#sizeBytes = sizeBytes;
      this.#acknowledgedOffset = 0;
      this.#latestReplyOffset = 0;
      this.#nextOffset = end;
      this.#window.clear();
      this.#window.onSent(end, end);
      this.#fastRetransmitOffset = -1;
    }
    return this.#index === index;
  }

  /** The peer has stored snapshot `index` up to `offset`. */
  onReply(index: number, offset: number, nowUs: number): void {
    if (index !== this.#index || offset > this.#sizeBytes) return;
    this.#latestReplyOffset = offset;
    // At 0, the peer has lost the data or found it damaged. Any other lower offset comes from a late reply.
    const mustRestart = offset === 0 && this.#acknowledgedOffset > 0;
    if (offset > this.#acknowledgedOffset || mustRestart) {
      this.#acknowledgedOffset = offset;
      this.#nextOffset = mustRestart ? 0 : Math.max(this.#nextOffset, offset);
      if (mustRestart) this.#window.clear();
      else this.#window.onAcknowledged(offset);
      this.#fastRetransmitOffset = -1;
      this.timer.restart(nowUs);
    } else if (offset === this.#acknowledgedOffset && this.#fastRetransmitOffset !== offset) {
      this.#fastRetransmitOffset = offset;
      this.#nextOffset = offset;
      this.#window.rewind();
    }
  }

  /**
   * If the transfer has stalled for `stalledAfterUs`, rewinds to the first unacknowledged chunk, or to the last chunk
   * if all are acknowledged. Returns whether it rewound. A restarted peer may have less than it acknowledged, so its
   * latest reply takes precedence.
   */
  rewindIfStalled(nowUs: number, stalledAfterUs: number): boolean {
    const windowBytes = Math.min(this.#sizeBytes, this.#options.windowChunks * this.#options.chunkBytes);
    if (!this.timer.hasExpired(nowUs, stalledAfterUs, windowBytes)) return false;
    this.timer.restart(nowUs);
    this.#fastRetransmitOffset = -1;
    this.#acknowledgedOffset = Math.min(this.#acknowledgedOffset, this.#latestReplyOffset);
    this.#window.rewind();
    const lastChunkOffset = Math.max(0, this.#sizeBytes - this.#chunkBytes);
    this.#nextOffset = this.#acknowledgedOffset === this.#sizeBytes ? lastChunkOffset : this.#acknowledgedOffset;
    return true;
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#index = field(varint, this.#index);
    this.#sizeBytes = field(varint, this.#sizeBytes);
    this.#acknowledgedOffset = field(varint, this.#acknowledgedOffset);
    this.#latestReplyOffset = field(varint, this.#latestReplyOffset);
    this.#nextOffset = field(varint, this.#nextOffset);
    this.#fastRetransmitOffset = field(varintOr(-1), this.#fastRetransmitOffset);
    this.#window.serializeFields(field);
    this.timer.serializeFields(field);
  }
}
