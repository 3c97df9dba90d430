import { type PictureLesson, type ShownFrames, say } from '../lesson.ts';
import type { ClockEvent, Frame, Instruction } from '../pictures/clocks/recording.ts';

const [A, B, C] = [1, 2, 3] as const;

const typing: Instruction = { type: 'event', computer: A, text: 'types', minute: 4 };
const sendLunch: Instruction = { type: 'send', computer: A, text: 'Lunch?', minute: 5 };
const receiveLunch = { type: 'receive', computer: B, text: 'Lunch?', minute: 6 } as const;
const sendYes: Instruction = { type: 'send', computer: B, text: 'Yes', minute: 7 };
const receiveYes: Instruction = { type: 'receive', computer: A, text: 'Yes', minute: 8 };
const noteAtC = { type: 'event', computer: C, text: 'note', minute: 20 } as const;

const findEvent = ({ events }: Frame, computer: number, text: string): ClockEvent | undefined =>
  events.find((event) => event.computer === computer && event.text === text);
const lastEvent = ({ end }: ShownFrames<Frame>): ClockEvent | undefined => end.events.at(-1);
const formatVector = (frame: Frame, computer: number, text: string): string | undefined =>
  findEvent(frame, computer, text)?.vector.join(' ');

/** Returns which of the two messages sorts first by wall clock time. */
function firstByWallClock({ end }: ShownFrames<Frame>): string {
  const [question = '', answer = ''] = [findEvent(end, A, 'Lunch?')?.wallTime, findEvent(end, B, 'Yes')?.wallTime];
  return question === answer ? 'none' : question < answer ? 'question' : 'answer';
}

