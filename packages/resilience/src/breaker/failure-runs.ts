/** Runs further back than this are forgotten. */
const MAX_RUN_ENDS = 2_000;

/** Counts consecutive failures in the order of the answers, although a success may turn into a failure much later. */
export class FailureRuns {
  /** The failures since the latest success. */
  current = 0;
  /** The position of the latest call. */
  position = 0;
  /** The position of the latest success that can no longer fail. */
  #confirmedPosition = 0;
  /** The length of each earlier run, by its first and its last position. */
  readonly #lengths = new Map<number, number>();

  record(hasFailed: boolean): void {
    if (!hasFailed && this.current > 0) this.#store(this.position, this.current);
    this.position++;
    this.current = hasFailed ? this.current + 1 : 0;
  }

  confirm(position: number): void {
    this.#confirmedPosition = Math.max(this.#confirmedPosition, position);
  }

  /** Turns a success into a failure. Returns the length of its run, or 0 if a later call has since succeeded. */
  revise(position: number): number {
    if (position < this.#confirmedPosition) return 0;
    const joinsCurrent = position + this.current === this.position;
    const after = joinsCurrent ? this.current : (this.#lengths.get(position + 1) ?? 0);
    const length = (this.#lengths.get(position - 1) ?? 0) + 1 + after;
    if (joinsCurrent) this.current = length;
    else this.#store(position + after, length);
    return length;
  }

  /** Whether any call has succeeded for good. */
  get hasConfirmed(): boolean {
    return this.#confirmedPosition > 0;
  }

  #store(last: number, length: number): void {
    this.#lengths.set(last - length + 1, length).set(last, length);
    for (const oldest of this.#lengths.keys()) {
      if (this.#lengths.size <= MAX_RUN_ENDS) return;
      this.#lengths.delete(oldest);
    }
  }
}
