import { describe, expect, it } from 'vitest';
import { utf8 } from '../base/bytes.ts';
import { PaxosCluster } from '../verification/protocols/paxos/protocol.ts';
import { SimulatedCluster } from '../verification/protocols/raft/protocol.ts';
import { StallDetector } from './stall-detector.ts';

const SECOND_US = 1_000_000;
const PUT = { type: 'put', key: utf8('k'), value: utf8('v') } as const;
const HANGING_SLOWDOWN = 10_000;
const diskSpeed = { minLatencyUs: 500, maxLatencyUs: 600 };

describe.each([
  ['Raft', SimulatedCluster],
  ['Multi-Paxos', PaxosCluster],
])('with %s, a stalled disk', (_, Cluster) => {
  function start(seed: number, members = 3) {
    const cluster = new Cluster({ seed, members, diskSpeed });
    cluster.run(SECOND_US);
    const leader = cluster.leader();
    return { cluster, leader, follower: (leader % members) + 1 };
  }

  it.each([1, 2, 3, 4])('deposes the leader without expiring a lease that is being renewed (seed %i)', (seed) => {
    const { cluster, leader, follower } = start(seed);
    cluster.propose(follower, { type: 'leaseGrant', id: 7n, ttlSeconds: 1 });
    cluster.run(100_000);
    cluster.member(leader).world.setDiskSlowness(HANGING_SLOWDOWN);
    // In the simulator, a `leaseGet` read at the leader renews the lease.
    let renewalId = 0;
    for (let i = 0; i < 20; i++) {
      cluster.propose(follower, PUT);
      renewalId = cluster.read(cluster.leader(), { type: 'leaseGet', id: 7n });
      cluster.run(200_000);
    }
    expect(cluster.member(leader).status()).toMatchObject({ role: 'follower', isDiskStalled: true });
    expect(cluster.outcome(renewalId)).toMatchObject({ answer: { type: 'ok' } });

    const requests = [cluster.propose(leader, PUT), cluster.read(leader, { type: 'range', key: PUT.key })];
    cluster.run(50_000);
    expect(requests.map((id) => cluster.outcome(id))).toMatchObject([{ reason: 'NoLeader' }, { reason: 'NoLeader' }]);

    cluster.member(leader).world.setDiskSlowness(1);
    cluster.run(10 * SECOND_US);
    const id = cluster.propose(leader, PUT);
    cluster.run(100_000);
    expect(cluster.outcome(id).type).toBe('applied');
  });

  it('pauses lease expiry in a single-member cluster, whose member remains the leader', () => {
    const { cluster } = start(1, 1);
    cluster.propose(1, { type: 'leaseGrant', id: 7n, ttlSeconds: 1 });
    cluster.run(100_000);
    cluster.member(1).world.setDiskSlowness(HANGING_SLOWDOWN);
    const indexBefore = cluster.member(1).status()?.appliedIndex;
    cluster.propose(1, PUT);
    cluster.run(3 * SECOND_US);
    expect(cluster.member(1).status()).toMatchObject({ role: 'leader', isDiskStalled: true });
    cluster.member(1).world.setDiskSlowness(1);
    cluster.runUntil(() => cluster.member(1).status()?.appliedIndex !== indexBefore, 15 * SECOND_US);
    cluster.run(200_000);
    const renewalId = cluster.read(1, { type: 'leaseGet', id: 7n });
    cluster.run(2 * SECOND_US);
    const lateRenewalId = cluster.read(1, { type: 'leaseGet', id: 7n });
    cluster.run(50_000);
    expect([renewalId, lateRenewalId].map((id) => cluster.outcome(id))).toMatchObject([
      { answer: { type: 'ok' } },
      { answer: { type: 'error' } },
    ]);
  });

  it('is not reported if all disks are slow but make progress', () => {
    const { cluster, leader, follower } = start(1);
    const term = cluster.member(leader).status()?.term;
    for (const id of cluster.ids) cluster.member(id).world.setDiskSlowness(30);
    const writes = Array.from({ length: 40 }, () => {
      cluster.run(50_000);
      return cluster.propose(follower, PUT);
    });
    cluster.run(SECOND_US);
    expect(new Set(writes.map((id) => cluster.outcome(id).type))).toEqual(new Set(['applied']));
    expect(cluster.member(leader).status()).toMatchObject({ role: 'leader', term });
  });
});

describe('the stall detector', () => {
  const observeCheckpointWait = (
    detector: StallDetector,
    fromSeconds: number,
    toSeconds: number,
    checkpointId: number,
  ): void => {
    for (let second = fromSeconds; second <= toSeconds; second++)
      detector.observe(second * SECOND_US, { log: 0, checkpoint: checkpointId, apply: 0 });
  };

  it('does not mistake a process pause for a stall', () => {
    const detector = new StallDetector(SECOND_US);
    for (const nowUs of [0, 60 * SECOND_US]) detector.observe(nowUs, { log: 1, checkpoint: 0, apply: 0 });
    expect(detector.log).toBe(false);
  });

  it('reports a consistently slow store once, and a second time only if the store hangs', () => {
    const detector = new StallDetector(SECOND_US);
    observeCheckpointWait(detector, 0, 7, 1);
    expect(detector.checkpoint).toBe(true);
    observeCheckpointWait(detector, 8, 16, 2);
    expect(detector.checkpoint).toBe(false);
    observeCheckpointWait(detector, 17, 30, 2);
    expect(detector.checkpoint).toBe(true);
  });
});
