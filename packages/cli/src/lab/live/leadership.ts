/** Remembers who led during the last hour. */
import type { LeaderPeriod } from '@polder/lab/live-api.d.ts';

export const HOUR_MS = 3_600_000;
/** Observations further apart than this leave open what happened between them. */
const APART_MS = 5_000;
const MAX_REIGNS = 500;

export class Leadership {
  #reigns: LeaderPeriod[] = [];

  get reigns(): readonly LeaderPeriod[] {
    return this.#reigns;
  }

  /** `leader` '' : nobody led. */
  note(atMs: number, leader: string, term: number): void {
    const last = this.#reigns.at(-1);
    const isWatched = last !== undefined && atMs - last.toMs <= APART_MS;
    // A term has only one leader, so it also led while nobody watched.
    const isSame = last?.leader === leader && (leader === '' ? isWatched : last.term === term);
    // The previous leader may have led until now, but not longer.
    if (last !== undefined && (isSame || isWatched)) this.#reigns[this.#reigns.length - 1] = { ...last, toMs: atMs };
    if (!isSame) this.#reigns.push({ fromMs: atMs, toMs: atMs, leader, term });
    this.#reigns = this.#reigns.filter(({ toMs }) => toMs >= atMs - HOUR_MS).slice(-MAX_REIGNS);
  }
}
