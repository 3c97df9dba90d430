/**
 * Detects a primary that delays requests without exceeding the view timeout. Aardvark detects such a primary by
 * comparing it with its predecessors (Clement et al., NSDI 2009). This detector instead compares two latencies of each
 * request: from arrival to proposal, and from proposal to execution. Load, slow disks and slow networks raise both
 * latencies, whereas a slow primary raises only the first. The `isLate` predicate makes the comparison.
 */
import { bool, type FieldSerializer, list, SerializableState, varint } from '../codecs.ts';
import type { PbftRules } from './rules.ts';

/** When this member first saw a request, and when it saw the proposal containing that request. */
export interface RequestTimes {
  readonly waitingSinceUs: number;
  readonly proposedAtUs: number;
}

/** The primary counts as slow once this many requests are late within `2 * LATE_REQUEST_LIMIT * timeoutUs`. */
const LATE_REQUEST_LIMIT = 5;

export class SlowPrimaryDetector extends SerializableState {
  readonly #isLate: PbftRules['isLate'];
  /** When each of the most recent late requests was executed. */
  #lateRequestTimesUs: number[] = [];
  #isSlow = false;

  constructor({ isLate }: PbftRules) {
    super();
    this.#isLate = isLate;
  }

  get isSlow(): boolean {
    return this.#isSlow;
  }

  onExecuted(nowUs: number, { waitingSinceUs, proposedAtUs }: RequestTimes, timeoutUs: number): void {
    if (!this.#isLate(proposedAtUs - waitingSinceUs, nowUs - proposedAtUs, timeoutUs)) return;
    this.#lateRequestTimesUs = [...this.#lateRequestTimesUs.slice(1 - LATE_REQUEST_LIMIT), nowUs];
    const [first = 0] = this.#lateRequestTimesUs;
    this.#isSlow ||=
      this.#lateRequestTimesUs.length === LATE_REQUEST_LIMIT && nowUs - first <= 2 * LATE_REQUEST_LIMIT * timeoutUs;
  }

  /** Resets the detector for a new primary. */
  reset(): void {
    this.#lateRequestTimesUs = [];
    this.#isSlow = false;
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#lateRequestTimesUs = field(list(varint), this.#lateRequestTimesUs);
    this.#isSlow = field(bool, this.#isSlow);
  }
}
