import { type PictureLesson, type ShownFrames, say } from '../lesson.ts';
import type { Cue, Frame, Setting } from '../pictures/calls/recording.ts';
import { countAt, statesAt, type Track } from '../pictures/timeline/timeline.ts';

const BASE_SETTING = { type: 'herd', seed: 1 } as const;
const FIXED: Setting = { ...BASE_SETTING, title: 'Wait one second', growth: 'constant', jitter: 'none' };
const EXPONENTIAL: Setting = { ...BASE_SETTING, title: 'Wait longer each time', growth: 'exponential', jitter: 'none' };
const JITTERED: Setting = {
  ...BASE_SETTING,
  title: 'Wait longer, and at random',
  growth: 'exponential',
  jitter: 'full',
};
const JITTER_ONLY: Setting = {
  ...BASE_SETTING,
  title: 'Wait at random, up to one second',
  growth: 'constant',
  jitter: 'full',
};

/** Returns the cues (animation steps) that play before the question. They end just before the service restarts. */
const buildIntroCues = (...tracks: readonly Setting[]): readonly Cue[] => [
  { type: 'begin', tracks, atSeconds: 0.5 },
  { type: 'run', untilSeconds: 3.3 },
];
const runToEnd: Cue = { type: 'run', untilSeconds: 18 };

/** Returns the track (the timeline of one simulation) that the question asks about. */
const trackInQuestion = ({ end }: ShownFrames<Frame>): Track => end.tracks.at(-1) as Track;
const countAnswered = (frames: ShownFrames<Frame>): number =>
  countAt(trackInQuestion(frames), frames.end.atMs, 'call', 'answered');
/** Counts the service's crashes after the first one. */
const countRepeatCrashes = (track: Track | undefined): number =>
  track === undefined
    ? Number.NaN
    : statesAt(track, 'service', Infinity).filter(({ state }) => state === 'down').length - 1;
const recovers = (frames: ShownFrames<Frame>): boolean =>
  countRepeatCrashes(trackInQuestion(frames)) === 0 && countAnswered(frames) === 40;
const staysDown = (frames: ShownFrames<Frame>): boolean =>
  countRepeatCrashes(trackInQuestion(frames)) > 1 && countAnswered(frames) === 0;
const partlyRecovers = (frames: ShownFrames<Frame>): boolean => !recovers(frames) && countAnswered(frames) > 0;
/** The distinct times of all calls in seconds, comma-separated. */
const callTimes = ({ calls }: Track): string => [...new Set(calls.map(({ fromMs }) => fromMs / 1_000))].join();

