/** Congestion control for protocols that retransmit on a timer and have no window of their own. See README.md. */
import { CongestionWindow, DEFAULT_TIMING, type DelaySample, wrapFrame } from '@polder/core/internal';
import { CHANNELS } from '../base/channels.ts';

/** From the dialling side, this frame requests a receipt. From the accepting side, it is the receipt. */
export const RECEIPT_FRAME = wrapFrame(CHANNELS.receipt, new Uint8Array(0));

// These four are in election timeouts.
const TARGET_DELAY = 1 / 2;
const OVERTAKE_AFTER = 1 / 4;
const MAX_WAIT = 2;
const MAX_HOLD_OFF = 4;

/** After its receipt, a frame is not repeated for this many times its delay, because the answer is as slow. */
const HOLD_OFF_FACTOR = 8;
const MAX_SMALL_FRAME_BYTES = 1024;
/** The open batch counts as in flight long after it has arrived, so it must stay a small part of the window. */
const BATCHES_PER_WINDOW = 16;
/** Half of the smallest window. */
const MIN_BATCH_BYTES = 8 * 1024;

export interface PacerOptions {
  readonly electionTimeoutMs: number;
  /** An estimate of the delay of the empty link. Any quicker receipt replaces it. */
  readonly roundTripMs: number;
  /** Limits the window, and the frames that wait for it. */
  readonly maxBytes: number;
  readonly nowMs: () => number;
  readonly write: (buffers: readonly Uint8Array[]) => void;
  readonly requestReceipt: () => void;
  readonly onDropped: () => void;
}

interface Frame {
  readonly buffers: readonly Uint8Array[];
  readonly bytes: number;
  /** Length and checksum, which identify the copies of a large frame. Null for a small frame. */
  readonly fingerprint: string | null;
  readonly sequence: number;
  readonly queuedAtMs: number;
}

/** The frames that one receipt covers. */
interface Batch {
  bytes: number;
  readonly fingerprints: string[];
}

/** Paces the frames of one connection. It needs no timer, because a receipt is due whenever a frame waits. */
export class Pacer {
  readonly #options: PacerOptions;
  readonly #window: CongestionWindow;
  #nowMs = 0;
  #sequence = 0;
  readonly #smallFrames = new FrameQueue();
  readonly #largeFrames = new FrameQueue();
  /** The fingerprints of the frames that wait for the window or a receipt, or have just arrived. */
  readonly #fingerprints = new Set<string>();
  /** The frames that were written since the last request for a receipt. */
  #openBatch: Batch = { bytes: 0, fingerprints: [] };
  #openedAtMs = 0;
  readonly #awaitedBatches: (Batch & DelaySample)[] = [];
  readonly #arrivedBatches: { readonly fingerprints: readonly string[]; readonly heldUntilMs: number }[] = [];
  #flightBytes = 0;

  constructor(options: PacerOptions) {
    this.#options = options;
    const electionTimeoutUs = options.electionTimeoutMs * 1_000;
    const context = {
      timing: { ...DEFAULT_TIMING, electionTimeoutUs },
      syncUs: 0,
      get nowUs() {
        return options.nowMs() * 1_000;
      },
    };
    this.#window = new CongestionWindow(context, options.maxBytes, () => TARGET_DELAY, options.roundTripMs * 1_000);
  }

  /** How much would leave without waiting. */
  get freeBytes(): number {
    return Math.max(0, this.#windowBytes - this.#flightBytes - this.#waitingBytes);
  }

  get #windowBytes(): number {
    return this.#window.getBytesSince(this.#awaitedBatches[0]?.sentAtUs);
  }

