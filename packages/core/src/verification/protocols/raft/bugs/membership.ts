/**
 * Injected bugs in membership changes (Raft paper §6; dissertation §4). In each definition, `breaks` describes the bug,
 * `change` injects it, and `directed` names the special scenario required to expose it.
 */

import { votingSets } from '../../../../consensus/configuration.ts';
import type { KvRequest, KvResult } from '../../../../kv/request.ts';
import { WrappedStateMachine } from '../../store/observed.ts';
import { raftMembershipStorm } from '../searches.ts';
import { defineRaftBugs } from './define-raft-bugs.ts';
import { lastVoterDies, replaceVotersDuringPartition } from './schedules.ts';

const EMPTY_CONFIGURATION = new Uint8Array(0);

class StateMachineWithoutMembership extends WrappedStateMachine<KvResult, KvRequest, KvResult> {
  override configuration(): Uint8Array {
    return EMPTY_CONFIGURATION;
  }
}

export const MEMBERSHIP_BUGS = defineRaftBugs({
  'r14-counts-over-the-union': {
    breaks: 'in a joint configuration one majority of all voters is enough',
    source: 'Raft paper §6: "separate majorities from both the old and new configurations"',
    change: { rules: { votingSets: (configuration) => [[...new Set(votingSets(configuration).flat())]] } },
    directed: {
      why: 'two voters must be replaced together while they are partitioned from the others',
      schedule: replaceVotersDuringPartition,
    },
  },
  'r14-new-voters-decide': {
    breaks: 'in a joint configuration only the new voters count',
    source: 'Raft paper §6, Figure 10',
    change: { rules: { votingSets: (configuration) => votingSets(configuration).slice(0, 1) } },
    directed: {
      why: 'two voters must be replaced together while they are partitioned from the others',
      schedule: replaceVotersDuringPartition,
    },
  },
  'r14-leaves-joint-early': {
    breaks: 'the leader leaves the joint configuration before it is committed',
    source: 'Raft paper §6: "once C-old,new has been committed"',
    change: { rules: { mayLeaveJoint: () => true } },
    directed: {
      why: 'two voters must be replaced together while they are partitioned from the others',
      schedule: replaceVotersDuringPartition,
    },
  },
  'r14-keeps-a-truncated-configuration': {
    breaks: 'a configuration stays in force after its entry was truncated',
    source: 'dissertation §4.1',
    change: { rules: { revertsConfiguration: () => false } },
    directed: {
      why: 'the default scenario rarely changes several voters together',
      search: (bugHooks) => raftMembershipStorm({ bugHooks }),
    },
  },
  'r16-leaves-before-it-is-committed': {
    breaks:
      'a member that has no vote in its newest configuration never campaigns, although it may hold the only copy of that configuration',
    source: 'dissertation §4.2.2',
    change: { rules: { mayCampaign: (isVoterInNewest) => isVoterInNewest } },
    directed: {
      why: 'a leader that removes itself must die after appending its last entry but before replicating it',
      schedule: lastVoterDies,
    },
  },
  'r17-snapshot-without-membership': {
    breaks: 'a snapshot does not contain the membership',
    source: 'Raft paper §7: "the latest configuration in the log as of last included index"',
    change: { stateMachine: (machine) => new StateMachineWithoutMembership(machine) },
  },
});
