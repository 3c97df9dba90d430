import { describe, expect, it } from 'vitest';
import { utf8 } from '../base/bytes.ts';
import { randomAt } from '../base/random.ts';
import { PaxosCluster } from '../verification/protocols/paxos/protocol.ts';
import { SimulatedCluster } from '../verification/protocols/raft/protocol.ts';

const SECOND_US = 1_000_000;
const SMALL_LIMITS = {
  repairs: true,
  snapshotEntries: 10,
  trailingEntries: 2,
  snapshotChunkBytes: 512,
  checkpoints: { checkpointUs: 20_000 },
};
const put = (key: number) => ({ type: 'put', key: utf8(`${key % 20}`), value: new Uint8Array(100).fill(key) }) as const;

type Cluster = SimulatedCluster | PaxosCluster;

function write(cluster: Cluster, count: number): void {
  for (let i = 0; i < count; i++) {
    if (cluster.leader() !== 0) cluster.propose(cluster.leader(), put(i));
    cluster.run(5_000);
  }
}

function listFiles(cluster: Cluster, member: number): readonly string[] {
  const listing = cluster.member(member).world.files.execute({ type: 'list' });
  return listing.type === 'names' ? listing.names.filter((name) => !name.endsWith('.wal')).sort() : [];
}

function injectDamage(cluster: Cluster, member: number): void {
  cluster.control(member, { type: 'reportDamage' });
  cluster.run(1);
}

/** Asserts that these members finish repairing and converge to the same state. */
function expectConverged(cluster: Cluster, members = cluster.ids): void {
  const isCaughtUp = (id: number): boolean => {
    const status = cluster.member(id).status();
    return status?.isRepairing === false && status.appliedIndex === cluster.invariants.appliedIndex;
  };
  expect(cluster.runUntil(() => members.every(isCaughtUp), 5 * SECOND_US)).toBe(true);
  expect(new Set(members.map((id) => String(cluster.member(id).stateBytes()))).size).toBe(1);
}