export const clocks: PictureLesson<'clocks'> = {
  id: 'clocks',
  name: 'Clocks',
  technicalTerm: 'Lamport and vector clocks',
  guidingQuestion: 'How can computers tell what came first?',
  source: {
    paper: 'Lamport, “Time, Clocks, and the Ordering of Events in a Distributed System” (1978)',
    section: 'section “Logical Clocks”',
    file: 'packages/core/src/clocks/lamport-clock.ts',
  },
  picture: 'clocks',
  view: { link: '#runs?view=log', text: 'See vector clocks order a real log' },
  steps: [
    {
      name: 'Wrong clocks',
      introCues: [{ type: 'begin', clock: 'wall' }, typing, sendLunch, receiveLunch],
      caption: say`${A}, ${B} and ${C} are computers. Each dot is an event, with the time on the clock of its computer.`,
      question: {
        prompt: 'B answers “Yes”. Computer A sorts both messages by time. Which one comes first?',
        options: [
          [
            '“Lunch?”',
            (frames) => firstByWallClock(frames) === 'question',
            'It did happen first, but the two times come from different clocks.',
          ],
          ['“Yes”', (frames) => firstByWallClock(frames) === 'answer'],
          [
            'They have the same time',
            (frames) => firstByWallClock(frames) === 'none',
            'Each message has the time on its sender’s clock, and the two clocks differ.',
          ],
        ],
      },
      answerCues: [sendYes, receiveYes],
      explanation: say`The clock of ${B} is four minutes slow, so its answer seems older than the question. Clocks always differ, though rarely that much.`,
      figures: {
        'four minutes': ({ start }) => [receiveLunch.minute - Number(findEvent(start, B, 'Lunch?')?.wallTime.slice(3))],
      },
      claims: {
        'the message reaches B before the time at which it was sent': ({ start }) =>
          findEvent(start, A, 'Lunch?')?.wallTime === '12:05' && findEvent(start, B, 'Lunch?')?.wallTime === '12:02',
      },
    },
    {
      name: 'Count instead',
      introCues: [{ type: 'begin', clock: 'lamport' }, typing, sendLunch, { ...receiveLunch, hidesTimestamp: true }],
      caption: say`The same again, but now each computer counts its events. Each message carries its sender’s count, here 2.`,
      question: {
        prompt: 'Receiving it is B’s first event. Which number does the event get?',
        options: [
          [
            '1, because it is B’s first event',
            (frames) => lastEvent(frames)?.lamport === 1,
            'Then the message would seem to arrive before it was sent.',
          ],
          [
            '2, like the message',
            (frames) => lastEvent(frames)?.lamport === 2,
            'With the same number, sending and receiving would have no order.',
          ],
          ['3, one more than the message', (frames) => lastEvent(frames)?.lamport === 3],
        ],
      },
      answerCues: [{ type: 'highlight', events: [receiveLunch], showsHistory: false }],
      explanation: say`${B} takes the higher number, and adds one. This is a Lamport clock: an answer always has a higher number than its question.`,
      claims: {
        'the message has the number 2': ({ start }) => findEvent(start, A, 'Lunch?')?.lamport === 2,
      },
    },
    {
      name: 'Low numbers',
      introCues: [sendYes, receiveYes, { ...noteAtC, hidesTimestamp: true }],
      caption: say`Much later, ${C} makes a note. It has not heard from the others.`,
      question: {
        prompt: 'Which number does the note get?',
        options: [
          [
            '6, because it is the last event',
            (frames) => lastEvent(frames)?.lamport === 6,
            'Only you see all events: there is no counter that all computers share.',
          ],
          [
            '5, like the last event of A',
            (frames) => lastEvent(frames)?.lamport === 5,
            'Numbers travel only with messages, and C has received none.',
          ],
          ['1, because C has heard of nothing', (frames) => lastEvent(frames)?.lamport === 1],
        ],
      },
      answerCues: [{ type: 'highlight', events: [noteAtC], showsHistory: false }],
      explanation: say`${C} can count only what it knows. So a lower number does not mean that something happened earlier.`,
      claims: {
        'the last event of A has the number 5': ({ end }) => findEvent(end, A, 'Yes')?.lamport === 5,
      },
    },
    {
      name: 'Who knows what',
      introCues: [{ type: 'clock', clock: 'vector' }],
      caption: say`Now each event has three numbers: how many events of ${A}, of ${B} and of ${C} are known there. This is a vector clock.`,
      question: {
        prompt: 'The last event of A has [3,2,0]. What does A know of C?',
        options: [
          ['Nothing', ({ end }) => findEvent(end, A, 'Yes')?.vector[C - 1] === 0],
          [
            'Its note',
            ({ end }) => findEvent(end, A, 'Yes')?.vector[C - 1] === 1,
            'The note has happened, but no message has carried it to A.',
          ],
          [
            'The numbers do not say that',
            ({ end }) => findEvent(end, A, 'Yes') === undefined,
            'A single number would not, but a vector has a count for each computer.',
          ],
        ],
      },
      answerCues: [{ type: 'highlight', events: [receiveYes as typeof receiveLunch], showsHistory: true }],
      explanation: say`The last number is for ${C}, and it is 0. What ${A} does know is outlined: two earlier events of its own, and two of ${B}.`,
      figures: {
        'it is 0': ({ start }) => findEvent(start, A, 'Yes')?.vector.slice(2) ?? [],
        'two earlier events of its own, and two of': ({ end }) =>
          [A, B].map(
            (computer) => end.causalHistory.slice(0, -1).filter((i) => end.events[i]?.computer === computer).length,
          ),
      },
      claims: {
        'the last event of A has 3 2 0': ({ start }) => formatVector(start, A, 'Yes') === '3 2 0',
        'it knows two earlier events of A, and two of B': ({ end }) =>
          end.causalHistory.map((i) => end.events[i]?.computer).join() === '1,1,2,2,1',
      },
    },
    {
      name: 'Neither first',
      introCues: [{ type: 'highlight', events: [sendYes as typeof receiveLunch, noteAtC], showsHistory: false }],
      caption: say`The answer of ${B} has [2,2,0], and the note of ${C} has [0,0,1].`,
      question: {
        prompt: 'What do these numbers say about the two?',
        options: [
          [
            'The answer came first',
            ({ end }) => end.relation === 'before',
            'Then the note would count the two events of B, but it has a 0 there.',
          ],
          [
            'The note came first',
            ({ end }) => end.relation === 'after',
            'Then the answer would count the note, but it has a 0 for C.',
          ],
          ['Neither knew of the other', ({ end }) => end.relation === 'concurrent'],
        ],
      },
      answerCues: [{ type: 'highlight', events: [sendYes as typeof receiveLunch, noteAtC], showsHistory: true }],
      explanation: say`Each has a 0 where the other has more than 0. Such events are called concurrent: neither can have caused the other.`,
      figures: { 'a 0 where the other has more than 0': null },
      claims: {
        'the answer has 2 2 0, and the note 0 0 1': ({ start }) =>
          formatVector(start, B, 'Yes') === '2 2 0' && formatVector(start, C, 'note') === '0 0 1',
      },
    },
  ],
  glossary: [
    ['computer', 'process, or node'],
    ['time on the clock', 'physical, or wall-clock, time'],
    ['clocks differ', 'clock skew'],
    ['count', 'logical time'],
    ['cause and effect', 'the happened-before relation'],
    ['change the same thing', 'write conflict'],
  ],
  takeaways: [
    'Computers’ clocks differ, so timestamps do not tell you what came first.',
    'With Lamport clocks, an effect has a higher number than its cause. But the numbers alone do not prove cause and effect.',
    'Vector clocks also show which events knew nothing of each other. So a store notices when two people change the same thing.',
  ],
};
