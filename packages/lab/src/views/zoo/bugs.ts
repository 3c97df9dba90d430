/**
 * The injectable bugs that users can search for. Each entry names the protocol rule that the bug breaks, and cites its
 * source. The descriptions are for beginners, so they say "saved" for "committed".
 */
import type { FAULT_MIXES } from './scenarios/faults.ts';
import type { Symptom } from './symptoms.ts';

/** Protocols with bugs, in the order in which the view offers them. */
export const ZOO_PROTOCOLS = ['raft', 'registers', 'paxos', 'pbft'] as const;
export type ZooProtocol = (typeof ZOO_PROTOCOLS)[number];

export type Guarantee =
  'one leader' | 'saved writes stay' | 'reads are up to date' | 'answers are true' | 'replicas agree';
export type FaultMix = keyof typeof FAULT_MIXES;

export interface Paper {
  /** The paper's name, worded to complete the link text "Read it in …". */
  readonly name: string;
  readonly url: string;
}

export interface ZooBug {
  readonly protocol: ZooProtocol;
  /** The bug's ID in the zoo, Polder's collection of injectable bugs. */
  readonly id: string;
  /** What the broken replicas do, in plain words. */
  readonly name: string;
  /** The rule that the bug breaks. */
  readonly rule: string;
  /** Why the rule is needed. */
  readonly rationale: string;
  /** The section of the paper that states the rule. */
  readonly section: string;
  /** The paper that states the rule, if it is not the protocol's main paper. */
  readonly paper?: Paper;
  /**
   * The IDs of three other bugs, whose rules serve as the quiz's wrong answers. This bug must not violate those rules.
   */
  readonly distractors: readonly [string, string, string];
  /** The guarantee that the bug violates. */
  readonly guarantee: Guarantee;
  /** The faults that the search injects to expose the bug. */
  readonly faults: FaultMix;
  /** What the comparison with the bug-free run points at. */
  readonly symptom: Symptom;
  /** Whether the rule is about the terms or ballots of log entries, so that the story must show them. */
  readonly comparesEntryTerms?: true;
  /** Whether the rule is about a leader's reads, so that the client must ask the leader itself. */
  readonly isAboutLeaderReads?: true;
}

const PAPERS: Readonly<Record<ZooProtocol, Paper>> = {
  raft: { name: 'the Raft paper', url: 'https://raft.github.io/raft.pdf' },
  paxos: { name: '“Paxos Made Simple”', url: 'https://lamport.azurewebsites.net/pubs/paxos-simple.pdf' },
  pbft: { name: 'the PBFT paper', url: 'https://pmg.csail.mit.edu/papers/osdi99.pdf' },
  // “Sharing Memory Robustly in Message-Passing Systems”, commonly known by its authors' initials.
  registers: { name: 'the ABD paper', url: 'https://doi.org/10.1145/200836.200869' },
};

