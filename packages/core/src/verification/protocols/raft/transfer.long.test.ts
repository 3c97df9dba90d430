import { describe, expect, it } from 'vitest';
import { equalBytes, utf8 } from '../../../base/bytes.ts';
import { NORMAL_NETWORK } from '../../simulation/world/network.ts';
import { SimulatedCluster } from './protocol.ts';

const put = (key: string, bytes = 1) => ({ type: 'put', key: utf8(key), value: new Uint8Array(bytes) }) as const;

function startCluster(seed: number): { cluster: SimulatedCluster; leader: number; target: number } {
  const cluster = new SimulatedCluster({ seed, members: 3 });
  cluster.run(1_000_000);
  const leader = cluster.leader();
  expect(leader, `seed ${seed}`).not.toBe(0);
  return { cluster, leader, target: cluster.ids.find((id) => id !== leader) as number };
}

describe('leadership transfer', () => {
  it('changes the leader while writes continue, and loses no write (R22)', () => {
    for (const seed of [1, 2, 3, 4]) {
      const { cluster, leader, target } = startCluster(seed);
      const ids: number[] = [];
      for (let i = 0; i < 60; i++) {
        ids.push(cluster.propose((i % 3) + 1, put(`${i}`)));
        if (i === 20) cluster.transferLeadership(leader, target);
        cluster.run(1_000);
      }
      cluster.run(1_000_000);
      expect(cluster.leader(), `seed ${seed}`).toBe(target);
      const outcomes = ids.map((id) => cluster.outcome(id).type);
      expect(
        outcomes.filter((type) => type !== 'applied'),
        `seed ${seed}`,
      ).toEqual([]);
    }
  });

  it('is aborted if the target is unreachable, and the queued writes are then applied (R22)', () => {
    for (const seed of [1, 2, 3, 4]) {
      const { cluster, leader, target } = startCluster(seed);
      cluster.partition(
        [target],
        cluster.ids.filter((id) => id !== target),
      );
      const earlierWrite = cluster.propose(leader, put('before'));
      cluster.run(20_000);
      expect(cluster.outcome(earlierWrite).type, `seed ${seed}`).toBe('applied');
      cluster.transferLeadership(leader, target);
      const queuedWrite = cluster.propose(leader, put('waits'));
      cluster.run(400_000);
      expect(cluster.leader(), `seed ${seed}`).toBe(leader);
      expect(cluster.outcome(queuedWrite).type, `seed ${seed}`).toBe('applied');
    }
  });

  it('waits until a lagging target has caught up (R22)', () => {
    const { cluster, leader, target } = startCluster(5);
    cluster.partition(
      [target],
      cluster.ids.filter((id) => id !== target),
    );
    for (let i = 0; i < 50; i++) cluster.propose(leader, put(`${i}`));
    cluster.run(50_000);
    const leaderLastIndex = cluster.member(leader).status()?.lastIndex ?? 0;
    cluster.heal();
    let transferredTooEarly = false;
    cluster.filter = (_, to, message) => {
      if (message.type === 'timeoutNow' && (cluster.member(to).status()?.lastIndex ?? 0) < leaderLastIndex)
        transferredTooEarly = true;
      return 'deliver';
    };
    cluster.transferLeadership(leader, target);
    cluster.run(1_000_000);
    expect(transferredTooEarly).toBe(false);
    expect(cluster.leader()).toBe(target);
  });
});

describe('a snapshot of several chunks', () => {
  it.each([1, 2, 3])(
    'is installed completely despite losses, duplicates and a change of leader in the middle (seed %i)',
    (seed) => {
      const cluster = new SimulatedCluster({ seed, members: 3, snapshotEntries: 20, trailingEntries: 2 });
      cluster.run(1_000_000);
      const leader = cluster.leader();
      const laggingMember = cluster.ids.find((id) => id !== leader) as number;
      cluster.crash(laggingMember);
      for (let i = 0; i < 25; i++) {
        cluster.propose(leader, put(`${i}`, 60_000));
        cluster.run(20_000);
      }
      cluster.setNetworkConditions({
        ...NORMAL_NETWORK,
        lossPerMillion: 100_000,
        duplicatePerMillion: 100_000,
        spikePerMillion: 50_000,
        spikeUs: 20_000,
      });
      const chunkOffsets = new Set<number>();
      cluster.filter = (_, to, message) => {
        if (to === laggingMember && message.type === 'snapshotChunk') chunkOffsets.add(message.offset);
        return 'deliver';
      };
      cluster.restart(laggingMember);
      expect(cluster.runUntil(() => chunkOffsets.size >= 2, 2_000_000)).toBe(true);
      expect(cluster.invariants.snapshotsInstalled).toBe(0);
      const currentLeader = cluster.leader();
      cluster.crash(currentLeader);
      cluster.run(50_000);
      cluster.restart(currentLeader);
      const hasCaughtUp = (): boolean => {
        const index = cluster.invariants.appliedIndex;
        return cluster.status().every((status) => status?.appliedIndex === index);
      };
      expect(cluster.runUntil(() => cluster.invariants.snapshotsInstalled > 0 && hasCaughtUp(), 20_000_000)).toBe(true);
      expect(chunkOffsets.size).toBeGreaterThan(4);
      const states = cluster.ids.map((id) => cluster.member(id).stateBytes() as Uint8Array);
      expect(states.every((state) => equalBytes(state, states[0] as Uint8Array))).toBe(true);
    },
  );
});
