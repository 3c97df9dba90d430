import {
  allReplicasHave,
  cutOff,
  entriesSent,
  heal,
  isSaved,
  leadersWithQuorum,
  logText,
  replicasWith,
  start,
  stop,
  until,
  untilAllFollow,
  untilAnyElected,
  untilSaved,
  wait,
  write,
} from '../cues.ts';
import { counts } from '../figures.ts';
import { type Lesson, RAFT_PAPER, say } from '../lesson.ts';

const [A, B, C, D, E] = [1, 2, 3, 4, 5] as const;

export const replication: Lesson = {
  id: 'replication',
  name: 'Replication',
  technicalTerm: 'Raft’s log',
  guidingQuestion: 'How do all replicas end up with the same data?',
  source: { paper: RAFT_PAPER, section: '§5.3', file: 'packages/core/src/consensus/raft/leadership.ts' },
  setup: { protocol: 'raft', members: 5, seed: 22, faultSource: 'none' },
  hasClients: true,
  steps: [
    {
      name: 'One order',
      introCues: [untilAllFollow, wait(30)],
      caption: say`Each replica keeps a log, its list of writes. ${C} leads.`,
      question: {
        prompt: 'Two clients write at once: x = 1 to A, x = 2 to E. What do the logs say?',
        options: [
          [
            'Each has its own order',
            ({ end }) => new Set(end.members.map(({ id }) => logText(end, id))).size > 1,
            'With different orders, x would end as 1 on some replicas and as 2 on others.',
          ],
          [
            'All have the same order',
            ({ end }) =>
              allReplicasHave(end, 1, 2) && new Set(end.members.map(({ id }) => logText(end, id))).size === 1,
          ],
          [
            'Only one of them is written',
            ({ end }) => !allReplicasHave(end, 1, 2),
            'The writes do not compete for one position: the log has room for both.',
          ],
        ],
      },
      answerCues: [write(A, 1), write(E, 2), until('all have both', (scene) => allReplicasHave(scene, 1, 2)), wait(30)],
      explanation: say`${A} and ${E} pass the writes on to ${C}. It puts them in order, and the others copy its log.`,
      claims: {
        'C leads': ({ start: scene }) => leadersWithQuorum(scene).join() === '3',
        'A and E pass the writes on to C': ({ recording, start: { atUs } }) =>
          [A, E].every((from) =>
            recording.messages.some(
              (message) =>
                message.kind === 'forward' && message.from === from && message.to === C && message.sentUs >= atUs,
            ),
          ),
      },
    },
    {
      name: 'The gap',
      introCues: [stop(B), wait(5), write(C, 3), untilSaved(3), wait(40), start(B), wait(2)],
      caption: say`${B} was stopped while the others saved x = 3. Now it runs again.`,
      question: {
        prompt: 'What does C send to B?',
        options: [
          [
            'Its whole log',
            (observation) => entriesSent(observation, C, B).includes('x=1'),
            'B still has x = 1 and x = 2 on its disk, and a log can be very long.',
          ],
          [
            'Only what B lacks',
            (observation) =>
              new Set(entriesSent(observation, C, B)).size === 1 && entriesSent(observation, C, B).includes('x=3'),
          ],
          [
            'Nothing, until a client writes',
            (observation) => entriesSent(observation, C, B).length === 0,
            'A leader sends messages even when nobody writes, and so finds the gap.',
          ],
        ],
      },
      answerCues: [until('B has x = 3', (scene) => replicasWith(scene, 3).includes(B)), wait(30)],
      explanation: say`${B} says that x = 3 is missing. ${C} goes back to where both logs agree, and sends the rest.`,
      claims: {
        'B tells C that its log does not match': ({ recording, start: { atUs } }) =>
          recording.messages.some(
            ({ from, to, kind, sentUs }) => from === B && to === C && kind === 'conflict' && sentUs >= atUs,
          ),
      },
    },
    {
      name: 'Two logs',
      introCues: [cutOff([B, C], 5), wait(15), write(C, 4), wait(30)],
      caption: say`The network is cut, and ${C} gets x = 4. Only ${B} can copy it, so the entry’s box stays hollow.`,
      question: {
        prompt: 'Can the other side save x = 5?',
        options: [
          ['Yes, with a leader of its own', ({ end }) => isSaved(end, 5)],
          [
            'No, C is the leader',
            ({ end }) => !isSaved(end, 5) && leadersWithQuorum(end).length === 0,
            'The other side does not hear C, so it acts as if C had stopped.',
          ],
          [
            'No, x = 4 comes first',
            ({ end }) => !isSaved(end, 5) && leadersWithQuorum(end).length > 0,
            'The other side has never heard of x = 4, and nobody was told that it is saved.',
          ],
        ],
      },
      answerCues: [untilAnyElected, wait(15), write(A, 5), untilSaved(5), wait(30)],
      explanation: say`${A}, ${D} and ${E} are a majority. Now there are two logs: one ends with x = 4, and the other with x = 5.`,
      figures: { 'two logs': counts(({ members }) => new Set(members.map(({ log }) => log.at(-1)?.text)).size) },
      claims: {
        'only B and C have x = 4, which is not saved': ({ end }) =>
          replicasWith(end, 4).join() === '2,3' && !isSaved(end, 4),
        'A leads': ({ end }) => leadersWithQuorum(end).join() === '1',
        'A, D and E have x = 5': ({ end }) => replicasWith(end, 5).join() === '1,4,5',
      },
    },
    {
      name: 'One log again',
      introCues: [heal, wait(2)],
      caption: say`The network is repaired. One log ends with x = 4, and the other has x = 5 in the same place.`,
      question: {
        prompt: 'Which of the two keeps that place?',
        options: [
          [
            'x = 4, because it came first',
            ({ end }) => end.members.every(({ log }) => log[3]?.text === 'x=4'),
            'The time of arrival does not count: x = 4 had only two copies, so its place was never fixed.',
          ],
          ['x = 5, because it is saved', ({ end }) => end.members.every(({ log }) => log[3]?.text === 'x=5')],
          [
            'Each side keeps its own',
            ({ end }) => new Set(end.members.map(({ log }) => log[3]?.text)).size === 2,
            'A cluster has one log: followers discard entries that conflict with the leader’s log.',
          ],
        ],
      },
      answerCues: [until('all have both', (scene) => allReplicasHave(scene, 4, 5)), wait(50)],
      explanation: say`${B} and ${C} now follow ${A}, and copy its log. The client that wrote x = 4 is still waiting, so ${C} forwards that write, which lands after x = 5.`,
      claims: {
        'x = 4 comes after x = 5 everywhere': ({ end }) => end.members.every(({ log }) => log[4]?.text === 'x=4'),
        'C passes x = 4 on to A': ({ recording, start: { atUs } }) =>
          recording.messages.some(
            ({ from, to, kind, label, sentUs }) =>
              from === C && to === A && kind === 'forward' && label === 'x=4' && sentUs >= atUs,
          ),
        'all follow A': ({ end }) => end.members.every(({ leader }) => leader === A),
      },
    },
  ],
  glossary: [
    ['write', 'log entry'],
    ['one order', 'total order'],
    ['copy its log', 'log replication, with AppendEntries'],
    ['where both logs agree', 'the last matching entry'],
    ['saved', 'committed'],
    ['hollow', 'uncommitted'],
    ['majority', 'quorum'],
    ['stop', 'crash'],
    ['cut', 'network partition'],
  ],
  takeaways: [
    'The leader puts all writes in one order, and the others copy its log.',
    'A replica that missed something gets what it lacks.',
    'A saved write keeps its position. An unsaved write can still move, or vanish.',
  ],
};
