import { describe, expect, it } from 'vitest';
import { type Conditions, type Load, LoadedCluster } from '../../../../test/verification/protocols/store/load.ts';

const NARROW = { bytesPerSecond: 100_000 };
const OVERLOAD = { valueBytes: 8_000, perSecond: 40, seconds: 10 };
const LIGHT_LOAD = { valueBytes: 10, perSecond: 3, seconds: 2 };

const listOutcomes = (calls: readonly { outcome: string }[]) => [...new Set(calls.map(({ outcome }) => outcome))];
const getWorstUs = (calls: readonly { latencyUs: number }[]) => Math.max(...calls.map(({ latencyUs }) => latencyUs));

/** A write may start two target delays before its deadline, so it has an unknown outcome if it then takes longer. */
function expectEarlyRejections(writes: readonly { outcome: string }[]): number {
  const known = writes.filter(({ outcome }) => outcome !== 'Unknown');
  expect(listOutcomes(known).sort()).toEqual(['Overloaded', 'applied']);
  expect(known.length).toBeGreaterThan(0.98 * writes.length);
  return writes.length - known.length;
}

describe.each(['raft', 'paxos'] as const)('%s', (protocol) => {
  it.each<[title: string, conditions: Conditions, load: Partial<Load>, mayEndUnknown?: boolean]>([
    ['at all members', NARROW, {}],
    ['at the leader', NARROW, { at: [0] }],
    ['at one follower', NARROW, { at: [1] }],
    ['at both followers', NARROW, { at: [1, 2], perSecond: 60, seconds: 20 }, true],
    ['with small values', NARROW, { valueBytes: 500, perSecond: 400 }],
    ['on distant links', { ...NARROW, roundTripUs: 100_000, syncUs: 20_000 }, {}],
  ])(
    'keeps its rate, its leader and its reads under overload %s',
    (_, conditions, overrides, mayEndUnknown = false) => {
      const cluster = new LoadedCluster(protocol, conditions);
      const load = { ...OVERLOAD, ...overrides };
      const { writes, reads, elapsedUs, entries, elections } = cluster.offer(load);
      const applied = writes.filter(({ outcome }) => outcome === 'applied').length;
      const unknown = expectEarlyRejections(writes);
      expect(mayEndUnknown ? 0 : unknown).toBe(0);
      expect(listOutcomes(reads)).toEqual(['answer']);
      expect((applied * load.valueBytes) / (elapsedUs / 1e6)).toBeGreaterThan(0.8 * NARROW.bytesPerSecond);
      expect({ entries, elections }).toEqual({ entries: applied + unknown, elections: 0 });
      cluster.cluster.run(1_000_000);
      expect(getWorstUs(cluster.offer(LIGHT_LOAD).writes)).toBeLessThan(300_000);
    },
  );

  it.each<[string, Conditions, number, Conditions]>([
    ['a round trip of 300 ms', { ...NARROW, roundTripUs: 300_000 }, 3, { ...NARROW, roundTripUs: 300_000 }],
    ['one slow write', { roundTripUs: 400_000 }, 1, NARROW],
  ])('does not take %s as a licence to flood narrow links', (_, before, seconds, during) => {
    const cluster = new LoadedCluster(protocol, before);
    cluster.offer({ ...LIGHT_LOAD, seconds });
    cluster.setConditions(during);
    const { writes, reads } = cluster.offer({ ...OVERLOAD, perSecond: 120 });
    expect(listOutcomes(writes)).toEqual(['applied', 'Overloaded']);
    expect(listOutcomes(reads)).toEqual(['answer']);
  });

  it('sends no copies, and recovers under overload, if busy links suddenly narrow', () => {
    const cluster = new LoadedCluster(protocol, {});
    cluster.offer({ ...OVERLOAD, perSecond: 2_400, seconds: 0.1 });
    cluster.setConditions(NARROW);
    const { writes, entries, elections } = cluster.offer({ ...OVERLOAD, perSecond: 120, seconds: 15 });
    expect(elections).toBe(0);
    expect(entries).toBe(writes.filter(({ outcome }) => outcome !== 'Overloaded').length);
    expectEarlyRejections(writes.slice(-600));
  });

  it('keeps a leader that gets only proposals for a while, but not one that its followers cannot hear', () => {
    const loaded = new LoadedCluster(protocol, {});
    const { cluster } = loaded;
    const leader = cluster.leader();
    loaded.offer({ ...OVERLOAD, perSecond: 2_400, seconds: 0.1, at: [1, 2] });
    loaded.setConditions(NARROW);
    expect(loaded.offer({ ...OVERLOAD, perSecond: 400, seconds: 0.2, at: [1, 2] }).elections).toBe(0);
    cluster.filter = (from) => (from === leader ? 'drop' : 'deliver');
    loaded.offer({ ...OVERLOAD, seconds: 4, at: [1, 2] });
    expect(cluster.member(leader).status()?.role).not.toBe('leader');
  });

  it.each([
    { members: 3, conditions: NARROW, seconds: 25 },
    { members: 5, conditions: NARROW, seconds: 35 },
    { members: 3, conditions: {}, seconds: 3 },
  ])('replaces a leader that leaves 640 kB uncommitted, with %j', ({ members, conditions, seconds }) => {
    const loaded = new LoadedCluster(protocol, {}, { members });
    const { cluster } = loaded;
    const [leader = 0, follower = 0, , , uninformed] = loaded.members;
    loaded.offer({ ...OVERLOAD, perSecond: 4_000, seconds: 0.04, at: [0] });
    cluster.filter = (_, to) => (to === leader || to === uninformed ? 'drop' : 'deliver');
    for (let count = 0; count < 80; count++)
      cluster.propose(leader, { type: 'put', key: Uint8Array.of(1), value: new Uint8Array(8_000) });
    cluster.run(20_000);
    cluster.crash(leader);
    cluster.filter = null;
    loaded.setConditions(conditions);
    const { commitIndex = 0, lastIndex = 0 } = cluster.member(follower).status() ?? {};
    expect(lastIndex - commitIndex).toBeGreaterThanOrEqual(80);
    cluster.run(seconds * 1e6);
    expect(listOutcomes(loaded.offer({ ...LIGHT_LOAD, at: [1] }).writes)).toEqual(['applied']);
  });

  it('retransmits a large proposal that was lost while others commit', () => {
    const loaded = new LoadedCluster(protocol, {});
    const { cluster } = loaded;
    const follower = loaded.members[1] as number;
    cluster.filter = (from) => (from === follower ? 'drop' : 'deliver');
    const id = cluster.propose(follower, { type: 'put', key: Uint8Array.of(1), value: new Uint8Array(10_000) });
    cluster.run(50_000);
    cluster.filter = null;
    loaded.offer({ ...OVERLOAD, seconds: 4 });
    expect(cluster.outcome(id).type).toBe('applied');
  });

  it('keeps its leader while the only other live member gets a snapshot over a narrow link', () => {
    const { cluster, members } = new LoadedCluster(
      protocol,
      { ...NARROW, narrow: 2 },
      { snapshotEntries: 10, trailingEntries: 1 },
    );
    const [leader = 0, other = 0, lagging = 0] = members;
    const { term } = cluster.member(leader).status() ?? {};
    cluster.crash(lagging);
    for (let key = 0; key < 100; key++) cluster.put(leader, `${key}`, 'x'.repeat(10_000));
    cluster.run(10_000_000);
    cluster.restart(lagging);
    cluster.run(1_000_000);
    cluster.crash(other);
    cluster.run(12_000_000);
    expect(cluster.member(leader).status()).toMatchObject({ role: 'leader', term });
    expect(cluster.member(lagging).status()?.appliedIndex).toBeGreaterThan(100);
  });

  it('does not slow down for one follower with narrow links', () => {
    const { writes } = new LoadedCluster(protocol, { ...NARROW, narrow: 2 }).offer({ ...OVERLOAD, at: [0, 1] });
    expect(listOutcomes(writes)).toEqual(['applied']);
    expect(getWorstUs(writes)).toBe(20_000);
  });

  it.each<[string, Conditions, number]>([
    ['in one data centre', {}, 20_000],
    ['with a round trip of 300 ms', { roundTripUs: 300_000 }, 620_000],
    ['with syncs of 900 ms', { syncUs: 900_000 }, 1_820_000],
  ])('does not hold back a repeated burst that fits the idle window %s', (_, conditions, unthrottledUs) => {
    const cluster = new LoadedCluster(protocol, conditions);
    cluster.offer(LIGHT_LOAD);
    const burst = { valueBytes: 20_000, perSecond: 600, seconds: 0.02 };
    for (let count = 0; count < 2; count++) {
      expect(listOutcomes(cluster.offer(burst).writes)).toEqual(['applied']);
      cluster.cluster.run(30_000_000);
    }
    const { writes, entries } = cluster.offer(burst);
    expect(listOutcomes(writes)).toEqual(['applied']);
    expect(entries).toBe(writes.length);
    expect(getWorstUs(writes)).toBeLessThanOrEqual(unthrottledUs);
  });

  it('learns of a long round trip from large values alone', () => {
    const cluster = new LoadedCluster(protocol, { roundTripUs: 300_000 });
    const { writes } = cluster.offer({ valueBytes: 65_536, perSecond: 30, seconds: 6 });
    expect(listOutcomes(writes)).toEqual(['applied']);
    expect(getWorstUs(writes.slice(-30))).toBe(620_000);
  });
});
