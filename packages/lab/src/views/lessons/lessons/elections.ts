import {
  candidateIds,
  cutOff,
  heal,
  leadersWithQuorum,
  member,
  messagesLabelled,
  runningIds,
  start,
  stop,
  until,
  untilAllFollow,
  untilAnyElected,
  untilElectionStarts,
  untilRunsDiverge,
  wait,
} from '../cues.ts';
import { counts, quorum, replicas } from '../figures.ts';
import { type Lesson, RAFT_PAPER, say } from '../lesson.ts';

const [A, B, C, D, E] = [1, 2, 3, 4, 5] as const;

const SETUP = { protocol: 'raft', members: 5, seed: 180, faultSource: 'none' } as const;

export const elections: Lesson = {
  id: 'elections',
  name: 'Elections',
  technicalTerm: 'leader election in Raft',
  guidingQuestion: 'Who takes over when the leader stops?',
  source: { paper: RAFT_PAPER, section: '§5.2', file: 'packages/core/src/consensus/raft/election.ts' },
  setup: SETUP,
  showsTerms: true,
  steps: [
    {
      name: 'Patience',
      introCues: [untilAllFollow, wait(30)],
      caption: say`${C} leads. Its messages, called heartbeats, keep the others patient: the arc around each one shows how much patience is left.`,
      question: {
        prompt: 'C stops. What happens?',
        options: [
          [
            'The others elect a leader at once',
            ({ start: { atUs }, end }) => end.atUs - atUs < 50_000,
            'Nobody tells them that C has stopped: they only notice that it is silent.',
          ],
          [
            'One of them loses patience',
            ({ end }) => candidateIds(end).length > 0 && leadersWithQuorum(end).length === 0,
          ],
          [
            'They wait for C to return',
            ({ end }) => candidateIds(end).length === 0,
            'C may never return, so no replica waits for ever.',
          ],
        ],
      },
      answerCues: [stop(C), untilElectionStarts, wait(6)],
      explanation: say`${A} loses patience first: its election timeout ends. Each replica waits for a random time, so two seldom ask for votes at once.`,
      figures: { 'two seldom': null },
      claims: {
        'C leads': ({ start: scene }) => leadersWithQuorum(scene).join() === '3',
        'only A is a candidate': ({ end }) => candidateIds(end).join() === '1',
      },
    },
    {
      name: 'Votes',
      introCues: [],
      caption: say`${A} asks whether it may lead, and then asks for votes. It votes for itself.`,
      question: {
        prompt: 'How many votes does A need to lead?',
        options: [
          [
            'Two, more than anyone else',
            ({ end }) => member(end, A).votes.length === 2,
            'Two pairs that cannot hear each other could then elect a leader each.',
          ],
          ['Three of the five', ({ end }) => member(end, A).votes.length === 3],
          [
            'All four that are running',
            ({ end }) => member(end, A).votes.length === 4,
            'A cannot know who is running, so it needs a majority of all five.',
          ],
        ],
      },
      answerCues: [untilAnyElected, untilAllFollow, wait(20)],
      explanation: say`Three of five are a majority, even if ${C} has stopped. Nobody votes twice in a term, so there can be no second majority.`,
      figures: { 'Three of five': counts(quorum, replicas) },
      claims: {
        'A leads': ({ end }) => leadersWithQuorum(end).join() === '1',
        'the replies to its first question are not drawn as votes': (observed) =>
          messagesLabelled(observed, 'you may').length >= 2,
        'C has stopped': ({ end }) => runningIds(end).join() === '1,2,4,5',
      },
    },
    {
      name: 'The return',
      introCues: [start(C), wait(2)],
      caption: say`${C} starts again. It led in term 1, and ${A} leads in term 2.`,
      question: {
        prompt: 'Who leads now?',
        options: [
          [
            'C, because it was first',
            ({ end }) => leadersWithQuorum(end).join() === '3',
            'Being first gives no right to lead: the others have left term 1 behind.',
          ],
          ['A, and C follows', ({ end }) => leadersWithQuorum(end).join() === '1' && member(end, C).leader === A],
          [
            'Both, for a while',
            ({ end }) => end.members.filter(({ role }) => role === 'leader').length === 2,
            'A replica always starts as a follower, even if it led before.',
          ],
        ],
      },
      answerCues: [until('C follows A', (scene) => member(scene, C).leader === A), wait(45)],
      explanation: say`Each election begins a new term, and the highest term counts. ${C} hears of term 2 and follows.`,
      figures: { 'term 2': counts((scene) => member(scene, C).term) },
      claims: {
        'C was in term 1': ({ start: scene }) => member(scene, C).term === 1,
        'A leads in term 2': ({ start: scene }) => member(scene, A).term === 2,
        'C is in term 2': ({ end }) => member(end, C).term === 2,
      },
    },
    {
      name: 'Two alone',
      comparedRuns: {
        withRule: { setup: SETUP, note: 'a leader needs a majority' },
        withoutRule: { setup: { ...SETUP, bug: 's1-half-elects' }, note: 'two votes are enough' },
        isRelevant: ({ type }) => type === 'elected',
      },
      introCues: [cutOff([D, E], 5), wait(25)],
      caption: say`The network is cut: no message reaches the other side. ${D} and ${E} do not hear ${A} any more.`,
      question: {
        prompt: 'Can D and E elect a leader of their own?',
        options: [
          [
            'Yes, for their side',
            ({ end }) => [D, E].some((id) => member(end, id).role === 'leader'),
            'A majority is counted among all five, not among those on one side.',
          ],
          [
            'No, they have only two votes',
            ({ end }) => candidateIds(end).some((id) => member(end, id).votes.length === 2),
          ],
          [
            'They do not even try',
            ({ end }) => candidateIds(end).length === 0,
            'They cannot see the cut: to them it looks as if A had stopped.',
          ],
        ],
      },
      answerCues: [untilElectionStarts, untilRunsDiverge],
      explanation: say`One of them asks whether it may lead and the other agrees, but it takes three before the real vote begins. So two sides never have a leader each in the same term.`,
      figures: { 'takes three': counts(quorum), 'two sides': null },
      claims: {
        'one of the two is a candidate': ({ end }) => candidateIds(end).length === 1,
        'A leads': ({ end }) => leadersWithQuorum(end).join() === '1',
      },
    },
    {
      name: 'Leader alone',
      introCues: [heal, untilAllFollow, wait(30), cutOff([A, B], 5), wait(25)],
      caption: say`Now the leader is on the small side. Only ${B} can hear ${A}.`,
      question: {
        prompt: 'What do the other three do?',
        options: [
          ['They elect a new leader', ({ end }) => leadersWithQuorum(end).some((id) => id >= C)],
          [
            'They wait for A',
            ({ end }) => candidateIds(end).length === 0 && leadersWithQuorum(end).length === 0,
            'They cannot know that A is still running, and their patience runs out.',
          ],
          [
            'They cannot agree without A',
            ({ end }) => candidateIds(end).length > 0 && leadersWithQuorum(end).length === 0,
            'An election needs three votes, and none has to come from the old leader.',
          ],
        ],
      },
      answerCues: [untilAnyElected, wait(40)],
      explanation: say`Three votes are enough. ${A} has noticed that it cannot reach a majority, and has stepped down.`,
      figures: { 'Three votes': counts(quorum) },
      claims: {
        'A no longer leads': ({ end }) => member(end, A).role !== 'leader',
      },
    },
  ],
  glossary: [
    ['patience', 'election timeout'],
    ['keep the others patient', 'reset their election timers with heartbeats'],
    ['asks whether it may lead', 'pre-vote'],
    ['asks for votes', 'sends RequestVote, as a candidate'],
    ['majority', 'quorum'],
    ['stop', 'crash'],
    ['cut', 'network partition'],
    ['noticed that it cannot reach a majority', 'CheckQuorum'],
  ],
  takeaways: [
    'A replica that hears no leader for a while asks for votes.',
    'A majority of votes makes a leader. Each replica has one vote per term.',
    'The highest term wins, so an old leader steps down.',
  ],
};
