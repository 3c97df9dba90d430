import { type PictureLesson, type ShownFrames, say } from '../lesson.ts';
import type { Cue, Frame, Setting } from '../pictures/calls/recording.ts';
import { type Call, countAt, type Track } from '../pictures/timeline/timeline.ts';

const SHARED: Setting = { type: 'shop', title: '8 workers for everything', workers: 8, fault: 'hangs' };
const MORE_WORKERS: Setting = { ...SHARED, title: '16 workers for everything', workers: 16 };
const BULKHEAD: Setting = { ...SHARED, title: '8 workers, at most 3 for reviews', reviewLimit: 3 };

const buildIntroCues = (...tracks: readonly Setting[]): readonly Cue[] => [
  { type: 'begin', tracks, atSeconds: 0 },
  { type: 'run', untilSeconds: 2.1 },
];
const runToEnd: Cue = { type: 'run', untilSeconds: 12 };

/** Returns the track (one simulated shop) that the question asks about. If two are shown, it is the lower one. */
const trackInQuestion = ({ end }: ShownFrames<Frame>): Track => end.tracks.at(-1) as Track;
const upperTrack = ({ end }: ShownFrames<Frame>): Track => end.tracks[0] as Track;
const countCalls = (track: Track, kind: Call['kind'], outcome: 'rejected' | 'waiting'): number =>
  countAt(track, 12_000, kind, outcome);
/** Returns the time in seconds from which all payments are refused, or Infinity. */
function paymentStopSeconds({ calls }: Track): number {
  const payments = calls.filter(({ kind }) => kind === 'payment');
  const lastAnsweredIndex = payments.findLastIndex(({ outcome }) => outcome === 'answered');
  return (payments[lastAnsweredIndex + 1]?.fromMs ?? Infinity) / 1_000;
}
const paymentsContinue = (frames: ShownFrames<Frame>): boolean =>
  countCalls(trackInQuestion(frames), 'payment', 'rejected') === 0;

