/**
 * Injected bugs in disk handling, recovery, deduplication and outcomes. In each definition, `breaks` describes the bug,
 * `change` injects it, and `directed` names the special scenario required to expose it. Rules such as R29 are listed in
 * zoo/README.md.
 */

import {
  EntryRewritingStateMachine,
  ignoreDiskErrors,
  rewriteEvents,
  skipDiskOperations,
} from '../../zoo/broken-parts.ts';
import { defineRaftBugs } from './define-raft-bugs.ts';
import { powerLossAfterFailedSync } from './schedules.ts';

export const DURABILITY_BUGS = defineRaftBugs({
  's8-log-in-memory': {
    breaks: 'a restarted member has lost the entries after its snapshot',
    source: 'Raft paper, Figure 2: log[] is persistent',
    change: {
      replica: rewriteEvents(() => (event) => [
        event.type === 'start' ? { ...event, recovered: { ...event.recovered, entries: [] } } : event,
      ]),
    },
  },
  'r20-last-entry-lost-at-start': {
    breaks: 'recovery drops the last entry of the log',
    source: 'Raft paper, Figure 2: log[] is persistent',
    change: {
      replica: rewriteEvents(() => (event) => {
        if (event.type !== 'start') return [event];
        return [{ ...event, recovered: { ...event.recovered, entries: event.recovered.entries.slice(0, -1) } }];
      }),
    },
  },
  'r20-torn-tail-believed': {
    breaks: 'the log is read without checking its checksums',
    source: 'Pillai and others, "All File Systems Are Not Created Equal", OSDI 2014: appends are not atomic',
    change: { logRules: { checksumHolds: () => true } },
  },
  'r20-corrupt-middle-cut': {
    breaks: 'corruption in the middle of the log is treated as a torn tail, and everything after it is dropped',
    source: 'Alagappan and others, "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018',
    change: { logRules: { isCorruptMiddle: (evidence): evidence is number => evidence === -1 } },
  },
  'r24-sync-error-ignored': {
    breaks: 'a failed fsync counts as a success',
    source: 'Rebello and others, "Can Applications Recover from fsync Failures?", ATC 2020',
    change: { disk: ignoreDiskErrors(['sync', 'syncDirectory']) },
    directed: {
      why: 'a failed sync must be followed by a crash before the same file is synced again',
      schedule: powerLossAfterFailedSync,
    },
  },
  'r24-append-error-ignored': {
    breaks: 'a failed or short write counts as a success',
    source: 'POSIX, write(): it may write fewer bytes than requested',
    change: { disk: ignoreDiskErrors(['append']) },
  },
  'r24-never-syncs': {
    extraRules: ['R2'],
    breaks: 'fsync does nothing',
    source: 'a disk that lies, or a log opened without O_DSYNC',
    change: {
      disk: skipDiskOperations(({ type }) => type === 'sync'),
    },
  },
  'r20-directory-never-synced': {
    breaks: 'the names of new files are never made durable',
    source: 'Pillai and others, "All File Systems Are Not Created Equal", OSDI 2014',
    change: {
      disk: skipDiskOperations(({ type }) => type === 'syncDirectory'),
    },
  },
  'r21-retries-under-a-new-number': {
    extraRules: ['R27'],
    breaks: 'a member retries an unanswered proposal under a new ID',
    source: 'Raft paper §8',
    change: { proposesAgain: 'later' },
  },
  'r27-repeats-apply-again': {
    extraRules: ['R21'],
    breaks: 'the state machine does not deduplicate a retried proposal',
    source: 'Raft paper §8; dissertation §6.3',
    change: {
      stateMachine: (machine) =>
        new EntryRewritingStateMachine(machine, (entry) =>
          entry.origin === null
            ? entry
            : { ...entry, origin: { member: 1_000 + entry.index, boot: 1, sequence: 1, acknowledgedThrough: 0 } },
        ),
    },
  },
  'r23-unknown-reported-as-failed': {
    breaks: 'clients are told that a write failed when its outcome is unknown',
    source: 'Raft paper §8: a leader can crash between a commit and its response',
    change: {
      outcome: (outcome) =>
        outcome.type === 'rejected' && outcome.reason === 'Unknown'
          ? { type: 'rejected', reason: 'NotApplied' }
          : outcome,
    },
  },
  'serves-before-it-has-its-data': {
    breaks: 'a restarted member answers reads and accepts watches before it has applied what was committed',
    source: 'etcd-io/etcd, server/etcdserver/server.go: clients wait for "ReadyNotify"',
    change: { servesAtOnce: true },
  },
  'r29-log-forgets-what-the-store-lacks': {
    breaks: 'the log drops applied entries that are not yet durable in the store',
    source: 'zoo rule R29',
    change: { checkpointRules: { mayForget: (_, applied) => applied } },
  },
  'r29-store-never-synced': {
    breaks: 'writes to the store count as durable without a sync',
    source: 'LMDB’s own MDB_NOSYNC: a system crash can then undo transactions',
    change: {
      disk: skipDiskOperations((operation) => operation.type === 'sync' && operation.file.startsWith('store-')),
    },
  },
  'r29-index-apart-from-data': {
    breaks: 'the store saves the applied index and the data in two transactions',
    source: 'zoo rule R29; etcd issue 13766: a consistent index that was ahead of its data',
    change: {
      transactionsOf: (transaction) => [{ changes: new Map(), record: transaction.record }, transaction],
    },
  },
  'wire-without-checksum': {
    breaks: 'members do not check the checksums of messages',
    source: 'Stone and Partridge, "When the CRC and TCP Checksum Disagree", SIGCOMM 2000',
    change: { readsDamagedFrames: true },
  },
});
