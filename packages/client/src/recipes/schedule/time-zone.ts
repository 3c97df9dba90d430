/**
 * Converts between instants and the local times of a time zone. A local time is represented as the UTC timestamp with
 * the same date and time of day.
 */

/**
 * How far to search for an offset transition: 24 hours. No UTC offset exceeds that, and no zone has two transitions
 * within 48 hours.
 */
const WINDOW_MS = 24 * 3_600_000;
const OFFSET_PATTERN = /GMT([+-])(\d+):(\d+)(?::(\d+))?/;

/** A change of the UTC offset, as for daylight saving time. If there is no change, both offsets are equal. */
interface Transition {
  readonly atMs: number;
  readonly oldOffsetMs: number;
  readonly newOffsetMs: number;
}

export class TimeZone {
  readonly #format: Intl.DateTimeFormat;

  /** Throws a `RangeError` for an unknown name. */
  constructor(name: string) {
    this.#format = new Intl.DateTimeFormat('en', { timeZone: name, timeZoneName: 'longOffset' });
  }

  /**
   * Returns the highest local time that clocks have shown up to this instant. When clocks go back, the result stays
   * constant during the repeated hour.
   */
  latestLocalTime(instantMs: number): number {
    const { atMs, oldOffsetMs, newOffsetMs } = this.#findTransition(instantMs - WINDOW_MS, instantMs);
    return Math.max(instantMs + newOffsetMs, atMs - 1 + oldOffsetMs);
  }

  /**
   * Returns the first instant at which clocks show this local time. If clocks skip the time, returns the instant at
   * which they jump forward.
   */
  firstInstant(localMs: number): number {
    const { atMs, oldOffsetMs, newOffsetMs } = this.#findTransition(localMs - WINDOW_MS, localMs + WINDOW_MS);
    return localMs - oldOffsetMs < atMs ? localMs - oldOffsetMs : Math.max(atMs, localMs - newOffsetMs);
  }

  /**
   * Returns the first instant after `instantMs` at which clocks show a matching local time. So a time that clocks repeat
   * matches twice, and one that they skip does not match. `findNextLocal` returns the first match after a local time.
   */
  findNextMatch(instantMs: number, findNextLocal: (localMs: number) => number): number {
    for (let fromMs = instantMs; ;) {
      const offsetMs = this.#offsetAt(fromMs + 1);
      const matchMs = findNextLocal(fromMs + offsetMs) - offsetMs;
      const { atMs, newOffsetMs } = this.#findTransition(fromMs + 1, Math.min(matchMs, fromMs + WINDOW_MS));
      if (newOffsetMs !== offsetMs) fromMs = atMs - 1;
      else if (matchMs <= fromMs + WINDOW_MS || !Number.isFinite(matchMs)) return matchMs;
      else fromMs = matchMs - WINDOW_MS;
    }
  }

  #findTransition(fromMs: number, toMs: number): Transition {
    const [oldOffsetMs, newOffsetMs] = [this.#offsetAt(fromMs), this.#offsetAt(toMs)];
    let [beforeMs, atMs] = [Math.floor(fromMs), Math.floor(toMs)];
    while (oldOffsetMs !== newOffsetMs && atMs - beforeMs > 1) {
      const middleMs = Math.floor((beforeMs + atMs) / 2);
      if (this.#offsetAt(middleMs) === oldOffsetMs) beforeMs = middleMs;
      else atMs = middleMs;
    }
    return { atMs, oldOffsetMs, newOffsetMs };
  }

  #offsetAt(instantMs: number): number {
    const [, sign, hours = 0, minutes = 0, seconds = 0] = OFFSET_PATTERN.exec(this.#format.format(instantMs)) ?? [];
    return (sign === '-' ? -1_000 : 1_000) * (Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds));
  }
}
