/**
 * Adapts Polder's Raft to the explorer (the model checker). Raft must satisfy the properties in Figure 3 of the paper,
 * and must apply only durable entries.
 */
import { unreachable } from '../../../base/assert.ts';
import { RAFT_RULES, Raft, type RaftMessage, type RaftRules, raftCodec } from '../../../consensus/raft/index.ts';
import type { Entry } from '../../../consensus/replica.ts';
import type { Goal, Property } from '../../explore/model.ts';
import type { ExplorableSystem, Fact, MemberView, SystemView } from '../../explore/system.ts';

const DIRECTORY_ID_BASE = 100;

/** What a member's disk holds at its first start. Every entry is a no-op. */
export interface RaftStart {
  readonly term: number;
  readonly votedFor?: number;
  /** The terms of the member's entries, from index 1. */
  readonly log: readonly number[];
}

/** Options of `raftSystem`. */
export interface RaftSystemOptions {
  readonly members?: number;
  /** The initial disk contents of each member. They must form a state that Raft can reach. Default: empty disks. */
  readonly start?: readonly RaftStart[];
  readonly rules?: Partial<RaftRules>;
  /** Whether the network carries rejections that only announce a later term (see `isTermNotice`). Default: no. */
  readonly notices?: boolean;
  /** Whether to use symmetry reduction; default: yes, unless `start` is given. Turn it off for comparison. */
  readonly symmetry?: boolean;
}

/**
 * Returns Raft as a system to explore.
 * All timers are always due, so election timeouts, heartbeats and quorum checks can fire at any time and in any order.
 * As a result, leader stickiness (dissertation §4.2.3) never makes a member reject a vote. That rule affects only
 * liveness.
 * The network omits two kinds of messages. Registrations are not needed, because all data directory IDs are known from
 * the start. Forwarded proposals are not needed, because clients propose directly to leaders.
 */
export function raftSystem(options: RaftSystemOptions = {}): ExplorableSystem<RaftMessage> {
  const members = Array.from({ length: options.members ?? 3 }, (_, i) => i + 1);
  const rules = { ...RAFT_RULES, ...options.rules };
  const timing = { electionTimeoutUs: 0, heartbeatUs: 0, proposalTimeoutUs: 1 };
  const deliversTermNotices = options.notices ?? false;
  const random = { below: () => 0 };
  const directoryOf = (member: number) => DIRECTORY_ID_BASE + member;
  const directories = new Map(members.map((member) => [member, directoryOf(member)]));
  const commonDiskFields = {
    boot: 1,
    snapshotIndex: 0,
    snapshotTerm: 0,
    snapshotFile: '',
    directories,
    registered: true,
  };
  const getStartState = (member: number) => options.start?.[member - 1] ?? { term: 0, log: [] };
  return {
    members,
    codec: raftCodec,
    create: (member, outbox) =>
      new Raft({ member, members, directory: directoryOf(member), random, timing, rules }, outbox),
    directoryOf,
    disk: (member) => {
      const { term, votedFor = 0, log } = getStartState(member);
      return { ...commonDiskFields, term, votedFor, entries: log.map((entryTerm, i) => noOp(entryTerm, i + 1)) };
    },
    carries: (message) =>
      message.type !== 'register' && message.type !== 'forward' && (deliversTermNotices || !isTermNotice(message)),
    ignores: (member, message) => isIgnoredForever(member, message, deliversTermNotices),
    takesProposals: ({ role }) => role === 'leader',
    symmetric: options.symmetry ?? options.start === undefined,
    describe: describeMessage,
    always: [ELECTION_SAFETY, LOG_MATCHING, LEADER_COMPLETENESS, STATE_MACHINE_SAFETY, DURABLE_BEFORE_APPLIED],
    sometimes: GOALS,
  };
}

function noOp(term: number, index: number): Entry {
  return { term, index, origin: null, command: new Uint8Array(0) };
}

/**
 * Whether the message is a term notice: a rejection sent to a candidate or to an outdated leader. Its only effect is to
 * announce a later term.
 */
function isTermNotice(message: RaftMessage): boolean {
  if (message.type === 'voteReply') return !message.granted;
  return message.type === 'conflict' && message.hintIndex === 0;
}

/**
 * Whether the member will ignore this message forever. This relies on two facts: a durable term never decreases, even
 * in a crash, and a member is candidate or leader of a term only once. Neither depends on `RaftRules`, so dropping
 * these messages hides no injected bug.
 */
function isIgnoredForever({ status, disk }: MemberView, message: RaftMessage, deliversTermNotices: boolean): boolean {
  if (!('term' in message) || disk.term < message.term) return false;
  const isOutdated = disk.term > message.term;
  const hasSteppedDown = status.term > message.term || status.role === 'follower' || status.role === 'precandidate';
  switch (message.type) {
    case 'requestVote':
      // The member would answer an outdated request with a term notice.
      return !deliversTermNotices && (isOutdated || message.preVote);
    case 'voteReply':
    case 'suspectVoteReply':
      if (message.preVote) return isOutdated || message.granted;
      return isOutdated || hasSteppedDown || status.role === 'leader';
    case 'appended':
    case 'conflict':
      return isOutdated || hasSteppedDown;
    case 'timeoutNow':
      return isOutdated;
    case 'append':
      return isOutdated && !deliversTermNotices;
    case 'snapshotChunk':
    case 'snapshotReply':
      return false;
    default:
      return unreachable(message);
  }
}

