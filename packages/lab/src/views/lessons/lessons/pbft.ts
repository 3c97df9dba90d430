import type { Recording } from '../../../run/recording.ts';
import type { Scene } from '../../../run/scene.ts';
import {
  isSaved,
  leadersWithQuorum,
  logText,
  member,
  read,
  readResultAt,
  replicasWith,
  until,
  untilAnyElected,
  untilRunsDiverge,
  wait,
  write,
} from '../cues.ts';
import { counts, having, quorum, replicas } from '../figures.ts';
import { type Cue, type Lesson, type Observation, say } from '../lesson.ts';

const [A, B, C, D] = [1, 2, 3, 4] as const;

const THREE_REPLICAS = { protocol: 'pbft', members: 3, seed: 12, faultSource: 'none' } as const;
const FOUR_REPLICAS = { ...THREE_REPLICAS, members: 4 } as const;

const startLying = (liar: number): Cue => ({ type: 'change', change: { type: 'lie', member: liar } });

/** The simulator ends a run when two honest replicas contradict each other. */
const untilContradiction: Cue = {
  type: 'event',
  name: 'two replicas contradict each other',
  find: ({ endReason, endUs }) => (endReason?.violation?.rule === 'Agreement' ? endUs : null),
};

/** Returns the writes that this replica has committed, comma-separated. */
const writesSavedBy = (scene: Scene, id: number): string =>
  member(scene, id)
    .log.filter(({ isCommitted }) => isCommitted)
    .map(({ text }) => text)
    .join();

/** Returns the replies that have reached this replica's client, in time order. */
function repliesTo(
  memberId: number,
  { recording, start, end }: Observation,
): { from: number; label: string; atUs: number }[] {
  return recording.messages
    .filter(({ kind, to, sentUs }) => kind === 'reply' && to === memberId && sentUs >= start.atUs)
    .flatMap(({ from, label, arrivesUs }) => arrivesUs.map((atUs) => ({ from, label, atUs })))
    .filter(({ atUs }) => atUs <= end.atUs)
    .sort((a, b) => a.atUs - b.atUs);
}

/** Counts the matching replies that D's client had when it accepted the result, including D's own local reply. */
function countReplies(observation: Observation): number {
  const acceptedUs = acceptedAtUs(observation.recording, observation);
  const answer = readResultAt(observation.end, D);
  const peerReplies = repliesTo(D, observation).filter(({ label, atUs }) => label === answer && atUs <= acceptedUs);
  return 1 + new Set(peerReplies.map(({ from }) => from)).size;
}

function acceptedAtUs({ history }: Recording, { start, end }: Observation): number {
  return (
    history.find(({ f, type, time }) => f === 'read' && type === 'ok' && time > start.atUs && time <= end.atUs)?.time ??
    0
  );
}

