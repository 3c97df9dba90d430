/** Tests that deleted values stay deleted after their tombstones are garbage-collected, whatever messages were in flight. */
import { describe, expect, it } from 'vitest';
import { MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';
import type { Tag } from './version.ts';

const SECOND = 1_000 * MS;

/** Returns each member's number of stored keys, including keys with only a tombstone. */
function storedKeyCounts(cluster: RegistersCluster): number[] {
  return cluster.ids.map((id) => cluster.replica(id).status().records);
}

function readEverywhere(cluster: RegistersCluster, key: string): (string | null)[] {
  return cluster.ids.map((id) => cluster.describeOutcome(cluster.read(id, key, 'eventual')));
}

/** Runs a strong write, expects its outcome to be unknown, and returns its tag (the timestamp that a retry reuses). */
function runUntilUnknown(cluster: RegistersCluster, requestId: number): Tag | null {
  expect(cluster.runAndGetOutcome(requestId)).toBe('Unknown: NoMajority');
  const outcome = cluster.outcomes.get(requestId);
  return outcome?.type === 'Unknown' ? outcome.tag : null;
}

describe('after a deletion', () => {
  it('a retried write changes nothing, even if only its coordinator still has the tombstone (REG6, REG9, G5, G13)', () => {
    const cluster = new RegistersCluster(3);
    cluster.shouldDrop = (from, _, { type }) => from === 1 && type !== 'query';
    const tag = runUntilUnknown(cluster, cluster.write(1, 'x', 'a', 'strong'));
    cluster.shouldDrop = (from, to, { type }) => from === 2 && to === 3 && type === 'pull';
    cluster.run(SECOND);
    expect(cluster.runAndGetOutcome(cluster.write(2, 'x', null, 'strong'))).toBe('written at strong');
    cluster.run(5 * SECOND);
    expect(storedKeyCounts(cluster)).toEqual([0, 0, 1]);
    const retry = cluster.write(3, 'x', 'a', 'strong', { tag });
    expect(cluster.runAndGetOutcome(retry)).toBe('written at strong');
    expect(cluster.outcomes.get(retry)).toMatchObject({ tag });
    cluster.heal();
    cluster.run(30 * SECOND);
    expect(readEverywhere(cluster, 'x')).toEqual(['absent', 'absent', 'absent']);
  });

  it('a wiped, restarted member rejects a retry once the tombstone is collected (REG6, REG8, G5, G13)', () => {
    const cluster = new RegistersCluster(3);
    cluster.shouldDrop = (from, _, { type }) => from === 1 && type !== 'query';
    const tag = runUntilUnknown(cluster, cluster.write(1, 'x', 'a', 'strong'));
    cluster.heal();
    cluster.runAndGetOutcome(cluster.write(2, 'x', null, 'strong'), 5 * SECOND);
    expect(storedKeyCounts(cluster)).toEqual([0, 0, 0]);
    cluster.wipe(3);
    cluster.start(3);
    cluster.run(5 * SECOND);
    cluster.crash(3);
    cluster.shouldDrop = (_, to, { type }) => to === 3 && type === 'delta';
    cluster.start(3);
    expect(cluster.runAndGetOutcome(cluster.write(3, 'x', 'a', 'strong', { tag }))).toBe('Unknown: TooLate');
    cluster.heal();
    cluster.run(5 * SECOND);
    expect(readEverywhere(cluster, 'x')).toEqual(['absent', 'absent', 'absent']);
  });

  it.each(['read', 'range'])('a strong %s ignores a reply from before the deletion (REG4, REG19, G13)', (type) => {
    const cluster = new RegistersCluster(5);
    cluster.runAndGetOutcome(cluster.write(1, 'x', 'a', 'strong'), 2 * SECOND);
    cluster.partition([1, 2, 3], [4, 5]);
    expect(cluster.runAndGetOutcome(cluster.write(1, 'x', null, 'strong'))).toBe('written at strong');
    const options = { level: 'strong', degradeTo: null, timeoutUs: 60 * SECOND, token: null } as const;
    const request = cluster.submit(
      5,
      type === 'read' ? { type: 'read', key: 'x', ...options } : { type: 'range', prefix: 'x', limit: 9, ...options },
    );
    cluster.deliver();
    // Member 4 has replied. From now on only member 5's queries are dropped, until all members have collected the
    // tombstone.
    cluster.shouldDrop = (from, _, message) => from === 5 && (message.type === 'query' || message.type === 'list');
    cluster.run(10 * SECOND);
    expect(storedKeyCounts(cluster)).toEqual([0, 0, 0, 0, 0]);
    cluster.heal();
    expect(cluster.runAndGetOutcome(request)).toBe(type === 'read' ? 'absent' : '');
  });

  it('a hinted handoff for the old incarnation of a wiped member does not resurrect the value (REG8, REG9, G13)', () => {
    const cluster = new RegistersCluster(3);
    cluster.shouldDrop = (from, to) => from === 3 && to === 2;
    cluster.runAndGetOutcome(cluster.write(2, 'x', 'a', 'eventual'), SECOND);
    cluster.runAndGetOutcome(cluster.write(1, 'x', null, 'eventual'), 5 * SECOND);
    expect(storedKeyCounts(cluster)).toEqual([0, 1, 0]);
    expect(cluster.replica(2).status().hintBacklog).toBe(1);
    cluster.wipe(3);
    // Member 3 receives the hint first, then member 1's data, and member 2's data last. Member 1 has already collected
    // the tombstone.
    cluster.shouldDrop = (from, to, { type }) => from === 2 && to === 3 && type === 'delta';
    cluster.shouldHold = (from, to, { type }) => from === 1 && to === 3 && type === 'delta';
    cluster.start(3);
    cluster.run(600 * MS);
    cluster.shouldHold = () => false;
    cluster.releaseHeld();
    cluster.run(600 * MS);
    cluster.heal();
    cluster.run(30 * SECOND);
    expect(readEverywhere(cluster, 'x')).toEqual(['absent', 'absent', 'absent']);
  });

  it('tombstone collection ignores what a member reported before it was wiped (REG8, REG9, G8)', () => {
    const cluster = new RegistersCluster(3);
    cluster.runAndGetOutcome(cluster.write(2, 'x', 'a', 'eventual'), 2 * SECOND);
    cluster.partition([2], [1, 3]);
    cluster.runAndGetOutcome(cluster.write(1, 'x', null, 'eventual'), SECOND);
    cluster.wipe(3);
    cluster.partition([1], [2, 3]);
    cluster.start(3);
    cluster.run(2 * SECOND);
    expect(readEverywhere(cluster, 'x')).toEqual(['absent', 'a', 'a']);
    // Member 1 learns that member 2 also has the tombstone, but does not know yet that member 3 lost it in the wipe.
    cluster.partition([3], [1, 2]);
    cluster.run(5 * SECOND);
    cluster.partition([2], [1, 3]);
    cluster.run(5 * SECOND);
    cluster.heal();
    cluster.run(30 * SECOND);
    expect(readEverywhere(cluster, 'x')).toEqual(['absent', 'absent', 'absent']);
    expect(storedKeyCounts(cluster)).toEqual([0, 0, 0]);
  });

  it('the tombstone of a retried deletion is removed, even if its two copies arrive in reverse order (REG9)', () => {
    const cluster = new RegistersCluster(3);
    // Member 3 receives the original deletion (from member 1) and its retry (from member 2) before member 1's earlier
    // write to y. That gap in member 1's sequence makes member 3's version vector cover the retry before the original.
    cluster.shouldDrop = (_, __, { type }) => type === 'delta';
    cluster.shouldHold = (_, to, { type }) => to === 3 && type === 'push';
    cluster.runAndGetOutcome(cluster.write(1, 'y', 'b', 'eventual'), MS);
    cluster.shouldDrop = (_, to, { type }) => type === 'delta' || type === 'stored' || (to === 2 && type === 'store');
    const tag = runUntilUnknown(cluster, cluster.write(1, 'x', null, 'strong'));
    cluster.shouldDrop = (_, __, { type }) => type === 'delta';
    expect(cluster.runAndGetOutcome(cluster.write(2, 'x', null, 'strong', { tag }))).toBe('written at strong');
    cluster.shouldHold = () => false;
    cluster.releaseHeld();
    cluster.heal();
    cluster.run(30 * SECOND);
    expect(storedKeyCounts(cluster)).toEqual([1, 1, 1]);
  });
});
