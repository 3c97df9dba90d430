import { bool, type FieldSerializer, SerializableState, varint } from './codecs.ts';
import type { ReplicaContext } from './replica-context.ts';

/** A link of 100 kB/s carries this in a sixth of the default election timeout. */
const MIN_WINDOW_BYTES = 16 * 1024;
/** What that link carries during the delay of an empty path causes no queue, and needs no proof. */
const NARROWEST_BYTES_PER_US = 0.1;
/** An unused window keeps at most this much, because its link may narrow unseen. */
const IDLE_WINDOW_BYTES = 256 * 1024;
const MAX_MESSAGE_BYTES = 1024 * 1024;
/** How many full messages the path must deliver within the target delay. */
const MESSAGES_PER_TARGET = 16;
/** A link may let a short burst pass faster than its lasting rate, so one sample justifies only this factor. */
const MAX_GROWTH = 4;
/** No link that can run a cluster is noticeably delayed by this much. */
export const NEGLIGIBLE_BYTES = 4 * 1024;
/** Above 2, because a write may just miss one group commit, and wait for the next. */
const BASE_DELAY_FACTOR = 2.5;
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
  #bytes = MIN_WINDOW_BYTES;
  /** When a sample last set `#bytes`, and the message size that its rate justifies. */
  #sampledAtUs = 0;
  #messageBytes = MIN_WINDOW_BYTES;
  #hasLink = true;

  constructor(context: WindowContext, maxBytes: number, getQueueFraction: () => number, baseDelayUs = 0) {
    super();
    this.#baseDelayUs = baseDelayUs;
    this.#context = context;
    this.#maxBytes = maxBytes;
    this.#getQueueFraction = getQueueFraction;
  }

  get targetDelayUs(): number {
    return this.#getTargetDelayUs(this.#unloadedDelayUs);
  }

  get baseDelayUs(): number {
    return this.#baseDelayUs;
  }

  #getTargetDelayUs(unloadedDelayUs: number): number {
    const { timing } = this.#context;
    const delayUs = Math.max(BASE_DELAY_FACTOR * unloadedDelayUs, this.#getQueueFraction() * timing.electionTimeoutUs);
    return Math.floor(Math.min(delayUs, MAX_DELAY_FRACTION * timing.proposalTimeoutUs));
  }

  /** A member without peers can flood no link, so its window starts open, and stays so while it is idle. */
  setHasLink(hasLink: boolean): void {
    if (hasLink !== this.#hasLink) this.#bytes = hasLink ? MIN_WINDOW_BYTES : this.#maxBytes;
    this.#hasLink = hasLink;
  }

  /** A sender may send while less than this is in flight. */
  get bytes(): number {
    const minBytes = Math.floor(NARROWEST_BYTES_PER_US * Math.min(this.#unloadedDelayUs, this.targetDelayUs));
    return Math.max(minBytes, this.#isIdle ? this.#idleBytes : this.#bytes);
  }

  /** Like `bytes`, given when the oldest data in flight was sent. A link that has narrowed delays the samples too. */
  getBytesSince(sentAtUs: number | undefined): number {
    const isOverdue =
      sentAtUs !== undefined && this.#context.nowUs - Math.max(sentAtUs, this.#sampledAtUs) > this.targetDelayUs;
    return isOverdue ? MIN_WINDOW_BYTES : this.bytes;
  }

  /** The size limit of one message. Each hop waits for a whole message, and hears nothing else meanwhile. */
  get messageBytes(): number {
    const { bytes } = this;
    return clamp(Math.max(this.#isIdle ? 0 : this.#messageBytes, bytes / MESSAGES_PER_TARGET), bytes);
  }

  get #unloadedDelayUs(): number {
    return Math.max(this.#baseDelayUs, this.#context.syncUs);
  }

  get #isIdle(): boolean {
    return this.#context.nowUs - this.#sampledAtUs > 2 * this.targetDelayUs;
  }

  get #idleBytes(): number {
    return this.#hasLink ? Math.min(this.#bytes, IDLE_WINDOW_BYTES) : this.#bytes;
  }

  /** `unloadedDelayUs` is what a later stage is known to need without a queue, such as the follower that completed a commit. */
  onAcknowledged({ sentAtUs, bytes, flightBytes, otherBytes }: DelaySample, unloadedDelayUs = 0): void {
    const { nowUs } = this.#context;
    const delayUs = nowUs - sentAtUs;
    if (otherBytes + bytes <= NEGLIGIBLE_BYTES) return this.#onProbe(sentAtUs);
    if (otherBytes < MIN_WINDOW_BYTES || delayUs < this.#baseDelayUs) this.#baseDelayUs = delayUs;

    const targetDelayUs = this.#getTargetDelayUs(Math.max(this.#unloadedDelayUs, unloadedDelayUs));
    const isLate = delayUs > targetDelayUs;
    const deliveredBytes = (flightBytes * targetDelayUs) / Math.max(delayUs, 1);
    const provenBytes = clamp(Math.min(deliveredBytes, MAX_GROWTH * flightBytes), this.#maxBytes);
    // A small flight that arrives in time refutes nothing. It only lets the unused part of the window lapse.
    if (!isLate && provenBytes < this.#bytes && nowUs - this.#sampledAtUs <= targetDelayUs) return;
    this.#bytes = isLate ? provenBytes : Math.max(provenBytes, this.#idleBytes);
    this.#sampledAtUs = nowUs;
    this.#messageBytes = clamp(deliveredBytes / MESSAGES_PER_TARGET, MAX_MESSAGE_BYTES);
  }

  /** A negligible message shows the path's distance, and nothing of its width. */
  #onProbe(sentAtUs: number): void {
    // One pause cannot delay two messages of which the second was sent after the first had arrived.
    if (sentAtUs < this.#probedAtUs) return;
    this.#probedAtUs = this.#context.nowUs;
    const delayUs = this.#probedAtUs - sentAtUs;
    this.#baseDelayUs = Math.min(delayUs, this.#probeDelayUs);
    this.#probeDelayUs = delayUs;
  }

  /** Called if something in flight was never acknowledged. It may still fill the link. */
  onTimeout(): void {
    this.#bytes = MIN_WINDOW_BYTES;
  }

  serializeFields(field: FieldSerializer): void {
    this.#baseDelayUs = field(varint, this.#baseDelayUs);
    this.#probeDelayUs = field(varint, this.#probeDelayUs);
    this.#probedAtUs = field(varint, this.#probedAtUs);
    this.#bytes = field(varint, this.#bytes);
    this.#sampledAtUs = field(varint, this.#sampledAtUs);
    this.#messageBytes = field(varint, this.#messageBytes);
    this.#hasLink = field(bool, this.#hasLink);
  }
}

function clamp(bytes: number, maxBytes: number): number {
  return Math.max(MIN_WINDOW_BYTES, Math.min(Math.floor(bytes), maxBytes));
}