const RAFT_BUGS: readonly ZooBug[] = [
  {
    protocol: 'raft',
    id: 'r2-votes-again-in-a-term',
    name: 'Votes twice in one election',
    rule: 'A replica votes only once in each term.',
    rationale: 'Two majorities always have a replica in common. If it votes only once, only one candidate can win.',
    section: '§5.2',
    distractors: ['s1-half-elects', 'r3-compares-nothing', 's1-half-commits'],
    guarantee: 'one leader',
    faults: 'stops',
    symptom: 'grants a vote',
  },
  {
    protocol: 'raft',
    id: 'r2-forgets-its-vote',
    name: 'Forgets its vote when it restarts',
    rule: 'A replica remembers its vote when it restarts.',
    rationale: 'A replica that forgets can vote again in the same term, and give a second leader a majority.',
    section: 'Figure 2',
    distractors: ['s1-half-elects', 'r1-commits-by-counting', 'r3-compares-nothing'],
    guarantee: 'one leader',
    faults: 'splitBrain',
    symptom: 'grants a vote',
  },
  {
    protocol: 'raft',
    id: 's1-half-elects',
    name: 'Wins elections with too few votes',
    rule: 'A leader needs the votes of more than half of all replicas.',
    rationale: 'Two smaller groups can each elect a leader, without hearing of each other.',
    section: '§5.2',
    distractors: ['r2-votes-again-in-a-term', 'r3-compares-nothing', 's1-half-commits'],
    guarantee: 'one leader',
    faults: 'cuts',
    symptom: 'wins an election',
  },
  {
    protocol: 'raft',
    id: 'r3-compares-nothing',
    name: 'Votes for replicas that missed a write',
    rule: 'A replica votes only for candidates whose log is at least as new as its own.',
    rationale: 'Every saved write is on a majority. So a candidate that wins a majority has it, too.',
    section: '§5.4.1',
    distractors: ['s1-half-commits', 'r2-votes-again-in-a-term', 'r1-commits-by-counting'],
    guarantee: 'saved writes stay',
    faults: 'cuts',
    symptom: 'grants a vote',
  },
  {
    protocol: 'raft',
    id: 's1-half-commits',
    name: 'Marks a write as saved too early',
    rule: 'A write is saved only when more than half of all replicas have it.',
    rationale: 'The next leader is elected by a majority. If a majority has the write, so does at least one voter.',
    section: '§5.3',
    distractors: ['r3-compares-nothing', 'r1-commits-by-counting', 's1-half-elects'],
    guarantee: 'saved writes stay',
    faults: 'cuts',
    symptom: 'saves the write',
  },
  {
    protocol: 'raft',
    id: 's1-confirms-before-copying',
    name: 'Confirms a write before copying it',
    rule: 'A leader sends copies first, and says “saved” only when they have arrived.',
    rationale: 'A write that only the leader has is gone when the others elect a new leader.',
    section: '§5.3',
    distractors: ['r3-compares-nothing', 'r2-votes-again-in-a-term', 's1-half-elects'],
    guarantee: 'saved writes stay',
    faults: 'cuts',
    symptom: 'saves the write',
  },
  {
    protocol: 'raft',
    id: 'r1-commits-by-counting',
    name: 'Counts the copies of an old write',
    rule: 'A leader counts copies only for writes from its own term.',
    rationale:
      'Even if a majority has an older write, a replica with a newer write can still be elected and overwrite the older one.',
    section: '§5.4.2, Figure 8',
    distractors: ['s1-half-commits', 'r3-compares-nothing', 'r2-votes-again-in-a-term'],
    guarantee: 'saved writes stay',
    faults: 'Figure 8',
    symptom: 'saves the write',
    comparesEntryTerms: true,
  },
  {
    protocol: 'raft',
    id: 'r9-any-member-answers-reads',
    name: 'Answers reads from its own copy',
    rule: 'A replica that does not lead asks the leader before it answers a read.',
    rationale: 'It may not have heard of the newest write yet.',
    section: '§8',
    distractors: ['s1-half-commits', 's1-half-elects', 'r3-compares-nothing'],
    guarantee: 'reads are up to date',
    faults: 'cuts',
    symptom: 'answers the last read',
  },
  {
    protocol: 'raft',
    id: 'r9-leader-reads-unconfirmed',
    name: 'Answers reads after it was replaced',
    rule: 'A leader makes sure that it still leads before it answers a read.',
    rationale: 'Others may have elected a new leader and saved new writes, without the old one hearing of it.',
    section: '§8',
    distractors: ['s1-half-commits', 's1-half-elects', 'r3-compares-nothing'],
    guarantee: 'reads are up to date',
    faults: 'cuts',
    symptom: 'answers the last read',
    isAboutLeaderReads: true,
  },
  {
    protocol: 'raft',
    id: 'r8-reads-before-own-commit',
    name: 'Answers reads too soon after its election',
    rule: 'A new leader answers reads only when it has saved an entry of its own.',
    rationale: 'Until then, it does not know which of the writes in its log are saved.',
    section: '§8',
    distractors: ['s1-half-commits', 's1-half-elects', 'r3-compares-nothing'],
    guarantee: 'reads are up to date',
    faults: 'successors',
    symptom: 'answers the last read',
    isAboutLeaderReads: true,
  },
];

