/**
 * Injected bugs in log replication, commitment and reads (Raft paper §5.3, §5.4.2, §8). Each name starts with the ID of
 * the violated rule in zoo/README.md, the catalogue of injected bugs. `breaks` describes the bug and `change` injects
 * it. If random faults are unlikely to expose the bug, `directed` says why, and names a scripted schedule that does.
 */

import { map, varint } from '../../../../consensus/codecs.ts';
import { RAFT_RULES, type RaftMessage, raftCodec } from '../../../../consensus/raft/index.ts';
import type { Outbox, Replica } from '../../../../consensus/replica.ts';
import { intercept } from '../../store/observed.ts';
import {
  assumeDurable,
  mapEffects,
  mapIncoming,
  mapOutgoing,
  sendBeforeDurable,
  withHalfQuorum,
} from '../../zoo/broken-parts.ts';
import { defineRaftBugs } from './define-raft-bugs.ts';
import { figure8, leaderCannotReceive, powerLossBeforeOwnWrite, rejoinAfterLongPartition } from './schedules.ts';

export const REPLICATION_BUGS = defineRaftBugs({
  'r1-commits-by-counting': {
    breaks: 'an entry of an earlier term is committed by counting its copies',
    source: 'Raft paper §5.4.2, Figure 8',
    change: { rules: { mayCommit: () => true } },
    directed: {
      why: 'a new leader sends its no-op together with older entries, unless those fill a whole message',
      schedule: figure8,
    },
  },
  's1-half-commits': {
    breaks: 'half of the members is enough to commit an entry',
    source: 'Raft paper §5.3',
    change: { rules: withHalfQuorum(RAFT_RULES, 'commit') },
  },
  's1-confirms-before-copying': {
    breaks: 'a leader acknowledges a write immediately, and replicates it only with its next heartbeat',
    source: 'Raft paper §5.3',
    change: {
      rules: { majority: (members, purpose) => (purpose === 'commit' ? 1 : RAFT_RULES.majority(members, purpose)) },
      replica: replicateOnHeartbeat,
    },
  },
  'r2-acknowledged-before-durable': {
    breaks: 'a follower acknowledges entries before they are durable',
    source: 'Raft paper, Figure 2: "updated on stable storage before responding to RPCs"',
    change: { outbox: sendBeforeDurable('appended') },
  },
  'r2-counts-itself-before-durable': {
    extraRules: ['R28'],
    breaks: 'a member treats everything that it writes as durable at once',
    source: 'dissertation §10.2.1: a leader may count itself only once its own write is durable',
    change: assumeDurable(),
    directed: {
      why: 'a leader must lose power after one follower has stored an entry, and before it has itself',
      schedule: powerLossBeforeOwnWrite,
    },
  },
  'r5-takes-conflict-for-agreement': {
    breaks: 'a follower overlooks an entry of another term at the same index',
    source: 'Raft paper §5.3',
    change: { rules: { conflicts: () => false, mayTruncate: () => false } },
  },
  'r5-truncates-without-conflict': {
    breaks: 'every AppendEntries, even a late one, truncates the log after the entries that it carries',
    source: 'Raft paper, Figure 2, AppendEntries step 3',
    change: { rules: { mayTruncate: () => true } },
  },
  'r5-never-truncates': {
    breaks: 'a follower keeps its own entries where the leader has conflicting ones',
    source: 'Raft paper, Figure 2, AppendEntries step 3',
    change: { rules: { mayTruncate: () => false } },
  },
  'r5-obeys-old-leaders': {
    breaks: 'a follower accepts entries from the leader of an earlier term',
    source: 'Raft paper §5.1',
    change: {
      replica: mapIncoming('append', (message, status) =>
        message.term < status.term && status.role === 'follower' ? { ...message, term: status.term } : message,
      ),
    },
  },
  'r6-commits-unverified-entries': {
    breaks: 'a follower commits up to the commit index of its leader without checking that their logs match',
    source: 'Raft paper, Figure 2, AppendEntries step 5: index of last new entry',
    change: { rules: { followerCommit: (leaderCommit) => leaderCommit } },
  },
  'r6-commits-up-to-its-last-entry': {
    extraRules: ['R7'],
    breaks: 'a follower acknowledges and commits up to its last entry, including entries that it has not verified',
    source: 'Raft paper, Figure 2, AppendEntries step 5',
    change: { rules: { matchIndex: (_, __, lastIndex) => lastIndex } },
  },
  'r7-acknowledges-one-too-many': {
    breaks: 'an acknowledgement covers one entry more than was sent',
    source: 'Raft paper §5.3',
    change: { rules: { matchIndex: (previousIndex, entries) => previousIndex + entries + 1 } },
  },
  'r7-rejection-moves-match': {
    breaks: "a leader mistakes the hint in a rejection for the follower's progress",
    source: 'Raft paper, Figure 2, leaders: a failed AppendEntries changes only nextIndex',
    change: {
      replica: mapIncoming('conflict', (message, status) =>
        status.role === 'leader' && message.hintIndex > 0 && message.hintIndex <= status.lastIndex
          ? { type: 'appended', term: message.term, round: message.round, matchIndex: message.hintIndex }
          : message,
      ),
    },
  },
  'r8-reads-before-own-commit': {
    breaks: 'a leader answers reads before it has committed an entry of its own term',
    source: 'Raft paper §8',
    change: { rules: { mayServeReads: () => true } },
  },
  'r9-half-confirms-reads': {
    breaks: 'half of the members is enough to confirm that a leader still leads',
    source: 'dissertation §6.4',
    change: { rules: withHalfQuorum(RAFT_RULES, 'read') },
  },
  'r9-leader-reads-unconfirmed': {
    breaks: 'a leader answers reads without confirming that it still leads',
    source: 'dissertation §6.4',
    change: {
      rules: { majority: (members, purpose) => (purpose === 'read' ? 1 : RAFT_RULES.majority(members, purpose)) },
    },
  },
  'r9-any-member-answers-reads': {
    breaks: 'any member answers linearizable reads from its own state',
    source: 'Raft paper §8',
    change: {
      replica: (replica, outbox) =>
        intercept(replica, (event, deliver) => {
          if (event.type === 'read') outbox.put({ type: 'readReady', id: event.id, index: 0 });
          else deliver(event);
        }),
    },
  },
  's2-healing-repairs-nothing': {
    extraRules: ['S9'],
    breaks: 'a leader ignores rejections, so a follower that fell behind stays behind',
    source: 'Raft paper §5.3: after a rejection, the leader decrements nextIndex and retries',
    change: {
      replica: mapIncoming('conflict', (message, status) => (status.role === 'leader' ? null : message)),
    },
  },
  's7-lost-entries-are-not-sent-again': {
    breaks: 'each entry is sent once; a lost message is never retransmitted',
    source: 'Raft paper §5.3: "the leader retries AppendEntries RPCs indefinitely"',
    change: { outbox: sendOnce },
  },
  's9-followers-never-commit': {
    breaks: 'a leader never sends its commit index',
    source: 'Raft paper §5.3',
    change: {
      outbox: mapOutgoing('append', (message, effect) => ({ ...effect, message: { ...message, commitIndex: 0 } })),
    },
  },
  'r28-applies-before-durable': {
    breaks: "an entry is applied and answered before it is durable in this member's log",
    source: 'zoo rule R28',
    change: { outbox: mapEffects((effect) => (effect.type === 'apply' ? { ...effect, after: 0 } : effect)) },
  },
  'r11-no-check-quorum': {
    breaks: 'a leader without a majority keeps leading, and its heartbeats prevent an election',
    source: 'dissertation §6.2; Cloudflare, "A Byzantine failure in the real world" (2020)',
    change: {
      rules: { checksQuorum: () => false },
    },
    directed: {
      why: 'progress is required only after the links are healed, and then the leader has its majority back',
      schedule: leaderCannotReceive,
    },
  },
  'r12-terms-of-the-isolated-count': {
    breaks: 'members skip the pre-vote and vote although they hear a leader, so an isolated member deposes leaders',
    source: 'dissertation §4.2.3, §9.6',
    change: {
      rules: { asksFirst: () => false, sticksToLeader: () => false },
    },
    directed: {
      why: 'the bug causes extra elections but loses no data, so it violates no invariant',
      schedule: rejoinAfterLongPartition,
    },
  },
});

