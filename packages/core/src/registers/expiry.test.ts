import { describe, expect, it } from 'vitest';
import { VectorClock } from '../clocks/index.ts';
import { MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';

const SECOND = 1_000 * MS;
const newCluster = (size = 3, settings = {}) =>
  new RegistersCluster(size, { buckets: [{ prefix: 'cart', admits: 'siblings' }], ...settings });
const readAll = (cluster: RegistersCluster) =>
  cluster.ids.map((id) => cluster.describeOutcome(cluster.read(id, 'k', 'eventual')));
const liveBytes = (cluster: RegistersCluster) => cluster.ids.map((id) => cluster.replica(id).usage.liveBytes);

function restartAll(cluster: RegistersCluster): void {
  for (const id of cluster.ids) cluster.start(id);
}

describe('a value with a ttl (REG24)', () => {
  it.each([1, 3].flatMap((size) => (['weak', 'eventual', 'causal'] as const).map((level) => ({ size, level }))))(
    'is readable until its deadline, and then leaves nothing behind: $level, $size members',
    ({ size, level }) => {
      const cluster = newCluster(size);
      cluster.runAndGetOutcome(cluster.write(1, 'k', 'v', level, { ttlMs: 1_000 }), 999 * MS);
      expect(readAll(cluster)).toEqual(Array(size).fill('v'));
      cluster.run(MS);
      expect(readAll(cluster)).toEqual(Array(size).fill('absent'));
      cluster.run(5 * SECOND);
      expect(liveBytes(cluster)).toEqual(Array(size).fill(0));
      restartAll(cluster);
      expect(liveBytes(cluster)).toEqual(Array(size).fill(0));
    },
  );

  it('survives if an isolated member refreshes it just before the deadline', () => {
    const cluster = newCluster();
    cluster.runAndGetOutcome(cluster.write(1, 'k', 'old', 'eventual', { ttlMs: 3_000 }), 2_990 * MS);
    cluster.partition([1, 2], [3]);
    cluster.runAndGetOutcome(cluster.write(3, 'k', 'new', 'eventual', { ttlMs: 60_000 }), 20 * SECOND);
    cluster.heal();
    cluster.run(20 * SECOND);
    expect(readAll(cluster)).toEqual(['new', 'new', 'new']);
  });

  it('never uncovers the durable value that it replaced, even if it was weak', () => {
    const cluster = newCluster();
    cluster.runAndGetOutcome(cluster.write(1, 'k', 'durable', 'eventual'));
    cluster.runAndGetOutcome(cluster.write(1, 'k', 'weak', 'weak', { ttlMs: 100 }), SECOND);
    restartAll(cluster);
    expect(readAll(cluster)).toEqual(['absent', 'absent', 'absent']);
  });

  it('keeps its deadline when a strong read makes it durable', () => {
    const cluster = newCluster();
    cluster.write(1, 'k', 'v', 'weak', { ttlMs: 1_000 });
    expect(cluster.runAndGetOutcome(cluster.read(2, 'k', 'strong'), SECOND)).toBe('v');
    expect(cluster.runAndGetOutcome(cluster.read(2, 'k', 'strong'))).toBe('absent');
  });

  it('is not judged by a member whose clock is wrong', () => {
    const cluster = newCluster();
    cluster.runAndGetOutcome(cluster.write(1, 'k', 'v', 'eventual', { ttlMs: 10_000 }));
    cluster.member(3).wallMs += 60_000;
    expect(readAll(cluster)).toEqual(['v', 'v', 'NotApplied: ClockDrift']);
  });

  it('stays among its siblings until the last of them has expired', () => {
    const cluster = newCluster();
    cluster.writeSibling(2, 'cart', 'milk', { ttlMs: 100 });
    cluster.runAndGetOutcome(cluster.writeSibling(3, 'cart', 'tea', { ttlMs: 5_000 }), 4 * SECOND);
    expect(cluster.readSiblings(1, 'cart').values).toEqual(['tea', 'milk']);
    cluster.run(8 * SECOND);
    expect(liveBytes(cluster)).toEqual([0, 0, 0]);
  });

  it('frees its memory even while all members drop the values of their peers', () => {
    const cluster = newCluster(3, { isOutOfMemory: () => true });
    for (const id of cluster.ids) cluster.write(id, `k${id}`, 'v', 'eventual', { ttlMs: 2_000 });
    cluster.run(SECOND);
    expect(cluster.ids.map((id) => cluster.replica(id).status().records)).toEqual([1, 1, 1]);
    cluster.run(10 * SECOND);
    expect(liveBytes(cluster)).toEqual([0, 0, 0]);
  });

  it('cannot be written strongly, and gets no tag for a retry', () => {
    const cluster = newCluster();
    expect(cluster.runAndGetOutcome(cluster.write(1, 'k', 'v', 'strong', { ttlMs: 1 }))).toBe(
      'NotApplied: InvalidRequest',
    );
    cluster.stalledDisks.add(1);
    const id = cluster.write(1, 'k', 'v', 'eventual', { ttlMs: 1 });
    cluster.run(SECOND);
    expect(cluster.outcomes.get(id)).toMatchObject({ type: 'Unknown', tag: null });
  });
});

describe('a weak deletion (REG1)', () => {
  it('is durable, and outlasts a delayed weak write', () => {
    const cluster = newCluster();
    cluster.runAndGetOutcome(cluster.write(1, 'k', 'durable', 'eventual'));
    cluster.shouldHold = (_, __, { type }) => type === 'weak';
    cluster.write(1, 'k', 'weak', 'weak');
    expect(cluster.runAndGetOutcome(cluster.write(1, 'k', null, 'weak'), 5 * SECOND)).toBe('written at eventual');
    restartAll(cluster);
    cluster.releaseHeld();
    expect(liveBytes(cluster)).toEqual([0, 0, 0]);
  });

  it('from an older release is logged and collected', () => {
    const cluster = newCluster(3);
    cluster.runAndGetOutcome(cluster.write(1, 'k', 'durable', 'eventual'));
    const tag = { time: { physicalMs: cluster.member(2).wallMs, logical: 0 }, member: 2, incarnation: 201, boot: 1 };
    const version = { key: 'k', tag, dot: null, dependencies: VectorClock.empty, value: null, siblings: null };
    cluster.step(1, {
      type: 'receive',
      from: 2,
      epoch: 0,
      directory: 201,
      addressee: 101,
      message: { type: 'weak', version },
    });
    cluster.run(5 * SECOND);
    expect(liveBytes(cluster)).toEqual([0, 0, 0]);
  });
});

it('a member that starts alone with a clock behind its log handles no deadline, until a majority confirms the clock', () => {
  const warnings: string[] = [];
  const buckets = [{ prefix: 'cart', admits: 'siblings' }] as const;
  const cluster = new RegistersCluster(3, { buckets, onWarning: (text) => warnings.push(text) });
  const write = (key: string, options = {}) =>
    cluster.runAndGetOutcome(cluster.write(1, key, 'v', 'eventual', options));
  write('ended', { ttlMs: 100 });
  cluster.crash(3);
  cluster.crash(2);
  write('session', { ttlMs: 60_000 });
  write('ended', { ttlMs: 100 });
  write('latest');
  for (const id of cluster.ids) cluster.member(id).wallMs -= 600_000;
  cluster.start(1);
  expect([
    write('new', { ttlMs: 60_000 }),
    cluster.runAndGetOutcome(cluster.writeSibling(1, 'cart', 'v', { ttlMs: 60_000 })),
    cluster.runAndGetOutcome(cluster.read(1, 'ended', 'eventual')),
  ]).toEqual(Array(3).fill('NotApplied: ClockDrift'));
  expect([write('plain'), cluster.runAndGetOutcome(cluster.read(1, 'session', 'eventual'))]).toEqual([
    'written at eventual',
    'v',
  ]);
  expect([cluster.replica(1).status().clock, warnings]).toEqual(['behind', [expect.stringContaining('its own log')]]);
  cluster.start(2);
  cluster.run(1_000_000);
  expect([write('new', { ttlMs: 60_000 }), cluster.replica(1).status().clock]).toEqual([
    'written at eventual',
    'trusted',
  ]);
});
