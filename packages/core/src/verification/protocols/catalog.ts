/** All protocols that the simulator knows. A new one adds its searches and its known mistakes. */
import { checkArgument, oneOf } from '../../base/argument-checks.ts';
import type { ProtocolTypes } from '../simulation/protocol.ts';
import type { Scenario } from '../simulation/search/scenario.ts';
import { PAXOS_BUGS } from './paxos/mistakes/mistakes.ts';
import { PAXOS_SEARCHES } from './paxos/searches.ts';
import { PBFT_BUGS } from './pbft/mistakes/mistakes.ts';
import { PBFT_SEARCHES } from './pbft/searches.ts';
import { BAD_DISK_BUGS } from './raft/mistakes/bad-disks.ts';
import { DURABILITY_BUGS } from './raft/mistakes/durability.ts';
import { ELECTION_BUGS } from './raft/mistakes/elections.ts';
import { LEASE_BUGS } from './raft/mistakes/leases.ts';
import { MEMBERSHIP_BUGS } from './raft/mistakes/membership.ts';
import { REPLICATION_BUGS } from './raft/mistakes/replication.ts';
import { SNAPSHOT_BUGS } from './raft/mistakes/snapshots.ts';
import { RAFT_SEARCHES } from './raft/searches.ts';
import { REGISTER_BUGS } from './registers/mistakes/mistakes.ts';
import { REGISTER_SEARCHES } from './registers/searches.ts';
import type { Bug } from './zoo/mistake.ts';
import { SEED_BUGS } from './zoo/seed/bugs.ts';

/** The scenarios of `polder hunt`, by name. */
export const SEARCHES = { ...PAXOS_SEARCHES, ...PBFT_SEARCHES, ...RAFT_SEARCHES, ...REGISTER_SEARCHES };

export type SearchName = keyof typeof SEARCHES;

export function searchOf(name: SearchName): Scenario<ProtocolTypes> {
  checkArgument(oneOf(...Object.keys(SEARCHES)), name, 'name', "searchOf('raft')");
  return SEARCHES[name]() as unknown as Scenario<ProtocolTypes>;
}

/** All known mistakes that tests can switch on. zoo/README.md says what caught each. */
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
  ...SEED_BUGS,
];
