/** Records the leaders of the last hour. */
import type { LeaderPeriod } from '@polder/lab/live-api.d.ts';

export const HOUR_MS = 3_600_000;
/** If two observations are further apart than this, the leader between them is considered unknown. */
const MAX_GAP_MS = 5_000;
const MAX_PERIODS = 500;

export class LeaderHistory {
  #periods: LeaderPeriod[] = [];

  get periods(): readonly LeaderPeriod[] {
    return this.#periods;
  }

  /** Records an observation. `leader` is '' if there is none. */
  record(atMs: number, leader: string, term: number): void {
    const last = this.#periods.at(-1);
    const isContiguous = last !== undefined && atMs - last.toMs <= MAX_GAP_MS;
    // A term has only one leader. So if the leader and term are the same after a gap in the observations, nothing
    // changed during the gap.
    const isSame = last?.leader === leader && (leader === '' ? isContiguous : last.term === term);
    // Extend the last period to the current time. If the leader has changed, this is the latest possible end of that
    // period.
    if (last !== undefined && (isSame || isContiguous))
      this.#periods[this.#periods.length - 1] = { ...last, toMs: atMs };
    if (!isSame) this.#periods.push({ fromMs: atMs, toMs: atMs, leader, term });
    this.#periods = this.#periods.filter(({ toMs }) => toMs >= atMs - HOUR_MS).slice(-MAX_PERIODS);
  }
}
