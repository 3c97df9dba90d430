import { CAPACITY } from '../../load/settings.ts';
import { type PictureLesson, type ShownFrames, say } from '../lesson.ts';
import type { Cue, Frame } from '../pictures/fleet/recording.ts';

const OUTAGE_END_SECONDS = 15;
const RUN_END_SECONDS = 60;

const buildIntroCues = (settings: Extract<Cue, { type: 'begin' }>['settings']): readonly Cue[] => [
  { type: 'begin', settings, atS: 5 },
  { type: 'run', untilS: OUTAGE_END_SECONDS },
];
const runToEnd: Cue = { type: 'run', untilS: RUN_END_SECONDS };

type Sample = Frame['samples'][number];

const sampleAt = ({ samples }: Frame, second: number): Sample =>
  samples.findLast(({ atMs }) => atMs <= second * 1_000) as Sample;

/**
 * Returns the recovery time after the outage. The service has recovered once goodput stays at or above 85% of the
 * offered load.
 */
function secondsToRecover({ end: { samples } }: ShownFrames<Frame>): number {
  const lastDegradedSample = samples.findLast(({ goodput, offered }) => goodput < 0.85 * offered);
  return lastDegradedSample === undefined ? 0 : lastDegradedSample.atMs / 1_000 - OUTAGE_END_SECONDS;
}

function meanLoad({ samples }: Frame, fromSecond: number, toSecond: number): number {
  const window = samples.filter(({ atMs }) => atMs > fromSecond * 1_000 && atMs <= toSecond * 1_000);
  return window.reduce((sum, { load }) => sum + load, 0) / window.length;
}

const neverRecovers = (frames: ShownFrames<Frame>): boolean => secondsToRecover(frames) > 40;

