import {
  cutOff,
  heal,
  isSaved,
  leadersWithQuorum,
  logText,
  member,
  replicasWith,
  runningIds,
  savedAtUs,
  start,
  stop,
  until,
  untilAcknowledged,
  untilAllFollow,
  untilElected,
  untilRunsDiverge,
  untilSaved,
  untilVoteSent,
  votesFor,
  wait,
  write,
} from '../cues.ts';
import { counts, lacking, replicas, running } from '../figures.ts';
import { type Check, type Cue, type Lesson, RAFT_PAPER, say } from '../lesson.ts';

const [A, B, C, D, E] = [1, 2, 3, 4, 5] as const;

const SETUP = { protocol: 'raft', members: 5, seed: 941, faultSource: 'none', variant: 'full-messages' } as const;
const BUGGY = { ...SETUP, bug: 'r1-commits-by-counting' } as const;
const COMPARED_RUNS = {
  withRule: { setup: SETUP, note: 'B counts only its own term' },
  withoutRule: { setup: BUGGY, note: 'B counts all copies' },
};

/** Replica A replicates x = 1 only to B, and crashes. */
const A_WRITES: readonly Cue[] = [
  untilAllFollow,
  wait(30),
  cutOff([A, B], 5),
  wait(10),
  write(A, 1),
  wait(30),
  stop(A),
  heal,
  wait(15),
];
const E_LEADS: readonly Cue[] = [untilElected(E), wait(5)];
/** E appends x = 2 and crashes. The brief partition drops its messages in flight. */
const E_WRITES: readonly Cue[] = [write(E, 2), wait(2), cutOff([E], 5), stop(E), heal, wait(15)];
const B_WRITES: readonly Cue[] = [untilElected(B), wait(5), write(B, 3)];
/** Ends after B has processed the acknowledgements of C and D. */
const B_REPLICATES: readonly Cue[] = [...B_WRITES, untilAcknowledged(B, [C, D]), wait(1)];
const E_RETURNS: readonly Cue[] = [cutOff([B], 5), stop(B), heal, start(E), untilElected(E)];
const E_OVERWRITES: readonly Cue[] = [
  until('C and D have x = 2', (scene) => [C, D].every((id) => replicasWith(scene, 2).includes(id))),
  wait(40),
];

const isOldWriteKept: Check = ({ end }) => [C, D].every((id) => logText(end, id) === 'x=1');
const isOldWriteReplaced: Check = ({ end }) => [C, D].every((id) => logText(end, id) === 'x=2');
const areBothWritesKept: Check = ({ end }) => [C, D].every((id) => logText(end, id).split(' ').length === 2);

