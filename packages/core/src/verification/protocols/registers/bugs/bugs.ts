/**
 * Injected bugs in the leaderless registers. Each bug disables one rule in every member. The bug's name starts with the
 * number of that rule in zoo/README.md. `breaks` describes the bug, and `change` injects it. Some bugs are unlikely to
 * be found by the default random scenario (the "general campaign"). Their `directed` field explains why, and names a
 * schedule or scenario that finds them.
 *
 * Terms: a tag is the timestamp that orders versions. A dot identifies one write, as in dotted version vectors.
 * Siblings are concurrent values of one key. A strong range is a range read at the `strong` consistency level. To
 * collect a key or tombstone is to garbage-collect it.
 */

import type { RegisterRules } from '../../../../registers/rules.ts';
import { defineBugs, throwingSchedule } from '../../zoo/bug.ts';
import { generalRegisters, registersRaces } from '../searches.ts';
import type { RegistersTypes } from '../types.ts';
import {
  auditOfExpiredValue,
  blindWriter,
  cartUpdateInTheFuture,
  clockAhead,
  clockPassesDeadline,
  effectBeforeCause,
  expiryBeforeReplication,
  lateAckFromLostDisk,
  lateCopyOfADeletedValue,
  oldContextAfterCollection,
  readAfterLostDisk,
  readWithOldMembership,
  retryAfterOverwrite,
  siblingAfterLostDisk,
  tagFromTheFuture,
  weakerWriteDuringRead,
} from './schedules.ts';

const DVV_PAPER =
  'Almeida and others, "Scalable and accurate causality tracking for eventually consistent stores" (2014)';
const ABD_PAPER = 'Attiya, Bar-Noy and Dolev, "Sharing memory robustly in message-passing systems" (1995)';

