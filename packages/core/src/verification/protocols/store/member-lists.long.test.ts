import { describe, expect, it } from 'vitest';
import { Hosts } from '../../../../test/verification/protocols/store/hosts.ts';
import { RandomStreams } from '../../simulation/world/random-streams.ts';

const PROTOCOLS = ['raft', 'paxos'] as const;
const SEEDS = 20;
const idsUpTo = (last: number): readonly number[] => Array.from({ length: last }, (_, i) => i + 1);

describe.each(PROTOCOLS)('%s members restarted with a different member list', (name) => {
  it.each([
    [1, 3],
    [1, 5],
    [2, 5],
    [3, 5],
  ])(
    'members keep their data if the list grows from %i to %i members, and the new ones wait to be added',
    (oldSize, newSize) => {
      const hosts = new Hosts(name, { seed: 7 });
      const [oldMembers, allMembers] = [idsUpTo(oldSize), idsUpTo(newSize)];
      const newMembers = allMembers.slice(oldSize);
      hosts.start(oldMembers, oldMembers);
      hosts.run();
      const keys = hosts.writeThreeKeys(1);
      hosts.stop(oldMembers);

      hosts.start(allMembers, allMembers);
      hosts.run();
      for (const member of oldMembers) expect(hosts.keys(member)).toEqual(keys);
      for (const member of newMembers)
        expect([hosts.isAwaitingJoin(member), hosts.reports.get(member)]).toEqual([true, ['waits']]);
      const allKeys = [...keys, ...hosts.writeThreeKeys(1)].sort();

      // The new members remember that a cluster exists, so they do not bootstrap one later either.
      hosts.stop(allMembers);
      hosts.start(newMembers, allMembers);
      hosts.run();
      for (const member of newMembers) expect(hosts.write(member)).toBeNull();

      hosts.start(oldMembers, allMembers);
      hosts.run();
      for (const member of newMembers) hosts.addVoter(1, member);
      hosts.run();
      for (const member of allMembers)
        expect([hosts.simulation.voters(member), hosts.keys(member)]).toEqual([allMembers, allKeys]);
    },
  );

  it('members keep their data if the new members have bootstrapped another cluster, and both clusters warn', () => {
    const hosts = new Hosts(name, { seed: 7 });
    hosts.start([1], [1]);
    hosts.run();
    let keys = hosts.writeThreeKeys(1);
    hosts.stop([1]);
    hosts.start([2, 3, 4, 5], idsUpTo(5));
    hosts.run();
    const otherClusterKeys = hosts.writeThreeKeys(2);
    for (const list of [[1], idsUpTo(5)]) {
      hosts.start([1], list);
      hosts.run();
      expect(hosts.keys(1)).toEqual(keys);
      keys = [...keys, ...hosts.writeThreeKeys(1)].sort();
      hosts.stop([1]);
    }
    for (const member of [2, 3, 4, 5]) expect(hosts.keys(member)).toEqual(otherClusterKeys);
    expect(hosts.reports.get(1)).toContain('OtherCluster');
    expect([2, 3, 4, 5].flatMap((member) => hosts.reports.get(member) ?? [])).toContain('OtherCluster');
  });

  it('members keep their data if they all started out as separate single-member clusters', () => {
    const hosts = new Hosts(name, { seed: 7 });
    const keys = idsUpTo(3).map((member) => {
      hosts.start([member], [member]);
      hosts.run();
      return hosts.writeThreeKeys(member);
    });
    hosts.stop(idsUpTo(3));
    hosts.start(idsUpTo(3), idsUpTo(3));
    hosts.run();
    expect(idsUpTo(3).map((member) => hosts.keys(member))).toEqual(keys);
    for (const member of idsUpTo(3)) expect(hosts.write(member)).not.toBeNull();
  });

  it('members keep their data if the list shrinks, and still need a quorum of the original members', () => {
    const hosts = new Hosts(name, { seed: 7 });
    hosts.start(idsUpTo(3), idsUpTo(3));
    hosts.run();
    const keys = hosts.writeThreeKeys(1);
    hosts.stop(idsUpTo(3));
    hosts.start([1], [1]);
    hosts.run();
    expect(hosts.write(1)).toBeNull();
    hosts.start([3], [3, 4]);
    hosts.run();
    expect([hosts.keys(1), hosts.keys(3)]).toEqual([keys, keys]);
    expect(hosts.write(3)).not.toBeNull();
  });

  it('members keep their data if all others are wiped and bootstrap a new cluster with the same list', () => {
    const hosts = new Hosts(name, { seed: 7 });
    hosts.start(idsUpTo(3), idsUpTo(3));
    hosts.run();
    hosts.start([4], []);
    hosts.addVoter(1, 4);
    hosts.writeThreeKeys(1);
    hosts.run();
    const { lastIndex, cluster } = hosts.status(4);
    hosts.stop(idsUpTo(4));
    for (const member of idsUpTo(3)) hosts.simulation.wipe(member);
    hosts.start(idsUpTo(3), idsUpTo(4));
    hosts.run();
    const otherClusterKeys = hosts.writeThreeKeys(1);
    hosts.start([4], idsUpTo(4));
    hosts.run();
    expect(hosts.status(4)).toMatchObject({ lastIndex, cluster });
    for (const member of idsUpTo(3)) expect(hosts.keys(member)).toEqual(otherClusterKeys);
  });

  it.each(idsUpTo(SEEDS))('members keep their data under random member lists and crashes (seed %i)', (seed) => {
    const hosts = new Hosts(name, { seed, snapshotEntries: seed % 2 === 0 ? 5 : 1_000 });
    const random = new RandomStreams(seed);
    const randomBelow = (bound: number): number => random.nextInt(0, 0, bound);
    const acknowledged: { readonly key: string; readonly cluster: number | undefined }[] = [];
    for (let step = 0; step < 40; step++) {
      const member = 1 + randomBelow(5);
      const isUp = hosts.simulation.member(member).alive;
      if (!isUp)
        hosts.start(
          [member],
          idsUpTo(5).filter((id) => id === member || randomBelow(3) > 0),
        );
      else if (randomBelow(3) === 0) hosts.stop([member]);
      else {
        const key = hosts.write(member);
        if (key !== null) acknowledged.push({ key, cluster: hosts.status(member).cluster });
      }
      hosts.simulation.run(randomBelow(400_000));
    }
    hosts.start(idsUpTo(5), idsUpTo(5));
    hosts.run(5);
    // Every cluster that acknowledged a write still exists, and all its members have that write.
    for (const { key, cluster } of acknowledged) {
      const members = idsUpTo(5).filter((id) => hosts.status(id).cluster === cluster);
      expect(members.length, `members of ${cluster}`).toBeGreaterThan(0);
      for (const member of members) expect(hosts.keys(member), `keys of member ${member}`).toContain(key);
    }
  });
});
