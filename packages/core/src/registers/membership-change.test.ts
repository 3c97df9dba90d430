/** IDs in titles refer to invariants in SPEC.md (REG…) and to rules in zoo/README.md. */
import { describe, expect, it } from 'vitest';
import { MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';

const SECOND = 1_000 * MS;

describe('during membership changes, the registers', () => {
  it('keep all data at every consistency level when all initial members are replaced one by one (REG22)', () => {
    const cluster = new RegistersCluster(3);
    cluster.runAndGetOutcome(cluster.write(1, 'strong', 'a', 'strong'));
    cluster.runAndGetOutcome(cluster.write(2, 'causal', 'b', 'causal'));
    cluster.runAndGetOutcome(cluster.write(3, 'eventual', 'c', 'eventual'));
    cluster.runAndGetOutcome(cluster.write(3, 'gone', 'd', 'eventual'));
    cluster.runAndGetOutcome(cluster.write(1, 'gone', null, 'strong'));
    for (const [oldMember, newMember] of [
      [1, 4],
      [2, 5],
      [3, 6],
    ] as const) {
      const voters = cluster.replica(oldMember).status().membership.voters;
      cluster.changeMembership(voters, { learners: [newMember] });
      cluster.run(SECOND);
      cluster.changeMembership([...voters.filter((id) => id !== oldMember), newMember]);
      cluster.crash(oldMember);
      cluster.run(5 * SECOND);
      expect(cluster.replica(newMember).status()).toMatchObject({ joined: true });
    }
    for (const level of ['strong', 'causal', 'eventual'] as const) {
      const results = ['strong', 'causal', 'eventual', 'gone'].map((key) =>
        cluster.runAndGetOutcome(cluster.read(5, key, level)),
      );
      expect(results).toEqual(['a', 'b', 'c', 'absent']);
    }
    expect(cluster.runAndGetOutcome(cluster.write(6, 'strong', 'new', 'strong'))).toBe('written at strong');
    expect(cluster.runAndGetOutcome(cluster.read(4, 'strong', 'strong'))).toBe('new');
  });

  it('grow from a single member, and shrink to a different one (REG22)', () => {
    const cluster = new RegistersCluster(1);
    cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'strong'));
    cluster.changeMembership([1], { learners: [2] });
    cluster.run(SECOND);
    cluster.changeMembership([1, 2]);
    cluster.run(SECOND);
    expect(cluster.runAndGetOutcome(cluster.read(2, 'x', 'strong'))).toBe('a');
    cluster.changeMembership([2]);
    cluster.crash(1);
    cluster.run(SECOND);
    expect(cluster.runAndGetOutcome(cluster.read(2, 'x', 'strong'))).toBe('a');
  });

  it('reject strong requests at new members until they have fetched all acknowledged writes (REG22, G16)', () => {
    const cluster = new RegistersCluster(3);
    cluster.shouldDrop = (from, to) => from === 3 || to === 3;
    cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'strong'));
    // Only members 1 and 2 have the write, and they are unreachable.
    cluster.shouldDrop = (from, to) => from < 3 || to < 3;
    cluster.changeMembership([3, 4, 5]);
    cluster.run(5 * SECOND);
    expect(cluster.runAndGetOutcome(cluster.read(4, 'x', 'strong'))).toBe('NotApplied: NotJoined');
    expect(cluster.runAndGetOutcome(cluster.read(3, 'x', 'strong'))).toBe('NotApplied: NoMajority');
    expect(cluster.replica(3).status()).toMatchObject({ joined: false, voting: [] });
  });

  it('reject strong requests on a member that is unaware of its removal (REG22, G16)', () => {
    const cluster = new RegistersCluster(3);
    cluster.runAndGetOutcome(cluster.write(1, 'x', 'old', 'strong'));
    cluster.changeMembership([2, 3, 4]);
    cluster.run(SECOND);
    expect(cluster.runAndGetOutcome(cluster.write(4, 'x', 'new', 'strong'))).toBe('written at strong');
    expect(cluster.runAndGetOutcome(cluster.read(1, 'x', 'strong'))).toBe('NotApplied: NoMajority');
    expect(cluster.runAndGetOutcome(cluster.write(1, 'x', 'late', 'strong'))).toBe('NotApplied: NoMajority');
    expect(cluster.runAndGetOutcome(cluster.read(2, 'x', 'strong'))).toBe('new');
  });

  it('finish a strong write that a membership change interrupts (REG22)', () => {
    const cluster = new RegistersCluster(3);
    cluster.shouldDrop = (from, _, message) => from === 1 && message.type === 'store';
    const write = cluster.write(1, 'x', 'a', 'strong', { timeoutUs: 10 * SECOND });
    cluster.run(100 * MS);
    expect(cluster.describeOutcome(write)).toBeNull();
    cluster.heal();
    cluster.changeMembership([1, 2, 4]);
    cluster.run(2 * SECOND);
    expect(cluster.describeOutcome(write)).toBe('written at strong');
    expect(cluster.runAndGetOutcome(cluster.read(4, 'x', 'strong'))).toBe('a');
  });

  it('remember their membership after a restart or a reload from saved state (REG22)', () => {
    const cluster = new RegistersCluster(3);
    cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'strong'));
    cluster.changeMembership([2, 3, 4]);
    cluster.run(2 * SECOND);
    for (const id of [2, 3, 4]) {
      cluster.crash(id);
      cluster.start(id);
      cluster.reload(id);
    }
    cluster.run(2 * SECOND);
    expect(cluster.replica(3).status()).toMatchObject({ joined: true, membership: { epoch: 1, voters: [2, 3, 4] } });
    expect(cluster.runAndGetOutcome(cluster.read(4, 'x', 'strong'))).toBe('a');
  });

  it('let a learner coordinate strong requests without counting in their quorums (REG22)', () => {
    const cluster = new RegistersCluster(3);
    cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'strong'));
    cluster.changeMembership([1, 2, 3], { learners: [4] });
    cluster.run(2 * SECOND);
    expect(cluster.runAndGetOutcome(cluster.read(4, 'x', 'strong'))).toBe('a');
    cluster.crash(1);
    cluster.partition([2], [3, 4]);
    expect(cluster.runAndGetOutcome(cluster.write(4, 'x', 'b', 'strong'))).toBe('NotApplied: NoMajority');
    expect(cluster.runAndGetOutcome(cluster.read(3, 'x', 'strong'))).toBe('NotApplied: NoMajority');
  });

  it('fetch everything again if a member loses its disk during a change (REG8, REG22)', () => {
    const cluster = new RegistersCluster(3);
    cluster.shouldDrop = (from, to) => from === 3 || to === 3;
    cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'strong'));
    cluster.shouldDrop = (from, to) => from === 1 || to === 1;
    cluster.wipe(2);
    cluster.changeMembership([2, 3, 4]);
    cluster.start(2);
    cluster.run(5 * SECOND);
    // Members 3 and 4 never had the write, and member 2 has lost it.
    expect(cluster.runAndGetOutcome(cluster.read(2, 'x', 'strong'))).toBe('NotApplied: NotJoined');
    cluster.heal();
    cluster.changeMembership([1, 2, 3, 4]);
    cluster.run(5 * SECOND);
    expect(cluster.runAndGetOutcome(cluster.read(2, 'x', 'strong'))).not.toBe('absent');
  });

  it('do not let a wiped member vote after fetching only from the previous epoch’s voters (REG8, REG22)', () => {
    const cluster = new RegistersCluster(3);
    const carriesVersions = (type: string) => ['store', 'push', 'delta', 'repair'].includes(type);
    // Member 2 cannot join yet, because it can reach only member 4.
    cluster.shouldDrop = (from, to) => (from === 2 && to !== 4) || (to === 2 && from !== 4);
    cluster.changeMembership([1, 2, 4], { learners: [3] });
    cluster.run(5 * SECOND);
    expect(cluster.replica(2).status().joined).toBe(false);
    const previousDropRule = cluster.shouldDrop;
    cluster.shouldDrop = (from, to, message) =>
      previousDropRule(from, to, message) || ((to === 2 || to === 3) && carriesVersions(message.type));
    expect(cluster.runAndGetOutcome(cluster.write(4, 'x', 'a', 'strong'))).toBe('written at strong');
    cluster.wipe(1);
    cluster.shouldDrop = (from, to) => from === 4 || to === 4;
    cluster.start(1);
    cluster.sendMembership(1);
    cluster.run(5 * SECOND);
    expect(cluster.runAndGetOutcome(cluster.read(1, 'x', 'strong'))).toBe('NotApplied: NotJoined');
    cluster.heal();
    cluster.run(5 * SECOND);
    expect(cluster.runAndGetOutcome(cluster.read(1, 'x', 'strong'))).toBe('a');
  });
});