export const bulkheads: PictureLesson<'calls'> = {
  id: 'bulkheads',
  name: 'Bulkheads',
  technicalTerm: 'isolating a slow service',
  guidingQuestion: 'Why does a small failure stop everything?',
  source: {
    paper: 'Nygard, “Release It!” (second edition, 2018)',
    section: 'chapter 5, “Stability Patterns”',
    file: 'packages/resilience/src/bulkhead/bulkhead-core.ts',
  },
  picture: 'calls',
  view: { link: '#load?view=shop', text: 'Try a bulkhead yourself' },
  steps: [
    {
      name: 'Shared',
      introCues: buildIntroCues(SHARED),
      caption: say`A shop has eight workers, one in each row, which call two services: payments and reviews. Now the review service hangs.`,
      question: {
        prompt: 'The payment service is healthy. What happens to payments?',
        options: [
          ['They go on', paymentsContinue, 'They do not need the reviews, but they need a free worker.'],
          [
            'They stop at once',
            (frames) => paymentStopSeconds(trackInQuestion(frames)) < 3,
            'At first most workers are free, so the trouble shows only later.',
          ],
          [
            'They stop after some seconds',
            (frames) => paymentStopSeconds(trackInQuestion(frames)) >= 3 && !paymentsContinue(frames),
          ],
        ],
      },
      answerCues: [runToEnd],
      explanation: say`Each call for reviews takes a worker and keeps it. Soon all eight wait, and the shop refuses everything: a cascading failure.`,
      figures: { 'all eight': (frames) => [countCalls(trackInQuestion(frames), 'review', 'waiting')] },
      claims: {},
    },
    {
      name: 'More workers',
      introCues: buildIntroCues(SHARED, MORE_WORKERS),
      caption: say`The lower shop has twice as many workers. The review service hangs again.`,
      question: {
        prompt: 'What happens to payments there?',
        options: [
          ['They go on', paymentsContinue, 'Nothing keeps the new workers free for payments.'],
          [
            'They stop a little later',
            (frames) =>
              !paymentsContinue(frames) &&
              paymentStopSeconds(trackInQuestion(frames)) > paymentStopSeconds(upperTrack(frames)),
          ],
          [
            'They stop at the same time',
            (frames) => paymentStopSeconds(trackInQuestion(frames)) === paymentStopSeconds(upperTrack(frames)),
            'Calls for reviews come no faster than before, so they take longer to tie up 16 workers.',
          ],
        ],
      },
      answerCues: [runToEnd],
      explanation: say`Calls that never end fill any number of workers. Doubling them buys only three more seconds.`,
      figures: {
        'three more seconds': (frames) => [
          Math.round(paymentStopSeconds(trackInQuestion(frames)) - paymentStopSeconds(upperTrack(frames))),
        ],
      },
      claims: {
        'all 16 wait for reviews': (frames) => countCalls(trackInQuestion(frames), 'review', 'waiting') === 16,
      },
    },
    {
      name: 'A bulkhead',
      introCues: buildIntroCues(SHARED, BULKHEAD),
      caption: say`The lower shop has eight workers again, but at most three may wait on the reviews service. This limit is a bulkhead, like the walls that keep a leak in one part of a ship.`,
      question: {
        prompt: 'What happens to payments there?',
        options: [
          ['They go on', paymentsContinue],
          [
            'They stop sooner',
            (frames) => paymentStopSeconds(trackInQuestion(frames)) < paymentStopSeconds(upperTrack(frames)),
            'The limit counts only calls for reviews.',
          ],
          [
            'They stop later',
            (frames) =>
              !paymentsContinue(frames) &&
              paymentStopSeconds(trackInQuestion(frames)) >= paymentStopSeconds(upperTrack(frames)),
            'The fourth call for reviews is refused at once, so it never takes a worker.',
          ],
        ],
      },
      answerCues: [runToEnd],
      explanation: say`Three workers are stuck, and the other five stay free for payments. The shop can show its pages without reviews, and still sell.`,
      figures: {
        'Three workers are stuck, and the other five': (frames) => {
          const track = trackInQuestion(frames);
          const stuck = countCalls(track, 'review', 'waiting');
          return [stuck, (track.rowGroups[0]?.rowCount ?? 0) - stuck];
        },
      },
      claims: {
        'further reviews are refused': (frames) => countCalls(trackInQuestion(frames), 'review', 'rejected') > 15,
      },
    },
    {
      name: 'The price',
      introCues: buildIntroCues({ ...SHARED, fault: 'spike' }, { ...BULKHEAD, fault: 'spike' }),
      caption: say`Another day: nothing hangs, but the reviews service gets many requests. About five workers would be enough for them.`,
      question: {
        prompt: 'Which shop refuses reviews?',
        options: [
          [
            'Neither',
            (frames) => !rejectsReviews(upperTrack(frames)) && !rejectsReviews(trackInQuestion(frames)),
            'A bulkhead cannot tell a busy service from one that hangs: it only counts.',
          ],
          [
            'The one with the bulkhead',
            (frames) => !rejectsReviews(upperTrack(frames)) && rejectsReviews(trackInQuestion(frames)),
          ],
          [
            'Both',
            (frames) => rejectsReviews(upperTrack(frames)) && rejectsReviews(trackInQuestion(frames)),
            'Without a bulkhead, reviews may use every free worker, and eight are enough.',
          ],
        ],
      },
      answerCues: [runToEnd],
      explanation: say`The bulkhead refuses reviews although workers are free. So choose its limit above what a busy day needs, and below the total number of workers.`,
      claims: {
        'reviews need five workers': (frames) =>
          new Set(upperTrack(frames).calls.flatMap(({ kind, row }) => (kind === 'review' ? row : []))).size === 5,
        'no payment is refused': ({ end }) =>
          end.tracks.every((track) => countCalls(track, 'payment', 'rejected') === 0),
      },
    },
  ],
  glossary: [
    ['workers', 'thread pool, or connection pool'],
    ['hangs', 'is unresponsive'],
    ['all eight wait', 'resource exhaustion'],
    ['limit', 'concurrency limit'],
    ['the bulkhead refuses', 'it sheds load'],
  ],
  takeaways: [
    'A service that hangs holds on to the workers, connections or memory of its callers. That stops other work, too.',
    'A bulkhead limits how many calls to one service run at once, so that other work can continue.',
    'Doing without one part is called graceful degradation. Add a timeout, so that stuck workers come back.',
  ],
};

function rejectsReviews(track: Track): boolean {
  return countCalls(track, 'review', 'rejected') > 0;
}
