import { type FieldSerializer, SerializableState, varint } from './codecs.ts';

/** Up to this size, a needless retransmission costs less than waiting for evidence of a loss. */
export const CHEAP_RETRANSMISSION_BYTES = 16 * 1024;

/**
 * Decides when a leader retransmits unacknowledged data to one peer.
 *
 * On a slow link the data may still be in flight, and each retransmission would delay the acknowledgement further.
 * Heartbeats queue behind the data, so a peer that is still receiving it looks silent. For a large payload, the timer
 * therefore runs only while the peer answers heartbeats but does not acknowledge the data.
 */
export class RetransmissionTimer extends SerializableState {
  #startedAtUs: number;
  /** Time of the peer's latest response, or of the timer's start if that is later. */
  #lastResponseUs: number;
  /** How long the peer has been responding since the timer started. */
  #responsiveDurationUs = 0;

  constructor(nowUs: number) {
    super();
    this.#startedAtUs = nowUs;
    this.#lastResponseUs = nowUs;
  }

  restart(nowUs: number): void {
    this.#startedAtUs = nowUs;
    this.#lastResponseUs = nowUs;
    this.#responsiveDurationUs = 0;
  }

  /** Called for each response. One response adds at most one heartbeat interval to the responsive time. */
  onResponse(nowUs: number, heartbeatUs: number): void {
    this.#responsiveDurationUs += Math.min(nowUs - this.#lastResponseUs, heartbeatUs);
    this.#lastResponseUs = nowUs;
  }

  hasExpired(nowUs: number, timeoutUs: number, payloadBytes: number): boolean {
    return (
      (payloadBytes > CHEAP_RETRANSMISSION_BYTES ? this.#responsiveDurationUs : nowUs - this.#startedAtUs) >= timeoutUs
    );
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#startedAtUs = field(varint, this.#startedAtUs);
    this.#lastResponseUs = field(varint, this.#lastResponseUs);
    this.#responsiveDurationUs = field(varint, this.#responsiveDurationUs);
  }
}
