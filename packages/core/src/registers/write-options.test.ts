import { describe, expect, it } from 'vitest';
import { MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';

describe('a write with copies (REG25)', () => {
  it('is acknowledged only when a copy is causally readable, so that it survives its coordinator', () => {
    const cluster = new RegistersCluster(3);
    cluster.shouldDrop = (_, __, message) =>
      message.type === 'delta' || (message.type === 'push' && message.version.key === 'lost');
    cluster.write(1, 'lost', 'v', 'eventual');
    const id = cluster.write(1, 'k', 'v', 'causal', { copies: 2, timeoutUs: 5_000 * MS });
    expect(cluster.runAndGetOutcome(id, 2_000 * MS)).toBeNull();
    cluster.partition([1], [3]);
    cluster.run(300 * MS);
    expect(cluster.outcomes.get(id)).toMatchObject({ type: 'written', reached: [1, 2] });
    cluster.wipe(1);
    expect(cluster.runAndGetOutcome(cluster.read(2, 'k', 'causal'))).toBe('v');
  });

  it.each([
    [2, { type: 'written' }],
    ['majority', { type: 'Unknown', code: 'TimedOut', reached: [1, 2] }],
    [6, { type: 'NotApplied', code: 'InvalidRequest' }],
  ] as const)('of %s, with two of five members, ends as %o', (copies, outcome) => {
    const cluster = new RegistersCluster(5);
    cluster.partition([1, 2], [3, 4, 5]);
    const id = cluster.write(1, 'k', 'v', 'eventual', { copies });
    cluster.run(400 * MS);
    expect(cluster.outcomes.get(id)).toMatchObject(outcome);
  });
});

it('a retry is rejected if its tag belongs to another value, even at a member that missed that value (REG6)', () => {
  const cluster = new RegistersCluster(3);
  cluster.shouldDrop = (_, to, { type }) => to === 3 && type !== 'queried';
  cluster.runAndGetOutcome(cluster.write(1, 'k', '10', 'strong'));
  const tag = cluster.replica(1).highestTag('k');
  for (const id of [1, 3])
    for (const value of ['9', null])
      expect(cluster.runAndGetOutcome(cluster.write(id, 'k', value, 'strong', { tag }))).toBe(
        'NotApplied: TagMismatch',
      );
  expect(cluster.runAndGetOutcome(cluster.write(1, 'k', '10', 'strong', { tag }))).toBe('written at strong');
});

it.each([
  ['strong', null, { type: 'read', level: 'strong' }],
  ['eventual', 'eventual', { type: 'read', level: 'eventual' }],
  ['eventual', null, { code: 'Contended' }],
] as const)(
  'a strong read that %s writes overtake, with degradeTo %s, ends as %o (REG5)',
  (level, degradeTo, outcome) => {
    const cluster = new RegistersCluster(3, { limits: { rounds: 2 } });
    cluster.shouldDrop = (_, to, { type }) => to === 1 && type !== 'queried' && type !== 'stored';
    cluster.shouldHold = (from, _, { type }) => from === 1 && type === 'store';
    cluster.runAndGetOutcome(cluster.write(2, 'k', 'first', level), MS);
    const id = cluster.read(1, 'k', 'strong', { degradeTo });
    cluster.run(MS);
    cluster.runAndGetOutcome(cluster.write(2, 'k', 'second', level), MS);
    cluster.releaseHeld();
    expect(cluster.outcomes.get(id)).toMatchObject(outcome);
  },
);

describe('degradeTo (REG12)', () => {
  const OPTIONS = { degradeTo: 'eventual', timeoutUs: 20_000_000 } as const;
  const COPIES = { ...OPTIONS, copies: 'majority' } as const;

  function isolateFirst(forUs: number): RegistersCluster {
    const cluster = new RegistersCluster(3, { buckets: [{ prefix: 'cart', admits: 'siblings' }] });
    cluster.partition([1], [2, 3]);
    cluster.run(forUs);
    return cluster;
  }

  const submitAll = (cluster: RegistersCluster): number[] => [
    cluster.read(1, 'k', 'strong', OPTIONS),
    cluster.write(1, 'k', 'v', 'strong', OPTIONS),
    cluster.write(1, 'k', 'v', 'eventual', COPIES),
    cluster.write(1, 'k', null, 'causal', COPIES),
    cluster.writeSibling(1, 'cart', 'v', COPIES),
  ];

  it.each([
    ['at once by a member that knows that it has no majority', 3_000_000, 0],
    ['as soon as the member learns that it has no majority', 0, 3_000_000],
  ])('is used %s', (_, beforeUs, afterUs) => {
    const cluster = isolateFirst(beforeUs);
    const ids = submitAll(cluster);
    cluster.run(afterUs);
    for (const id of ids)
      expect(cluster.outcomes.get(id)).toMatchObject({ level: 'eventual', isDegraded: true, reached: [1] });
  });

  it('is not used once the majority is back', () => {
    const cluster = isolateFirst(10_000_000);
    cluster.heal();
    cluster.run(1_000_000);
    const ids = submitAll(cluster);
    cluster.run(1_000);
    expect(ids.map((id) => Object.hasOwn(cluster.outcomes.get(id) as object, 'isDegraded'))).toEqual(
      Array(5).fill(false),
    );
  });

  it('settles for fewer copies after half of the timeout, but only for a durable one', () => {
    const cluster = isolateFirst(0);
    cluster.heal();
    cluster.stalledDisks.add(1).add(3);
    const id = cluster.write(1, 'k', 'v', 'eventual', { ...OPTIONS, copies: 3 });
    expect(cluster.runAndGetOutcome(id, 11_000_000)).toBeNull();
    cluster.stalledDisks.delete(1);
    cluster.run(0);
    expect(cluster.outcomes.get(id)).toMatchObject({ type: 'written', isDegraded: true });
  });
});

it('an eventual write follows what its session has read, even at a member that lacks it and has a slower clock', () => {
  const cluster = new RegistersCluster(3);
  cluster.member(1).wallMs += 400;
  cluster.shouldDrop = (_, to) => to === 3;
  cluster.runAndGetOutcome(cluster.write(1, 'k', 'first', 'eventual', { copies: 'majority' }), 1_000);
  const read = cluster.read(2, 'k', 'strong', { token: new Uint8Array(0) });
  cluster.run(1_000);
  const { token } = cluster.outcomes.get(read) as { token: Uint8Array };
  cluster.runAndGetOutcome(cluster.write(3, 'k', 'second', 'eventual', { token }), 1_000);
  cluster.heal();
  cluster.run(2_000_000);
  expect(cluster.describeOutcome(cluster.read(1, 'k', 'eventual'))).toBe('second');
});
