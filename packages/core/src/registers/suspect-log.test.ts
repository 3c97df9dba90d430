import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';
import { compareTags } from './version.ts';

const SECOND = 1_000 * MS;

function startCluster(size = 3) {
  const cluster = new RegistersCluster(size, { limits: { pageKeys: 2 } });
  for (const key of ['a', 'b', 'k', 'x', 'y']) cluster.runAndGetOutcome(cluster.write(1, key, 'old', 'strong'));
  const lengths = new Map(cluster.ids.map((id) => [id, cluster.member(id).log.length]));
  return {
    cluster,
    read: (id: number, key = 'k') => cluster.runAndGetOutcome(cluster.read(id, key, 'strong')),
    /** Restarts a member without the records that followed the first writes. */
    damage(id: number): void {
      cluster.damageTail(id, lengths.get(id) ?? 0);
      cluster.start(id);
    },
  };
}

/** Members 1 and 2 acknowledge a deletion that member 3 misses. Then member 1 stops, and member 2 forgets it. */
function loseDeletion(trustLog = false) {
  const { cluster, read, damage } = startCluster();
  cluster.crash(3);
  expect(cluster.runAndGetOutcome(cluster.write(1, 'k', null, 'strong'))).toBe('written at strong');
  cluster.crash(1);
  cluster.settings = { ...cluster.settings, trustLog };
  damage(2);
  cluster.start(3);
  cluster.run(5 * SECOND);
  return { cluster, read };
}

it('a member with a damaged log counts in no majority until it has fetched from the others (REG29)', () => {
  const { cluster, read } = loseDeletion();
  expect([read(2), read(3)]).toEqual(['NotApplied: NoMajority', 'NotApplied: NoMajority']);
  expect(cluster.runAndGetOutcome(cluster.write(2, 'other', 'v', 'eventual'))).toBe('written at eventual');
  cluster.start(1);
  cluster.run(2 * SECOND);
  cluster.crash(1);
  expect([read(2), read(3)]).toEqual(['absent', 'absent']);
});

it('the distrust survives a restart', () => {
  const { cluster, read } = loseDeletion();
  cluster.start(2);
  cluster.run(2 * SECOND);
  expect(read(3)).toBe('NotApplied: NoMajority');
});

it('trustLog lets a marked member serve beside one that is lost, without the lost write', () => {
  const { cluster, read } = loseDeletion(true);
  expect([read(3), cluster.replica(2).status().isLogSuspect]).toEqual(['old', false]);
});

it('a lost deletion whose tombstone the others have collected is repeated', () => {
  const { cluster, read, damage } = startCluster();
  cluster.runAndGetOutcome(cluster.write(1, 'k', null, 'strong'), 10 * SECOND);
  expect(cluster.replica(1).status().collected).toBe(1);
  damage(2);
  expect(read(2)).toBe('absent');
  cluster.run(30 * SECOND);
  expect(cluster.ids.map((id) => cluster.replica(id).status().records)).toEqual([4, 4, 4]);
});

it('a member fetches its own lost writes, and continues after them', () => {
  const { cluster, read, damage } = startCluster();
  cluster.runAndGetOutcome(cluster.write(2, 'k', 'new', 'strong'));
  damage(2);
  cluster.run(SECOND);
  cluster.runAndGetOutcome(cluster.write(2, 'x', 'new', 'causal'));
  expect([read(2), read(1, 'x')]).toEqual(['new', 'new']);
  expect(cluster.replica(1).status().vector.get('2#201')).toBe(2);
});

it('a lost write is fetched even if its dot was used again', () => {
  const { cluster, read, damage } = startCluster();
  cluster.crash(3);
  cluster.runAndGetOutcome(cluster.write(2, 'k', 'new', 'strong'));
  cluster.shouldDrop = () => true;
  damage(2);
  cluster.runAndGetOutcome(cluster.write(2, 'x', 'new', 'eventual'));
  cluster.start(3);
  cluster.shouldDrop = (from, to) => from === 1 && to === 3;
  cluster.run(2 * SECOND);
  cluster.crash(1);
  expect(read(3)).toBe('new');
});

it.each([1, 2, 3, 5])('a cluster of %i recovers by itself if all logs are damaged', (size) => {
  const { cluster, read, damage } = startCluster(size);
  cluster.ids.forEach(damage);
  cluster.run(2 * SECOND);
  expect(cluster.ids.map((id) => read(id))).toEqual(cluster.ids.map(() => 'old'));
});

it('all logs may be damaged after a member was removed', () => {
  const { cluster, read } = startCluster(4);
  cluster.changeMembership([1, 2, 3]);
  cluster.crash(4);
  cluster.run(2 * SECOND);
  for (const id of [1, 2, 3]) cluster.damageTail(id, cluster.member(id).log.length - 1);
  for (const id of [1, 2, 3]) cluster.start(id);
  cluster.run(2 * SECOND);
  expect(read(1)).toBe('old');
});

it('a write is ordered after a lost one that the comparison has fetched, even if the clock was set back', () => {
  const { cluster, damage } = startCluster();
  const tagOf = (requestId: number) => {
    cluster.deliver();
    const outcome = cluster.outcomes.get(requestId);
    return outcome !== undefined && 'tag' in outcome ? outcome.tag : null;
  };
  cluster.member(2).wallMs += 450;
  const lostTag = tagOf(cluster.write(2, 'k', 'new', 'strong'));
  cluster.member(2).wallMs -= 450;
  cluster.shouldDrop = () => true;
  damage(2);
  // This write uses the lost one's dot, so no pull fetches that.
  tagOf(cluster.write(2, 'x', 'new', 'eventual'));
  cluster.heal();
  while (cluster.replica(2).status().isLogSuspect) cluster.run(10 * MS);
  expect(tagOf(cluster.read(2, 'k', 'eventual'))).toEqual(lostTag);
  expect(compareTags(tagOf(cluster.write(2, 'y', 'new', 'eventual')), lostTag)).toBeGreaterThan(0);
});

it('a log that silently ends before a collected tombstone becomes suspect, and a whole log never does', async () => {
  const write = fc.tuple(fc.constantFrom(1, 3), fc.constantFrom('a', 'b', 'k'), fc.constantFrom('new', null));
  const property = fc.property(fc.array(write, { maxLength: 4 }), fc.boolean(), (writes, isCut) => {
    const { cluster, read } = startCluster();
    const model = new Map();
    const { length } = cluster.member(2).log;
    for (const [id, key, value] of writes) {
      cluster.runAndGetOutcome(cluster.write(id, key, value, 'strong'), 10 * SECOND);
      model.set(key, value ?? 'absent');
    }
    cluster.crash(2);
    if (isCut) cluster.member(2).log.length = length;
    cluster.crash(3);
    cluster.start(2);
    cluster.run(SECOND);
    expect(cluster.replica(2).isLogSuspect).toBe(isCut && cluster.replica(1).status().collected > 0);
    cluster.start(3);
    cluster.run(3 * SECOND);
    expect([...model.keys()].map((key) => read(2, key))).toEqual([...model.values()]);
  });
  await fc.assert(property, { numRuns: 20 });
});
