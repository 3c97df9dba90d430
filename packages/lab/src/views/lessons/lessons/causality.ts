import { type PictureLesson, type ShownFrames, say } from '../lesson.ts';
import { sortLog } from '../pictures/clocks/log.ts';
import type { Frame, Instruction } from '../pictures/clocks/recording.ts';

const [A, B, C] = [1, 2, 3] as const;

const CUSTOMER = { type: 'send', computer: A, text: 'customer', minute: 4 } as const;
const CUSTOMER_AT_B = { type: 'receive', computer: B, text: 'customer', minute: 5 } as const;
const BACKUP = { type: 'event', computer: A, text: 'backup', minute: 7 } as const;
const ORDER = { type: 'send', computer: B, text: 'order', minute: 6 } as const;
const ORDER_AT_C = { type: 'receive', computer: C, text: 'order', minute: 8 } as const;
const CUSTOMER_AT_C = { type: 'receive', computer: C, text: 'customer', minute: 9 } as const;

const sort = (by: NonNullable<Frame['sortedBy']>): Instruction => ({ type: 'sort', by });

/** The log, sorted as in the picture. */
const shownLog = ({ end }: ShownFrames<Frame>) => sortLog(end, end.sortedBy ?? 'computer');
/** Returns the index of an event's line in the log, or NaN. */
function findLine(
  frames: ShownFrames<Frame>,
  { computer, text }: { readonly computer: number; readonly text: string },
): number {
  const line = shownLog(frames).findIndex(({ event }) => event.computer === computer && event.text === text);
  return line < 0 ? Number.NaN : line;
}
const countLinesBeforeCause = (frames: ShownFrames<Frame>): number =>
  shownLog(frames).filter(({ precedesCause }) => precedesCause).length;
const doesOrderPrecedeCustomer = (frames: ShownFrames<Frame>): boolean =>
  findLine(frames, ORDER_AT_C) < findLine(frames, CUSTOMER_AT_C);