export const REGISTER_BUGS = defineBugs<Partial<RegisterRules>, Partial<RegisterRules>, RegistersTypes>(
  { applyChange: (change) => change, createScenario: (rules) => generalRegisters({ rules }) },
  {
    'g1-counts-only-the-reached': {
      extraRules: ['S1'],
      breaks: 'the majority is computed over the members that responded, so a single member is a majority',
      source: ABD_PAPER,
      change: { majority: (_configured, reached) => Math.floor(reached / 2) + 1 },
    },
    'g1-half-is-a-majority': {
      breaks: 'half of the members is a quorum, so two quorums need not overlap',
      source: ABD_PAPER,
      change: { majority: (configured) => Math.floor(configured / 2) },
    },
    'g1-counts-hints': {
      breaks: 'a stored hint counts as the answer of an absent member',
      source: 'DeCandia and others, "Dynamo" (2007), §4.6: the sloppy quorum',
      change: { countsHints: true },
    },
    'g2-reads-without-write-back': {
      extraRules: ['S5'],
      breaks: 'a strong read does not write the newest version back',
      source: ABD_PAPER,
      change: { writesBack: false },
    },
    'g3-writes-without-asking': {
      extraRules: ['S4'],
      breaks: 'a strong write takes its tag from its own clock, without asking a majority',
      source: 'Lynch and Shvartsman, "Robust emulation of shared memory" (1997)',
      change: { asksForTags: false },
      directed: {
        why: 'in the general campaign the members’ messages keep their hybrid clocks close together',
        search: (rules) => registersRaces({ rules }),
      },
    },
    'g4-writes-back-once': {
      breaks: 'a strong read returns although its write-back found a newer version',
      source: `${ABD_PAPER}, with weaker writes on the same keys`,
      change: {
        confirms: false,
      },
      directed: {
        why: 'a read, a strong write and a weaker write must interleave in one specific order',
        schedule: throwingSchedule('Registers', weakerWriteDuringRead),
      },
    },
    'g5-unknown-reported-as-failed': {
      extraRules: ['S3'],
      breaks: 'a write with too few confirmations is reported as not applied',
      source: 'zoo rule G5',
      change: { reportsUnknown: false },
    },
    'g5-repeats-under-a-new-tag': {
      breaks: 'a retried write gets a new tag, above the writes that followed it',
      source: 'zoo rule G5',
      change: {
        keepsTag: false,
      },
      directed: {
        why: 'a write with an unknown outcome must be seen, overwritten and then retried',
        schedule: throwingSchedule('Registers', retryAfterOverwrite),
      },
    },
    'g6-votes-after-a-lost-disk': {
      breaks: 'a member with an empty disk counts in majorities at once',
      source: 'Chandra, Griesemer and Redstone, "Paxos made live" (2007), §5.1: disk corruption',
      change: {
        joinsFirst: false,
      },
      directed: {
        why: 'the only other copy must be out of reach right after a disk is lost',
        schedule: throwingSchedule('Registers', readAfterLostDisk),
      },
    },
    'g6-believes-gone-directories': {
      breaks: 'responses from a lost data directory are attributed to its replacement',
      source: 'Michael and others, "Recovering shared objects without stable storage" (2017)',
      change: {
        knowsGoneDirectories: false,
      },
      directed: {
        why: 'a response must be in flight while the disk of its sender is lost and replaced',
        schedule: throwingSchedule('Registers', lateAckFromLostDisk),
      },
    },
    'g7-sends-before-it-is-durable': {
      breaks: 'versions are sent before they are durable, so their dots are issued again after a loss of power',
      source: 'zoo rule G7',
      change: { logsFirst: false },
    },
    'g8-collects-tombstones-at-once': {
      breaks: 'a member drops a tombstone before the others have it',
      source: 'Cassandra: gc_grace_seconds, CASSANDRA-2434',
      change: { collectsOnStableCut: false },
    },
    'g9-replaces-the-unseen': {
      breaks: 'a write also replaces siblings that its client has not seen',
      source: DVV_PAPER,
      change: { replacesOnlySeen: false },
    },
    'g9-one-dot-for-two-values': {
      breaks: 'two writes in one sync get the same dot, and one value disappears',
      source: DVV_PAPER,
      change: { givesDotsOnce: false },
    },
    'g6-dots-of-a-lost-disk': {
      extraRules: ['G9'],
      breaks: 'a new data directory reuses the dots of the lost directory',
      source: 'Preguiça and others, "Dotted version vectors" (2010); Riak: actor epochs',
      change: { dotsOfIncarnation: false },
      directed: {
        why: 'a member must write the same key before it loses its disk, and again before it has fetched that key',
        schedule: throwingSchedule('Registers', siblingAfterLostDisk),
      },
    },
    'g9-dots-begin-anew': {
      extraRules: ['G13'],
      breaks: 'after its tombstone was collected, a key’s dot counter restarts at 1',
      source: 'Riak: the doomsday of a deleted key, riak_kv #679',
      change: {
        dotsGoOn: false,
      },
      directed: {
        why: 'a key must be collected between a read and a write by the same client',
        schedule: throwingSchedule('Registers', oldContextAfterCollection),
      },
    },
    'g9-siblings-without-end': {
      breaks: 'a key accepts any number of siblings',
      source: 'Riak: sibling explosion',
      change: {
        boundsSiblings: false,
      },
      directed: {
        why: 'too many siblings violate no ordering guarantee, only the size limit of a key',
        schedule: throwingSchedule('Registers', blindWriter),
      },
    },
    'g2-ranges-without-write-back': {
      extraRules: ['S5'],
      breaks: 'a strong range does not write the newest versions back',
      source: ABD_PAPER,
      change: { confirmsRanges: false },
    },
    'g1-pages-without-end': {
      breaks: "a strong range mistakes the end of one member's page for the end of all keys",
      source: `${ABD_PAPER}, for every key of a range`,
      change: { pagesEnd: false },
    },
    'g8-collects-initial-tombstones': {
      breaks: 'tombstones of initial keys are collected, so a wiped member brings the keys back',
      source: 'zoo rule G8',
      change: { keepsInitialTombstones: false },
    },
    'g10-follows-any-clock': {
      breaks: 'a hybrid clock follows every timestamp, however far ahead',
      source: 'Kulkarni and others, "Logical physical clocks" (2014), §4',
      change: {
        boundsDrift: false,
      },
      directed: {
        why: 'a clock in the future violates no ordering guarantee, only the accuracy of timestamps',
        schedule: throwingSchedule('Registers', clockAhead),
      },
    },
    'g11-causal-reads-the-newest': {
      breaks: 'a causal read returns the newest version although its causes are missing',
      source: 'Lloyd and others, "Don’t settle for eventual" (2011), §4',
      change: {
        readsVisible: false,
      },
      directed: {
        why: 'a read seldom falls between the arrival of a write and that of its dependency',
        schedule: throwingSchedule('Registers', effectBeforeCause),
      },
    },
    'g11-sessions-do-not-wait': {
      breaks: 'a member serves a session before it has seen what the session saw',
      source: 'Terry and others, "Session guarantees for weakly consistent replicated data" (1994)',
      change: { waitsForToken: false },
    },
    'g13-resurrects': {
      breaks: 'an old version is accepted as new after its tombstone was collected',
      source: 'DeCandia and others, "Dynamo" (2007); CASSANDRA-2434',
      change: {
        guardsResurrection: false,
      },
      directed: {
        why: 'a copy must stay in flight until every member has collected the tombstone',
        schedule: throwingSchedule('Registers', lateCopyOfADeletedValue),
      },
    },
    'g14-refuses-successors': {
      breaks: 'a key with a tag ahead of the clock accepts no writes until the clock has caught up',
      source: 'zoo rule G14',
      change: {
        allowsSuccessors: false,
      },
      directed: {
        why: 'such a tag is issued only by a member that breaks another rule',
        schedule: throwingSchedule('Registers', tagFromTheFuture),
      },
    },
    'g16-votes-right-after-a-change': {
      breaks: 'new members count in majorities before they have caught up',
      source: 'Lynch and Shvartsman, "RAMBO" (2002): a new configuration must first get the state of the old one',
      change: { fetchesAfterMove: false },
    },
    'g16-answers-earlier-members': {
      breaks: 'members respond to a peer with an outdated membership, whose quorums are too small',
      source: 'Lynch and Shvartsman, "RAMBO" (2002): old configurations are retired',
      change: {
        separatesEpochs: false,
      },
      directed: {
        why: 'a member must lag behind a change and query a peer that missed a write',
        schedule: throwingSchedule('Registers', readWithOldMembership),
      },
    },
    'g17-collects-unsettled-values': {
      breaks: 'an expired value is removed before every member has it, so the value that it replaced stays',
      source: 'zoo rule G17',
      change: { settlesExpired: false },
      directed: {
        why: 'a member must report its clock, but miss the last write of a key',
        schedule: throwingSchedule('Registers', expiryBeforeReplication),
      },
    },
    'g17-expires-by-one-clock': {
      breaks: 'a member frees the values that have expired by its own clock',
      source: 'zoo rule G17',
      change: { waitsForAllClocks: false },
      directed: {
        why: 'a clock must pass a deadline and return before the key is written again',
        schedule: throwingSchedule('Registers', clockPassesDeadline),
      },
    },
    'g17-reports-expired-as-deleted': {
      breaks: 'the audit takes a value that the peers have already collected for a lost deletion',
      source: 'zoo rule G17',
      change: { exemptsExpiringFromAudit: false },
      directed: {
        why: 'one member must keep an expired value for a whole audit longer than all others',
        schedule: throwingSchedule('Registers', auditOfExpiredValue),
      },
    },
    'g17-hides-expired-siblings': {
      breaks: 'a read omits expired siblings, but its context still replaces them',
      source: 'zoo rule G17',
      change: { showsExpiredSiblings: false },
      directed: {
        why: 'the general campaign lets expiring siblings vanish at any time',
        schedule: throwingSchedule('Registers', cartUpdateInTheFuture),
      },
    },
    'r29-forgets-before-the-checkpoint': {
      breaks: 'the log is dropped after the first part of a checkpoint, so a crash loses the rest',
      source: 'zoo rule R29',
      change: { finishesCheckpoints: false },
    },
    's2-never-exchanges': {
      extraRules: ['S7'],
      breaks: 'members never exchange the writes that they missed',
      source: 'Demers and others, "Epidemic algorithms for replicated database maintenance" (1987): anti-entropy',
      change: { exchanges: false },
    },
    's4-orders-by-wall-clock': {
      breaks: 'versions are ordered by milliseconds alone; in a tie, each member keeps the first that it saw',
      source: 'Lamport, "Time, clocks, and the ordering of events in a distributed system" (1978)',
      change: { compare: (a, b) => (a?.time.physicalMs ?? 0) - (b?.time.physicalMs ?? 0) },
    },
  },
);
