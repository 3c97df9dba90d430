/** Deleted values stay deleted after their tombstones are removed, whatever messages were in flight meanwhile. */
import { describe, expect, it } from 'vitest';
import { MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';
import type { Tag } from './version.ts';

const SECOND = 1_000 * MS;

/** Returns for each member the number of keys of which it holds anything, even a tombstone. */
function records(cluster: RegistersCluster): number[] {
  return cluster.ids.map((id) => cluster.replica(id).status().records);
}

function everywhere(cluster: RegistersCluster, key: string): (string | null)[] {
  return cluster.ids.map((id) => cluster.told(cluster.read(id, key, 'eventual')));
}

/** Returns the tag of a strong write whose outcome is unknown. */
function tagOfUnknown(cluster: RegistersCluster, write: number): Tag | null {
  expect(cluster.later(write)).toBe('Unknown: NoMajority');
  const outcome = cluster.answers.get(write);
  return outcome?.type === 'Unknown' ? outcome.tag : null;
}

describe('after a deletion', () => {
  it('a repeated write changes nothing, even if its member still has the tombstone and others have removed it (REG6, REG9, G5, G13)', () => {
    const three = new RegistersCluster(3);
    three.cut = (from, _, { type }) => from === 1 && type !== 'query';
    const tag = tagOfUnknown(three, three.write(1, 'x', 'a', 'strong'));
    three.cut = (from, to, { type }) => from === 2 && to === 3 && type === 'pull';
    three.run(SECOND);
    expect(three.later(three.write(2, 'x', null, 'strong'))).toBe('written at strong');
    three.run(5 * SECOND);
    expect(records(three)).toEqual([0, 0, 1]);
    const repetition = three.write(3, 'x', 'a', 'strong', { tag });
    expect(three.later(repetition)).toBe('written at strong');
    expect(three.answers.get(repetition)).toMatchObject({ tag });
    three.heal();
    three.run(30 * SECOND);
    expect(everywhere(three, 'x')).toEqual(['absent', 'absent', 'absent']);
  });

  it('a member that was wiped and restarted does not repeat a write whose tombstone is gone (REG6, REG8, G5, G13)', () => {
    const three = new RegistersCluster(3);
    three.cut = (from, _, { type }) => from === 1 && type !== 'query';
    const tag = tagOfUnknown(three, three.write(1, 'x', 'a', 'strong'));
    three.heal();
    three.later(three.write(2, 'x', null, 'strong'), 5 * SECOND);
    expect(records(three)).toEqual([0, 0, 0]);
    three.wipe(3);
    three.start(3);
    three.run(5 * SECOND);
    three.crash(3);
    three.cut = (_, to, { type }) => to === 3 && type === 'delta';
    three.start(3);
    expect(three.later(three.write(3, 'x', 'a', 'strong', { tag }))).toBe('Unknown: TooLate');
    three.heal();
    three.run(5 * SECOND);
    expect(everywhere(three, 'x')).toEqual(['absent', 'absent', 'absent']);
  });

  it.each(['read', 'range'])('a strong %s ignores a reply from before the deletion (REG4, REG19, G13)', (type) => {
    const five = new RegistersCluster(5);
    five.later(five.write(1, 'x', 'a', 'strong'), 2 * SECOND);
    five.partition([1, 2, 3], [4, 5]);
    expect(five.later(five.write(1, 'x', null, 'strong'))).toBe('written at strong');
    const terms = { level: 'strong', degradeTo: null, timeoutUs: 60 * SECOND, token: null } as const;
    const asked = five.ask(
      5,
      type === 'read' ? { type: 'read', key: 'x', ...terms } : { type: 'range', prefix: 'x', limit: 9, ...terms },
    );
    five.deliver();
    // Member 4 has answered. From now on only these questions are lost, until all members have removed the tombstone.
    five.cut = (from, _, message) => from === 5 && (message.type === 'query' || message.type === 'list');
    five.run(10 * SECOND);
    expect(records(five)).toEqual([0, 0, 0, 0, 0]);
    five.heal();
    expect(five.later(asked)).toBe(type === 'read' ? 'absent' : '');
  });

  it('a write kept for a replaced directory does not bring the deleted value into the new one (REG8, REG9, G13)', () => {
    const three = new RegistersCluster(3);
    three.cut = (from, to) => from === 3 && to === 2;
    three.later(three.write(2, 'x', 'a', 'eventual'), SECOND);
    three.later(three.write(1, 'x', null, 'eventual'), 5 * SECOND);
    expect(records(three)).toEqual([0, 1, 0]);
    expect(three.replica(2).status().hintBacklog).toBe(1);
    three.wipe(3);
    // First the hint arrives, then the data of member 1, which has removed the tombstone, and only then those of member
    // 2.
    three.cut = (from, to, { type }) => from === 2 && to === 3 && type === 'delta';
    three.keep = (from, to, { type }) => from === 1 && to === 3 && type === 'delta';
    three.start(3);
    three.run(600 * MS);
    three.keep = () => false;
    three.release();
    three.run(600 * MS);
    three.heal();
    three.run(30 * SECOND);
    expect(everywhere(three, 'x')).toEqual(['absent', 'absent', 'absent']);
  });

  it('no tombstone is removed because of what a replaced directory reported (REG8, REG9, G8)', () => {
    const three = new RegistersCluster(3);
    three.later(three.write(2, 'x', 'a', 'eventual'), 2 * SECOND);
    three.partition([2], [1, 3]);
    three.later(three.write(1, 'x', null, 'eventual'), SECOND);
    three.wipe(3);
    three.partition([1], [2, 3]);
    three.start(3);
    three.run(2 * SECOND);
    expect(everywhere(three, 'x')).toEqual(['absent', 'a', 'a']);
    // Member 1 hears that member 2 also has the tombstone. It does not know yet about the new directory, which has not.
    three.partition([3], [1, 2]);
    three.run(5 * SECOND);
    three.partition([2], [1, 3]);
    three.run(5 * SECOND);
    three.heal();
    three.run(30 * SECOND);
    expect(everywhere(three, 'x')).toEqual(['absent', 'absent', 'absent']);
    expect(records(three)).toEqual([0, 0, 0]);
  });

  it('the tombstone of a repeated deletion is removed too, even if a member counts its two copies in reverse order (REG9)', () => {
    const three = new RegistersCluster(3);
    // Member 3 gets both copies before the write that precedes the first one, so it counts the second copy first.
    three.cut = (_, __, { type }) => type === 'delta';
    three.keep = (_, to, { type }) => to === 3 && type === 'push';
    three.later(three.write(1, 'y', 'b', 'eventual'), MS);
    three.cut = (_, to, { type }) => type === 'delta' || type === 'stored' || (to === 2 && type === 'store');
    const tag = tagOfUnknown(three, three.write(1, 'x', null, 'strong'));
    three.cut = (_, __, { type }) => type === 'delta';
    expect(three.later(three.write(2, 'x', null, 'strong', { tag }))).toBe('written at strong');
    three.keep = () => false;
    three.release();
    three.heal();
    three.run(30 * SECOND);
    expect(records(three)).toEqual([1, 1, 1]);
  });
});