const REGISTER_BUGS: readonly ZooBug[] = [
  {
    protocol: 'registers',
    id: 'g2-reads-without-write-back',
    name: 'Reads without writing back',
    rule: 'Before a read returns a value, more than half of all replicas must have it.',
    rationale: 'Otherwise the next read may ask other replicas, which have only the previous value.',
    section: 'on reading',
    distractors: ['g1-counts-only-the-reached', 's4-orders-by-wall-clock', 'g5-unknown-reported-as-failed'],
    guarantee: 'reads are up to date',
    faults: 'cuts',
    symptom: 'answers the earlier request',
  },
  {
    protocol: 'registers',
    id: 'g1-counts-only-the-reached',
    name: 'Takes a majority of the reachable replicas only',
    rule: 'A majority is more than half of all replicas, whether they can be reached or not.',
    rationale: 'Two majorities of all replicas always overlap. Two majorities of only the reachable replicas may not.',
    section: 'on majorities',
    distractors: ['g2-reads-without-write-back', 's4-orders-by-wall-clock', 'g5-unknown-reported-as-failed'],
    guarantee: 'reads are up to date',
    faults: 'isolation',
    symptom: 'answers the earlier request',
  },
  {
    protocol: 'registers',
    id: 's4-orders-by-wall-clock',
    name: 'Trusts its clock',
    rule: 'A write is newer than every value that its writer had seen, whatever the clocks say.',
    rationale: 'Clocks differ. With a slow clock, a new write looks older than the one that it replaces.',
    section: 'on logical clocks',
    paper: { name: '“Time, Clocks, and the Ordering of Events”', url: 'https://doi.org/10.1145/359545.359563' },
    distractors: ['g2-reads-without-write-back', 'g1-counts-only-the-reached', 'g5-unknown-reported-as-failed'],
    guarantee: 'reads are up to date',
    faults: 'clocks',
    symptom: 'omits the write',
  },
  {
    protocol: 'registers',
    id: 'g5-unknown-reported-as-failed',
    name: 'Says "failed" too early',
    rule: 'If a write has reached too few replicas, nobody knows whether it will count.',
    rationale: 'One replica that has it is enough to spread it later. Only "unknown" is a true answer.',
    section: 'on pending invocations',
    paper: { name: '“Linearizability”', url: 'https://doi.org/10.1145/78969.78972' },
    distractors: ['g2-reads-without-write-back', 'g1-counts-only-the-reached', 's4-orders-by-wall-clock'],
    guarantee: 'answers are true',
    faults: 'cuts',
    symptom: 'answers the earlier request',
  },
];

const PAXOS_BUGS: readonly ZooBug[] = [
  {
    protocol: 'paxos',
    id: 'm4-last-answer-wins',
    name: 'Finishes the wrong write',
    rule: 'A new leader finishes the reported write that has the highest ballot.',
    rationale:
      'If a majority has accepted a write, at least one replica reports it, and no other write has a higher ballot.',
    section: '§2.2, P2c',
    distractors: ['m1-promise-omits-the-chosen', 'm5-accepted-for-promised', 's1-half-chooses'],
    guarantee: 'saved writes stay',
    faults: 'successors',
    symptom: 'omits the write',
    comparesEntryTerms: true,
  },
  {
    protocol: 'paxos',
    id: 'm1-promise-omits-the-chosen',
    name: 'Keeps quiet about what is saved',
    rule: 'A replica that promises to follow a new leader also reports everything that it has accepted.',
    rationale: 'The new leader may have missed a saved write. It can only learn of it from those who have it.',
    section: '§2.2, phase 1 (b)',
    distractors: ['m4-last-answer-wins', 'm5-accepted-for-promised', 's1-half-chooses'],
    guarantee: 'saved writes stay',
    faults: 'cuts',
    symptom: 'omits the write',
  },
  {
    protocol: 'paxos',
    id: 'm5-accepted-for-promised',
    name: 'Breaks its promise to a new leader',
    rule: 'A replica that has promised to follow a new leader accepts nothing more from earlier ones.',
    rationale:
      'Otherwise an old leader can finish a write after the new one has asked the others what they have accepted.',
    section: '§2.2, P1a',
    distractors: ['m4-last-answer-wins', 's1-half-chooses', 'm8-reads-before-the-opening'],
    guarantee: 'saved writes stay',
    faults: 'splitBrain',
    symptom: 'accepts the write from an old leader',
  },
  {
    protocol: 'paxos',
    id: 's1-half-chooses',
    name: 'Marks a write as saved too early',
    rule: 'A write is saved only when more than half of all replicas have accepted it.',
    rationale: 'A new leader asks a majority. It is sure to hear of the write only if a majority has it.',
    section: '§2.2',
    distractors: ['m4-last-answer-wins', 'm1-promise-omits-the-chosen', 'm5-accepted-for-promised'],
    guarantee: 'saved writes stay',
    faults: 'splitBrain',
    symptom: 'saves the write',
  },
  {
    protocol: 'paxos',
    id: 'm8-reads-without-a-majority',
    name: 'Answers reads after it was replaced',
    rule: 'A leader makes sure that a majority still follows it before it answers a read.',
    rationale: 'Others may follow a new leader and have saved new writes, without the old one hearing of it.',
    section: '§5.2',
    paper: { name: '“Paxos Made Live”', url: 'https://doi.org/10.1145/1281100.1281103' },
    distractors: ['m5-accepted-for-promised', 's1-half-chooses', 'm8-reads-before-the-opening'],
    guarantee: 'reads are up to date',
    faults: 'splitBrain',
    symptom: 'answers the last read',
    isAboutLeaderReads: true,
  },
  {
    protocol: 'paxos',
    id: 'm8-reads-before-the-opening',
    name: 'Answers reads too soon',
    rule: 'A new leader answers reads only when it knows every saved write.',
    rationale:
      'It may have accepted a write without knowing that it is saved. Until it has asked, its own copy is old.',
    section: '§3',
    distractors: ['m8-reads-without-a-majority', 's1-half-chooses', 'm4-last-answer-wins'],
    guarantee: 'reads are up to date',
    faults: 'splitBrain',
    symptom: 'answers the last read',
    isAboutLeaderReads: true,
  },
];