export const pbft: Lesson = {
  id: 'pbft',
  name: 'Byzantine faults',
  technicalTerm: 'PBFT',
  guidingQuestion: 'How many replicas does it take if one of them lies?',
  source: {
    paper: 'Castro and Liskov, “Practical Byzantine Fault Tolerance” (1999)',
    section: '§4.2',
    file: 'packages/core/src/consensus/pbft/ordering.ts',
  },
  setup: THREE_REPLICAS,
  hasClients: true,
  // The last step's run has already ended, so the link starts a new run.
  view: { link: '#cluster?pbft=4&seed=12', text: 'Break a PBFT cluster yourself' },
  steps: [
    {
      name: 'Three replicas',
      introCues: [wait(60), startLying(A), wait(30)],
      caption: say`Three replicas keep the same data, and two of them are a majority. But ${A}, the leader, is a liar.`,
      question: {
        prompt:
          'Two clients write x = 1 and x = 2. A tells B only about the first, and C only about the second. What do B and C save?',
        options: [
          [
            'Nothing',
            ({ end }) => writesSavedBy(end, B) === '' && writesSavedBy(end, C) === '',
            'Each of them hears two of three agree, and has no reason to wait.',
          ],
          [
            'The same write',
            ({ end }) => writesSavedBy(end, B) !== '' && writesSavedBy(end, B) === writesSavedBy(end, C),
            'That needs an honest replica in both majorities, and these two share only A.',
          ],
          ['Whatever each was told', ({ end }) => writesSavedBy(end, B) === 'x=1' && writesSavedBy(end, C) === 'x=2'],
        ],
      },
      answerCues: [write(A, 1), write(A, 2), untilContradiction],
      explanation: say`${A} agrees with both of them. So ${B} counts a majority for x = 1, and ${C} counts one for x = 2.`,
      claims: {
        'A leads': ({ start }) => leadersWithQuorum(start).join() === '1',
      },
    },
    {
      name: 'A fourth',
      setup: FOUR_REPLICAS,
      comparedRuns: {
        withRule: { setup: FOUR_REPLICAS, note: 'three of four must agree' },
        withoutRule: { setup: THREE_REPLICAS, note: 'two of three are enough' },
      },
      introCues: [wait(60), startLying(A), wait(31), write(A, 1), write(A, 2), write(A, 3), untilRunsDiverge],
      caption: say`PBFT, which tolerates liars, uses four replicas: a write counts once three agree. In both worlds, ${A} tells each replica about a different write.`,
      question: {
        prompt: 'The three replicas go wrong again. What do the four save?',
        options: [
          ['Nothing', ({ end }) => [B, C, D].every((id) => writesSavedBy(end, id) === '')],
          [
            'Whatever each was told',
            ({ end }) => [B, C, D].every((id) => writesSavedBy(end, id) !== ''),
            'Nobody takes the leader’s word alone: two others must say the same.',
          ],
          [
            'The first write',
            ({ end }) => isSaved(end, 1),
            'Only B has been told about it, so C and D do not confirm it.',
          ],
        ],
      },
      answerCues: [wait(30)],
      explanation: say`In the prepare phase, they tell each other what they have heard. Even with ${A}, only two say x = 1, and the commit phase needs three.`,
      figures: { 'only two say': counts(having(1)), 'needs three': counts(quorum) },
      claims: {
        'B, C and D have heard of different writes': ({ end }) =>
          [B, C, D].map((id) => logText(end, id)).join() === 'x=1,x=2,x=3',
      },
    },
    {
      name: 'Caught',
      introCues: [wait(200)],
      caption: say`The clients are still waiting for an answer. They have now asked all four replicas.`,
      question: {
        prompt: 'What do B, C and D do?',
        options: [
          [
            'They wait until A tells the truth',
            ({ end }) => leadersWithQuorum(end).join() === '1',
            'Then one liar could stop the cluster for ever, so their patience is limited.',
          ],
          ['They follow another leader', ({ end }) => leadersWithQuorum(end).join() === '2' && isSaved(end, 1)],
          [
            'Each saves what it has heard',
            ({ end }) => new Set([B, C, D].map((id) => writesSavedBy(end, id))).size === 3,
            'Waiting does not lower the bar: a write still needs three replicas to agree.',
          ],
        ],
      },
      answerCues: [
        untilAnyElected,
        until('all writes are saved', (scene) => [1, 2, 3].every((value) => isSaved(scene, value))),
        wait(45),
      ],
      explanation: say`A view change replaces a leader that gets nothing done. ${B} puts the writes in one order, and each passes prepare and commit.`,
      claims: {
        'B leads': ({ end }) => leadersWithQuorum(end).join() === '2',
        'all replicas have the three writes in the same order': ({ end }) =>
          [1, 2, 3].every((value) => replicasWith(end, value).length === 4) &&
          new Set(end.members.map(({ id }) => logText(end, id))).size === 1,
      },
    },
    {
      name: 'Two answers',
      introCues: [wait(5)],
      caption: say`${A} still lies. A client at ${D} wants to know x, and all replicas answer it.`,
      question: {
        prompt: 'A says that x is 0. Which answer does the client believe?',
        options: [
          [
            'The first',
            (observation) => countReplies(observation) === 1,
            'The liar can be the quickest, and here it is.',
          ],
          ['One that two replicas give', (observation) => countReplies(observation) === 2],
          [
            'One that all four give',
            (observation) => countReplies(observation) === 4,
            'The liar would never agree, so the client would wait for ever.',
          ],
        ],
      },
      answerCues: [read(D), until('the client has its answer', (scene) => readResultAt(scene, D) !== null), wait(20)],
      explanation: say`Only one replica lies, so if two agree, at least one of them is honest. Nobody confirms the 0 from ${A}.`,
      figures: { 'if two agree': null, 'the 0 from': null },
      claims: {
        'A says 0': (observation) => repliesTo(D, observation).some(({ from, label }) => from === A && label === 'x=0'),
        'it is the first to answer': (observation) => repliesTo(D, observation)[0]?.from === A,
      },
    },
    {
      name: 'Two liars',
      setup: FOUR_REPLICAS,
      introCues: [wait(60), startLying(A), startLying(B), wait(30)],
      caption: say`Four replicas again, but now two of them lie. ${A} leads, and ${B} agrees with whatever ${A} says.`,
      question: {
        prompt: 'Clients write x = 1 and x = 2. What do C and D save?',
        options: [
          [
            'Nothing, as before',
            ({ end }) => writesSavedBy(end, C) === '' && writesSavedBy(end, D) === '',
            'Before, only A backed each story; now B backs them, too, and that makes three.',
          ],
          [
            'The same write',
            ({ end }) => writesSavedBy(end, C) !== '' && writesSavedBy(end, C) === writesSavedBy(end, D),
            'That needs an honest replica in both groups of three, and these share only A and B.',
          ],
          ['Different values', ({ end }) => writesSavedBy(end, C) === 'x=1' && writesSavedBy(end, D) === 'x=2'],
        ],
      },
      answerCues: [write(A, 1), write(A, 2), untilContradiction],
      explanation: say`${C} counts three that say x = 1: ${A}, ${B} and itself. ${D} counts three for x = 2, so four replicas are too few for two liars.`,
      figures: {
        'three that say': counts(having(1)),
        'three for': counts(quorum),
        'four replicas are too few for two liars': counts(
          replicas,
          ({ members }) => members.filter(({ isByzantine }) => isByzantine).length,
        ),
      },
      claims: {
        'A leads': ({ start }) => leadersWithQuorum(start).join() === '1',
        'A and B lie': ({ start }) =>
          start.members.map(({ isByzantine }) => isByzantine).join() === 'true,true,false,false',
      },
    },
  ],
  glossary: [
    ['liar', 'Byzantine, or faulty, replica'],
    ['honest', 'correct, or non-faulty'],
    ['leader', 'primary'],
    ['tells each replica about a different write', 'equivocates'],
    ['three agree', 'a quorum of 2f + 1, for f faults'],
    ['patience', 'view-change timeout'],
    ['save', 'commit'],
    ['majority', 'a quorum that tolerates only crashes'],
  ],
  takeaways: [
    'Tolerating one liar takes four replicas, and two liars take seven: three for each liar, and one more.',
    'Prepare and commit each need three replicas. Any two such groups share an honest one, which never agrees with two different writes.',
    'A client needs two matching replies if one replica can lie, and three if two can.',
  ],
};
