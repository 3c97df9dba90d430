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
  raft: (inside) => generalRaft(optionsOf(inside)) as unknown as AnyScenario,
  'raft-bad-disks': (inside) => raftBadDisks(optionsOf(inside)) as unknown as AnyScenario,
  'raft-steady': (inside) => raftSteady(optionsOf(inside)) as unknown as AnyScenario,
  'raft-leases': (inside) => raftLeases(optionsOf(inside)) as unknown as AnyScenario,
  'raft-membership': (inside) => raftMembershipWalk(optionsOf(inside)) as unknown as AnyScenario,
  'raft-membership-storm': (inside) => raftMembershipStorm(optionsOf(inside)) as unknown as AnyScenario,
  'raft-restarts': (inside) => raftRestarts(optionsOf(inside)) as unknown as AnyScenario,
};
