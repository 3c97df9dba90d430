import {
  cutOff,
  isAnswered,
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
  untilElected,
  untilRunsDiverge,
  untilSaved,
  wait,
  write,
} from '../cues.ts';
import { counts, lacking, quorum, replicas, running } from '../figures.ts';
import { type Lesson, RAFT_PAPER, say } from '../lesson.ts';

const [A, B, C, D, E] = [1, 2, 3, 4, 5] as const;

const SETUP = { protocol: 'raft', members: 5, seed: 74, faultSource: 'none' } as const;
const CORRECT_SETUP = { ...SETUP, seed: 22 } as const;
const BUGGY_SETUP = { ...CORRECT_SETUP, bug: 's1-half-commits' } as const;

export const quorums: Lesson = {
  id: 'quorums',
  name: 'Majorities',
  technicalTerm: 'quorums',
  guidingQuestion: 'When is a write safe?',
  source: { paper: RAFT_PAPER, section: '§5.3 and §5.4.1', file: 'packages/core/src/consensus/raft/rules.ts' },
  setup: SETUP,
  // The last step's run has already ended, so the link starts a new run.
  view: { link: '#cluster?raft=5&seed=74', text: 'Break this cluster yourself' },
  hasClients: true,
  steps: [
    {
      name: 'Five copies',
      introCues: [untilAllFollow, wait(30)],
      caption: say`Five replicas keep the same data. ${C} leads them, so it takes the writes.`,
      question: {
        prompt: 'A client writes x = 1. Who gets a copy?',
        options: [
          [
            'Only C',
            ({ end }) => replicasWith(end, 1).length === 1,
            'With one copy, the write would be gone when C breaks.',
          ],
          [
            'Three of the five',
            ({ end }) => replicasWith(end, 1).length === 3,
            'Three copies are enough to save it, but C does not know who will answer first, so it sends to everyone.',
          ],
          ['All five', ({ end }) => replicasWith(end, 1).length === 5],
        ],
      },
      answerCues: [write(C, 1), until('all have x = 1', (scene) => replicasWith(scene, 1).length === 5), wait(20)],
      explanation: say`${C} copies x = 1 to all others. The box is hollow at first, and solid once the write is saved.`,
      claims: {
        'C leads': ({ start }) => leadersWithQuorum(start).join() === '3',
        'x = 1 is saved in the end': ({ end }) => isSaved(end, 1),
      },
    },
    {
      name: 'Two stop',
      introCues: [stop(B), wait(25), stop(E), wait(25)],
      caption: say`${B} and ${E} stop. Three of the five replicas are still running.`,
      question: {
        prompt: 'Can the cluster save x = 2?',
        options: [
          ['Yes, three are enough', ({ end }) => isSaved(end, 2) && runningIds(end).length === 3],
          [
            'No, all five must have it',
            ({ end }) => !isSaved(end, 2),
            'If all five had to have it, any one stopped replica would stop all writes.',
          ],
          [
            'Only after B and E return',
            ({ end }) => isSaved(end, 2) && runningIds(end).length === 5,
            'B and E may never return, so the cluster does not wait for them.',
          ],
        ],
      },
      answerCues: [write(C, 2), untilSaved(2), wait(40)],
      explanation: say`Three of five are a majority: more than half. ${C} needs no more copies, and tells the client that x = 2 is saved.`,
      figures: { 'Three of five': counts(running, replicas) },
      claims: {
        'A, C and D have x = 2': ({ end }) => replicasWith(end, 2).join() === '1,3,4',
        'C leads': ({ end }) => leadersWithQuorum(end).join() === '3',
      },
    },
    {
      name: 'Three stop',
      introCues: [stop(D), wait(25)],
      caption: say`${D} stops, too. Only ${A} and ${C} are still running.`,
      question: {
        prompt: 'C gets x = 3. What happens to it?',
        options: [
          [
            'C refuses it',
            ({ end }) => replicasWith(end, 3).length === 0,
            'C cannot tell a stopped replica from a slow one, so it takes the write and tries.',
          ],
          [
            'Two copies save it',
            ({ end }) => isSaved(end, 3),
            'The other three could elect a leader that has never heard of these two copies.',
          ],
          ['It waits for a third copy', ({ end }) => replicasWith(end, 3).length === 2 && !isSaved(end, 3)],
        ],
      },
      answerCues: [write(C, 3), wait(60)],
      explanation: say`Two of five is not a majority. x = 3 stays hollow, and its client waits for an answer.`,
      figures: { 'Two of five': counts(running, replicas) },
      claims: {
        'A and C have x = 3': ({ end }) => replicasWith(end, 3).join() === '1,3',
        'the client has no answer': ({ recording, end }) => !isAnswered(recording, end, 3),
      },
    },
    {
      name: 'One returns',
      introCues: [start(D), wait(2)],
      caption: say`${D} starts again. It has never heard of x = 3.`,
      question: {
        prompt: 'What becomes of x = 3?',
        options: [
          ['It is saved after all', ({ end }) => isSaved(end, 3) && runningIds(end).length === 3],
          [
            'It is lost',
            ({ end }) => replicasWith(end, 3).length === 0,
            'A write that waits is not thrown away: A and C still have it.',
          ],
          [
            'It waits until all five run',
            ({ end }) => !isSaved(end, 3),
            'A write needs three copies, not five, however long it has waited.',
          ],
        ],
      },
      answerCues: [untilSaved(3), wait(40)],
      explanation: say`${D} gets the third copy. Now a majority has x = 3, and the client gets its answer.`,
      claims: {
        'A, C and D have x = 3': ({ end }) => replicasWith(end, 3).join() === '1,3,4',
        'the client has its answer': ({ recording, end }) => isAnswered(recording, end, 3),
      },
    },
    {
      name: 'The overlap',
      introCues: [stop(A), stop(C), wait(20), start(B), start(E), wait(2)],
      caption: say`${A} and ${C} stop. ${B} and ${E} return, and have never heard of x = 3.`,
      question: {
        prompt: 'Is x = 3 lost?',
        options: [
          [
            'Yes, most of its copies are gone',
            ({ end }) => replicasWith(end, 3).length <= 3,
            'One copy is enough to bring a write back, and D has one.',
          ],
          ['No, D brings it back', ({ end }) => isSaved(end, 3) && leadersWithQuorum(end).join() === '4'],
          [
            'Nobody knows until C returns',
            ({ end }) => leadersWithQuorum(end).length === 0,
            'Nothing depends on C: B, D and E are a majority without it.',
          ],
        ],
      },
      answerCues: [untilElected(D), until('all have x = 3', (scene) => replicasWith(scene, 3).length === 5), wait(40)],
      explanation: say`Any three of the five include one that has x = 3. Here it is ${D}, and no replica votes for a candidate that knows less than it does.`,
      figures: { 'three of the five': counts(quorum, replicas) },
      claims: {
        'only D of the running replicas has x = 3': ({ start: scene }) =>
          runningIds(scene)
            .filter((id) => replicasWith(scene, 3).includes(id))
            .join() === '4',
        'B and E vote for D': ({ end }) => [B, E].every((id) => member(end, D).votes.includes(id)),
      },
    },
    {
      name: 'Why three',
      setup: BUGGY_SETUP,
      comparedRuns: {
        withRule: { setup: CORRECT_SETUP, note: 'it takes three copies' },
        withoutRule: { setup: BUGGY_SETUP, note: 'two copies are enough' },
      },
      introCues: [untilAllFollow, wait(30), cutOff([B, C], 5), wait(15), write(C, 1), untilRunsDiverge],
      caption: say`Here are two new runs, in which ${B} and ${C} are cut off. In one run, ${C} is content with two copies of x = 1.`,
      question: {
        prompt: 'B and C stop, and the other three elect a leader. Does it have x = 1?',
        options: [
          [
            'Yes, if x = 1 was saved',
            ({ end }) => leadersWithQuorum(end).some((id) => replicasWith(end, 1).includes(id)),
            'Calling a write saved does not create more copies.',
          ],
          ['No, in neither run', ({ end }) => leadersWithQuorum(end).some((id) => !replicasWith(end, 1).includes(id))],
          [
            'They cannot elect one',
            ({ end }) => leadersWithQuorum(end).length === 0,
            'Three of five are a majority, and none of them knows that a write is missing.',
          ],
        ],
      },
      answerCues: [wait(20), stop(B), stop(C), untilAnyElected],
      lostValue: 1,
      explanation: say`None of the other three has a copy, so a saved write is lost. Where saving needs a majority, the client was never told that x = 1 is saved.`,
      figures: { 'other three': counts(lacking(1)) },
      claims: {
        'only B and C have x = 1': ({ end }) => replicasWith(end, 1).join() === '2,3',
        'the client has heard that it is saved': ({ recording, start: scene }) => isAnswered(recording, scene, 1),
        'the new leader lacks a saved write': ({ recording }) =>
          recording.endReason?.violation?.rule === 'Leader Completeness',
      },
    },
  ],
  glossary: [
    ['saved', 'committed'],
    ['hollow', 'uncommitted'],
    ['majority', 'quorum'],
    ['copies', 'replicates'],
    ['stop', 'crash'],
    ['returns', 'recovers'],
    ['cut off', 'partitioned'],
    ['knows less', 'has a less up-to-date log'],
  ],
  takeaways: [
    'A write is saved once a majority, or quorum, has it: three of five.',
    'A cluster of five can lose any two replicas and keep working.',
    'Two majorities always share a replica. So a write that reached a majority survives, but a write with only two copies can be lost.',
  ],
};