export const retries: PictureLesson<'fleet'> = {
  id: 'retries',
  name: 'Retries',
  technicalTerm: 'metastable failures',
  guidingQuestion: 'Why does a service stay down after the cause is gone?',
  source: {
    paper: 'Bronson and others, “Metastable Failures in Distributed Systems” (2021)',
    section: '§2.1',
    file: 'packages/resilience/src/retry/retry-core.ts',
  },
  picture: 'fleet',
  view: { link: '#load', text: 'Try other settings yourself' },
  steps: [
    {
      name: 'An outage',
      introCues: buildIntroCues({ retries: false }),
      caption: say`A service gets 800 calls a second, and can answer 1,000. During a short outage it manages only 300, so calls pile up.`,
      question: {
        prompt: 'The outage is over. When are calls answered in time again?',
        options: [
          [
            'At once',
            (frames) => secondsToRecover(frames) < 1,
            'New calls stand in line behind all those that have piled up.',
          ],
          ['After some seconds', (frames) => secondsToRecover(frames) >= 1 && !neverRecovers(frames)],
          ['Never', neverRecovers, 'The service has capacity for 200 extra calls a second, so the line shrinks.'],
        ],
      },
      answerCues: [runToEnd],
      explanation: say`First the service answers the calls that have piled up. Their callers gave up after a second, so these answers come too late (the striped area).`,
      figures: { '800 calls a second, and can answer 1,000': ({ end }) => [end.settings.load, CAPACITY] },
      claims: {
        'there are about 800 calls a second': ({ end }) => Math.abs(sampleAt(end, 5).offered - 800) < 40,
        'throughput is 300 calls a second during the outage, and 1,000 after it': ({ end }) =>
          Math.abs(sampleAt(end, 12).served - 300) < 30 && Math.abs(sampleAt(end, 17).served - 1_000) < 40,
        'answers to the backlog come too late': ({ end }) => sampleAt(end, 17).goodput < 10,
      },
    },
    {
      name: 'Try again',
      introCues: buildIntroCues({ retries: true }),
      caption: say`The same outage, but now callers try again: each call that fails is retried up to three times.`,
      question: {
        prompt: 'When are calls answered in time again?',
        options: [
          [
            'Sooner than without retries',
            (frames) => secondsToRecover(frames) < 6,
            'A retry helps when one call was unlucky, but here all fail because the line is too long.',
          ],
          [
            'A little later',
            (frames) => secondsToRecover(frames) >= 6 && !neverRecovers(frames),
            'The line shrinks only while fewer than 1,000 calls a second arrive.',
          ],
          ['Never', neverRecovers],
        ],
      },
      answerCues: [runToEnd],
      explanation: say`Each call is now sent four times, which is more than the service can handle. So all of them wait too long, fail, and are retried.`,
      figures: { 'four times': ({ end }) => [Math.round(meanLoad(end, 40, 60) / end.settings.load)] },
      claims: {
        'the service is busy, but nobody is answered in time': ({ end }) =>
          sampleAt(end, 50).served > 950 && sampleAt(end, 50).goodput < 10,
      },
    },
    {
      name: 'A budget',
      introCues: buildIntroCues({ budget: true }),
      caption: say`The service stayed down although the outage was over: a metastable failure. Now callers have a budget, one retry per ten calls.`,
      question: {
        prompt: 'Does the service come back this time?',
        options: [
          [
            'Yes, at once',
            (frames) => secondsToRecover(frames) < 1,
            'A budget stops the line from growing, but the calls in it must still be answered.',
          ],
          ['Yes, after some seconds', (frames) => secondsToRecover(frames) >= 1 && !neverRecovers(frames)],
          ['No', neverRecovers, 'Callers still retry, but too rarely to use up the service’s spare capacity.'],
        ],
      },
      answerCues: [runToEnd],
      explanation: say`After a first burst, the budget keeps calls and retries below the 1,000 a second that the service can answer, so the backlog clears. Now nothing fails, and there are 0 retries.`,
      figures: {
        'the 1,000 a second': () => [CAPACITY],
        '0 retries': ({ end }) => [sampleAt(end, RUN_END_SECONDS).retries],
      },
      claims: {
        'the load stays below the capacity': ({ end }) => meanLoad(end, 12, 24) < CAPACITY,
        'there are no retries after recovery': ({ end }) => sampleAt(end, 50).retries < 10,
      },
    },
    {
      name: 'A breaker',
      introCues: buildIntroCues({ breaker: true }),
      caption: say`Another way is a breaker. When half of its calls fail, a caller sends nothing at all for a moment.`,
      question: {
        prompt: 'With the budget, it took about ten seconds. And now?',
        options: [
          ['Less', (frames) => secondsToRecover(frames) < 8],
          [
            'More',
            (frames) => secondsToRecover(frames) > 12 && !neverRecovers(frames),
            'The pause is short, and during it the service works only on the old calls.',
          ],
          [
            'The service never comes back',
            neverRecovers,
            'A breaker tries again after its pause, and lets calls through if that works.',
          ],
        ],
      },
      answerCues: [runToEnd],
      explanation: say`The breakers hold back all calls, so the service quickly clears the backlog. The price: the calls that were held back have failed.`,
      figures: {
        'about ten seconds': (frames) => [
          secondsToRecover({ ...frames, end: { ...frames.end, samples: frames.end.previousSamples ?? [] } }),
        ],
      },
      claims: {
        'breakers hold back calls after the outage': ({ end }) => sampleAt(end, 16).refused > 700,
      },
    },
  ],
  glossary: [
    ['can answer', 'capacity'],
    ['pile up', 'queue'],
    ['gave up', 'timed out'],
    ['answered in time', 'goodput'],
    ['retries multiply the calls', 'retry storm, or work amplification'],
    ['budget', 'retry budget'],
    ['breaker', 'circuit breaker'],
  ],
  takeaways: [
    'Retries multiply the calls just when a service is weakest. That can keep it down for good.',
    'A budget limits retries to a small share of all calls. Use one wherever you retry calls.',
    'A breaker gives the service a moment to recover, and fails quickly in the meantime.',
  ],
};
