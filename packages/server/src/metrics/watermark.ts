/** Size of the ring buffer, which gains one record each time the position advances. */
const CAPACITY = 8192;
/** Two advances within this window are treated as simultaneous, and share one record. */
const MERGE_WINDOW_US = 20;

/**
 * Records when an increasing position, such as a log index, reached each value. It keeps one record per advance,
 * regardless of how many requests the advance covered, so it costs almost nothing until a time is looked up.
 */
export class Watermark {
  readonly #positions = new Float64Array(CAPACITY);
  readonly #timesUs = new Float64Array(CAPACITY);
  /** Records are numbered from 0. The ring buffer holds those in [oldest, next). */
  #oldest = 0;
  #next = 0;

  get position(): number {
    return this.#next === this.#oldest ? 0 : (this.#positions[(this.#next - 1) % CAPACITY] as number);
  }

  /** Records that `position` was reached at `nowUs`. */
  advanceTo(position: number, nowUs: number): void {
    if (this.#next > this.#oldest) {
      const last = (this.#next - 1) % CAPACITY;
      if (position <= (this.#positions[last] as number)) return;
      if (nowUs - (this.#timesUs[last] as number) < MERGE_WINDOW_US) {
        this.#positions[last] = position;
        return;
      }
    }
    this.#positions[this.#next % CAPACITY] = position;
    this.#timesUs[this.#next % CAPACITY] = nowUs;
    this.#next++;
    if (this.#next - this.#oldest > CAPACITY) this.#oldest++;
  }

  /** Moves back to `position`, for example after the log was truncated. */
  rewind(position: number): void {
    while (this.#next > this.#oldest && this.position > position) {
      const previousPosition =
        this.#next - 1 > this.#oldest ? (this.#positions[(this.#next - 2) % CAPACITY] as number) : 0;
      if (previousPosition < position) this.#positions[(this.#next - 1) % CAPACITY] = position;
      else this.#next--;
    }
  }

  /** Returns when `position` was reached, or null if it has not been reached yet or has left the ring buffer. */
  timeOf(position: number): number | null {
    if (position > this.position) return null;
    let [low, high] = [this.#oldest, this.#next - 1];
    while (low < high) {
      // Record numbers exceed 32 bits on a long-running member, so halving with `>>> 1` would overflow.
      const middle = Math.floor((low + high) / 2);
      if ((this.#positions[middle % CAPACITY] as number) >= position) high = middle;
      else low = middle + 1;
    }
    if (low === this.#oldest && this.#oldest > 0) return null;
    return this.#timesUs[low % CAPACITY] as number;
  }
}
