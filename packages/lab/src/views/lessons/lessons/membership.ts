/**
 * The lesson on membership changes. A cue is one scripted action or wait. `claims` check a step's text against the run.
 * The text is for beginners, so it says "saved" for committed.
 */
import {
  changeMembers,
  cutOff,
  isSaved,
  leadersWithQuorum,
  member,
  replicasWith,
  runningIds,
  stop,
  until,
  untilElected,
  untilRunsDiverge,
  untilSaved,
  votersKnownTo,
  wait,
  write,
} from '../cues.ts';
import { counts, reachedBy, replicas, votersOf } from '../figures.ts';
import { type Check, type Cue, type Lesson, type Question, RAFT_PAPER, say } from '../lesson.ts';

const [A, B, C, D, E] = [1, 2, 3, 4, 5] as const;

const SETUP = { protocol: 'raft', members: 5, seed: 1, faultSource: 'none', variant: 'joining' } as const;
const BUGGY = { ...SETUP, bug: 'r14-new-voters-decide' } as const;

const untilFollowing = until('A and B follow C', (scene) => [A, B].every((id) => member(scene, id).leader === C));
const untilReplicaHas = (id: number, value: number): Cue =>
  until(`the new replica has x = ${value}`, (scene) => replicasWith(scene, value).includes(id));
/** Waits until every member in `ids` believes that the voters are exactly `ids`. */
const untilVoters = (ids: readonly number[]): Cue =>
  until(`${ids.length} replicas vote`, (scene) => ids.every((id) => votersKnownTo(scene, id) === ids.join()));

const FIRST_WRITE: readonly Cue[] = [untilFollowing, wait(20), write(C, 1), untilSaved(1), wait(40)];
const TWO_LEARNERS: readonly Cue[] = [
  ...FIRST_WRITE,
  changeMembers(C, { add: [D] }),
  untilReplicaHas(D, 1),
  wait(30),
  changeMembers(C, { add: [E] }),
];
/** D and E are promoted during a partition, so only C's side learns of the promotion. */
const PROMOTION: readonly Cue[] = [
  untilReplicaHas(E, 1),
  wait(40),
  cutOff([A, B], 5),
  wait(10),
  changeMembers(C, { promote: [D, E] }),
];
/** A and B still have the old configuration, and elect A. */
const SPLIT: readonly Cue[] = [...PROMOTION, untilElected(A), wait(25)];
const WRITES: readonly Cue[] = [
  write(A, 2),
  write(C, 3),
  until('x = 2 is saved', (scene) => isSaved(scene, 2)),
  wait(30),
];

// The left side of the partition is A and B. The right side is C, D and E.
const leftSideSaves: Check = ({ end }) => isSaved(end, 2);
const rightSideSaves: Check = ({ end }) => isSaved(end, 3);
const whoSavesOptions = (whyNot: { left?: string; right?: string; both?: string }): Question['options'] => [
  ['Only A and B', (scenes) => leftSideSaves(scenes) && !rightSideSaves(scenes), whyNot.left],
  ['Only C, D and E', (scenes) => !leftSideSaves(scenes) && rightSideSaves(scenes), whyNot.right],
  ['Both sides', (scenes) => leftSideSaves(scenes) && rightSideSaves(scenes), whyNot.both],
];

