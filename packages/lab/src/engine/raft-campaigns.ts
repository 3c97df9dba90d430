import {
  generalRaft,
  raftBadDisks,
  raftLeases,
  raftMembershipStorm,
  raftMembershipWalk,
  raftRestarts,
  raftSteady,
} from '@polder/core/protocols/internal';
import type { AnyScenario, Campaigns } from './engine.ts';
import { createRaftOptions } from './raft.ts';

/** The Raft test campaigns: scenarios with random faults, by the name that `polder hunt` uses. */
export const campaigns: Campaigns = {
  // An injected bug runs on until it does harm, as it does in the zoo.
  raft: (instrumentation) =>
    generalRaft({
      ...createRaftOptions(instrumentation),
      ...(instrumentation.bug && { checksGuarantees: false }),
    }) as unknown as AnyScenario,
  'raft-bad-disks': (instrumentation) => raftBadDisks(createRaftOptions(instrumentation)) as unknown as AnyScenario,
  'raft-steady': (instrumentation) => raftSteady(createRaftOptions(instrumentation)) as unknown as AnyScenario,
  'raft-leases': (instrumentation) => raftLeases(createRaftOptions(instrumentation)) as unknown as AnyScenario,
  'raft-membership': (instrumentation) =>
    raftMembershipWalk(createRaftOptions(instrumentation)) as unknown as AnyScenario,
  'raft-membership-storm': (instrumentation) =>
    raftMembershipStorm(createRaftOptions(instrumentation)) as unknown as AnyScenario,
  'raft-restarts': (instrumentation) => raftRestarts(createRaftOptions(instrumentation)) as unknown as AnyScenario,
};
