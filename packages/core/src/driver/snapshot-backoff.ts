import { type FieldSerializer, SerializableState, varint } from '../consensus/codecs.ts';

const MAX_ELECTION_TIMEOUTS = 16;
/** The delay after the third failure. It is long enough to offer leadership to several peers. */
const TRANSFER_ELECTION_TIMEOUTS = 4;

/** Exponential backoff for a snapshot that could not be stored, because each attempt may write the whole state. */
export class SnapshotBackoff extends SerializableState {
  readonly #electionTimeoutUs: number;
  #delayUs = 0;
  #retryAtUs = 0;

  constructor(electionTimeoutUs: number) {
    super();
    this.#electionTimeoutUs = electionTimeoutUs;
  }

  isWaiting(nowUs: number): boolean {
    return nowUs < this.#retryAtUs;
  }

  /** True during only one wait of a series, so that members that all lack space do not pass leadership around forever. */
  shouldTransferLeadership(nowUs: number): boolean {
    return this.isWaiting(nowUs) && this.#delayUs === TRANSFER_ELECTION_TIMEOUTS * this.#electionTimeoutUs;
  }

  onFailure(nowUs: number): void {
    this.#delayUs = Math.min(
      2 * this.#delayUs || this.#electionTimeoutUs,
      MAX_ELECTION_TIMEOUTS * this.#electionTimeoutUs,
    );
    this.#retryAtUs = nowUs + this.#delayUs;
  }

  onSuccess(): void {
    this.#delayUs = 0;
  }

  serializeFields(field: FieldSerializer): void {
    this.#delayUs = field(varint, this.#delayUs);
    this.#retryAtUs = field(varint, this.#retryAtUs);
  }
}
