/**
 * Injected bugs in leader election (Raft paper §5.2, §5.4.1; dissertation §4.2.3, §6.4, §9.6). In each definition,
 * `breaks` describes the bug, `change` injects it, and `directed` names the special scenario required to expose it.
 * A bug's name begins with the ID of the rule that it violates (see zoo/README.md), and `extraRules` lists any further
 * violated rules.
 */
import { RAFT_RULES } from '../../../../consensus/raft/index.ts';
import {
  mapIncoming,
  type RaftEventRewriter,
  rewriteEvents,
  sendBeforeDurable,
  withHalfQuorum,
} from '../../zoo/broken-parts.ts';
import { defineRaftBugs } from './define-raft-bugs.ts';
import { duplicatedVotes, lateVotes, oldLeaderReturns, raftLeaseSchedules } from './schedules.ts';

export const ELECTION_BUGS = defineRaftBugs({
  's1-half-elects': {
    breaks: 'half of the members is enough to elect a leader',
    source: 'Raft paper §5.2',
    change: { rules: withHalfQuorum(RAFT_RULES, 'elect') },
  },
  'r2-votes-again-in-a-term': {
    extraRules: ['S8'],
    breaks: 'a member votes more than once in a term',
    source: 'Raft paper §5.2',
    change: { rules: { mayGrantVote: () => true } },
  },
  'r2-vote-leaves-before-it-is-durable': {
    breaks: 'a vote is sent before it is durable',
    source: 'Raft paper, Figure 2: "updated on stable storage before responding to RPCs"',
    change: { outbox: sendBeforeDurable('voteReply') },
  },
  'r2-forgets-its-vote': {
    extraRules: ['S8'],
    breaks: 'a restarted member has forgotten its vote',
    source: 'Raft paper, Figure 2: votedFor is persistent',
    change: {
      replica: rewriteEvents(() => (event) => [
        event.type === 'start' ? { ...event, recovered: { ...event.recovered, votedFor: 0 } } : event,
      ]),
    },
  },
  's8-term-in-memory': {
    breaks: 'a restarted member knows only the term of its last entry',
    source: 'Raft paper, Figure 2: currentTerm is persistent',
    change: {
      replica: rewriteEvents(() => (event) => {
        if (event.type !== 'start') return [event];
        const { recovered } = event;
        const term = recovered.entries.at(-1)?.term ?? recovered.snapshotTerm;
        return [{ ...event, recovered: { ...recovered, term, votedFor: 0 } }];
      }),
    },
  },
  'r3-compares-nothing': {
    breaks: 'voters do not compare logs',
    source: 'Raft paper §5.4.1',
    change: { rules: { isUpToDate: () => true } },
  },
  'r3-compares-indexes-only': {
    breaks: 'the longer log wins, whatever its terms',
    source: 'Raft paper §5.4.1',
    change: {
      rules: { isUpToDate: (candidate, voter) => candidate.index >= voter.index },
    },
    directed: {
      why: 'the new leader must crash while its log is still shorter than that of the old leader',
      schedule: oldLeaderReturns,
    },
  },
  'r3-compares-terms-only': {
    breaks: 'if both logs end in the same term, the shorter one may win',
    source: 'Raft paper §5.4.1',
    change: { rules: { isUpToDate: (candidate, voter) => candidate.term >= voter.term } },
  },
  'r3-or-instead-of-lexicographic': {
    breaks: 'a log counts as up to date if its last term or its last index is high enough',
    source: 'Raft paper §5.4.1',
    change: {
      rules: { isUpToDate: (candidate, voter) => candidate.term > voter.term || candidate.index >= voter.index },
    },
    directed: {
      why: 'the new leader must crash while its log is still shorter than that of the old leader',
      schedule: oldLeaderReturns,
    },
  },
  'r4-repeated-vote-counts-twice': {
    breaks: 'a duplicated vote message counts as another vote',
    source: 'Raft paper §5.2: a candidate needs the votes of a majority of the servers',
    change: { replica: rewriteEvents(countDuplicateVotes) },
    directed: { why: 'a vote must be duplicated for a candidate that has no majority', schedule: duplicatedVotes },
  },
  'r4-prevote-counts-as-vote': {
    breaks: 'a late pre-vote counts as a vote',
    source: 'dissertation §9.6',
    change: {
      replica: mapIncoming('voteReply', (message, status) =>
        message.preVote && message.granted && status.role === 'candidate' ? { ...message, preVote: false } : message,
      ),
    },
  },
  'r4-late-vote-counts': {
    breaks: 'a vote of an earlier term counts',
    source: 'Raft paper §5.1',
    change: {
      replica: mapIncoming('voteReply', (message, status) =>
        message.granted && !message.preVote && message.term < status.term ? { ...message, term: status.term } : message,
      ),
    },
    directed: {
      why: 'a vote must be delayed beyond its election, and two members must campaign in one term',
      schedule: lateVotes,
    },
  },
  's9-leader-never-steps-down': {
    breaks: 'a leader ignores higher terms',
    source: 'Raft paper §5.1',
    change: {
      rules: { checksQuorum: () => false },
      replica: rewriteEvents(() => (event, status) => {
        const hasHigherTerm = event.type === 'receive' && 'term' in event.message && event.message.term > status.term;
        return status.role === 'leader' && hasHigherTerm ? [] : [event];
      }),
    },
  },
  'r26-wiped-member-votes': {
    breaks: 'a member that lost its disk votes under its old name',
    source: 'Chandra, Griesemer and Redstone, "Paxos Made Live" (2007), §5.1: disk corruption',
    // With a constant data directory ID, the peers cannot tell that the disk was wiped.
    change: { directory: () => 1 },
  },
  'r10-lease-from-the-reply': {
    breaks: 'a read lease starts when replies arrive, not when requests are sent',
    source: 'dissertation §6.4.1',
    change: {
      rules: { leaseFromUs: (_, confirmedUs) => confirmedUs },
    },
    directed: {
      why: 'the last response must be delayed by about one lease duration',
      schedule: raftLeaseSchedules.lateResponse,
    },
  },
  'r25-votes-inside-a-lease': {
    breaks: 'a restarted member votes at once, although its leader may hold a read lease',
    source: 'dissertation §6.4.1',
    change: {
      rules: { waitsOutLeases: () => false },
    },
    directed: {
      why: 'a restart and an election must happen in the remainder of one lease',
      schedule: raftLeaseSchedules.restart,
    },
  },
  'r25-lease-survives-a-transfer': {
    breaks: 'a leader keeps its read lease after it asked another member to take over',
    source: 'dissertation §6.4.1: "a leader must give up its lease before it transfers leadership"',
    change: { rules: { keepsLeaseInTransfer: () => true } },
    directed: {
      why: 'the leader must be partitioned between its transfer request and the election, and immediately serve a read',
      schedule: raftLeaseSchedules.handOver,
    },
  },
});

/** Counts a duplicated vote as the vote of another member. */
export function countDuplicateVotes(): RaftEventRewriter {
  const seenVotes = new Set<string>();
  const directoryIds = new Map<number, number>();
  return (event, _, self) => {
    if (event.type === 'receive') directoryIds.set(event.from, event.directory);
    if (event.type !== 'receive' || event.message.type !== 'voteReply' || !event.message.granted) return [event];
    const { term, preVote } = event.message;
    const key = (from: number): string => `${from} ${term} ${preVote}`;
    if (!seenVotes.has(key(event.from))) {
      seenVotes.add(key(event.from));
      return [event];
    }
    const otherMember = self.members.find((id) => directoryIds.has(id) && !seenVotes.has(key(id)));
    const directoryId = directoryIds.get(otherMember ?? 0);
    return otherMember === undefined || directoryId === undefined
      ? [event]
      : [event, { ...event, from: otherMember, directory: directoryId }];
  };
}
