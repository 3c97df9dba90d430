import { describe, expect, it } from 'vitest';
import { SimulatedCluster } from './protocol.ts';

function startCluster(seed: number): { cluster: SimulatedCluster; leader: number; followers: number[] } {
  const cluster = new SimulatedCluster({ seed, members: 3 });
  cluster.run(1_000_000);
  const leader = cluster.leader();
  expect(leader, `seed ${seed}`).not.toBe(0);
  return { cluster, leader, followers: cluster.ids.filter((id) => id !== leader) };
}

describe('a hint that the leader has died', () => {
  it('triggers an election long before the timeout if the hint is correct and votes are not split', () => {
    const seedsWithNewLeader = Array.from({ length: 20 }, (_, i) => i + 1).filter((seed) => {
      const { cluster, leader, followers } = startCluster(seed);
      cluster.crash(leader);
      for (const member of followers) cluster.control(member, { type: 'unreachable', peer: leader });
      cluster.run(ELECTION_TIMEOUT_US / 2);
      return followers.includes(cluster.leader());
    });
    // Votes split if both followers campaign within one network latency of each other. The latency here is a tenth of
    // the randomized election delay, and about one seed in seven has a split vote.
    expect(seedsWithNewLeader.length).toBeGreaterThan(14);
  });

  it('changes neither leader nor term if the hint is wrong and only one member receives it (R12)', () => {
    for (const seed of [1, 2, 3, 4, 5, 6]) {
      const { cluster, leader, followers } = startCluster(seed);
      const termBefore = cluster.status().find((status) => status?.role === 'leader')?.term;
      cluster.control(followers[0] as number, { type: 'unreachable', peer: leader });
      cluster.run(ELECTION_TIMEOUT_US * 3);
      expect(cluster.leader(), `seed ${seed}`).toBe(leader);
      expect(
        cluster.status().map((status) => status?.term),
        `seed ${seed}`,
      ).toEqual([termBefore, termBefore, termBefore]);
    }
  });
});

/** The minimum election timeout of simulated members. */
const ELECTION_TIMEOUT_US = 100_000;
