import {
  generalRaft,
  raftBadDisks,
  raftLeases,
  raftMembershipStorm,
  raftMembershipWalk,
  raftRestarts,
  raftSteady,
} from '@polder/core/simulation';
import type { AnyScenario, Campaigns } from './engine.ts';
import { optionsOf } from './raft.ts';

export const campaigns: Campaigns = {
  raft: (instrumentation) => generalRaft(optionsOf(instrumentation)) as unknown as AnyScenario,
  'raft-bad-disks': (instrumentation) => raftBadDisks(optionsOf(instrumentation)) as unknown as AnyScenario,
  'raft-steady': (instrumentation) => raftSteady(optionsOf(instrumentation)) as unknown as AnyScenario,
  'raft-leases': (instrumentation) => raftLeases(optionsOf(instrumentation)) as unknown as AnyScenario,
  'raft-membership': (instrumentation) => raftMembershipWalk(optionsOf(instrumentation)) as unknown as AnyScenario,
  'raft-membership-storm': (instrumentation) =>
    raftMembershipStorm(optionsOf(instrumentation)) as unknown as AnyScenario,
  'raft-restarts': (instrumentation) => raftRestarts(optionsOf(instrumentation)) as unknown as AnyScenario,
};
