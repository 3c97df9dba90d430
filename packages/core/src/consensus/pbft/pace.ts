/**
 * Notices a primary that holds requests back, but stays below the timeout. Aardvark compares a primary with earlier ones (Clement et al.,
 * NSDI 2009). Here a member compares how long the primary holds a request with how long the members then need to agree on it,
 * so that load, slow disks and slow networks count on both sides.
 */
import { type Archive, Archived, bool, list, varint } from '../codecs.ts';
import type { PbftRules } from './rules.ts';

/** A request that this member knew before it was proposed. */
export interface Held {
  readonly sinceUs: number;
  readonly proposedAtUs: number;
}

/** Number of late requests, within twice as many timeouts, after which the primary is slow. */
const LATE_MAX = 5;

export class Pace extends Archived {
  readonly #isLate: PbftRules['isLate'];
  /** When the last late requests were executed. */
  #lateAtUs: number[] = [];
  #slow = false;

  constructor({ isLate }: PbftRules) {
    super();
    this.#isLate = isLate;
  }

  get isSlow(): boolean {
    return this.#slow;
  }

  onExecuted(nowUs: number, { sinceUs, proposedAtUs }: Held, timeoutUs: number): void {
    if (!this.#isLate(proposedAtUs - sinceUs, nowUs - proposedAtUs, timeoutUs)) return;
    this.#lateAtUs = [...this.#lateAtUs.slice(1 - LATE_MAX), nowUs];
    const [first = 0] = this.#lateAtUs;
    this.#slow ||= this.#lateAtUs.length === LATE_MAX && nowUs - first <= 2 * LATE_MAX * timeoutUs;
  }

  /** Begins again for another primary. */
  restart(): void {
    this.#lateAtUs = [];
    this.#slow = false;
  }

  archive(field: Archive): void {
    this.#lateAtUs = field(list(varint), this.#lateAtUs);
    this.#slow = field(bool, this.#slow);
  }
}
