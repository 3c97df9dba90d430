import { type PictureLesson, type ShownFrames, say } from '../lesson.ts';
import type { Cue, Frame, Setting } from '../pictures/calls/recording.ts';
import { type Call, countAt, statesAt, type Track } from '../pictures/timeline/timeline.ts';

const NO_BREAKER: Setting = { type: 'caller', title: 'Without a breaker', breaker: 'none' };
const NAIVE_BREAKER: Setting = { type: 'caller', title: 'A breaker that just closes again', breaker: 'closes' };
const PROBING_BREAKER: Setting = { type: 'caller', title: 'With Polder’s breaker', breaker: 'probes' };

const runUntil = (untilSeconds: number): Cue => ({ type: 'run', untilSeconds });

const [UPPER_TRACK, LOWER_TRACK] = [0, 1] as const;
const getTrack = ({ end }: ShownFrames<Frame>, track: number): Track => end.tracks[track] as Track;
/** Returns the calls that start during this step's answer animation. */
const shownCalls = (frames: ShownFrames<Frame>, track: number): readonly Call[] =>
  getTrack(frames, track).calls.filter(({ fromMs }) => fromMs > frames.start.atMs && fromMs <= frames.end.atMs);
const countSent = (frames: ShownFrames<Frame>, track: number): number =>
  shownCalls(frames, track).filter(({ outcome }) => outcome !== 'rejected').length;
const allHaveOutcome = (frames: ShownFrames<Frame>, track: number, outcome: Call['outcome']): boolean =>
  shownCalls(frames, track).length > 0 && shownCalls(frames, track).every((call) => call.outcome === outcome);
const breakerStates = (frames: ShownFrames<Frame>): string =>
  statesAt(getTrack(frames, LOWER_TRACK), 'breaker', frames.end.atMs)
    .map(({ state }) => state)
    .join();
/** The duration of each of the breaker's open periods, in seconds. */
const openDurations = (frames: ShownFrames<Frame>): number[] =>
  statesAt(getTrack(frames, LOWER_TRACK), 'breaker', Infinity).flatMap(({ state, fromMs }, i, all) =>
    state === 'open' ? Math.round(((all[i + 1]?.fromMs ?? Infinity) - fromMs) / 1_000) : [],
  );