/** The lesson says "saved" for committed. It draws a log entry as a box: hollow until committed, and then solid. */
export const figure8: Lesson = {
  id: 'figure8',
  name: 'Raft’s commit rule',
  technicalTerm: 'entries of earlier terms',
  guidingQuestion: 'When is an earlier leader’s write safe?',
  source: { paper: RAFT_PAPER, section: '§5.4.2 and Figure 8', file: 'packages/core/src/consensus/raft/rules.ts' },
  setup: SETUP,
  showsTerms: true,
  showsEntryTerms: true,
  steps: [
    {
      name: 'Begun',
      introCues: A_WRITES,
      caption: say`${A} led and got x = 1. It could copy that only to ${B}, and then it stopped.`,
      question: {
        prompt: 'Can E lead, although it lacks x = 1?',
        options: [
          [
            'Yes, C and D vote for it',
            ({ end }) =>
              [C, D].every((id) =>
                end.messagesInFlight.some(({ from, to, label }) => from === id && to === E && label === 'yes'),
              ),
          ],
          [
            'No, only B can lead now',
            ({ end }) => member(end, B).role === 'leader',
            'A leader’s log must be as new as the logs of its voters, but need not be the newest of all.',
          ],
          [
            'No, they wait for A',
            ({ end }) => end.members.every(({ role }) => role === 'follower'),
            'Four replicas are running, and three votes are enough.',
          ],
        ],
      },
      answerCues: [untilVoteSent(C, E), wait(3)],
      explanation: say`${B} refuses, because its log is longer. But ${C}, ${D} and ${E} are three of five, and none of them has heard of x = 1.`,
      figures: { 'three of five': counts(lacking(1), replicas) },
      claims: {
        'only A and B have x = 1': ({ start: before }) => replicasWith(before, 1).join() === '1,2',
        'the picture shows that C and D vote for E, and B does not': ({ end }) =>
          end.messagesInFlight
            .map(({ from, to, label }) => `${from}${label}${to}`)
            .sort()
            .join() === '2no5,3yes5,4yes5',
      },
    },
    {
      name: 'Copied',
      introCues: [...E_LEADS, ...E_WRITES],
      caption: say`${E} led, got x = 2, and stopped before it could pass that write on. So ${B}, ${C} and ${D} elect ${B}.`,
      question: {
        prompt: 'What does B do with x = 1?',
        options: [
          ['It copies x = 1 to C and D', ({ end }) => replicasWith(end, 1).join() === '1,2,3,4'],
          [
            'It removes x = 1, as A is gone',
            ({ end }) => !replicasWith(end, 1).includes(B),
            'B cannot know whether A has reported x = 1 as saved, so a leader never removes a write.',
          ],
          [
            'It keeps x = 1 until A returns',
            ({ end }) => replicasWith(end, 1).join() === '1,2',
            'A may never return, and B needs nothing from it.',
          ],
        ],
      },
      answerCues: [...B_WRITES, until('C and D have x = 1', (scene) => replicasWith(scene, 1).length === 4)],
      explanation: say`A new leader copies its whole log. Next comes x = 3, which has just arrived.`,
      claims: {
        'only E has x = 2': ({ start: before }) => replicasWith(before, 2).join() === '5',
        'B leads': ({ end }) => leadersWithQuorum(end).join() === '2',
        'only B has x = 3': ({ end }) => replicasWith(end, 3).join() === '2',
      },
    },
    {
      name: 'Still hollow',
      comparedRuns: COMPARED_RUNS,
      introCues: [],
      caption: say`${B}, ${C} and ${D} have x = 1, a majority. But that write is from term 2 (t2), the second election, and ${B} leads in term 4.`,
      question: {
        prompt: 'Does B call x = 1 saved?',
        options: [
          [
            'Yes, three of five have it',
            ({ end }) => isSaved(end, 1),
            'A majority is enough only for a write from the leader’s own term.',
          ],
          ['No, its box stays hollow', ({ end }) => !isSaved(end, 1) && replicasWith(end, 1).length === 4],
          [
            'No, B removes it',
            ({ end }) => !replicasWith(end, 1).includes(B),
            'A leader never removes a write from its own log.',
          ],
        ],
      },
      answerCues: [untilRunsDiverge],
      explanation: say`${B} only counts copies of writes from its own term, such as x = 3. Next, you will see why.`,
      claims: {
        'x = 1 is from term 2': ({ start: before }) => member(before, B).log[0]?.term === 2,
        'B leads in term 4, the term of x = 3': ({ start: before }) =>
          member(before, B).term === 4 && member(before, B).log[1]?.term === 4,
      },
    },
    {
      name: 'Replaced',
      introCues: E_RETURNS,
      caption: say`${B} stopped, and ${E} returned. ${C} and ${D} elected it, because its last write is from term 3, and theirs from term 2.`,
      question: {
        prompt: 'What happens to x = 1 on C and D?',
        options: [
          [
            'It stays',
            isOldWriteKept,
            'Three copies are no protection: C and D have voted for a leader that lacks x = 1.',
          ],
          ['E replaces it with x = 2', isOldWriteReplaced],
          [
            'They keep both writes',
            areBothWritesKept,
            'Each log position holds one write, and both are at position 1.',
          ],
        ],
      },
      answerCues: E_OVERWRITES,
      explanation: say`Followers copy the log of their leader. No harm is done, because ${B} had not reported x = 1 as saved.`,
      claims: {
        'C and D have voted for E': ({ start: before }) => votesFor(before, E) === '3,4,5',
        'C and D have x = 1 from term 2': ({ start: before }) =>
          [C, D].every((id) => member(before, id).log.at(-1)?.term === 2),
        'E has x = 2 from term 3': ({ start: before }) => member(before, E).log.at(-1)?.term === 3,
        'x = 1 was never saved': ({ recording }) => savedAtUs(recording, 1) === Number.POSITIVE_INFINITY,
      },
    },
    {
      name: 'The mistake',
      setup: BUGGY,
      comparedRuns: COMPARED_RUNS,
      introCues: [...A_WRITES, ...E_LEADS, ...E_WRITES, ...B_REPLICATES, ...E_RETURNS],
      caption: say`Both worlds again. Without the rule, ${B} counted the copies and called x = 1 saved, so its boxes are solid.`,
      question: {
        prompt: 'E leads again. Is x = 1 safe where B has called it saved?',
        options: [
          [
            'Yes, as it is saved',
            isOldWriteKept,
            'Calling it saved changes no vote, and E has still never heard of x = 1.',
          ],
          ['No, E replaces it again', isOldWriteReplaced],
          [
            'Yes, C and D keep both writes',
            areBothWritesKept,
            'Each log position holds one write, and both are at position 1.',
          ],
        ],
      },
      answerCues: E_OVERWRITES,
      lostValue: 1,
      explanation: say`Without the rule a saved write is lost, although only two of five replicas have stopped. With the rule, x = 1 is replaced, too, but nobody has relied on it.`,
      figures: { 'two of five': counts((scene) => replicas(scene) - running(scene), replicas) },
      claims: {
        'x = 1 is saved at first': ({ start: before }) => isSaved(before, 1),
        'A and B have stopped': ({ end }) => runningIds(end).join() === '3,4,5',
      },
    },
    {
      name: 'The rule',
      setup: SETUP,
      introCues: [...A_WRITES, ...E_LEADS, ...E_WRITES, ...B_REPLICATES],
      caption: say`With the rule again. But this time ${B} does not stop, and sends x = 3, a write from its own term.`,
      question: {
        prompt: 'Which write is saved first?',
        options: [
          [
            'x = 1, as it is older',
            ({ recording }) => savedAtUs(recording, 1) < savedAtUs(recording, 3),
            'Age does not help: the copies of x = 1 alone never make it safe.',
          ],
          [
            'x = 3, and x = 1 never',
            ({ recording }) => savedAtUs(recording, 1) === Number.POSITIVE_INFINITY,
            'Nobody can have x = 3 without x = 1, which comes before it in the log.',
          ],
          ['Both at the same time', ({ recording }) => savedAtUs(recording, 1) === savedAtUs(recording, 3)],
        ],
      },
      answerCues: [
        untilSaved(3),
        wait(20),
        start(E),
        until('E has x = 3', (scene) => replicasWith(scene, 3).includes(E)),
        wait(20),
      ],
      explanation: say`Nobody who has x = 3 votes for ${E}. So x = 3 is safe, and so is everything before it.`,
      claims: {
        'E follows B': ({ end }) => member(end, E).leader === B,
        'E has x = 1 and x = 3, but no x = 2': ({ end }) => logText(end, E) === 'x=1 x=3',
      },
    },
  ],
  glossary: [
    ['write', 'log entry'],
    ['copies', 'replicates'],
    ['saved', 'committed'],
    ['hollow', 'uncommitted'],
    ['the rule', 'Raft’s commit rule'],
    ['replaces', 'truncates the log, and overwrites'],
    ['majority', 'quorum'],
    ['stop', 'crash'],
  ],
  takeaways: [
    'A leader only counts copies of writes from its own term.',
    'Once such a write is saved, so is all that comes before it in the log.',
    'This is Figure 8 of the Raft paper. Without the rule, a cluster loses saved writes, though rarely.',
  ],
};
