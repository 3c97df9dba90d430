import { type FieldSerializer, SerializableState, varint } from './codecs.ts';
import type { ReplicaContext } from './replica-context.ts';

/** A link of 100 kB/s carries this in a sixth of the default election timeout. */
const MIN_WINDOW_BYTES = 16 * 1024;
const MAX_MESSAGE_BYTES = 1024 * 1024;
/** How many full messages the path must deliver within the target delay. */
const MESSAGES_PER_TARGET = 16;
/** A link may let a short burst pass faster than its lasting rate, so one sample justifies only this factor. */
const MAX_GROWTH = 4;
/** No link that can run a cluster is noticeably delayed by this much. */
export const NEGLIGIBLE_BYTES = 4 * 1024;
/** Above 2, because a write may just miss one group commit, and wait for the next. */
const BASE_DELAY_FACTOR = 2.5;
/** Jitter may make a sample this much shorter than the distance. */
const MIN_DISTANCE_FRACTION = 0.85;
/** The part of its timeout for which a proposal may be in flight. */
const MAX_DELAY_FRACTION = 0.6;

export type WindowContext = Pick<ReplicaContext<never>, 'nowUs' | 'timing' | 'syncUs'>;

/** The acknowledgement of one message or proposal. */
export interface DelaySample {
  readonly sentAtUs: number;
  readonly bytes: number;
  /** What the sender had in flight just after sending, `bytes` included. */
  readonly flightBytes: number;
  /** What else may have delayed it, from all senders that share the path. */
  readonly otherBytes: number;
}

/**
 * Decides how many bytes a sender may have in flight, so that heartbeats, reads and lease renewals never queue for long
 * behind them. It is delay-based, like TCP Vegas: the window is what the path has delivered within the target delay.
 * raft/SPEC.md, "Overload", gives the reasons.
 */
export class CongestionWindow extends SerializableState {
  readonly #context: WindowContext;
  readonly #maxBytes: number;
  /** Returns the tolerated queueing delay, as a part of the election timeout. */
  readonly #getQueueFraction: () => number;
  /** The delay without queueing. It rises only with a sample that had the path almost to itself. */
  #baseDelayUs: number;
  /** The delay of the latest negligible message, and when it was acknowledged. */
  #probeDelayUs = 0;
  #probedAtUs = 0;
  /** The delay of negligible messages if that is long, otherwise 0. */
  #distanceUs = 0;
  /** On a distant path, the window that the delay beyond the distance justifies. Otherwise 0. */
  #extrapolatedBytes = 0;
  /** The window that recent samples justify. */
  #provenBytes = MIN_WINDOW_BYTES;
  #provenAtUs = 0;
  /** The message size that the rate of the same sample justifies. */
  #provenMessageBytes = MIN_WINDOW_BYTES;
  /** The largest window that no sample has refuted. */
  #assumedBytes: number;

  constructor(context: WindowContext, maxBytes: number, getQueueFraction: () => number, baseDelayUs = 0) {
    super();
    this.#baseDelayUs = baseDelayUs;
    this.#context = context;
    this.#maxBytes = maxBytes;
    this.#assumedBytes = maxBytes;
    this.#getQueueFraction = getQueueFraction;
  }

