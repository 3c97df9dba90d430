import {
  cutOff,
  isSaved,
  leadersWithQuorum,
  member,
  messagesLabelled,
  read,
  readResultAt,
  slowClock,
  until,
  untilAllFollow,
  untilElected,
  untilRunsDiverge,
  untilSaved,
  wait,
  write,
} from '../cues.ts';
import { counts, reachedBy, replicas } from '../figures.ts';
import { type Check, type Cue, type Lesson, type Question, say } from '../lesson.ts';

const [A, B, C] = [1, 2, 3] as const;

const SETUP = { protocol: 'raft', members: 5, seed: 8, faultSource: 'none' } as const;
const CORRECT_SETUP = { ...SETUP, seed: 19 } as const;
const BUGGY_SETUP = { ...CORRECT_SETUP, bug: 'r9-any-member-answers-reads' } as const;
const LEASE_SETUP = { ...SETUP, seed: 43, variant: 'leases' } as const;

const FIRST_WRITE: readonly Cue[] = [untilAllFollow, wait(30), write(C, 1), untilSaved(1), wait(45)];
/** C is partitioned off, and the others elect A and commit x = 2. */
const DEPOSE_C: readonly Cue[] = [cutOff([B, C], 5), untilElected(A), wait(5), write(A, 2), untilSaved(2), wait(15)];
const READ_AT_C: readonly Cue[] = [read(C), wait(50)];
const untilAnswered = until('C answers', (scene) => readResultAt(scene, C) !== null);

const readReturns =
  (answer: string | null): Check =>
  ({ recording, start, end }) => {
    const response = recording.history.find(({ f, type, time }) => f === 'read' && type === 'ok' && time > start.atUs);
    return (response !== undefined && response.time <= end.atUs ? `x=${String(response.value)}` : null) === answer;
  };
const readResultOptions = (wrongAnswerHints: {
  old?: string;
  fresh?: string;
  nothing?: string;
}): Question['options'] => [
  ['x = 1', readReturns('x=1'), wrongAnswerHints.old],
  ['x = 2', readReturns('x=2'), wrongAnswerHints.fresh],
  ['Nothing yet', readReturns(null), wrongAnswerHints.nothing],
];

const startsWithCAsLeader: Check = ({ start }) => leadersWithQuorum(start).join() === '3' && isSaved(start, 1);
const startsWithStaleC: Check = ({ start }) =>
  leadersWithQuorum(start).join() === '1' && isSaved(start, 2) && member(start, C).log.length === 1;