export const breaker: PictureLesson<'calls'> = {
  id: 'breaker',
  name: 'Circuit breakers',
  technicalTerm: 'failing fast',
  guidingQuestion: 'How does a caller learn that a service is back?',
  source: {
    paper: 'Nygard, “Release It!” (second edition, 2018)',
    section: 'chapter 5, “Stability Patterns”',
    file: 'packages/resilience/src/breaker/breaker-core.ts',
  },
  picture: 'calls',
  view: { link: '#load', text: 'Try a breaker under load yourself' },
  steps: [
    {
      name: 'Open',
      introCues: [{ type: 'begin', tracks: [NO_BREAKER, PROBING_BREAKER], atSeconds: 0 }, runUntil(3.5)],
      caption: say`A service hangs, so each call waits for a second and times out. The lower caller has a breaker: after three such failures it opens, like a switch that cuts the current.`,
      question: {
        prompt: 'The breaker is open. What happens to the next calls?',
        options: [
          [
            'They wait until it closes',
            (frames) => allHaveOutcome(frames, LOWER_TRACK, 'answered'),
            'Waiting calls would pile up, and all reach the service at once.',
          ],
          [
            'They time out, too',
            (frames) => allHaveOutcome(frames, LOWER_TRACK, 'failed'),
            'Open does not mean that calls pass: an open switch lets nothing through.',
          ],
          ['They fail at once', (frames) => allHaveOutcome(frames, LOWER_TRACK, 'rejected')],
        ],
      },
      answerCues: [runUntil(6.3)],
      explanation: say`The breaker refuses them without asking the service. The caller loses no time, and the service gets a pause.`,
      claims: {
        'the breaker has opened after three failures': (frames) =>
          breakerStates(frames) === 'closed,open' &&
          getTrack(frames, LOWER_TRACK).calls.filter(
            ({ outcome, toMs }) => outcome === 'failed' && toMs <= frames.start.atMs,
          ).length === 3,
        'without a breaker, each call takes a second and fails': (frames) =>
          allHaveOutcome(frames, UPPER_TRACK, 'failed') &&
          shownCalls(frames, UPPER_TRACK).every(({ fromMs, toMs }) => toMs - fromMs === 1_000),
      },
    },
    {
      name: 'Half-open',
      introCues: [{ type: 'begin', tracks: [NAIVE_BREAKER, PROBING_BREAKER], atSeconds: 6.3 }],
      caption: say`After three seconds the pause is over, but the service still hangs. The upper breaker just closes again, and the lower one becomes half-open.`,
      question: {
        prompt: 'How many calls does the half-open breaker let through?',
        options: [
          [
            'None',
            (frames) => countSent(frames, LOWER_TRACK) === 0,
            'Without a call, it could never learn that the service is back.',
          ],
          ['One', (frames) => countSent(frames, LOWER_TRACK) === 1],
          [
            'Half of them',
            (frames) => countSent(frames, LOWER_TRACK) > 1,
            'Half-open is a state between open and closed, not a share of the calls.',
          ],
        ],
      },
      answerCues: [runUntil(8.6)],
      explanation: say`One call, the probe, tests the service, and the others are still refused. The upper breaker sends six calls to learn the same thing: its timeouts have risen from six to ten, and two calls still wait.`,
      figures: {
        'six calls': (frames) => [countSent(frames, UPPER_TRACK)],
        'two calls still wait': (frames) => [
          countAt(getTrack(frames, UPPER_TRACK), frames.end.atMs, 'call', 'waiting'),
        ],
        'from six to ten': (frames) =>
          [frames.start, frames.end].map(({ atMs }) => countAt(getTrack(frames, UPPER_TRACK), atMs, 'call', 'failed')),
      },
      claims: {
        'the pause takes three seconds': (frames) => openDurations(frames)[0] === 3,
        'the probe fails': (frames) => breakerStates(frames) === 'closed,open,half-open,open',
      },
    },
    {
      name: 'The price',
      introCues: [{ type: 'begin', tracks: [NO_BREAKER, PROBING_BREAKER], atSeconds: 8.6 }, runUntil(10.1)],
      caption: say`The probe has failed, so the breaker is open again, for twice as long. Now the service recovers.`,
      question: {
        prompt: 'What happens to the next calls of the caller with the breaker?',
        options: [
          [
            'They are answered',
            (frames) => allHaveOutcome(frames, LOWER_TRACK, 'answered'),
            'Nobody tells the breaker that the service is back.',
          ],
          ['They are still refused', (frames) => allHaveOutcome(frames, LOWER_TRACK, 'rejected')],
          [
            'They time out',
            (frames) => allHaveOutcome(frames, LOWER_TRACK, 'failed'),
            'Only calls that are sent can time out, and an open breaker sends none.',
          ],
        ],
      },
      answerCues: [runUntil(13.6)],
      explanation: say`A breaker knows only the results of its own calls. This is its price: it refuses calls that would have worked, as the upper picture shows.`,
      claims: {
        'the second pause is twice as long': (frames) => openDurations(frames).join() === '3,6',
        'without a breaker the calls are answered': (frames) => allHaveOutcome(frames, UPPER_TRACK, 'answered'),
      },
    },
    {
      name: 'Closed',
      introCues: [],
      caption: say`The second pause is over. The next call is a probe again, and this time the service answers it.`,
      question: {
        prompt: 'What does the breaker do then?',
        options: [
          [
            'It closes, and all calls pass',
            (frames) =>
              breakerStates(frames).endsWith('half-open,closed') && allHaveOutcome(frames, LOWER_TRACK, 'answered'),
          ],
          [
            'It stays half-open',
            (frames) => breakerStates(frames).endsWith('half-open'),
            'Half-open lasts only until the probe has a result.',
          ],
          [
            'It opens again, but briefly',
            (frames) => breakerStates(frames).endsWith(',open'),
            'Only a failure opens a breaker.',
          ],
        ],
      },
      answerCues: [runUntil(16)],
      explanation: say`A successful probe closes the breaker, which counts failures from zero again. All in all, far fewer calls have waited for a timeout than without a breaker.`,
      claims: {
        'less than a third as many calls have timed out': ({ end }) => {
          const [upperFailures = 0, lowerFailures = 0] = end.tracks.map(
            ({ calls }) => calls.filter(({ outcome }) => outcome === 'failed').length,
          );
          return lowerFailures * 3 < upperFailures;
        },
      },
    },
  ],
  glossary: [
    ['breaker', 'circuit breaker'],
    ['hangs', 'is unresponsive'],
    ['fail at once', 'fail fast'],
    ['pause', 'reset timeout, or cooldown'],
    ['three such failures', 'failure threshold'],
    ['probe', 'trial call'],
  ],
  takeaways: [
    'Closed: calls pass, and the breaker counts failures. Open: calls fail at once.',
    'Half-open: after a pause, a probe tests the service. Success closes the breaker, and failure opens it for longer.',
    'A breaker cannot make a call succeed. It makes failing cheap, but is slow to notice a recovery.',
  ],
};