describe.each([
  ['Raft', SimulatedCluster],
  ['Multi-Paxos', PaxosCluster],
])('with %s, a damaged store', (_, Cluster) => {
  function start(
    seed: number,
    overrides: { durable?: boolean; members?: number; initial?: number; mayStop?: boolean } = {},
  ) {
    const cluster = new Cluster({ seed, members: 3, durable: true, ...SMALL_LIMITS, ...overrides });
    cluster.run(SECOND_US);
    write(cluster, 40);
    cluster.run(200_000);
    const leader = cluster.leader();
    return { cluster, leader, follower: (leader % 3) + 1, otherFollower: ((leader + 1) % 3) + 1 };
  }

  it('serves no requests, and can be repaired repeatedly in an idle cluster', () => {
    const { cluster, follower } = start(1);
    for (let round = 0; round < 3; round++) {
      injectDamage(cluster, follower);
      const requests = [cluster.read(follower, { type: 'range', key: utf8('1') }), cluster.propose(follower, put(1))];
      expect(cluster.member(follower).status()?.isRepairing).toBe(true);
      expectConverged(cluster);
      expect(requests.map((id) => cluster.outcome(id))).toMatchObject([{ reason: 'NoLeader' }, { reason: 'NoLeader' }]);
      cluster.run(100_000);
      expect(listFiles(cluster, follower)).toEqual(['damaged-store', expect.stringMatching(/^store-/)]);
    }
  });

  it('does not prevent its member from acknowledging entries', () => {
    const { cluster, leader, follower, otherFollower } = start(2);
    cluster.crash(otherFollower);
    cluster.network.filter = (_from, _to, frame) => (frame.length > 400 ? 'drop' : 'deliver');
    injectDamage(cluster, follower);
    const id = cluster.propose(leader, put(1));
    cluster.run(300_000);
    expect([cluster.outcome(id).type, cluster.member(follower).status()?.isRepairing]).toEqual(['applied', true]);
    cluster.network.filter = null;
    expectConverged(cluster, [leader, follower]);
  });

  it('is repaired while the leader is down, even on the only member whose log is up to date', () => {
    const { cluster, leader, follower, otherFollower } = start(3);
    cluster.partition([otherFollower], [leader, follower]);
    write(cluster, 1);
    cluster.crash(leader);
    injectDamage(cluster, follower);
    cluster.heal();
    expectConverged(cluster, [follower, otherFollower]);
  });

  it.each([true, false])('does not block the election after a restart with a lagging peer (durable: %s)', (durable) => {
    const { cluster, leader, follower, otherFollower } = start(3, { durable });
    write(cluster, 3);
    cluster.run(200_000);
    cluster.crash(otherFollower);
    write(cluster, 1);
    for (const id of [leader, follower]) cluster.crash(id);
    const file = listFiles(cluster, follower).findLast((name) => /^(store|snapshot)-/.test(name)) ?? '';
    cluster.member(follower).world.files.execute({ type: 'truncate', file, length: 40 });
    for (const id of [follower, otherFollower]) cluster.restart(id);
    expect(cluster.runUntil(() => cluster.leader() !== 0, 5 * SECOND_US)).toBe(true);
    expectConverged(cluster, [follower, otherFollower]);
  });

  it.each([true, false])('is repaired if its file is missing or truncated at startup (durable: %s)', (durable) => {
    const { cluster, follower } = start(4, { durable });
    for (const type of ['remove', 'truncate'] as const) {
      cluster.crash(follower);
      const file = listFiles(cluster, follower).findLast((name) => /^(store|snapshot)-/.test(name)) ?? '';
      cluster.member(follower).world.files.execute({ type, file, length: 40 });
      cluster.restart(follower);
      expect(cluster.runUntil(() => cluster.member(follower).status()?.isRepairing === true, SECOND_US)).toBe(true);
      expectConverged(cluster);
      write(cluster, 15);
    }
    cluster.transferLeadership(cluster.leader(), follower);
    expect(cluster.runUntil(() => cluster.leader() === follower, SECOND_US)).toBe(true);
  });

  it.each([1, 2, 3, 4, 5, 6])('is repaired on any member, during writes and power failures (seed %i)', (seed) => {
    const { cluster } = start(seed);
    for (let round = 0; round < 8; round++) {
      const randomBelow = (stream: number, bound: number): number => randomAt(seed, stream, 0, round) % bound;
      const member = 1 + randomBelow(1, 3);
      injectDamage(cluster, member);
      write(cluster, randomBelow(2, 12));
      const crashedMember = randomBelow(3, 5);
      if (cluster.ids.includes(crashedMember)) {
        cluster.crash(crashedMember);
        cluster.restart(crashedMember);
      }
      write(cluster, 30);
      expectConverged(cluster);
    }
  });

  it('is repaired on the leader and a follower at the same time', () => {
    const { cluster, leader, follower } = start(5);
    injectDamage(cluster, follower);
    injectDamage(cluster, leader);
    expectConverged(cluster);
  });

  it('is repaired at startup even if it held the member’s only copy of the membership', () => {
    const { cluster, leader, follower } = start(6, { members: 4, initial: 3 });
    // Send `add 4` twice, because Multi-Paxos rejects the first membership change: its leader must first be
    // re-elected in a ballot range that supports membership changes (see paxos/ballots.ts).
    for (const change of ['add 4', 'add 4', 'promote 4']) {
      cluster.changeMembership(leader, change);
      cluster.run(500_000);
    }
    for (const member of [4, follower]) {
      write(cluster, 40);
      cluster.crash(member);
      const file = listFiles(cluster, member).find((name) => name.startsWith('store-')) ?? '';
      cluster.member(member).world.files.execute({ type: 'remove', file });
      cluster.restart(member);
      expect(cluster.runUntil(() => cluster.member(member).status()?.isRepairing === true, SECOND_US)).toBe(true);
      expectConverged(cluster);
      expect(cluster.voters(member)).toEqual([1, 2, 3, 4]);
    }
  });

  it('makes a sole member fail fast, even if its log has no configuration entry', () => {
    const { cluster } = start(1, { members: 1, mayStop: true });
    write(cluster, 200);
    cluster.crash(1);
    const file = listFiles(cluster, 1).find((name) => name.startsWith('store-')) ?? '';
    cluster.member(1).world.files.execute({ type: 'remove', file });
    cluster.restart(1);
    cluster.run(2 * SECOND_US);
    expect(cluster.stopped.get(1)?.message).toContain('snapshot restore');
  });

  it('stops the member if it has no peers, or if no snapshot arrives in time', () => {
    const singleMember = start(1, { members: 1, mayStop: true }).cluster;
    injectDamage(singleMember, 1);
    singleMember.run(SECOND_US);
    expect(singleMember.stopped.get(1)).toMatchObject({
      code: 'CorruptStore',
      message: expect.stringContaining('snapshot restore'),
    });

    const { cluster, leader, follower, otherFollower } = start(1, { mayStop: true });
    for (const id of [leader, otherFollower]) cluster.crash(id);
    injectDamage(cluster, follower);
    cluster.run(31 * SECOND_US);
    expect(cluster.stopped.get(follower)).toMatchObject({ code: 'CorruptStore' });
    for (const id of cluster.ids) cluster.restart(id);
    expectConverged(cluster);
  });
});
