/** Decides whether a new leader may use the lease times of a former one (LE10). Losing this state only restarts leases. */
import { list, record, varint } from '../../consensus/codecs.ts';
import { type Lease, leaseCodec } from './lease.ts';

interface LeaseTime {
  readonly lease: Lease;
  readonly remainingUs: number;
}

/** The remaining times of the leases when the leader of `term` stopped leading. */
export interface LeaseTimes {
  readonly term: number;
  readonly leases: readonly LeaseTime[];
}

export const leaseTimesCodec = record<LeaseTimes>({
  term: varint,
  leases: list(record<LeaseTime>({ lease: leaseCodec, remainingUs: varint })),
});

export class HandOver {
  /** Set by the host, which sends the times to the other members if this one will never lead that term again. */
  send: ((times: LeaseTimes) => void) | null = null;
  #received: LeaseTimes | null = null;
  #appliedIndex = 0;
  #appliedTerm = 0;
  /** The term that precedes `#appliedTerm` in the log, or 0 if a snapshot hides it. */
  #previousTerm = 0;

  /** The times may be late or repeated. */
  receive(times: LeaseTimes): void {
    if (times.term > (this.#received?.term ?? 0)) this.#received = times;
  }

  onEntry(index: number, term: number): void {
    if (index !== this.#appliedIndex + 1) this.#previousTerm = 0;
    else if (term !== this.#appliedTerm) this.#previousTerm = this.#appliedTerm;
    this.#appliedIndex = index;
    this.#appliedTerm = term;
  }

  /**
   * Returns the received times once the log shows that nobody led between their sender and `ledTerm`. A leader renews
   * nothing until an entry of its own term is committed.
   */
  take(ledTerm: number): LeaseTimes | null {
    const times = this.#received;
    if (times === null || this.#appliedTerm <= times.term) return null;
    this.#received = null;
    return this.#previousTerm === times.term && this.#appliedTerm === ledTerm ? times : null;
  }
}
