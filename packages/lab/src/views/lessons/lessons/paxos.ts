import {
  cutOff,
  heal,
  isSaved,
  leadersWithQuorum,
  member,
  replicasWith,
  runningIds,
  start,
  stop,
  until,
  untilAllFollow,
  untilAnyElected,
  wait,
  write,
} from '../cues.ts';
import { counts, quorum } from '../figures.ts';
import { type Lesson, say } from '../lesson.ts';

const [A, B, C, D, E] = [1, 2, 3, 4, 5] as const;

export const paxos: Lesson = {
  id: 'paxos',
  name: 'Paxos',
  technicalTerm: 'ballots in Multi-Paxos',
  guidingQuestion: 'Who finishes what a leader has begun?',
  source: {
    paper: 'Lamport, “Paxos Made Simple” (2001)',
    section: '§2.2',
    file: 'packages/core/src/consensus/paxos/candidacy.ts',
  },
  setup: { protocol: 'paxos', members: 5, seed: 82, faultSource: 'none' },
  showsTerms: true,
  steps: [
    {
      name: 'Promises',
      introCues: [untilAllFollow, wait(30)],
      caption: say`This cluster runs Paxos. ${C} leads, because a majority promised to follow its number, which is called a ballot.`,
      question: {
        prompt: 'C stops. Which ballot does the next leader take?',
        options: [
          [
            'The same',
            ({ start: before, end }) =>
              leadersWithQuorum(end).some((id) => member(end, id).term === member(before, C).term),
            'Replicas could then not tell the old leader’s messages from the new one’s.',
          ],
          [
            'A higher one',
            ({ start: before, end }) =>
              leadersWithQuorum(end).some((id) => member(end, id).term > member(before, C).term),
          ],
          [
            'None, nobody can lead now',
            ({ end }) => leadersWithQuorum(end).length === 0,
            'Four replicas are running, and three promises are enough.',
          ],
        ],
      },
      answerCues: [stop(C), untilAnyElected, untilAllFollow, wait(20)],
      explanation: say`${A} asks for promises with a higher ballot. A replica that promises ignores all lower ballots from then on.`,
      claims: {
        'C leads at first': ({ start: before }) => leadersWithQuorum(before).join() === '3',
        'A leads': ({ end }) => leadersWithQuorum(end).join() === '1',
        'A asks for promises': ({ recording, start: { atUs } }) =>
          recording.messages.some(({ from, kind, sentUs }) => from === A && kind === 'prepare' && sentUs > atUs),
      },
    },
    {
      name: 'Half done',
      introCues: [cutOff([A, B], 5), wait(10), write(A, 1), wait(30), stop(A), heal, wait(15)],
      caption: say`${A} got x = 1, copied it to ${B} only, and stopped. ${B}, ${D} and ${E} are still running.`,
      question: {
        prompt: 'What happens to x = 1?',
        options: [
          [
            'It is lost',
            ({ end }) => !isSaved(end, 1) && leadersWithQuorum(end).length === 1,
            'The write could be lost if B were left out, but here no leader can win without B.',
          ],
          [
            'It waits for A',
            ({ end }) => leadersWithQuorum(end).length === 0,
            'A may never return, and B has the write, too.',
          ],
          ['The next leader finishes it', ({ end }) => isSaved(end, 1) && leadersWithQuorum(end).length === 1],
        ],
      },
      answerCues: [
        untilAnyElected,
        until('all running replicas have x = 1', (scene) =>
          [B, D, E].every((id) => replicasWith(scene, 1).includes(id)),
        ),
        wait(50),
      ],
      explanation: say`${D} needs three promises to lead, including one from ${B}. In its promise, ${B} reports what it has accepted, and ${D} finishes that first.`,
      figures: { 'three promises': counts(quorum) },
      claims: {
        'only A and B have x = 1 at first': ({ start: before }) => replicasWith(before, 1).join() === '1,2',
        'D leads, with a promise from B': ({ recording, start: { atUs }, end }) =>
          leadersWithQuorum(end).join() === '4' &&
          recording.messages.some(
            ({ from, to, kind, sentUs }) => from === B && to === D && kind === 'promise' && sentUs > atUs,
          ),
        'B, D and E run': ({ end }) => runningIds(end).join() === '2,4,5',
      },
    },
    {
      name: 'The old ballot',
      introCues: [start(A), wait(2)],
      caption: say`${A} returns. It led once, with a lower ballot.`,
      question: {
        prompt: 'Does it lead again?',
        options: [
          [
            'Yes, the others know it',
            ({ end }) => leadersWithQuorum(end).join() === '1',
            'They know it by its old ballot, which they have promised to ignore.',
          ],
          [
            'No, it follows',
            ({ end }) => leadersWithQuorum(end).length === 1 && member(end, A).leader === leadersWithQuorum(end)[0],
          ],
          [
            'Two lead for a while',
            ({ end }) => end.members.filter(({ role }) => role === 'leader').length === 2,
            'A replica always starts as a follower, and soon hears the higher ballot.',
          ],
        ],
      },
      answerCues: [until('A follows', (scene) => leadersWithQuorum(scene).includes(member(scene, A).leader)), wait(45)],
      explanation: say`A majority has promised to ignore lower ballots. So an old leader cannot finish anything, and two leaders cannot contradict each other.`,
      figures: { 'two leaders': null },
      claims: {
        'A had a lower number': ({ start: before }) =>
          leadersWithQuorum(before).some((id) => member(before, id).term > member(before, A).term),
      },
    },
  ],
  glossary: [
    ['leader', 'distinguished proposer'],
    ['replica', 'acceptor'],
    ['ballot', 'proposal number'],
    ['asks for promises', 'phase 1, prepare'],
    ['copied', 'sent in phase 2, accept'],
    ['finishes', 'proposes again, until it is chosen'],
    ['majority', 'quorum'],
    ['stop', 'crash'],
  ],
  takeaways: [
    'To lead, a replica needs promises from a majority, for a ballot higher than any used before.',
    'A promise says what was accepted before. The new leader finishes that first.',
    'Lower ballots are ignored, so old leaders do no harm.',
  ],
};
