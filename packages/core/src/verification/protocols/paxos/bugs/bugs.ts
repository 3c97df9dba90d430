/**
 * Injected bugs in Multi-Paxos. Most violate one of the rules M1 to M9 in zoo/README.md. In each entry, `breaks`
 * describes the bug and `change` injects it. If the default scenario is unlikely to find the bug, `directed` says why, and
 * names a scripted `schedule` or a random `search` that finds it.
 */
import { PAXOS_RULES, type PaxosMessage } from '../../../../consensus/paxos/index.ts';
import { createEmptyBugHooks } from '../../store/bug-hooks.ts';
import { ZOO_SEARCH_SETTINGS } from '../../store/searches.ts';
import type { StoreTypes } from '../../store/types.ts';
import { createWrappers, withHalfQuorum } from '../../zoo/broken-parts.ts';
import { defineBugs } from '../../zoo/bug.ts';
import type { PaxosBugHooks } from '../protocol.ts';
import { generalPaxos, paxosMembershipStorm } from '../searches.ts';
import {
  campaignWithOldVoters,
  duellingProposers,
  entriesOfOldLeader,
  gapBeforeLastEntry,
  lastVoterLeaves,
  lateAccepts,
  paxosLeaseSchedules,
  readBeforeLeaderRecovery,
  readFromPartitionedLeader,
  wipedAcceptor,
} from './schedules.ts';

const { mapIncoming, sendBeforeDurable } = createWrappers<PaxosMessage>();

const PAXOS_MADE_SIMPLE = 'Lamport, "Paxos Made Simple"';
const RECONFIGURATION_PAPER = 'Lamport, Malkhi and Zhou, "Reconfiguring a State Machine" (2010)';
const MASTER_LEASES = 'Chandra, Griesemer and Redstone, "Paxos Made Live" (2007), §5.2: master leases';

