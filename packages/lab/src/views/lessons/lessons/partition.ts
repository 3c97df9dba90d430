import {
  cutOff,
  heal,
  isAnswered,
  isSaved,
  leadersWithQuorum,
  logText,
  member,
  replicasWith,
  runningIds,
  stop,
  untilAllFollow,
  untilAnyElected,
  untilSaved,
  wait,
  write,
} from '../cues.ts';
import { counts, quorum, reachedBy, replicas } from '../figures.ts';
import { type Lesson, say } from '../lesson.ts';

const [A, B, C, D, E] = [1, 2, 3, 4, 5] as const;

export const partition: Lesson = {
  id: 'partition',
  name: 'Network partitions',
  technicalTerm: 'the CAP theorem',
  guidingQuestion: 'What can clients do on either side?',
  source: {
    paper:
      'Gilbert and Lynch, “Brewer’s Conjecture and the Feasibility of Consistent, Available, Partition-Tolerant Web Services” (2002)',
    section: '§3.1',
    file: 'packages/core/src/consensus/raft/raft.ts',
  },
  setup: { protocol: 'raft', members: 5, seed: 22, faultSource: 'none' },
  hasClients: true,
  steps: [
    {
      name: 'Small side',
      introCues: [untilAllFollow, wait(30), cutOff([B, C], 5), wait(20)],
      caption: say`The water cuts the network, and each side has a client. ${C} still thinks it leads, but only ${B} can hear it.`,
      question: {
        prompt: 'A client asks C to write x = 1. What is the client told?',
        options: [
          [
            '“Saved”',
            ({ recording, end }) => isAnswered(recording, end, 1),
            'That could be untrue: the other side may give this log position to another write.',
          ],
          ['Nothing yet', ({ recording, end }) => !isAnswered(recording, end, 1) && replicasWith(end, 1).length > 0],
          [
            '“Ask the other side”',
            ({ end }) => replicasWith(end, 1).length === 0,
            'C does not know of the cut: to C, the others are only slow.',
          ],
        ],
      },
      answerCues: [write(C, 1), wait(60)],
      explanation: say`Two of five is not a majority. ${C} cannot know what the other side does, so it promises nothing.`,
      figures: { 'Two of five': counts(reachedBy(C), replicas) },
      claims: {
        'C thinks that it leads': ({ start: scene }) =>
          member(scene, C).role === 'leader' && leadersWithQuorum(scene).length === 0,
        'B and C have x = 1': ({ end }) => replicasWith(end, 1).join() === '2,3',
      },
    },
    {
      name: 'Large side',
      introCues: [],
      caption: say`The other client is on the side of ${A}, ${D} and ${E}. Nobody leads there.`,
      question: {
        prompt: 'Can that client write x = 2?',
        options: [
          [
            'Yes, after an election',
            ({ recording, end }) => isAnswered(recording, end, 2) && leadersWithQuorum(end).length === 1,
          ],
          [
            'No, C is the leader',
            ({ end }) => leadersWithQuorum(end).length === 0,
            'A leader that the majority cannot hear is replaced, even if it still thinks it is the leader.',
          ],
          [
            'No, x = 1 comes first',
            ({ recording, end }) => leadersWithQuorum(end).length === 1 && !isAnswered(recording, end, 2),
            'This side has never heard of x = 1, so it cannot wait for it.',
          ],
        ],
      },
      answerCues: [untilAnyElected, wait(15), write(A, 2), untilSaved(2), wait(30)],
      explanation: say`Three replicas elect ${A} and save the write. This side carries on as if nothing had happened.`,
      figures: { 'Three replicas': counts(reachedBy(A)) },
      claims: {
        'A leads': ({ end }) => leadersWithQuorum(end).join() === '1',
        'x = 1 still waits': ({ recording, end }) => !isAnswered(recording, end, 1) && !isSaved(end, 1),
      },
    },
    {
      name: 'No majority',
      introCues: [stop(E), wait(25)],
      caption: say`${E} stops. Now there are two replicas on either side.`,
      question: {
        prompt: 'Where can clients write x = 3?',
        options: [
          [
            'On the side of A',
            ({ end }) => isSaved(end, 3),
            'A still thinks it leads, but a leader needs three copies of each write.',
          ],
          [
            'On both sides',
            ({ end }) => isSaved(end, 3) && isSaved(end, 1),
            'Then each side would have a different x, and clients would get answers that contradict each other.',
          ],
          ['Nowhere', ({ end }) => replicasWith(end, 3).length > 0 && !isSaved(end, 3) && !isSaved(end, 1)],
        ],
      },
      answerCues: [write(A, 3), wait(60)],
      explanation: say`No side has three. Raft would rather stand still than let two sides save different things.`,
      figures: { 'has three': counts(quorum), 'two sides': null },
      claims: {
        'four replicas are running': ({ end }) => runningIds(end).length === 4,
        'nobody is answered': ({ recording, end }) => !isAnswered(recording, end, 3) && !isAnswered(recording, end, 1),
      },
    },
    {
      name: 'Healed',
      introCues: [heal, wait(2)],
      caption: say`The water is gone, and four replicas hear each other. The clients that wrote x = 1 and x = 3 are still waiting.`,
      question: {
        prompt: 'What do these two clients hear?',
        options: [
          ['Both hear “saved”', ({ recording, end }) => isAnswered(recording, end, 1) && isAnswered(recording, end, 3)],
          [
            'Only x = 3 gets an answer',
            ({ recording, end }) => !isAnswered(recording, end, 1) && isAnswered(recording, end, 3),
            'x = 1 went to the old leader, C, which kept it and now knows the new leader.',
          ],
          [
            'Neither gets an answer',
            ({ recording, end }) => !isAnswered(recording, end, 1) && !isAnswered(recording, end, 3),
            'Both clients still wait, and four replicas are enough to save their writes.',
          ],
        ],
      },
      answerCues: [untilSaved(1), wait(60)],
      explanation: say`There is a majority again, and ${C} passes x = 1 on to the leader. The writes were late, but nobody was told anything wrong.`,
      claims: {
        'each write is in the log once': ({ end }) => logText(end, A).split(' ').length === 3,
        'all running replicas have both writes': ({ end }) =>
          runningIds(end).every((id) => replicasWith(end, 1).includes(id) && replicasWith(end, 3).includes(id)),
      },
    },
  ],
  glossary: [
    ['cut', 'network partition'],
    ['answer everywhere', 'availability'],
    ['stay consistent', 'linearizability'],
    ['save different things', 'split brain'],
    ['saved', 'committed'],
    ['majority', 'quorum'],
    ['stop', 'crash'],
  ],
  takeaways: [
    'Only a side with a majority can save writes.',
    'The other side gives no answer rather than a wrong one.',
    'This is the CAP trade-off. During a cut, a store can answer everywhere or stay consistent, not both.',
  ],
};