export const causality: PictureLesson<'clocks'> = {
  id: 'causality',
  name: 'Causality',
  technicalTerm: 'causal history',
  guidingQuestion: 'How can an order arrive before its customer?',
  source: {
    paper: 'Lamport, “Time, Clocks, and the Ordering of Events in a Distributed System” (1978)',
    section: 'section “The Partial Ordering”',
    file: 'packages/core/src/clocks/vector-clock.ts',
  },
  picture: 'clocks',
  view: { link: '#runs?view=log', text: 'See causes in a real log' },
  steps: [
    {
      name: 'Too early',
      introCues: [{ type: 'begin', clock: 'wall' }, sort('computer'), CUSTOMER, CUSTOMER_AT_B, ORDER, BACKUP],
      caption: say`${A} creates a customer, and sends the news to ${B} and ${C}. ${B} takes her first order, and sends it to ${C}, which writes the bills.`,
      question: {
        prompt: 'No message is lost. Can the order reach C before its customer?',
        options: [
          [
            'No, it was sent later',
            (frames) => !doesOrderPrecedeCustomer(frames),
            'The two take different routes, and one route can be slow.',
          ],
          [
            'No, C gets both together',
            (frames) => Number.isNaN(findLine(frames, CUSTOMER_AT_C)),
            'The network does not know that the two belong together.',
          ],
          ['Yes', doesOrderPrecedeCustomer],
        ],
      },
      answerCues: [ORDER_AT_C, CUSTOMER_AT_C],
      explanation: say`Here the message from ${A} is slow, and the order overtakes it. ${C} must write a bill for a customer that it does not know.`,
      claims: {
        'the order was sent after the customer': ({ end }) =>
          end.events[0]?.text === 'customer' && end.events[2]?.text === 'order',
      },
    },
    {
      name: 'By the time',
      introCues: [],
      caption: say`To find out what went wrong, you merge the logs of the three computers. Each line has the time on the clock of its computer.`,
      question: {
        prompt: 'You sort the log by time. Which line comes first?',
        options: [
          [
            'A sends the customer',
            (frames) => findLine(frames, CUSTOMER) === 0,
            'That did happen first, but sorting by time trusts the clocks.',
          ],
          ['B gets the customer', (frames) => findLine(frames, CUSTOMER_AT_B) === 0],
          [
            'C gets the order',
            (frames) => findLine(frames, ORDER_AT_C) === 0,
            'C gets the order after B sends it, and the clock of C runs a little fast.',
          ],
        ],
      },
      answerCues: [sort('wall')],
      explanation: say`The clock of ${B} is slow. So this log says that ${B} took the order before the customer existed, and blames the wrong computer.`,
      claims: {
        'the order is listed above the creation of its customer': (frames) =>
          findLine(frames, ORDER) < findLine(frames, CUSTOMER),
        'both lines of B are marked as too early': (frames) => countLinesBeforeCause(frames) === 2,
      },
    },
    {
      name: 'By counting',
      introCues: [{ type: 'clock', clock: 'lamport' }],
      caption: say`Now each line has a Lamport clock, too: a number that is higher than any number its computer has seen.`,
      question: {
        prompt: 'You sort by that number. What does C get first in the log?',
        options: [
          [
            'The customer, as it should',
            (frames) => !doesOrderPrecedeCustomer(frames),
            'A clock records what happened, and does not change when messages arrive.',
          ],
          ['Still the order', doesOrderPrecedeCustomer],
          [
            'Both have the same number',
            (frames) => shownLog(frames).at(-1)?.event.lamport === shownLog(frames).at(-2)?.event.lamport,
            'Each event of one computer gets a higher number than the one before.',
          ],
        ],
      },
      answerCues: [sort('lamport')],
      explanation: say`Now no line appears above its cause, so the log tells the truth: ${B} did nothing wrong, and ${C} really got the order first.`,
      claims: {
        'no line is listed above its cause': (frames) =>
          countLinesBeforeCause(frames) === 0 && findLine(frames, CUSTOMER) < findLine(frames, ORDER),
      },
    },
    {
      name: 'The causes',
      introCues: [
        { type: 'clock', clock: 'vector' },
        { type: 'highlight', events: [ORDER_AT_C, BACKUP], showsHistory: false },
      ],
      caption: say`A vector clock counts the known events of ${A}, ${B} and ${C}. It is [2,0,0] at the backup, and [1,2,1] where ${C} gets the order.`,
      question: {
        prompt: 'The backup is listed above the order. Could it have affected the order?',
        options: [
          [
            'Yes, it is listed first',
            ({ start }) => start.relation === 'after',
            'Every cause is listed above its effect, but not every earlier line is a cause.',
          ],
          ['No, the order never heard of it', ({ start }) => start.relation === 'concurrent'],
          [
            'No, the order caused the backup',
            ({ start }) => start.relation === 'before',
            'Then the backup’s clock would count events of B and C, but it has 0 for both.',
          ],
        ],
      },
      answerCues: [{ type: 'highlight', events: [ORDER_AT_C], showsHistory: true }],
      explanation: say`The order’s clock counts one event of ${A}, and the backup is the second. Only the events that are not faded could have led to the order: they are its causal history.`,
      claims: {
        'the backup is listed above the order': (frames) => findLine(frames, BACKUP) < findLine(frames, ORDER),
        'the backup has 2 0 0, and the order at C 1 2 1': ({ end }) =>
          end.events[3]?.vector.join() === '2,0,0' && end.events[4]?.vector.join() === '1,2,1',
        'its history is the customer at A and B, and the order': ({ end }) => end.causalHistory.join() === '0,1,2,4',
      },
    },
  ],
  glossary: [
    ['computer', 'process, or node'],
    ['overtakes', 'message reordering'],
    ['time on the clock', 'physical, or wall-clock, time'],
    ['clocks differ', 'clock skew'],
    ['could have led to', 'happened before'],
    ['delays the effect', 'causal delivery'],
  ],
  takeaways: [
    'An effect can arrive before its cause. A store with causal consistency delays the effect until its cause has arrived.',
    'A log that is sorted by time can lie, if clocks differ by more than a message’s delay. Sorted by Lamport clocks, each cause appears above its effects.',
    'The causal history of an event is everything that could have led to it. A vector clock summarizes that history.',
  ],
};