const PBFT_BUGS: readonly ZooBug[] = [
  {
    protocol: 'pbft',
    id: 'b1-two-thirds-are-a-quorum',
    name: 'Treats two of four as enough',
    rule: 'Of four replicas, three must agree on a write.',
    rationale: 'Two groups of two may share no honest replica, so a liar can tell them different things.',
    section: '§3 and §4.2',
    distractors: ['b9-believes-the-first-reply', 'b11-reads-without-order', 'b7-executes-repeats'],
    guarantee: 'replicas agree',
    faults: 'a liar',
    symptom: 'saves the write',
  },
  {
    protocol: 'pbft',
    id: 'b9-believes-the-first-reply',
    name: 'Believes the first answer',
    rule: 'A client believes an answer only if two replicas agree on it.',
    rationale: 'One of four may lie. If two agree, at least one of them is honest.',
    section: '§4.1',
    distractors: ['b1-two-thirds-are-a-quorum', 'b11-reads-without-order', 'b7-executes-repeats'],
    guarantee: 'answers are true',
    faults: 'a liar',
    symptom: 'answers the last read',
  },
  {
    protocol: 'pbft',
    id: 'b11-reads-without-order',
    name: 'Answers reads from its own copy',
    rule: 'No replica answers a read alone, from its own copy.',
    rationale: 'It may have missed the newest writes. The answer is up to date only when enough others agree.',
    section: '§5.1',
    distractors: ['b1-two-thirds-are-a-quorum', 'b9-believes-the-first-reply', 'b7-executes-repeats'],
    guarantee: 'reads are up to date',
    faults: 'cuts',
    symptom: 'answers the last read',
  },
  {
    protocol: 'pbft',
    id: 'b7-executes-repeats',
    name: 'Does the same write twice',
    rule: 'Replicas carry out each request once, however often it arrives.',
    rationale: 'Clients retry a request that gets no answer. The retry must not undo what was written since.',
    section: '§4.1',
    distractors: ['b1-two-thirds-are-a-quorum', 'b9-believes-the-first-reply', 'b11-reads-without-order'],
    guarantee: 'reads are up to date',
    faults: 'cuts',
    symptom: 'repeats the write',
  },
];

export const ZOO_BUGS: readonly ZooBug[] = [...RAFT_BUGS, ...REGISTER_BUGS, ...PAXOS_BUGS, ...PBFT_BUGS];

export function findBug(id: string): ZooBug | undefined {
  return ZOO_BUGS.find((each) => each.id === id);
}

/** Returns the notice for a link to a bug that the quiz does not have. */
export function describeMissingBug(id: string): string {
  return `The bug ${id} is not in this game. To run it, use: polder zoo --bug ${id}`;
}

/** Whether this text has the form of a bug's ID, such as `s1-half-elects`. */
export function isWellFormedBugId(text: string): boolean {
  return text.length <= 80 && /^[a-z][a-z\d]*(-[a-z\d]+)+$/.test(text);
}

export function bugsOfProtocol(protocol: ZooProtocol): readonly ZooBug[] {
  return ZOO_BUGS.filter((each) => each.protocol === protocol);
}

export function findPaper({ paper, protocol }: ZooBug): Paper {
  return paper ?? PAPERS[protocol];
}

/** Returns the rule's citation, such as "Raft paper, §5.2". */
export function formatCitation(bug: ZooBug): string {
  return `${findPaper(bug).name.replace(/^the /, '')}, ${bug.section}`;
}