export const PAXOS_BUGS = defineBugs<Partial<PaxosBugHooks>, PaxosBugHooks, StoreTypes>(
  {
    applyChange: (change) => ({ ...createEmptyBugHooks(), ...change }),
    createScenario: (bugHooks) => generalPaxos({ bugHooks }, ZOO_SEARCH_SETTINGS),
  },
  {
    'm1-promise-omits-the-chosen': {
      breaks: 'a promise reports only entries that are not known to be chosen',
      source: `${PAXOS_MADE_SIMPLE}, §2.2, phase 1 (b)`,
      // This rule decides whether a promise reports the entry at this index.
      change: { rules: { tells: (index, commitIndex) => index > commitIndex } },
    },
    'm1-promise-omits-the-compacted': {
      breaks: 'a member promises although it has compacted entries that it should report',
      source: `${PAXOS_MADE_SIMPLE}, §2.2, phase 1 (b)`,
      change: { rules: { canTell: () => true } },
    },
    'm2-gaps-stay-open': {
      breaks: 'a new leader leaves gaps in the log open',
      source: `${PAXOS_MADE_SIMPLE}, §3`,
      change: {
        replica: mapIncoming('accept', (message) => {
          const hasGapFiller = message.entries.some(({ term }) => term === 0);
          return hasGapFiller ? { ...message, entries: message.entries.filter(({ term }) => term > 0) } : message;
        }),
      },
      directed: {
        why: 'an entry must be lost while the next one arrives, and the leader must crash before it retransmits',
        schedule: gapBeforeLastEntry,
      },
    },
    'm3-promise-before-it-is-durable': {
      breaks: 'a promise is sent before it is durable',
      source: `${PAXOS_MADE_SIMPLE}, §2.4`,
      change: { outbox: sendBeforeDurable('promise') },
    },
    'm3-acceptance-before-it-is-durable': {
      breaks: 'an acceptance is reported before it is durable',
      source: `${PAXOS_MADE_SIMPLE}, §2.4`,
      change: { outbox: sendBeforeDurable('accepted') },
    },
    'm4-last-answer-wins': {
      breaks: 'a new leader proposes the value reported last, not that of the highest ballot',
      source: `${PAXOS_MADE_SIMPLE}, §2.2, P2c`,
      change: {
        // This rule decides whether a reported proposal supersedes the one reported before.
        rules: { binds: () => true },
      },
      directed: {
        why: 'an older proposal must be reported after a newer one, and by only one member',
        schedule: entriesOfOldLeader,
      },
    },
    'm5-accepted-for-promised': {
      breaks: 'an acceptor compares a ballot with its last accepted ballot instead of its promised ballot',
      source: `${PAXOS_MADE_SIMPLE}, §2.2, P1a`,
      change: { rules: { mayAccept: (ballot, _, accepted) => ballot >= accepted } },
    },
    'm6-wiped-member-accepts': {
      breaks: 'a member that lost its disk takes part under its old name',
      source: 'Chandra, Griesemer and Redstone, "Paxos Made Live" (2007), §5.1: disk corruption',
      change: {
        directory: () => 1,
      },
      directed: { why: 'the lost disk must belong to the quorum that chose a value', schedule: wipedAcceptor },
    },
    'm7-duel': {
      breaks: 'a pre-empted candidate retries within a millisecond, without backoff',
      source: `${PAXOS_MADE_SIMPLE}, §2.4; van Renesse and Altinbuken, "Paxos Made Moderately Complex", §3`,
      change: {
        rules: { backOffUs: () => 1_000 },
      },
      directed: { why: 'two proposers must keep pre-empting each other without a pause', schedule: duellingProposers },
    },
    'm8-reads-without-a-majority': {
      breaks: 'a leader answers reads although half of the members may follow a newer leader',
      source: MASTER_LEASES,
      change: {
        rules: { ...withHalfQuorum(PAXOS_RULES, 'read'), checksQuorum: () => false },
      },
      directed: {
        why: 'a client must read from a deposed leader before it steps down',
        schedule: readFromPartitionedLeader,
      },
    },
    'm8-reads-before-the-opening': {
      breaks: 'a new leader answers reads before it knows every chosen entry',
      source: `${PAXOS_MADE_SIMPLE}, §3: a new leader first learns what was chosen`,
      change: {
        rules: { mayServeReads: () => true },
      },
      directed: { why: 'clients must read immediately after an election', schedule: readBeforeLeaderRecovery },
    },
    'm9-chosen-is-overwritten': {
      breaks: 'a member forgets its promises for chosen entries, and overwrites them',
      source: `${PAXOS_MADE_SIMPLE}, §2.2, P2`,
      change: {
        rules: { mayReplace: () => true },
        replica: mapIncoming('accept', (message, { term, commitIndex }) => {
          const isChosen = message.entries.some(({ index }) => index <= commitIndex);
          return isChosen && message.ballot < term ? { ...message, ballot: term } : message;
        }),
      },
      directed: {
        why: 'a proposal must arrive after another proposal was chosen for the same slot',
        schedule: lateAccepts,
      },
    },
    'r10-paxos-lease-from-the-answer': {
      breaks: 'a read lease starts when the responses arrive, not when the heartbeat is sent',
      source: MASTER_LEASES,
      change: {
        rules: { leaseFromUs: (_, confirmedUs) => confirmedUs },
      },
      directed: {
        why: 'the last response must be delayed by about one lease duration',
        schedule: paxosLeaseSchedules.lateResponse,
      },
    },
    'r13-paxos-changes-on-a-guess': {
      breaks: 'a new leader changes the membership before it knows whether an earlier change was chosen',
      source: RECONFIGURATION_PAPER,
      change: { rules: { mayChangeMembership: () => true } },
      directed: {
        why: 'a leader must die in the middle of a change, and its successor must start another change immediately',
        search: (bugHooks) => paxosMembershipStorm({ bugHooks }),
      },
    },
    'r14-paxos-asks-only-known-voters': {
      breaks: 'a candidate does not contact voters that it learns of from promises',
      source: RECONFIGURATION_PAPER,
      change: { rules: { asksToldVoters: () => false } },
      directed: {
        why: 'the candidate must have accepted the change and not know that it was chosen',
        schedule: campaignWithOldVoters,
      },
    },
    'r16-paxos-old-voters-leave-early': {
      breaks: 'old voters leave before the new ones know that they are voters',
      source: RECONFIGURATION_PAPER,
      change: {
        rules: { mayLeave: () => true },
      },
      directed: {
        why: 'the entry with the change must be lost on its way to the only new voter',
        schedule: lastVoterLeaves,
      },
    },
    'r25-paxos-promises-inside-a-lease': {
      breaks: 'a restarted member sends a promise immediately, although its leader may hold a read lease',
      source: MASTER_LEASES,
      change: {
        rules: { waitsOutLeases: () => false },
      },
      directed: {
        why: 'a restart and an election must both happen within the remainder of one lease',
        schedule: paxosLeaseSchedules.restart,
      },
    },
    'r25-paxos-lease-survives-a-hand-over': {
      breaks: 'a leader keeps its read lease after it asked another member to take over',
      source: MASTER_LEASES,
      change: {
        rules: { keepsLeaseInHandover: () => true },
      },
      directed: {
        why: 'the leader must be cut off before it hears of the election',
        schedule: paxosLeaseSchedules.handOver,
      },
    },
    's1-half-chooses': {
      breaks: 'an entry counts as chosen when half of the members have accepted it',
      source: `${PAXOS_MADE_SIMPLE}, §2.2`,
      change: { rules: withHalfQuorum(PAXOS_RULES, 'choose') },
    },
    'paxos-late-entries-apply': {
      breaks: 'an entry that an older leader replicated to a minority is applied after those of a newer leader',
      source:
        'Junqueira, Reed and Serafini, "Zab: High-performance Broadcast for Primary-Backup Systems", DSN 2011, §2',
      change: {
        rules: { isLate: () => false },
      },
      directed: {
        why: 'a new leader must be elected without learning of its predecessor’s last entries',
        schedule: entriesOfOldLeader,
      },
    },
  },
);
