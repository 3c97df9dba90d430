/** The playback speed: slow while labelled messages are in flight, faster while the members are idle. */
import { latest, type Recording } from './recording.ts';

/** A labelled message takes about this long to cross the picture. */
const CROSSING_S = 0.85;
/** The speedup while no labelled message is in flight. */
const WAITING = 2.6;
/** A silence longer than this many message latencies is played in `SILENCE_S` seconds. */
const LONG_SILENCE = 40;
const SILENCE_S = 1.2;

/** Returns the virtual microseconds to play per real second. */
export function paceAt(recording: Recording, atUs: number): number {
  const slowUs = recording.typicalUs / CROSSING_S;
  const speaks = recording.flightsAt(atUs).some(({ word }) => word !== '');
  if (speaks) return slowUs;
  // When all members have stopped, the silence lasts until the user restarts one, so it is not skipped.
  const isDead = !recording.members.some((states) => latest(states, atUs)?.up === true);
  const silenceUs = isDead ? 0 : recording.silenceAt(atUs);
  return silenceUs > LONG_SILENCE * recording.typicalUs ? silenceUs / SILENCE_S : slowUs * WAITING;
}

/** A view's caption for one moment. */
export interface Narration {
  readonly text: string;
  /** How long playback pauses when the caption appears, in seconds. */
  readonly stillS: number;
}

/** The time to read one word. */
const WORD_S = 0.18;

/** Holds playback back until the user has had time to read the caption. */
export class ReadingTimer {
  #text = '';
  #shownS = 0;

  /**
   * Records that `shown` was visible for `seconds` more. Returns whether playback may advance to the caption `next`.
   */
  allows(shown: Narration, next: Narration, seconds: number): boolean {
    this.#shownS = shown.text === this.#text ? this.#shownS + seconds : 0;
    this.#text = shown.text;
    const readingS = next.text === shown.text ? 0 : shown.text.split(' ').length * WORD_S;
    return this.#shownS >= Math.max(shown.stillS, readingS);
  }
}