/**
 * Delays the replication of client writes until the next heartbeat. Otherwise the appends would already be in flight
 * when the leader stops, and no acknowledged write would be lost.
 */
function replicateOnHeartbeat(replica: Replica<RaftMessage>, outbox: Outbox<RaftMessage>): Replica<RaftMessage> {
  const codec = map(varint, raftCodec);
  let delayedAppends = new Map<number, RaftMessage>();
  let isHeartbeat = false;
  const put = outbox.put.bind(outbox);
  outbox.put = (effect) => {
    if (effect.type !== 'send' || effect.message.type !== 'append') return put(effect);
    const message = mergeAppends(delayedAppends.get(effect.to), effect.message);
    delayedAppends.delete(effect.to);
    if (isHeartbeat || message.entries.every(({ origin }) => origin === null)) put({ ...effect, message });
    else delayedAppends.set(effect.to, message);
  };
  // The browser lab can rewind a run, so the delayed messages must be part of the saved state.
  const [save, load] = [replica.save.bind(replica), replica.load.bind(replica)];
  replica.save = (writer) => {
    save(writer);
    codec.encode(writer, delayedAppends);
  };
  replica.load = (reader) => {
    load(reader);
    delayedAppends = codec.decode(reader);
  };
  return intercept(replica, (event, deliver) => {
    isHeartbeat = event.type === 'tick';
    deliver(event);
  });
}

type Append = Extract<RaftMessage, { type: 'append' }>;

/** Merges two appends. If the later one does not continue the earlier one, the earlier one is dropped. */
function mergeAppends(earlier: RaftMessage | undefined, later: Append): Append {
  if (earlier?.type !== 'append' || earlier.term !== later.term) return later;
  const { previousIndex, previousTerm, entries, round } = earlier;
  if (previousIndex + entries.length !== later.previousIndex) return later;
  const merged = { entries: [...entries, ...later.entries], round: Math.max(round, later.round) };
  return { ...later, previousIndex, previousTerm, ...merged };
}

function sendOnce(outbox: Parameters<ReturnType<typeof mapEffects>>[0]): ReturnType<ReturnType<typeof mapEffects>> {
  const lastSentIndexByPeer = new Map<number, number>();
  return {
    put: (effect) => {
      if (effect.type !== 'send' || effect.message.type !== 'append') return outbox.put(effect);
      const lastSentIndex = lastSentIndexByPeer.get(effect.to) ?? 0;
      const entries = effect.message.entries.filter((entry) => entry.index > lastSentIndex);
      const lastNewIndex = entries.at(-1)?.index;
      if (effect.message.entries.length > 0 && lastNewIndex === undefined) return;
      if (lastNewIndex !== undefined) lastSentIndexByPeer.set(effect.to, lastNewIndex);
      outbox.put(effect);
    },
  };
}