  get targetDelayUs(): number {
    const { timing, syncUs } = this.#context;
    const baseUs = Math.max(this.#baseDelayUs, syncUs);
    const delayUs = Math.max(BASE_DELAY_FACTOR * baseUs, this.#getQueueFraction() * timing.electionTimeoutUs);
    return Math.floor(Math.min(delayUs, MAX_DELAY_FRACTION * timing.proposalTimeoutUs));
  }

  /** A sender may send while less than this is in flight. */
  get bytes(): number {
    const { nowUs, syncUs } = this.#context;
    // Proving a large window takes several syncs. If those are long, a healthy burst would time out.
    if (this.#isLong(syncUs)) return this.#assumedBytes;
    const isOutdated = nowUs - this.#provenAtUs > 2 * this.targetDelayUs;
    return Math.max(this.#extrapolatedBytes, isOutdated ? MIN_WINDOW_BYTES : this.#provenBytes);
  }

  /** Like `bytes`, given when the oldest data in flight was sent. A link that has narrowed delays the samples too. */
  getBytesSince(sentAtUs: number | undefined): number {
    const isOverdue =
      sentAtUs !== undefined && this.#context.nowUs - Math.max(sentAtUs, this.#provenAtUs) > this.targetDelayUs;
    return isOverdue ? MIN_WINDOW_BYTES : this.bytes;
  }

  /** The size limit of one message. Each hop waits for a whole message, and hears nothing else meanwhile. */
  get messageBytes(): number {
    const { bytes } = this;
    return clamp(Math.max(this.#provenMessageBytes, bytes / MESSAGES_PER_TARGET), bytes);
  }

  #isLong(delayUs: number): boolean {
    return 4 * delayUs > this.#context.timing.electionTimeoutUs;
  }

  onAcknowledged({ sentAtUs, bytes, flightBytes, otherBytes }: DelaySample): void {
    const { nowUs } = this.#context;
    const delayUs = nowUs - sentAtUs;
    if (otherBytes + bytes <= NEGLIGIBLE_BYTES) return this.#onProbe(sentAtUs);
    if (otherBytes < MIN_WINDOW_BYTES || delayUs < this.#baseDelayUs) this.#baseDelayUs = delayUs;
    this.#extrapolate(delayUs, flightBytes);

    const { targetDelayUs } = this;
    const isLate = delayUs > targetDelayUs;
    const deliveredBytes = (flightBytes * targetDelayUs) / Math.max(delayUs, 1);
    const windowBytes = clamp(Math.min(deliveredBytes, MAX_GROWTH * flightBytes), this.#maxBytes);
    if (isLate || windowBytes > this.#assumedBytes) this.#assumedBytes = windowBytes;
    // A small flight that arrives in time does not refute a larger one, until that is outdated.
    if (isLate || windowBytes >= this.#provenBytes || nowUs - this.#provenAtUs > targetDelayUs) {
      this.#provenBytes = windowBytes;
      this.#provenAtUs = nowUs;
      this.#provenMessageBytes = clamp(deliveredBytes / MESSAGES_PER_TARGET, MAX_MESSAGE_BYTES);
    }
  }

  /** A negligible message shows the path's distance, and nothing of its width. */
  #onProbe(sentAtUs: number): void {
    // One pause cannot delay two messages of which the second was sent after the first had arrived.
    if (sentAtUs < this.#probedAtUs) return;
    this.#probedAtUs = this.#context.nowUs;
    const delayUs = this.#probedAtUs - sentAtUs;
    this.#distanceUs = Math.min(delayUs, this.#probeDelayUs);
    this.#baseDelayUs = this.#distanceUs;
    this.#probeDelayUs = delayUs;
    this.#extrapolate(delayUs, 0);
  }

  /** Spares a distant path the slow start. What a flight takes beyond the distance shows how wide the path is. */
  #extrapolate(delayUs: number, flightBytes: number): void {
    // A much quicker sample shows that the path has become shorter.
    if (!this.#isLong(this.#distanceUs) || delayUs < MIN_DISTANCE_FRACTION * this.#distanceUs) {
      this.#distanceUs = 0;
      this.#extrapolatedBytes = 0;
    } else if (flightBytes >= MIN_WINDOW_BYTES) {
      const bytesPerUs = flightBytes / Math.max(delayUs - this.#distanceUs, 1);
      this.#extrapolatedBytes = clamp(bytesPerUs * (this.targetDelayUs - this.#distanceUs), this.#maxBytes);
    }
  }

  /** Called if something in flight was never acknowledged. It may still fill the link. */
  onTimeout(): void {
    this.#provenBytes = MIN_WINDOW_BYTES;
    this.#assumedBytes = MIN_WINDOW_BYTES;
    this.#extrapolatedBytes = 0;
  }

  serializeFields(field: FieldSerializer): void {
    this.#baseDelayUs = field(varint, this.#baseDelayUs);
    this.#probeDelayUs = field(varint, this.#probeDelayUs);
    this.#probedAtUs = field(varint, this.#probedAtUs);
    this.#distanceUs = field(varint, this.#distanceUs);
    this.#extrapolatedBytes = field(varint, this.#extrapolatedBytes);
    this.#provenBytes = field(varint, this.#provenBytes);
    this.#provenAtUs = field(varint, this.#provenAtUs);
    this.#provenMessageBytes = field(varint, this.#provenMessageBytes);
    this.#assumedBytes = field(varint, this.#assumedBytes);
  }
}

function clamp(bytes: number, maxBytes: number): number {
  return Math.max(MIN_WINDOW_BYTES, Math.min(Math.floor(bytes), maxBytes));
}
