import { type Archive, Archived, varint } from './codecs.ts';

/** Up to this size, a needless retransmission costs less than waiting for evidence of a loss. */
export const CHEAP_RETRANSMISSION_BYTES = 16 * 1024;

/**
 * Decides when a leader retransmits what one peer has not acknowledged.
 *
 * On a slow link the data may still be in flight, and each copy would delay the next acknowledgement further.
 * Heartbeats queue behind that data, so the peer is silent meanwhile. For large data the timer therefore runs only
 * while the peer responds without acknowledging.
 */
export class RetransmissionTimer extends Archived {
  #startedUs: number;
  /** Time of the peer's latest response, or of the start if that is later. */
  #heardUs: number;
  /** Time since the start in which the peer has been responding. */
  #responsiveUs = 0;

  constructor(nowUs: number) {
    super();
    this.#startedUs = nowUs;
    this.#heardUs = nowUs;
  }

  restart(nowUs: number): void {
    this.#startedUs = nowUs;
    this.#heardUs = nowUs;
    this.#responsiveUs = 0;
  }

  /** Called for each response. It accounts for at most one heartbeat interval. */
  onHeard(nowUs: number, heartbeatUs: number): void {
    this.#responsiveUs += Math.min(nowUs - this.#heardUs, heartbeatUs);
    this.#heardUs = nowUs;
  }

  /** `bytes` is the size of what would be retransmitted. */
  hasExpired(nowUs: number, timeoutUs: number, bytes: number): boolean {
    return (bytes > CHEAP_RETRANSMISSION_BYTES ? this.#responsiveUs : nowUs - this.#startedUs) >= timeoutUs;
  }

  archive(field: Archive): void {
    this.#startedUs = field(varint, this.#startedUs);
    this.#heardUs = field(varint, this.#heardUs);
    this.#responsiveUs = field(varint, this.#responsiveUs);
  }
}
