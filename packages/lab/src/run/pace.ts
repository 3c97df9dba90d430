/** How fast a run is shown: slowly while messages say something, faster while the members only wait. */
import { latest, type Recording } from './recording.ts';

/** A message that says something takes about this long to cross the picture. */
const CROSSING_S = 0.85;
/** How many times faster waiting passes. */
const WAITING = 2.6;
/** Where nothing happens for so many flights of a message, all of the silence passes within about a second. */
const LONG_SILENCE = 40;
const SILENCE_S = 1.2;

/** Returns how much virtual time passes in a second, in microseconds. */
export function paceAt(recording: Recording, atUs: number): number {
  const slowUs = recording.typicalUs / CROSSING_S;
  const speaks = recording.flightsAt(atUs).some(({ word }) => word !== '');
  if (speaks) return slowUs;
  // When all members have stopped, the silence lasts until a person ends it.
  const isDead = !recording.members.some((states) => latest(states, atUs)?.up === true);
  const silenceUs = isDead ? 0 : recording.silenceAt(atUs);
  return silenceUs > LONG_SILENCE * recording.typicalUs ? silenceUs / SILENCE_S : slowUs * WAITING;
}

/** What a view says about a moment. */
export interface Narration {
  readonly text: string;
  /** How long the run stands still when the text appears, in seconds. */
  readonly stillS: number;
}

/** People read a word in about this time. */
const WORD_S = 0.18;

/** Keeps a run from going on before people have read what is said about it. */
export class Reader {
  #text = '';
  #shownS = 0;

  /** Notes that `shown` was visible for this much longer. Returns whether the run may go on to where `next` is said. */
  allows(shown: Narration, next: Narration, seconds: number): boolean {
    this.#shownS = shown.text === this.#text ? this.#shownS + seconds : 0;
    this.#text = shown.text;
    const readingS = next.text === shown.text ? 0 : shown.text.split(' ').length * WORD_S;
    return this.#shownS >= Math.max(shown.stillS, readingS);
  }
}
