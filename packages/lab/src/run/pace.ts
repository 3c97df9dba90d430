/** The playback speed: slow while labelled messages are in flight, faster while the members are idle. */
import { latestAt, type Recording } from './recording.ts';

/** A labelled message takes about this long to cross the picture. */
const CROSSING_S = 0.85;
/** The speedup while no labelled message is in flight. */
const IDLE_SPEEDUP = 2.6;
/** A gap without messages that exceeds the typical latency by this factor is played in `IDLE_GAP_SECONDS`. */
const LONG_SILENCE_LATENCIES = 40;
const SILENCE_S = 1.2;

/** Returns the virtual microseconds to play per real second. */
export function playbackSpeedAt(recording: Recording, atUs: number): number {
  const slowSpeed = recording.typicalLatencyUs / CROSSING_S;
  const hasLabelledFlight = recording.flightsAt(atUs).some(({ word }) => word !== '');
  if (hasLabelledFlight) return slowSpeed;
  // When all members have stopped, the gap lasts until the user restarts a member, so do not fast-forward.
  const areAllStopped = !recording.members.some((states) => latestAt(states, atUs)?.up === true);
  const silenceUs = areAllStopped ? 0 : recording.silenceAt(atUs);
  return silenceUs > LONG_SILENCE_LATENCIES * recording.typicalLatencyUs
    ? silenceUs / SILENCE_S
    : slowSpeed * IDLE_SPEEDUP;
}

/** A view's caption for one moment. */
export interface Narration {
  readonly text: string;
  /** How long playback pauses when the caption appears, in seconds. */
  readonly pauseS: number;
}

/** The time to read one word. */
const WORD_S = 0.18;

/** Holds playback back until the user has had time to read the caption. */
export class ReadingTimer {
  #text = '';
  #shownS = 0;

  /**
   * Records that the `current` caption stayed visible for another `seconds`. Returns whether playback may advance to
   * `next`.
   */
  canAdvance(shown: Narration, next: Narration, seconds: number): boolean {
    this.#shownS = shown.text === this.#text ? this.#shownS + seconds : 0;
    this.#text = shown.text;
    const readingS = next.text === shown.text ? 0 : shown.text.split(' ').length * WORD_S;
    return this.#shownS >= Math.max(shown.pauseS, readingS);
  }
}
