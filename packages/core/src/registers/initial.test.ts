/** Tests initial data, which must be the same on all members and is loaded only into a new data directory. */
import { describe, expect, it } from 'vitest';
import { utf8 } from '../base/bytes.ts';
import { type ClusterSettings, MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';
import { MAX_INITIAL_BYTES, MAX_INITIAL_KEYS } from './record.ts';

const SECOND = 1_000 * MS;
const DATA = new Map([
  ['b', utf8('two')],
  ['a', utf8('one')],
  ['carts/x', utf8('empty')],
]);

function createCluster(settings: ClusterSettings = {}): RegistersCluster {
  return new RegistersCluster(3, { initial: DATA, buckets: [{ prefix: 'carts/', admits: 'siblings' }], ...settings });
}

function readValue(cluster: RegistersCluster, member: number, key: string): string | null {
  return cluster.describeOutcome(cluster.read(member, key, 'eventual'));
}

describe('initial values', () => {
  it('are available at every level and member from the start, without any message (REG17)', () => {
    const cluster = createCluster();
    for (const id of cluster.ids) {
      for (const level of ['weak', 'eventual', 'causal'] as const) {
        expect(cluster.describeOutcome(cluster.read(id, 'a', level))).toBe('one');
      }
      expect(cluster.runAndGetOutcome(cluster.read(id, 'b', 'strong'))).toBe('two');
      expect(cluster.readSiblings(id, 'carts/x').values).toEqual(['empty']);
      expect(cluster.replica(id).digest()).toEqual(cluster.replica(1).digest());
    }
    cluster.wipe(1);
    cluster.stalledDisks.add(1);
    cluster.shouldDrop = () => true;
    cluster.start(1);
    expect(readValue(cluster, 1, 'a')).toBe('one');
  });

  it('are stored under the key that the log holds, if theirs has a lone surrogate', () => {
    const cluster = createCluster({ initial: new Map([['a\ud83d', utf8('one')]]) });
    cluster.write(1, 'a\ufffd', 'two', 'eventual');
    cluster.run(SECOND);
    expect([readValue(cluster, 1, 'a\ufffd'), cluster.replica(1).status().records]).toEqual(['two', 1]);
  });

  it('are overwritten by any write, even a weak one or one from a member with clock skew (REG17)', () => {
    const cluster = createCluster();
    cluster.write(1, 'a', 'weak', 'weak');
    cluster.member(2).wallMs += 60_000;
    cluster.run(2 * SECOND);
    expect(cluster.describeOutcome(cluster.write(2, 'b', 'x', 'eventual'))).toBe('NotApplied: ClockDrift');
    expect(cluster.runAndGetOutcome(cluster.write(2, 'b', 'strong', 'strong'))).toBe('written at strong');
    cluster.run(20 * SECOND);
    expect(cluster.ids.map((id) => readValue(cluster, id, 'a'))).toEqual(['weak', 'weak', 'weak']);
    expect(cluster.ids.map((id) => readValue(cluster, id, 'b'))).toEqual(['strong', 'strong', 'strong']);
  });

  it('stay deleted after restarts, even on a wiped member (REG17, G8, G13)', () => {
    const cluster = createCluster();
    cluster.runAndGetOutcome(cluster.write(1, 'a', null, 'eventual'));
    const { context } = cluster.readSiblings(2, 'carts/x');
    cluster.runAndGetOutcome(cluster.writeSibling(2, 'carts/x', null, { context }));
    cluster.run(30 * SECOND);
    for (const id of cluster.ids) {
      cluster.crash(id);
      cluster.start(id);
      expect(readValue(cluster, id, 'a')).toBe('absent');
      expect(cluster.readSiblings(id, 'carts/x').values).toEqual([]);
    }
    cluster.wipe(3);
    cluster.start(3);
    cluster.run(30 * SECOND);
    expect(cluster.ids.map((id) => readValue(cluster, id, 'a'))).toEqual(['absent', 'absent', 'absent']);
    expect(cluster.ids.map((id) => cluster.readSiblings(id, 'carts/x').values)).toEqual([[], [], []]);
    for (const id of cluster.ids) expect(cluster.replica(id).digest()).toEqual(cluster.replica(1).digest());
    expect(cluster.runAndGetOutcome(cluster.read(3, 'a', 'strong'))).toBe('absent');
  });

  it('are reloaded by a wiped member regardless of key order, then replaced by later writes (REG17)', () => {
    const cluster = createCluster();
    cluster.runAndGetOutcome(cluster.write(1, 'a', 'written', 'strong'));
    cluster.wipe(3);
    cluster.settings = { ...cluster.settings, initial: new Map([...DATA].reverse()) };
    cluster.start(3);
    expect(readValue(cluster, 3, 'a')).toBe('one');
    expect(cluster.describeOutcome(cluster.read(3, 'a', 'strong'))).toBe('NotApplied: NotJoined');
    cluster.run(5 * SECOND);
    expect(readValue(cluster, 3, 'a')).toBe('written');
    expect(readValue(cluster, 3, 'b')).toBe('two');
    expect(cluster.replica(3).digest()).toEqual(cluster.replica(1).digest());
  });

  it('are loaded only into a new data directory, and ignored on restart (REG17)', () => {
    const cluster = createCluster();
    const { log, boot, directory } = cluster.member(1);
    for (const initial of [new Map([['c', utf8('three')]]), new Map<string, Uint8Array>()]) {
      const otherCluster = createCluster({ initial });
      for (const id of otherCluster.ids) otherCluster.crash(id);
      Object.assign(otherCluster.member(1), { log, boot, directory });
      otherCluster.start(1);
      expect(readValue(otherCluster, 1, 'a')).toBe('one');
      expect(readValue(otherCluster, 1, 'c')).toBe('absent');
    }
  });

  it('are loaded again at the next start if power failed before they were durable (REG17)', () => {
    const cluster = createCluster();
    cluster.wipe(1);
    cluster.stalledDisks.add(1);
    cluster.start(1);
    cluster.run(SECOND);
    expect(cluster.member(1).log).toEqual([]);
    cluster.crash(1);
    cluster.stalledDisks.clear();
    cluster.start(1);
    cluster.run(5 * SECOND);
    expect(readValue(cluster, 1, 'a')).toBe('one');
    expect(cluster.replica(1).status()).toMatchObject({ joined: true, bound: true });
  });

  it('must match on all members: a member with different initial values is rejected (REG17)', () => {
    const cluster = createCluster();
    const vectorBefore = cluster.replica(1).status().vector;
    cluster.wipe(3);
    cluster.settings = { ...cluster.settings, initial: new Map([['a', utf8('other')]]) };
    cluster.start(3);
    cluster.runAndGetOutcome(cluster.write(3, 'a', 'from the rejected member', 'eventual'));
    cluster.run(5 * SECOND);
    expect(readValue(cluster, 1, 'a')).toBe('one');
    expect(cluster.replica(1).status().vector.compare(vectorBefore)).toBe('equal');
    expect(cluster.replica(1).status().counters.foreignJoins).toBeGreaterThan(0);
    expect(cluster.replica(3).status()).toMatchObject({ bound: false, joined: false });
    expect(cluster.runAndGetOutcome(cluster.read(2, 'a', 'strong'))).toBe('one');
  });

  it('have a size limit, so that they fit into one log record (REG17)', () => {
    const oversized = new Map(Array.from({ length: 5 }, (_, i) => [`${i}`, new Uint8Array(1_000_000)]));
    const tooManyKeys = new Map(Array.from({ length: MAX_INITIAL_KEYS + 1 }, (_, i) => [`${i}`, utf8('')]));
    expect(5 * 1_000_000).toBeGreaterThan(MAX_INITIAL_BYTES);
    for (const initial of [oversized, tooManyKeys]) {
      expect(() => createCluster({ initial })).toThrow(expect.objectContaining({ code: 'InvalidInitialData' }));
    }
  });
});