export const backoff: PictureLesson<'calls'> = {
  id: 'backoff',
  name: 'Backoff and jitter',
  technicalTerm: 'the thundering herd',
  guidingQuestion: 'When should a client try again?',
  source: {
    paper: 'Beyer and others, “Site Reliability Engineering” (2016)',
    section: 'chapter 22, “Addressing Cascading Failures”',
    file: 'packages/resilience/src/retry/retry-core.ts',
  },
  picture: 'calls',
  view: { link: '#load?view=herd', text: 'Try back-off and jitter yourself' },
  steps: [
    {
      name: 'Every second',
      introCues: buildIntroCues(FIXED),
      caption: say`A service stops, and the calls of 40 clients fail: each row is one client, which retries every second. The service breaks down if it has more than ten calls at once.`,
      question: {
        prompt: 'The service starts again. What happens?',
        options: [
          ['It answers all of them', recovers, 'It could handle 40 calls in a second, but not 40 at the same moment.'],
          [
            'It answers ten each second',
            partlyRecovers,
            'Nothing holds the other 30 back, and the breakdown ends the first ten calls, too.',
          ],
          ['It breaks down again and again', staysDown],
        ],
      },
      answerCues: [runToEnd],
      explanation: say`The clients all failed together and wait equally long, so they all retry at the same moment. This is called a thundering herd.`,
      claims: {
        'all 40 clients call on each whole second, and at no other time': (frames) =>
          callTimes(trackInQuestion(frames)).startsWith('1,2,3,4,5,') &&
          trackInQuestion(frames).calls.length === 40 * 18,
      },
    },
    {
      name: 'Wait longer',
      introCues: buildIntroCues(FIXED, EXPONENTIAL),
      caption: say`In the lower picture, each client doubles its wait after a failure: 1, 2, 4, then 8 seconds. This is exponential back-off.`,
      question: {
        prompt: 'Does the lower service come back, and stay up?',
        options: [
          [
            'Yes, it has time to recover',
            recovers,
            'It does recover between the waves, and stands idle until the next one.',
          ],
          [
            'It answers more with each wave',
            partlyRecovers,
            'No wave is smaller than the one before: each has all 40 calls.',
          ],
          ['No, it still breaks down', staysDown],
        ],
      },
      answerCues: [runToEnd],
      explanation: say`There are fewer waves, but each is as high as before. Clients that follow the same rule stay in step.`,
      claims: {
        'they wait 1, 2, 4 and 8 seconds': (frames) => callTimes(trackInQuestion(frames)) === '1,2,4,8,16',
        'each wave has 40 calls': (frames) => trackInQuestion(frames).calls.length === 5 * 40,
      },
    },
    {
      name: 'Spread out',
      introCues: buildIntroCues(EXPONENTIAL, JITTERED),
      caption: say`In the lower picture, each client picks its wait at random: up to 1, 2, 4, then 8 seconds. This randomness is called jitter.`,
      question: {
        prompt: 'The clients now wait less on average. Does the lower service come back?',
        options: [
          ['Yes, and it answers all', recovers],
          [
            'Only after more breakdowns',
            partlyRecovers,
            'That takes eleven calls at once, and chance seldom brings so many together.',
          ],
          ['No, it gets even more calls', staysDown, 'Only simultaneous calls overload it, not the total number.'],
        ],
      },
      answerCues: [runToEnd],
      explanation: say`The calls arrive a few at a time, so the service stays up. Each client that has its answer stops calling, and leaves more room for the rest.`,
      claims: {
        'without jitter it breaks down': ({ end }) => countRepeatCrashes(end.tracks[0]) > 1,
        'no two retries arrive at the same moment': (frames) =>
          callTimes(trackInQuestion(frames)).split(',').length === trackInQuestion(frames).calls.length - 39,
      },
    },
    {
      name: 'Chance alone',
      introCues: buildIntroCues(JITTERED, JITTER_ONLY),
      caption: say`Perhaps randomness is all it takes. In the lower picture, each wait is random, but never grows: it is always less than a second.`,
      question: {
        prompt: 'Does the lower service come back?',
        options: [
          ['Yes, the calls are spread out', recovers, 'They are spread evenly, but over too short a time.'],
          ['Only after more breakdowns', partlyRecovers, 'The waits never grow, so each restart faces the same crowd.'],
          ['No, it breaks down each time', staysDown],
        ],
      },
      answerCues: [runToEnd],
      explanation: say`The clients send about 80 calls a second, twice what the service can handle. Jitter breaks up the waves, and growing waits thin out the calls: it takes both.`,
      figures: {
        'about 80': (frames) => [trackInQuestion(frames).calls.filter(({ fromMs }) => fromMs >= 8_000).length / 10],
      },
      claims: {
        'with growing waits it stays up': ({ end }) => countRepeatCrashes(end.tracks[0]) === 0,
      },
    },
  ],
  glossary: [
    ['wait', 'backoff delay'],
    ['stay in step', 'synchronized retries'],
    ['picks its wait at random', 'full jitter'],
    ['breaks down', 'fails from overload'],
    ['service stops', 'outage'],
  ],
  takeaways: [
    'Clients that fail together come back together, and can bring a recovering service down.',
    'Back-off makes each wait longer than the last. That means fewer calls, but they still come in waves.',
    'Jitter makes each wait random. Use both, as Polder’s retries do by default.',
  ],
};
