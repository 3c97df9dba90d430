/**
 * Injected bugs in how members cope with disks that hang, are corrupted or are lost. In each definition, `breaks`
 * describes the bug, `change` injects it, and `directed` names the special scenario required to expose it.
 */
import { LOG_END_BATCH } from '../../../../consensus/reads.ts';
import { STALL_RULES } from '../../../../driver/stall-detector.ts';
import { disk } from '../../../simulation/faults/index.ts';
import { intercept } from '../../store/observed.ts';
import type { RaftBugHooks } from '../protocol.ts';
import { raftBadDisks } from '../searches.ts';
import { defineRaftBugs } from './define-raft-bugs.ts';

const BAD_DISK_SCENARIO = {
  why: 'in the default scenario, only one seed in eight has checksums and can corrupt the on-disk store',
  search: (bugHooks: RaftBugHooks) => raftBadDisks({ bugHooks }),
};

const releaseUnsentReadsAtLogEnd: RaftBugHooks['replica'] = (replica, outbox) => {
  const unsentReads: number[] = [];
  return intercept(replica, (event, forward) => {
    forward(event);
    if (event.type === 'read') unsentReads.push(event.id);
    if (event.type === 'flush') unsentReads.length = 0;
    if (event.type !== 'receive' || event.message.type !== 'readIndexReply') return;
    const { batch, index } = event.message;
    if (batch === LOG_END_BATCH) for (const id of unsentReads) outbox.put({ type: 'readReady', id, index });
  });
};

export const BAD_DISK_BUGS = defineRaftBugs({
  'stalled-leader-revokes-leases': {
    breaks: 'a leader whose disk hangs stays leader, and revokes the leases whose renewals it cannot serve',
    source: 'core/src/driver/SPEC.md, "A stalled disk"',
    change: {
      stallRules: {
        getLeaderEligibility: (_, isRepairing) =>
          STALL_RULES.getLeaderEligibility({ log: false, checkpoint: false, apply: false }, isRepairing),
        computeOutageUs: () => 0,
      },
    },
    directed: {
      why: 'a majority must stay healthy for a whole TTL, which is rare among other faults',
      search: (bugHooks) => raftBadDisks({ bugHooks }).faults(disk.stall()),
    },
  },
  'log-end-releases-reads': {
    breaks: 'the reply about the end of the log, which a member with a suspect log requests, releases unsent reads',
    source: 'core/src/consensus/raft/SPEC.md, "A suspect log"',
    change: { replica: releaseUnsentReadsAtLogEnd },
    directed: { ...BAD_DISK_SCENARIO, why: 'the default scenario seldom leaves a log suspect' },
  },
  'store-ignores-its-checksums': {
    breaks: 'a store returns a record whose checksum is wrong',
    source: 'Ganesan and others, "Redundancy Does Not Imply Fault Tolerance" (FAST 2017)',
    change: { integrityRules: { isIntact: () => true } },
    directed: BAD_DISK_SCENARIO,
  },
  'damaged-store-is-never-repaired': {
    breaks: 'a member that finds its store damaged stops, although its peers have the data',
    source: 'Alagappan and others, "Protocol-Aware Recovery for Consensus-Based Storage" (FAST 2018)',
    change: { repairRules: { canRepair: () => false } },
    directed: BAD_DISK_SCENARIO,
  },
  'replacement-keeps-its-number': {
    breaks: 'a member that lost its log asks to return under its former ID, and so is never admitted',
    source: 'core/src/consensus/raft/SPEC.md, "Replacement"',
    change: { replacementRules: { numberOf: (_, formerId) => formerId } },
    directed: BAD_DISK_SCENARIO,
  },
});
