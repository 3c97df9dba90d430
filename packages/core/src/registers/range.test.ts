/** Tests strong range reads. Each key is read linearizably, but the range is not a snapshot. */
import { describe, expect, it } from 'vitest';
import { type ClusterSettings, MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';
import type { RegisterRequest } from './request.ts';

const SECOND = 1_000 * MS;

type RangeRequest = Extract<RegisterRequest, { type: 'range' }>;

function submitRange(
  cluster: RegistersCluster,
  member: number,
  prefix: string,
  overrides: Partial<RangeRequest> = {},
): number {
  const defaults = { level: 'strong', degradeTo: null, timeoutUs: 300 * MS, token: null } as const;
  return cluster.submit(member, { type: 'range', prefix, limit: 100, ...defaults, ...overrides });
}

function createFilledCluster(settings: ClusterSettings = {}): RegistersCluster {
  const cluster = new RegistersCluster(3, settings);
  for (const key of ['a/3', 'a/1', 'a/2', 'b/1']) cluster.runAndGetOutcome(cluster.write(1, key, key, 'strong'), MS);
  cluster.runAndGetOutcome(cluster.write(1, 'a/2', null, 'strong'), MS);
  return cluster;
}

describe('strong range reads', () => {
  it('return the majority’s values in key order, in one round trip if all members agree (REG19)', () => {
    const cluster = createFilledCluster();
    cluster.run(2 * SECOND);
    let perKeyMessages = 0;
    cluster.shouldDrop = (_, __, { type }) => {
      if (type === 'store' || type === 'query') perKeyMessages++;
      return false;
    };
    const range = submitRange(cluster, 2, 'a/');
    expect(cluster.runAndGetOutcome(range, MS)).toBe('a/1=a/1 a/3=a/3');
    expect(cluster.outcomes.get(range)).toMatchObject({ level: 'strong', more: false, stalenessMs: 0 });
    expect(cluster.runAndGetOutcome(submitRange(cluster, 3, 'nothing'), MS)).toBe('');
    expect(perKeyMessages).toBe(0);
  });

  it('ensure that a majority holds each key that they return (REG19, G2)', () => {
    const cluster = new RegistersCluster(3);
    for (const key of ['a/1', 'a/2']) cluster.runAndGetOutcome(cluster.write(2, key, 'old', 'strong'));
    cluster.shouldDrop = (from, _, { type }) => from === 1 && type !== 'query' && type !== 'stored';
    for (const key of ['a/1', 'a/3']) {
      expect(cluster.runAndGetOutcome(cluster.write(1, key, 'new', 'strong'))).toBe('Unknown: NoMajority');
    }
    cluster.shouldDrop = (from, to, { type }) => from === 3 || to === 3 || (from === 1 && type === 'delta');
    expect(cluster.runAndGetOutcome(submitRange(cluster, 2, 'a/'))).toBe('a/1=new a/2=old a/3=new');
    cluster.shouldDrop = (from, to) => from === 1 || to === 1;
    expect(cluster.runAndGetOutcome(submitRange(cluster, 3, 'a/'))).toBe('a/1=new a/2=old a/3=new');
  });

  it('make a value written at the `weak` level durable if they return it (REG19, REG5)', () => {
    const cluster = createFilledCluster();
    cluster.shouldDrop = (_, to) => to === 3;
    cluster.runAndGetOutcome(cluster.write(1, 'a/4', 'weak', 'weak'), MS);
    cluster.shouldDrop = () => false;
    expect(cluster.runAndGetOutcome(submitRange(cluster, 1, 'a/'))).toBe('a/1=a/1 a/3=a/3 a/4=weak');
    cluster.crash(1);
    cluster.crash(2);
    for (const id of [1, 2]) cluster.start(id);
    expect(cluster.runAndGetOutcome(submitRange(cluster, 2, 'a/'), SECOND)).toBe('a/1=a/1 a/3=a/3 a/4=weak');
  });

  it('continue page by page until they have enough keys (REG19)', () => {
    const cluster = createFilledCluster({ limits: { pageKeys: 2 } });
    for (let i = 0; i < 9; i++)
      cluster.runAndGetOutcome(cluster.write(2, `c/${i}`, i % 3 === 0 ? null : `${i}`, 'strong'), MS);
    let [largestPage, listRequests] = [0, 0];
    cluster.shouldDrop = (_, __, message) => {
      if (message.type === 'listed') largestPage = Math.max(largestPage, message.page.versions.length);
      if (message.type === 'list') listRequests++;
      return false;
    };
    expect(cluster.runAndGetOutcome(submitRange(cluster, 3, 'c/'))).toBe('c/1=1 c/2=2 c/4=4 c/5=5 c/7=7 c/8=8');
    for (const [limit, keys, more] of [
      [1, 'c/1=1', true],
      [4, 'c/1=1 c/2=2 c/4=4 c/5=5', true],
      [5, 'c/1=1 c/2=2 c/4=4 c/5=5 c/7=7', true],
      [6, 'c/1=1 c/2=2 c/4=4 c/5=5 c/7=7 c/8=8', false],
    ] as const) {
      const range = submitRange(cluster, 1, 'c/', { limit });
      expect(cluster.runAndGetOutcome(range)).toBe(keys);
      expect(cluster.outcomes.get(range)).toMatchObject({ more });
    }
    expect(largestPage).toBe(2);
    listRequests = 0;
    cluster.runAndGetOutcome(submitRange(cluster, 1, 'c/', { limit: 1 }));
    expect(listRequests).toBeLessThanOrEqual(2 * 2);
  });

  it('limit the size of a page (REG19)', () => {
    const cluster = new RegistersCluster(3);
    const value = 'x'.repeat(700_000);
    for (let i = 0; i < 5; i++) cluster.runAndGetOutcome(cluster.write(1, `a/${i}`, value, 'strong'), MS);
    let largestPage = 0;
    cluster.shouldDrop = (_, __, message) => {
      if (message.type === 'listed') largestPage = Math.max(largestPage, message.page.versions.length);
      return false;
    };
    const range = submitRange(cluster, 2, 'a/');
    cluster.run(SECOND);
    expect(cluster.outcomes.get(range)).toMatchObject({ entries: { length: 5 } });
    expect(largestPage).toBe(2);
  });

  it('fail without a majority, or degrade to a weaker level and report it (REG19, REG4, G1)', () => {
    const cluster = createFilledCluster();
    cluster.partition([1], [2, 3]);
    const rejectedRange = submitRange(cluster, 1, 'a/');
    const degradedRange = submitRange(cluster, 1, 'a/', { degradeTo: 'eventual' });
    cluster.run(SECOND);
    expect(cluster.describeOutcome(rejectedRange)).toBe('NotApplied: NoMajority');
    expect(cluster.describeOutcome(degradedRange)).toBe('a/1=a/1 a/3=a/3');
    expect(cluster.outcomes.get(degradedRange)).toMatchObject({ level: 'eventual', reached: [1] });
    const cancelledRange = submitRange(cluster, 1, 'a/');
    cluster.cancel(1, cancelledRange);
    expect(cluster.describeOutcome(cancelledRange)).toBe('NotApplied: Cancelled');
    expect(cluster.replica(1).status().underway).toBe(0);
  });

  it('cancel their per-key strong reads when they time out (REG19)', () => {
    const cluster = createFilledCluster();
    cluster.shouldDrop = (from, _, { type }) => from === 1 && type !== 'query' && type !== 'stored' && type !== 'list';
    cluster.runAndGetOutcome(cluster.write(1, 'a/3', 'new', 'strong'));
    const range = submitRange(cluster, 1, 'a/');
    const degradedRange = submitRange(cluster, 1, 'a/', { degradeTo: 'weak' });
    cluster.run(10 * MS);
    expect(cluster.replica(1).status().underway).toBe(4);
    cluster.run(200 * MS);
    expect(cluster.describeOutcome(degradedRange)).toBe('a/1=a/1 a/3=new');
    expect(cluster.replica(1).status().underway).toBe(2);
    cluster.run(SECOND);
    expect(cluster.describeOutcome(range)).toBe('NotApplied: NoMajority');
    expect([...cluster.outcomes.keys()]).not.toContain(0);
    const cancelledRange = submitRange(cluster, 1, 'a/');
    cluster.run(10 * MS);
    cluster.cancel(1, cancelledRange);
    expect(cluster.replica(1).status().underway).toBe(0);
  });

  it('are rejected if their prefix covers keys of a `siblings` bucket (REG16)', () => {
    const buckets = [
      { prefix: 'carts/', admits: 'siblings' },
      { prefix: 'carts/locks/', admits: 'strong' },
    ] as const;
    const cluster = new RegistersCluster(3, { buckets });
    for (const prefix of ['', 'ca', 'carts/', 'carts/lo']) {
      expect(cluster.describeOutcome(submitRange(cluster, 1, prefix))).toBe('NotApplied: SiblingsOnly');
    }
    cluster.runAndGetOutcome(cluster.write(1, 'carts/locks/a', 'held', 'strong'));
    expect(cluster.runAndGetOutcome(submitRange(cluster, 2, 'carts/locks/'))).toBe('carts/locks/a=held');
  });

  it('survive saving and reloading their coordinator at any step (REG19)', () => {
    const cluster = createFilledCluster({ limits: { pageKeys: 1 } });
    cluster.shouldDrop = (from, _, { type }) => from === 1 && type !== 'query' && type !== 'stored';
    cluster.runAndGetOutcome(cluster.write(1, 'a/3', 'new', 'strong'));
    cluster.shouldDrop = (from, to, { type }) => from === 3 || to === 3 || (from === 1 && type === 'delta');
    cluster.shouldHold = (_, to, { type }) => to === 2 && (type === 'listed' || type === 'stored');
    const range = submitRange(cluster, 2, 'a/');
    for (let i = 0; i < 12; i++) {
      cluster.deliver();
      cluster.reload(2);
      cluster.releaseHeld();
    }
    expect(cluster.describeOutcome(range)).toBe('a/1=a/1 a/3=new');
  });
});