export const reads: Lesson = {
  id: 'reads',
  name: 'Reads and leases',
  technicalTerm: 'linearizable reads',
  guidingQuestion: 'Can a leader answer from its own copy?',
  source: {
    paper: 'Ongaro, “Consensus: Bridging Theory and Practice” (dissertation, 2014)',
    section: '§6.4',
    file: 'packages/core/src/consensus/reads.ts',
  },
  setup: SETUP,
  hasClients: true,
  steps: [
    {
      name: 'A read',
      introCues: FIRST_WRITE,
      caption: say`${C} leads and has x = 1, which is saved. Now a client wants to read x.`,
      question: {
        prompt: 'The client asks C. What does C do first?',
        options: [
          [
            'It answers: it has x = 1',
            (playback) => messagesLabelled(playback, 'do I lead?').length === 0,
            'Its copy may be old: a leader can be replaced without noticing.',
          ],
          [
            'It asks the others something',
            (playback) => new Set(messagesLabelled(playback, 'do I lead?').map(({ to }) => to)).size === 4,
          ],
          [
            'It copies x = 1 once more',
            (playback) => messagesLabelled(playback, 'x=1').length > 0,
            'A read changes nothing, and all have x = 1 already.',
          ],
        ],
      },
      answerCues: [read(C), untilAnswered, wait(25)],
      explanation: say`${C} asks whether it still leads, and waits for a majority to say yes. Next, you will see why.`,
      claims: {
        'C leads and x = 1 is saved': startsWithCAsLeader,
        'the client hears x = 1': readReturns('x=1'),
        'two others say yes': (playback) => messagesLabelled(playback, 'yes').length >= 2,
      },
    },
    {
      name: 'Cut off',
      introCues: [cutOff([B, C], 5), wait(15)],
      caption: say`The network is cut, and only ${B} can hear ${C}. Yet ${C} still thinks that it leads.`,
      question: {
        prompt: 'A client asks C for x. What is the client told?',
        options: readResultOptions({
          old: 'x = 1 is still the newest value, but C cannot know that.',
          fresh: 'Nobody has written x = 2, and no message could cross the cut.',
        }),
      },
      answerCues: READ_AT_C,
      explanation: say`Only ${B} says yes, and two of five is not a majority. Perhaps the others have a new leader by now, and newer data.`,
      figures: { 'two of five': counts(reachedBy(C), replicas) },
      claims: {
        'C thinks that it leads': ({ start, end }) => [start, end].every((scene) => member(scene, C).role === 'leader'),
        'only B says yes': (playback) =>
          messagesLabelled(playback, 'yes').length > 0 &&
          messagesLabelled(playback, 'yes').every(({ from }) => from === B),
      },
    },
    {
      name: 'The mistake',
      setup: BUGGY_SETUP,
      comparedRuns: {
        withRule: { setup: CORRECT_SETUP, note: 'no answer without a majority' },
        withoutRule: { setup: BUGGY_SETUP, note: 'C answers by itself' },
      },
      introCues: [...FIRST_WRITE, ...DEPOSE_C],
      caption: say`The others soon elected ${A} and saved x = 2. Here, ${C} breaks the rule: it asks nobody, and answers from its own copy.`,
      question: {
        prompt: 'A client asks C for x. What is the client told?',
        options: readResultOptions({
          fresh: 'x = 2 is saved, but only on the other side of the cut.',
          nothing: 'C would wait only if it asked a majority, and here it does not.',
        }),
      },
      answerCues: [read(C), untilRunsDiverge],
      explanation: say`${C} has not heard of x = 2, and gives an old answer. The client cannot tell.`,
      claims: {
        'C asks nobody': (playback) => messagesLabelled(playback, 'do I lead?').length === 0,
        'A leads, and C has not heard of x = 2, which is saved': startsWithStaleC,
      },
    },
    {
      name: 'A lease',
      setup: LEASE_SETUP,
      introCues: FIRST_WRITE,
      caption: say`Asking every time is slow. So here ${C} has a lease: a replica that has just heard ${C} elects nobody else for a while.`,
      question: {
        prompt: 'A client asks C for x. How many replicas does C ask?',
        options: [
          [
            'All four',
            (playback) => messagesLabelled(playback, 'do I lead?').length >= 4,
            'That is the cost that the lease saves: the others have promised not to elect anyone yet.',
          ],
          [
            'Two, for a majority',
            (playback) => messagesLabelled(playback, 'do I lead?').length === 2,
            'Their last answers to C still count, so C needs no new ones.',
          ],
          ['None', (playback) => messagesLabelled(playback, 'do I lead?').length === 0],
        ],
      },
      answerCues: [read(C), untilAnswered, wait(30)],
      explanation: say`Until the lease ends, nobody else can lead, so the data on ${C} is up to date. Whenever a majority answers, ${C} renews the lease.`,
      claims: {
        'C leads and x = 1 is saved': startsWithCAsLeader,
        'the client hears x = 1': readReturns('x=1'),
      },
    },
    {
      name: 'A slow clock',
      introCues: [slowClock(C, 20), ...DEPOSE_C],
      caption: say`The clock of ${C} breaks: it runs five times too slowly. Then the network is cut, and the others elect ${A} and save x = 2.`,
      question: {
        prompt: 'A client asks C for x. What is the client told?',
        options: readResultOptions({
          fresh: 'x = 2 is saved, but only on the other side of the cut.',
          nothing: 'With a correct clock, the lease would have ended and C would wait.',
        }),
      },
      answerCues: READ_AT_C,
      explanation: say`By that slow clock, the lease of ${C} has not ended, so the answer is old. Leases are safe only if all clocks run about equally fast.`,
      claims: {
        'C thinks that it leads': ({ end }) => member(end, C).role === 'leader',
        'A leads, and C has not heard of x = 2, which is saved': startsWithStaleC,
      },
    },
  ],
  glossary: [
    ['asks whether it still leads', 'ReadIndex'],
    ['old answer', 'stale read'],
    ['lease', 'leader lease'],
    ['clocks run about equally fast', 'bounded clock drift'],
    ['saved', 'committed'],
    ['majority', 'quorum'],
    ['cut', 'network partition'],
  ],
  takeaways: [
    'A leader can be replaced without noticing. So its own copy may be old.',
    'Before it answers a read, it asks a majority whether it still leads.',
    'A lease avoids this check, but trusts the clocks. Polder uses leases only if you switch them on.',
  ],
};
