/**
 * Detects a slow primary that delays requests but stays below the timeout. Aardvark compares a primary with earlier
 * ones (Clement et al., NSDI 2009). Here a member compares how long the primary holds a request with how long the
 * members then need to agree on it, so that load, slow disks and slow networks cancel out.
 */
import { type Archive, Archived, bool, list, varint } from '../codecs.ts';
import type { PbftRules } from './rules.ts';

/** When this member first saw a request, and when it saw the proposal containing that request. */
export interface RequestTimes {
  readonly sinceUs: number;
  readonly proposedAtUs: number;
}

/** The primary counts as slow after this many late requests within twice as many view timeouts. */
const LATE_MAX = 5;

export class SlowPrimaryDetector extends Archived {
  readonly #isLate: PbftRules['isLate'];
  /** When each of the most recent late requests was executed. */
  #lateAtUs: number[] = [];
  #slow = false;

  constructor({ isLate }: PbftRules) {
    super();
    this.#isLate = isLate;
  }

  get isSlow(): boolean {
    return this.#slow;
  }

  onExecuted(nowUs: number, { sinceUs, proposedAtUs }: RequestTimes, timeoutUs: number): void {
    if (!this.#isLate(proposedAtUs - sinceUs, nowUs - proposedAtUs, timeoutUs)) return;
    this.#lateAtUs = [...this.#lateAtUs.slice(1 - LATE_MAX), nowUs];
    const [first = 0] = this.#lateAtUs;
    this.#slow ||= this.#lateAtUs.length === LATE_MAX && nowUs - first <= 2 * LATE_MAX * timeoutUs;
  }

  /** Resets the detector for a new primary. */
  reset(): void {
    this.#lateAtUs = [];
    this.#slow = false;
  }

  archive(field: Archive): void {
    this.#lateAtUs = field(list(varint), this.#lateAtUs);
    this.#slow = field(bool, this.#slow);
  }
}