export const membership: Lesson = {
  id: 'membership',
  name: 'Membership changes',
  technicalTerm: 'joint consensus',
  guidingQuestion: 'How are replicas added and replaced?',
  source: { paper: RAFT_PAPER, section: '§6', file: 'packages/core/src/consensus/raft/membership.ts' },
  setup: SETUP,
  steps: [
    {
      name: 'A newcomer',
      introCues: FIRST_WRITE,
      caption: say`${A}, ${B} and ${C} are a cluster, and ${C} leads. ${D} and ${E} are running, too, but do not belong to it and have no data.`,
      question: {
        prompt: 'D joins the cluster. What does it get first?',
        options: [
          [
            'A vote',
            ({ end }) => votersKnownTo(end, C).includes('4'),
            'With a vote and no data, D would raise the majority to three before it can help to save anything.',
          ],
          ['A copy of the data', ({ end }) => replicasWith(end, 1).includes(D) && votersKnownTo(end, C) === '1,2,3'],
          [
            'Nothing, until the next write',
            ({ end }) => !replicasWith(end, 1).includes(D),
            'D also needs the old writes, and the leader sends them right away.',
          ],
        ],
      },
      answerCues: [changeMembers(C, { add: [D] }), untilReplicaHas(D, 1), wait(40)],
      explanation: say`${D} is a learner now: it copies the log, but has no vote. So an empty replica never decides anything.`,
      claims: {
        'A, B and C vote': ({ start }) => votersKnownTo(start, C) === '1,2,3',
        'D and E have nothing': ({ start }) => replicasWith(start, 1).join() === '1,2,3',
        'D knows that it is a learner': ({ end }) => member(end, D).membership?.learners.join() === '4',
      },
    },
    {
      name: 'Four votes',
      introCues: [changeMembers(C, { promote: [D] }), untilVoters([A, B, C, D]), wait(30), stop(A), stop(B), wait(10)],
      caption: say`${D} has caught up and become the fourth voter. Then ${A} and ${B} stopped.`,
      question: {
        prompt: 'Can C and D save x = 2?',
        options: [
          [
            'Yes, half of the votes is enough',
            ({ end }) => isSaved(end, 2),
            'The other half could then save something else.',
          ],
          ['No, it takes three', ({ end }) => replicasWith(end, 2).join() === '3,4' && !isSaved(end, 2)],
          [
            'No, D may not copy it',
            ({ end }) => !replicasWith(end, 2).includes(D),
            'D does copy it, but two copies of four are too few.',
          ],
        ],
      },
      answerCues: [write(C, 2), wait(55)],
      explanation: say`A majority is more than half. Four replicas can lose only one, the same as three, so most clusters have three or five.`,
      figures: { 'Four replicas': counts(votersOf(C)), 'the same as three, so most clusters have three or five': null },
      claims: {
        'there are four voters': ({ end }) => votersKnownTo(end, C) === '1,2,3,4',
        'C and D run': ({ end }) => runningIds(end).join() === '3,4,5',
      },
    },
    {
      name: 'Two at once',
      setup: BUGGY,
      introCues: [...TWO_LEARNERS, ...SPLIT],
      caption: say`A new run, with a mistake: ${C} gave votes to ${D} and ${E} in a single step, and now counts five voters. ${A} and ${B} were cut off, and still count three.`,
      question: {
        prompt: 'Each side gets a write. Who can save it?',
        options: whoSavesOptions({
          left: 'C uses the new voter list, in which C, D and E are enough.',
          right: 'A and B use the old voter list, in which two are enough.',
        }),
      },
      answerCues: WRITES,
      explanation: say`Two of three are a majority, and so are three of five. No replica is in both, so nobody notices that the logs differ.`,
      figures: {
        'Two of three': counts(votersOf(A, { onlyReached: true }), votersOf(A)),
        'three of five': counts(votersOf(C, { onlyReached: true }), votersOf(C)),
      },
      claims: {
        'there are two leaders': ({ end }) => leadersWithQuorum(end).length === 2,
        'A and B know of three voters': ({ end }) => votersKnownTo(end, A) === '1,2,3',
        'C knows of five': ({ end }) => votersKnownTo(end, C) === '1,2,3,4,5',
      },
    },
    {
      name: 'Old and new',
      setup: SETUP,
      comparedRuns: {
        withRule: { setup: SETUP, note: 'old and new votes count' },
        withoutRule: { setup: BUGGY, note: 'only new votes count' },
      },
      introCues: [...TWO_LEARNERS, ...PROMOTION, untilRunsDiverge],
      caption: say`Compare a run with this rule: to change the voters, ${C} needs a majority of the old three and a majority of the new five.`,
      question: {
        prompt: 'Each side gets a write. Who can save it with the rule?',
        options: whoSavesOptions({
          right: 'That side is larger, but it also needs a majority of the old three.',
          both: 'Both sides now need two of the old three, and only one side can have them.',
        }),
      },
      answerCues: [untilElected(A), wait(5), ...WRITES],
      explanation: say`${C} had three of the new five, but only itself of the old three. So the voters did not change, and only one side can save writes.`,
      figures: {
        'three of the new five': counts(reachedBy(C), replicas),
        'itself of the old three': counts(votersOf(A)),
      },
      claims: {
        'exactly one leader is active': ({ end }) => leadersWithQuorum(end).length === 1,
      },
    },
    {
      name: 'Replaced',
      setup: SETUP,
      introCues: [...FIRST_WRITE, stop(B), wait(20), changeMembers(C, { add: [D] }), untilReplicaHas(D, 1), wait(40)],
      caption: say`Again, ${A}, ${B} and ${C} vote. ${B} is broken for good, and ${D} has copied the data to take its place.`,
      question: {
        prompt: 'B cannot answer. Can D still replace it?',
        options: [
          ['Yes, A and C are enough', ({ end }) => votersKnownTo(end, C) === '1,3,4'],
          [
            'No, B has to agree',
            ({ end }) => votersKnownTo(end, C) === '1,2,3',
            'If everybody had to agree, a broken replica could never be replaced.',
          ],
          [
            'D can only join as a fourth',
            ({ end }) => votersKnownTo(end, C) === '1,2,3,4',
            'That would leave four voters, one of them dead; instead, a single change adds D and removes B.',
          ],
        ],
      },
      answerCues: [changeMembers(C, { promote: [D], remove: [B] }), untilVoters([A, C, D]), wait(40)],
      explanation: say`${A} and ${C} are two of the old three, and also of the new three. ${B} lost its vote when ${D} got one, so there are three again.`,
      figures: { 'two of the old three': null, 'new three': counts(votersOf(C)), 'three again': counts(votersOf(C)) },
      claims: {
        'A, C and D run': ({ end }) => runningIds(end).join() === '1,3,4,5',
      },
    },
  ],
  glossary: [
    ['voter list', 'configuration'],
    ['change the voters', 'membership change, or reconfiguration'],
    ['both the old and the new voters', 'joint consensus'],
    ['the logs differ', 'split brain'],
    ['save', 'commit'],
    ['majority', 'quorum'],
    ['stop', 'crash'],
    ['cut', 'network partition'],
  ],
  takeaways: [
    'A new member copies the data first. Only then does it get a vote.',
    'If members use different voter lists, two majorities may have no replica in common, and save different writes.',
    'Changing one member at a time prevents that, but only if each new leader first saves a write of its own term.',
    'Polder can change several members at once, because it requires a majority of both the old and the new voters.',
  ],
};
