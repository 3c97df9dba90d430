import { describe, expect, it } from 'vitest';
import { utf8 } from '../base/bytes.ts';
import { MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';

const SECOND = 1_000 * MS;
const CARTS = [{ prefix: 'cart', admits: 'siblings' }] as const;

function restartWith(cluster: RegistersCluster, id: number, settings: object): void {
  cluster.settings = { ...cluster.settings, ...settings };
  cluster.start(id);
  cluster.run(MS);
}

function writeCausally(cluster: RegistersCluster): Uint8Array {
  const id = cluster.write(1, 'k', 'v', 'causal');
  cluster.run(MS);
  return Object(cluster.outcomes.get(id)).token;
}

it('a token stays valid across a change of buckets, and another cluster rejects it (REG27)', () => {
  const cluster = new RegistersCluster(1, { cluster: 'one', buckets: CARTS });
  const earlier = writeCausally(cluster);
  restartWith(cluster, 1, { buckets: [] });
  const foreign = writeCausally(new RegistersCluster(1, { cluster: 'two' }));
  const read = (token: Uint8Array) => cluster.runAndGetOutcome(cluster.read(1, 'k', 'causal', { token }));
  expect([read(earlier), read(foreign)]).toEqual(['v', 'NotApplied: ForeignToken']);
});

describe('a change of buckets (REG28)', () => {
  it('keeps both kinds of write to one key, and warns while the members differ', () => {
    const warnings: string[] = [];
    const cluster = new RegistersCluster(3, { onWarning: (message) => warnings.push(message) });
    restartWith(cluster, 3, { buckets: CARTS });
    cluster.write(1, 'cart', 'plain', 'eventual');
    cluster.runAndGetOutcome(cluster.writeSibling(3, 'cart', 'sibling'));
    expect(warnings).toContainEqual(expect.stringContaining('Member 3 has other buckets'));
    restartWith(cluster, 1, { buckets: CARTS });
    restartWith(cluster, 3, { buckets: [] });
    expect(cluster.readSiblings(1, 'cart').values).toEqual(['sibling']);
    expect(cluster.runAndGetOutcome(cluster.read(3, 'cart', 'eventual'))).toBe('plain');
  });

  it.each([
    [CARTS, []],
    [[], CARTS],
  ])('lets a plain deletion remove a value of the other kind, from %j to %j', (before, after) => {
    const cluster = new RegistersCluster(1, { buckets: before });
    cluster.runAndGetOutcome(
      before === CARTS ? cluster.writeSibling(1, 'cart', 'v') : cluster.write(1, 'cart', 'v', 'eventual'),
    );
    restartWith(cluster, 1, { buckets: after });
    expect(cluster.replica(1).findBucketMismatchUnder('')).toBe('cart');
    cluster.runAndGetOutcome(cluster.write(1, 'cart', null, 'eventual'), 10 * SECOND);
    expect(cluster.replica(1).status().records).toBe(0);
  });

  it.each(['eventual', 'strong'] as const)(
    'fails %s reads of a key that holds only the other kind, until it is written',
    (level) => {
      const cluster = new RegistersCluster(1, { buckets: CARTS });
      cluster.runAndGetOutcome(cluster.writeSibling(1, 'cart', 'sibling'));
      restartWith(cluster, 1, { buckets: [] });
      const range = {
        type: 'range',
        prefix: '',
        limit: 9,
        level,
        degradeTo: null,
        timeoutUs: SECOND,
        token: null,
      } as const;
      const readBoth = () =>
        [cluster.read(1, 'cart', level), cluster.submit(1, range)].map((id) => cluster.runAndGetOutcome(id));
      expect(readBoth()).toEqual(['NotApplied: BucketMismatch', '']);
      cluster.runAndGetOutcome(cluster.write(1, 'cart', 'plain', level));
      expect(readBoth()).toEqual(['plain', 'cart=plain']);
    },
  );

  it.each([
    ['deleted', 'eventual', null, {}, 0],
    ['strongly deleted', 'strong', null, {}, 1],
    ['expired', 'eventual', 'v', { ttlMs: 100 }, 1],
    ['weak and expired', 'weak', 'v', { ttlMs: 100 }, 1],
  ] as const)('leaves a key absent once its new plain value is %s', (_, level, value, options, records) => {
    const cluster = new RegistersCluster(1, { buckets: CARTS });
    cluster.runAndGetOutcome(cluster.writeSibling(1, 'cart', 'sibling'));
    restartWith(cluster, 1, { buckets: [] });
    if (level !== 'weak') cluster.runAndGetOutcome(cluster.write(1, 'cart', 'plain', level));
    cluster.runAndGetOutcome(cluster.write(1, 'cart', value, level, options), 10 * SECOND);
    expect(cluster.runAndGetOutcome(cluster.read(1, 'cart', 'eventual'))).toBe('absent');
    expect(cluster.replica(1).status().records).toBe(records);
  });

  it('leaves a key absent once its new siblings have expired, and lets a deletion free the old value', () => {
    const cluster = new RegistersCluster(1);
    cluster.runAndGetOutcome(cluster.write(1, 'cart', 'plain', 'eventual'));
    restartWith(cluster, 1, { buckets: CARTS });
    cluster.runAndGetOutcome(cluster.writeSibling(1, 'cart', 'sibling', { ttlMs: 100 }), 10 * SECOND);
    expect(cluster.readSiblings(1, 'cart').values).toEqual([]);
    cluster.runAndGetOutcome(cluster.write(1, 'cart', null, 'eventual'), 10 * SECOND);
    expect(cluster.replica(1).status().records).toBe(0);
  });

  it('lets an eventual deletion remove old siblings from a strong bucket', () => {
    const cluster = new RegistersCluster(1, { buckets: CARTS });
    cluster.runAndGetOutcome(cluster.writeSibling(1, 'cart', 'sibling'));
    restartWith(cluster, 1, { buckets: [{ prefix: 'cart', admits: 'strong' }] });
    cluster.runAndGetOutcome(cluster.write(1, 'cart', null, 'eventual'), 10 * SECOND);
    expect(cluster.replica(1).status().records).toBe(0);
  });

  it('is rejected for an initial key', () => {
    const cluster = new RegistersCluster(1, { initial: new Map([['cart', utf8('v')]]) });
    expect(() => restartWith(cluster, 1, { buckets: CARTS })).toThrow('for initial keys');
  });
});
