/**
 * Injected bugs in the expiry of etcd-style leases. In each definition, `breaks` describes the bug, `change` injects
 * it, and `directed` names the special scenario required to expose it. As in etcd, the lessor is the component that
 * tracks TTLs and revokes expired leases.
 */

import { utf8 } from '../../../../base/bytes.ts';
import { type QuorumPurpose, RAFT_RULES } from '../../../../consensus/raft/index.ts';
import type { ReplicaStatus } from '../../../../consensus/replica.ts';
import type { LeaseId } from '../../../../kv/lease/lease.ts';
import { LESSOR_RULES, Lessor } from '../../../../kv/lease/lessor.ts';
import type { KvResult } from '../../../../kv/request.ts';
import type { Clock } from '../../../../world/world.ts';
import type { Recording } from '../../zoo/recording.ts';
import { withRecording } from '../../zoo/store-recording.ts';
import { type RaftBugHooks, SimulatedCluster } from '../protocol.ts';
import { defineRaftBugs } from './define-raft-bugs.ts';
import type { Schedule } from './schedules.ts';

type OnTurnArguments = Parameters<Lessor['onTurn']>;

class WallClockLessor extends Lessor {
  readonly #clock: Clock;

  constructor(clock: Clock) {
    super();
    this.#clock = clock;
  }

  get #wallUs(): number {
    return this.#clock.wallMs() * 1_000;
  }

  override get dueUs(): number {
    return this.#clock.monotonicUs() + Math.max(0, super.dueUs - this.#wallUs);
  }

  override onTurn(_: number, ...[status, state]: [OnTurnArguments[1], OnTurnArguments[2]]): readonly Uint8Array[] {
    return super.onTurn(this.#wallUs, status, state);
  }

  override onApplied(_: number, result: KvResult): void {
    super.onApplied(this.#wallUs, result);
  }

  override renew(_: number, id: LeaseId): boolean {
    return super.renew(this.#wallUs, id);
  }
}

/**
 * Lessor rules without fencing. A revocation does not identify the leader that proposed it, so it takes effect even
 * after a leader change.
 */
const unfencedRules = {
  ...LESSOR_RULES,
  revocation: ({ id }: { readonly id: LeaseId }) => ({ type: 'leaseRevoke', id }) as const,
};

/**
 * A lessor that does not restart TTLs when its member becomes leader. It measures each TTL from the time of the grant,
 * and misses keep-alives that other members served.
 */
class NeverResettingLessor extends Lessor {
  constructor() {
    super(unfencedRules);
  }

  override onTurn(
    nowUs: number,
    { role }: Pick<ReplicaStatus, 'role' | 'term'>,
    state: OnTurnArguments[2],
  ): readonly Uint8Array[] {
    const commands = super.onTurn(nowUs, { role: 'leader', term: 1 }, state);
    return role === 'leader' ? commands : [];
  }
}

function quorumWithUnconfirmedReads(members: number, purpose: QuorumPurpose): number {
  return purpose === 'read' ? 1 : RAFT_RULES.majority(members, purpose);
}

const LEASE_ID = 2n ** 62n;
const TTL_US = 1_000_000;
/** The minimum election timeout; see `FAST_TIMING`. */
const ELECTION_TIMEOUT_US = 100_000;

interface LeasedCluster {
  readonly cluster: SimulatedCluster;
  /** The ID of the initial leader. */
  readonly oldLeader: number;
  /** The IDs of the remaining members. */
  readonly others: readonly number[];
}

/** Returns a cluster that has just granted a lease of one second and attached a key to it. */
function createLeasedCluster(bugHooks: RaftBugHooks, seed: number, recording?: Recording): LeasedCluster {
  const cluster = withRecording(new SimulatedCluster({ seed, members: 3, bugHooks }), recording);
  cluster.runUntil(() => cluster.leader() !== 0, 3 * TTL_US);
  const oldLeader = cluster.leader();
  cluster.run(ELECTION_TIMEOUT_US);
  cluster.propose(oldLeader, { type: 'leaseGrant', id: LEASE_ID, ttlSeconds: 1 });
  const putRequest = cluster.propose(oldLeader, { type: 'put', key: utf8('k'), lease: LEASE_ID });
  cluster.runUntil(() => cluster.outcome(putRequest).type === 'applied', ELECTION_TIMEOUT_US);
  return { cluster, oldLeader, others: cluster.ids.filter((id) => id !== oldLeader) };
}

/**
 * The leader is cut off just before the lease expires. It proposes a revocation that reaches nobody. A new leader is
 * elected and renews the lease. Then the old leader reconnects and forwards its stale proposal.
 */
export const lateRevocation: Schedule = (bugHooks, seed, recording) => {
  const { cluster, oldLeader, others } = createLeasedCluster(bugHooks, seed, recording);
  cluster.run(TTL_US - ELECTION_TIMEOUT_US);
  cluster.partition([oldLeader], others);
  cluster.runUntil(() => others.includes(cluster.leader()), TTL_US);
  cluster.read(cluster.leader(), { type: 'leaseGet', id: LEASE_ID });
  cluster.run(ELECTION_TIMEOUT_US / 10);
  cluster.heal();
  cluster.run(TTL_US / 2);
};

/**
 * The leader starts a leadership transfer and is cut off before it learns of the election. It then receives a
 * keep-alive for the lease.
 */
export const keepAliveAtDeposedLeader: Schedule = (bugHooks, seed, recording) => {
  const { cluster, oldLeader, others } = createLeasedCluster(bugHooks, seed, recording);
  const [successor = 0] = others;
  cluster.filter = (_, to, message) => (message.type === 'requestVote' && to === oldLeader ? 'drop' : 'deliver');
  cluster.transferLeadership(oldLeader, successor);
  cluster.runUntil(() => cluster.member(successor).status()?.role === 'candidate', ELECTION_TIMEOUT_US);
  cluster.partition([oldLeader], others);
  cluster.runUntil(() => cluster.member(successor).status()?.role === 'leader', ELECTION_TIMEOUT_US);
  cluster.run(ELECTION_TIMEOUT_US / 4);
  cluster.read(oldLeader, { type: 'leaseGet', id: LEASE_ID });
  cluster.run(2 * TTL_US);
};

export const LEASE_BUGS = defineRaftBugs({
  'r10-lease-on-the-wall-clock': {
    breaks: 'leases expire by the wall clock, which jumps',
    source: 'etcd issue 12291',
    change: { lessor: (clock) => new WallClockLessor(clock) },
  },
  'lease-counts-from-its-grant': {
    breaks: 'a new leader counts a lease from its grant and ignores later keep-alives',
    source: 'etcd pull request 4778',
    change: { lessor: () => new NeverResettingLessor() },
  },
  'lease-revoked-by-a-former-leader': {
    breaks: "a former leader's revocation takes effect although its successor has renewed the lease",
    source: 'etcd issues 12528 and 15247',
    change: {
      lessor: () => new Lessor(unfencedRules),
    },
    directed: { why: 'a leader must be cut off just as a lease expires', schedule: lateRevocation },
  },
  'lease-kept-alive-by-a-former-leader': {
    breaks: 'a leader answers a keep-alive without confirming that it still leads',
    source: 'etcd issue 15247',
    change: {
      rules: { majority: quorumWithUnconfirmedReads },
    },
    directed: {
      why: 'the keep-alive must reach the old leader just after its successor is elected',
      schedule: keepAliveAtDeposedLeader,
    },
  },
});
