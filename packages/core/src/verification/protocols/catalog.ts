/** The catalog of all protocols. A new protocol adds its scenarios and its injected bugs here. */
import { checkArgument, oneOf } from '../../base/argument-checks.ts';
import type { ProtocolTypes } from '../simulation/protocol.ts';
import type { Scenario } from '../simulation/search/scenario.ts';
import { PAXOS_BUGS } from './paxos/bugs/bugs.ts';
import { PAXOS_SCENARIOS } from './paxos/searches.ts';
import { PBFT_BUGS } from './pbft/bugs/bugs.ts';
import { PBFT_SEARCHES } from './pbft/searches.ts';
import { BAD_DISK_BUGS } from './raft/bugs/bad-disks.ts';
import { DURABILITY_BUGS } from './raft/bugs/durability.ts';
import { ELECTION_BUGS } from './raft/bugs/elections.ts';
import { LEASE_BUGS } from './raft/bugs/leases.ts';
import { MEMBERSHIP_BUGS } from './raft/bugs/membership.ts';
import { REPLICATION_BUGS } from './raft/bugs/replication.ts';
import { SNAPSHOT_BUGS } from './raft/bugs/snapshots.ts';
import { RAFT_SEARCHES } from './raft/searches.ts';
import { REGISTER_BUGS } from './registers/bugs/bugs.ts';
import { REGISTER_SEARCHES } from './registers/searches.ts';
import type { Bug } from './zoo/bug.ts';
import { NAIVE_BUGS } from './zoo/seed/bugs.ts';

/** The fault scenarios of `polder hunt`, by name. */
export const SEARCHES = { ...PAXOS_SCENARIOS, ...PBFT_SEARCHES, ...RAFT_SEARCHES, ...REGISTER_SEARCHES };

export type SearchName = keyof typeof SEARCHES;

export function getSearchScenario(name: SearchName): Scenario<ProtocolTypes> {
  checkArgument(oneOf(...Object.keys(SEARCHES)), name, 'name', "getSearchScenario('raft')");
  return SEARCHES[name]() as unknown as Scenario<ProtocolTypes>;
}

/** All injected bugs. zoo/README.md lists the scenario that catches each bug. */
export const BUGS: readonly Bug[] = [
  ...ELECTION_BUGS,
  ...REPLICATION_BUGS,
  ...MEMBERSHIP_BUGS,
  ...DURABILITY_BUGS,
  ...SNAPSHOT_BUGS,
  ...LEASE_BUGS,
  ...BAD_DISK_BUGS,
  ...REGISTER_BUGS,
  ...PAXOS_BUGS,
  ...PBFT_BUGS,
  ...NAIVE_BUGS,
];