  get #waitingBytes(): number {
    return this.#smallFrames.bytes + this.#largeFrames.bytes;
  }

  /** Takes the result of `toFrameBuffers`. */
  send(buffers: readonly Uint8Array[]): void {
    this.#expire();
    const bytes = buffers.reduce((sum, { length }) => sum + length, 0);
    const fingerprint = bytes > MAX_SMALL_FRAME_BYTES ? (buffers[0] as Uint8Array).subarray(0, 8).join() : null;
    // TCP delivers the original, or the connection ends.
    if (fingerprint !== null && this.#fingerprints.has(fingerprint)) return;
    if (this.#waitingBytes + bytes > this.#options.maxBytes) return this.#options.onDropped();
    if (fingerprint !== null) this.#fingerprints.add(fingerprint);
    const queue = fingerprint === null ? this.#smallFrames : this.#largeFrames;
    queue.push({ buffers, bytes, fingerprint, sequence: this.#sequence++, queuedAtMs: this.#nowMs });
    this.#fillWindow();
  }

  onReceipt(): void {
    const batch = this.#awaitedBatches.shift();
    if (batch === undefined) return;
    this.#expire();
    const delayMs = this.#nowMs - batch.sentAtUs / 1_000;
    const holdOffMs = Math.min(HOLD_OFF_FACTOR * delayMs, MAX_HOLD_OFF * this.#options.electionTimeoutMs);
    this.#arrivedBatches.push({ fingerprints: batch.fingerprints, heldUntilMs: this.#nowMs + holdOffMs });
    this.#flightBytes -= batch.bytes;
    this.#window.onAcknowledged(batch);
    this.#fillWindow();
  }

  /** Writes all waiting frames, because the connection is about to close. */
  drain(): void {
    while (this.#waitingBytes > 0) this.#options.write(this.#takeNext().buffers);
  }

  #expire(): void {
    const { nowMs, electionTimeoutMs, onDropped } = this.#options;
    this.#nowMs = nowMs();
    // A trickle fills no link, so it needs no receipts.
    if (this.#nowMs - this.#openedAtMs > TARGET_DELAY * electionTimeoutMs)
      this.#flightBytes -= this.#closeBatch().bytes;
    while ((this.#arrivedBatches[0]?.heldUntilMs ?? Infinity) <= this.#nowMs)
      for (const fingerprint of this.#arrivedBatches.shift()?.fingerprints ?? [])
        this.#fingerprints.delete(fingerprint);
    for (const queue of [this.#smallFrames, this.#largeFrames]) {
      while (queue.first !== undefined && this.#nowMs - queue.first.queuedAtMs > MAX_WAIT * electionTimeoutMs) {
        const { fingerprint } = queue.shift();
        if (fingerprint !== null) this.#fingerprints.delete(fingerprint);
        onDropped();
      }
    }
  }

  #fillWindow(): void {
    const windowBytes = this.#windowBytes;
    while (this.#waitingBytes > 0 && this.#flightBytes < windowBytes) {
      const { buffers, bytes, fingerprint } = this.#takeNext();
      this.#options.write(buffers);
      this.#flightBytes += bytes;
      this.#openBatch.bytes += bytes;
      if (fingerprint !== null) {
        this.#fingerprints.delete(fingerprint);
        this.#openBatch.fingerprints.push(fingerprint);
      }
      this.#requestReceiptIfDue(windowBytes);
    }
    // The window may have shrunk.
    this.#requestReceiptIfDue(windowBytes);
  }

  /** Keeps the order, unless the link is congested. Small frames then go first, because they complete requests. */
  #takeNext(): Frame {
    const small = this.#smallFrames.first;
    const large = this.#largeFrames.first;
    if (small === undefined) return this.#largeFrames.shift();
    if (large === undefined || small.sequence < large.sequence) return this.#smallFrames.shift();
    const isCongested = this.#nowMs - large.queuedAtMs > OVERTAKE_AFTER * this.#options.electionTimeoutMs;
    return (isCongested ? this.#smallFrames : this.#largeFrames).shift();
  }

  #requestReceiptIfDue(windowBytes: number): void {
    if (this.#openBatch.bytes < Math.max(MIN_BATCH_BYTES, windowBytes / BATCHES_PER_WINDOW)) return;
    // Other channels and peers share the link unseen, so no sample may count as the delay of an empty link.
    const sample = { sentAtUs: this.#nowMs * 1_000, flightBytes: this.#flightBytes, otherBytes: Infinity };
    for (const fingerprint of this.#openBatch.fingerprints) this.#fingerprints.add(fingerprint);
    this.#awaitedBatches.push({ ...this.#closeBatch(), ...sample });
    this.#options.requestReceipt();
  }

  #closeBatch(): Batch {
    const batch = this.#openBatch;
    this.#openBatch = { bytes: 0, fingerprints: [] };
    this.#openedAtMs = this.#nowMs;
    return batch;
  }
}

/** A FIFO queue of two stacks. `Array.prototype.shift` takes linear time on a large array. */
class FrameQueue {
  bytes = 0;
  #incoming: Frame[] = [];
  #outgoing: Frame[] = [];

  get first(): Frame | undefined {
    return this.#outgoing.at(-1) ?? this.#incoming[0];
  }

  push(frame: Frame): void {
    this.#incoming.push(frame);
    this.bytes += frame.bytes;
  }

  shift(): Frame {
    if (this.#outgoing.length === 0) [this.#outgoing, this.#incoming] = [this.#incoming.reverse(), this.#outgoing];
    const frame = this.#outgoing.pop() as Frame;
    this.bytes -= frame.bytes;
    return frame;
  }
}
