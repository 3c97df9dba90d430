/** Initial data: the same at all members, and read only once. */
import { describe, expect, it } from 'vitest';
import { utf8 } from '../base/bytes.ts';
import { type ClusterSettings, MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';
import { MAX_INITIAL_BYTES, MAX_INITIAL_KEYS } from './index.ts';

const SECOND = 1_000 * MS;
const DATA = new Map([
  ['b', utf8('two')],
  ['a', utf8('one')],
  ['carts/x', utf8('empty')],
]);

function cluster(settings: ClusterSettings = {}): RegistersCluster {
  return new RegistersCluster(3, { initial: DATA, buckets: [{ prefix: 'carts/', admits: 'siblings' }], ...settings });
}

function dataOf(three: RegistersCluster, member: number, key: string): string | null {
  return three.told(three.read(member, key, 'eventual'));
}

describe('initial data', () => {
  it('are available at every level and member from the start, without any message (REG17)', () => {
    const three = cluster();
    for (const id of three.ids) {
      for (const level of ['weak', 'eventual', 'causal'] as const) {
        expect(three.told(three.read(id, 'a', level))).toBe('one');
      }
      expect(three.later(three.read(id, 'b', 'strong'))).toBe('two');
      expect(three.siblings(id, 'carts/x').values).toEqual(['empty']);
      expect(three.replica(id).digest()).toEqual(three.replica(1).digest());
    }
    three.wipe(1);
    three.slow.add(1);
    three.cut = () => true;
    three.start(1);
    expect(dataOf(three, 1, 'a')).toBe('one');
  });

  it('are replaced by every write, even a weak one or one from a member with a wrong clock (REG17)', () => {
    const three = cluster();
    three.write(1, 'a', 'weak', 'weak');
    three.member(2).wallMs += 60_000;
    three.run(2 * SECOND);
    expect(three.told(three.write(2, 'b', 'x', 'eventual'))).toBe('NotApplied: ClockDrift');
    expect(three.later(three.write(2, 'b', 'strong', 'strong'))).toBe('written at strong');
    three.run(20 * SECOND);
    expect(three.ids.map((id) => dataOf(three, id, 'a'))).toEqual(['weak', 'weak', 'weak']);
    expect(three.ids.map((id) => dataOf(three, id, 'b'))).toEqual(['strong', 'strong', 'strong']);
  });

  it('stay deleted after restarts, and at a member that starts again without data (REG17, G8, G13)', () => {
    const three = cluster();
    three.later(three.write(1, 'a', null, 'eventual'));
    const { context } = three.siblings(2, 'carts/x');
    three.later(three.writeSibling(2, 'carts/x', null, { context }));
    three.run(30 * SECOND);
    for (const id of three.ids) {
      three.crash(id);
      three.start(id);
      expect(dataOf(three, id, 'a')).toBe('absent');
      expect(three.siblings(id, 'carts/x').values).toEqual([]);
    }
    three.wipe(3);
    three.start(3);
    three.run(30 * SECOND);
    expect(three.ids.map((id) => dataOf(three, id, 'a'))).toEqual(['absent', 'absent', 'absent']);
    expect(three.ids.map((id) => three.siblings(id, 'carts/x').values)).toEqual([[], [], []]);
    for (const id of three.ids) expect(three.replica(id).digest()).toEqual(three.replica(1).digest());
    expect(three.later(three.read(3, 'a', 'strong'))).toBe('absent');
  });

  it('a wiped member starts with them, in whatever order they are given, and then gets later writes (REG17)', () => {
    const three = cluster();
    three.later(three.write(1, 'a', 'written', 'strong'));
    three.wipe(3);
    three.settings = { ...three.settings, initial: new Map([...DATA].reverse()) };
    three.start(3);
    expect(dataOf(three, 3, 'a')).toBe('one');
    expect(three.told(three.read(3, 'a', 'strong'))).toBe('NotApplied: NotJoined');
    three.run(5 * SECOND);
    expect(dataOf(three, 3, 'a')).toBe('written');
    expect(dataOf(three, 3, 'b')).toBe('two');
    expect(three.replica(3).digest()).toEqual(three.replica(1).digest());
  });

  it('a directory reads them once; other data, or none, at a later start change nothing (REG17)', () => {
    const three = cluster();
    const { log, boot, directory } = three.member(1);
    for (const initial of [new Map([['c', utf8('three')]]), new Map<string, Uint8Array>()]) {
      const again = cluster({ initial });
      for (const id of again.ids) again.crash(id);
      Object.assign(again.member(1), { log, boot, directory });
      again.start(1);
      expect(dataOf(again, 1, 'a')).toBe('one');
      expect(dataOf(again, 1, 'c')).toBe('absent');
    }
  });

  it('return at the next start if a power cut came before they were durable (REG17)', () => {
    const three = cluster();
    three.wipe(1);
    three.slow.add(1);
    three.start(1);
    three.run(SECOND);
    expect(three.member(1).log).toEqual([]);
    three.crash(1);
    three.slow.clear();
    three.start(1);
    three.run(5 * SECOND);
    expect(dataOf(three, 1, 'a')).toBe('one');
    expect(three.replica(1).status()).toMatchObject({ joined: true, bound: true });
  });

  it('a member with different initial data is refused, and its status says so (REG17)', () => {
    const three = cluster();
    const before = three.replica(1).status().vector;
    three.wipe(3);
    three.settings = { ...three.settings, initial: new Map([['a', utf8('other')]]) };
    three.start(3);
    three.later(three.write(3, 'a', 'of the stranger', 'eventual'));
    three.run(5 * SECOND);
    expect(dataOf(three, 1, 'a')).toBe('one');
    expect(three.replica(1).status().vector.compare(before)).toBe('equal');
    expect(three.replica(1).status().counters.foreignJoins).toBeGreaterThan(0);
    expect(three.replica(3).status()).toMatchObject({ bound: false, joined: false });
    expect(three.later(three.read(2, 'a', 'strong'))).toBe('one');
  });

  it('have a size limit, which one record of the log can hold (REG17)', () => {
    const big = new Map(Array.from({ length: 5 }, (_, i) => [`${i}`, new Uint8Array(1_000_000)]));
    const many = new Map(Array.from({ length: MAX_INITIAL_KEYS + 1 }, (_, i) => [`${i}`, utf8('')]));
    expect(5 * 1_000_000).toBeGreaterThan(MAX_INITIAL_BYTES);
    for (const initial of [big, many]) {
      expect(() => cluster({ initial })).toThrow(expect.objectContaining({ code: 'InvalidInitialData' }));
    }
  });
});