function describeMessage(message: RaftMessage): string {
  switch (message.type) {
    case 'requestVote': {
      const { term, preVote, lastLogIndex, lastLogTerm } = message;
      const what = preVote ? 'pre-vote request' : 'vote request';
      return `${what} in term ${term}, last log index ${lastLogIndex} (term ${lastLogTerm})`;
    }
    case 'voteReply':
    case 'suspectVoteReply':
      return `${message.preVote ? 'pre-vote' : 'vote'} ${message.granted ? 'granted' : 'rejected'}, term ${message.term}`;
    case 'append': {
      const { term, previousIndex, previousTerm, entries, commitIndex } = message;
      const terms = entries.map((entry) => entry.term).join(', ');
      return `append [${terms}] after index ${previousIndex} (term ${previousTerm}), committed ${commitIndex}, term ${term}`;
    }
    case 'appended':
      return `stored up to ${message.matchIndex}, term ${message.term}`;
    case 'conflict':
      return `conflict at ${message.previousIndex}, term ${message.term}`;
    case 'snapshotChunk':
    case 'snapshotReply':
    case 'readIndex':
    case 'readIndexReply':
    case 'forward':
    case 'timeoutNow':
    case 'needSnapshot':
    case 'needConfiguration':
    case 'configuration':
    case 'stranger':
    case 'register':
    case 'registered':
    case 'refused':
    case 'removed':
      return message.type;
    default:
      return unreachable(message);
  }
}

// ── Figure 3 ──────────────────────────────────────────────────────────────────────────────────────────────────

type FactOf<T extends Fact['type']> = Extract<Fact, { type: T }>;

function factsOfType<T extends Fact['type']>(facts: readonly Fact[], type: T): FactOf<T>[] {
  return facts.filter((fact): fact is FactOf<T> => fact.type === type);
}

/** Creates a property from a function that returns a description of the violation, or null. */
function property(name: string, findViolation: (view: SystemView) => string | null): Property<SystemView> {
  return { name, sentence: (view) => findViolation(view) ?? name, holds: (view) => findViolation(view) === null };
}

const ELECTION_SAFETY = property('Election Safety', ({ facts }) => {
  const leaderFacts = factsOfType(facts, 'led');
  for (const a of leaderFacts) {
    const b = leaderFacts.find((fact) => fact.term === a.term && fact.member !== a.member);
    if (b !== undefined) return `members ${a.member} and ${b.member} both led term ${a.term}`;
  }
  return null;
});

const LOG_MATCHING = property('Log Matching', ({ members }) => {
  for (const [i, a] of members.entries()) {
    for (const b of members.slice(i + 1)) {
      const index = findMismatch(a.log, b.log);
      if (index > 0) {
        return `the logs of members ${a.member} and ${b.member} differ at index ${index}, although their terms match at that index or a later one`;
      }
    }
  }
  return null;
});

/**
 * Finds the last index at which both logs have the same term, and compares the logs up to there. Returns the first
 * index at which they differ, or 0. Entries are interned, so they are compared by identity.
 */
function findMismatch(a: readonly Entry[], b: readonly Entry[]): number {
  let lastMatchingIndex = Math.min(a.length, b.length);
  while (lastMatchingIndex > 0 && a[lastMatchingIndex - 1]?.term !== b[lastMatchingIndex - 1]?.term)
    lastMatchingIndex--;
  for (let i = 0; i < lastMatchingIndex; i++) if (a[i] !== b[i]) return i + 1;
  return 0;
}

const LEADER_COMPLETENESS = property('Leader Completeness', ({ members, facts }) => {
  for (const { member, status, log } of members) {
    if (status.role !== 'leader') continue;
    for (const { index, entry, term } of factsOfType(facts, 'committed')) {
      if (term >= status.term || log[index - 1] === entry) continue;
      return `member ${member} leads term ${status.term} without the entry at index ${index}, committed in term ${term}`;
    }
  }
  return null;
});

const STATE_MACHINE_SAFETY = property('State Machine Safety', ({ facts }) => {
  const applied = factsOfType(facts, 'applied');
  for (const a of applied) {
    if (applied.some((b) => b.index === a.index && b.entry !== a.entry)) {
      return `two different entries were applied at index ${a.index}`;
    }
  }
  return null;
});

/** Members must not apply entries that they could lose in a crash (zoo rule R28). */
const DURABLE_BEFORE_APPLIED = property('Durable Before Applied', ({ members }) => {
  for (const { member, applied, disk } of members) {
    const volatileEntry = applied.find(({ index, term }) => disk.entries[index - 1]?.term !== term);
    if (volatileEntry !== undefined)
      return `member ${member} applied index ${volatileEntry.index}, which it would not have after a crash`;
  }
  return null;
});

const isLeader = (member: MemberView) => member.status.role === 'leader';

const GOALS: readonly Goal<SystemView>[] = [
  { name: 'a leader is elected', reached: ({ members }) => members.some(isLeader) },
  { name: 'an entry is applied', reached: ({ facts }) => factsOfType(facts, 'applied').length > 0 },
];
