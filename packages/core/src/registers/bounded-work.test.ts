/** With a tiny `turnKeys`, every scan that exceeds it fails an assertion. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { text } from '../base/bytes.ts';
import { MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';

const SECOND = 1_000 * MS;
const SETTINGS = {
  limits: { turnKeys: 4, hints: 2 },
  buckets: [{ prefix: 's', admits: 'siblings' }],
} as const;

it('a member that missed every key catches up under constant overwrites, and tombstones are collected (REG23)', () => {
  const cluster = new RegistersCluster(3, SETTINGS);
  cluster.crash(3);
  for (let i = 0; i < 200; i++) cluster.write(1, `k${i}`, 'v', i % 4 === 1 ? 'weak' : 'eventual');
  for (let i = 0; i < 200; i += 2) cluster.write(1, `k${i}`, null, 'eventual');
  cluster.run(SECOND);
  cluster.start(3);
  for (let i = 0; i < 100; i++) cluster.runAndGetOutcome(cluster.write(2, 'k3', `${i}`, 'causal'), 200 * MS);
  for (const id of cluster.ids) {
    expect(cluster.replica(id).status()).toMatchObject({ records: 100, tombstones: 0, uncovered: 0 });
    expect(cluster.replica(id).digest()).toEqual(cluster.replica(1).digest());
  }
});

it('a member logs only the first pushes of a burst, and pulls the rest (REG23)', () => {
  const cluster = new RegistersCluster(2, SETTINGS);
  for (let i = 0; i < 30; i++) cluster.write(1, `k${i}`, 'v', 'eventual');
  cluster.deliver();
  expect(cluster.replica(2).status().records).toBe(SETTINGS.limits.turnKeys);
  cluster.run(SECOND);
  expect(cluster.replica(2).status().records).toBe(30);
});

it('a causal read waits while the versions that a pull has covered become visible (REG3, REG23)', () => {
  const cluster = new RegistersCluster(2, SETTINGS);
  cluster.crash(2);
  for (const i of [0, ...Array(30).keys()]) cluster.write(1, `k${i}`, 'v', 'eventual');
  cluster.run(MS);
  cluster.start(2);
  cluster.deliver();
  expect(cluster.replica(2).status().vector).toEqual(cluster.replica(1).status().vector);
  expect(cluster.replica(2).status().uncovered).toBeGreaterThan(0);
  expect(cluster.runAndGetOutcome(cluster.read(2, 'k29', 'causal'))).toBe('v');
});

it('pages from changing members list each key once, with all its siblings, whatever lies between (REG19)', async () => {
  const keys = fc.array(fc.integer({ min: 0, max: 3 }), { maxLength: 30, size: 'max' });
  const reads = fc.constantFrom(['k', 'strong'], ['k', 'eventual'], ['s', 'causal']);
  const property = fc.property(keys, reads, fc.integer({ min: 1, max: 9 }), (counts, [prefix, level], limit) => {
    const cluster = new RegistersCluster(3, SETTINGS);
    const expected = counts.flatMap((count, i) => {
      const key = `${prefix}${i + 10}`;
      const values = Array<string>(prefix === 's' ? count : Number(count === 3)).fill('v');
      if (prefix === 'k') cluster.write(1, key, values[0] ?? null, 'eventual');
      else for (const value of values) cluster.writeSibling(1, key, value);
      return values.map((value) => `${key}=${value}`);
    });
    cluster.run(MS);
    const found: string[] = [];
    // The first request has no cursor, so it fills its limit over several turns.
    for (let page = 0, cursor = {}; ; page++) {
      const id = cluster.submit(1 + (page % 3), {
        type: 'range',
        prefix,
        limit,
        level,
        degradeTo: null,
        timeoutUs: SECOND,
        token: null,
        ...cursor,
      });
      cluster.run(MS);
      const outcome = cluster.outcomes.get(id);
      if (outcome?.type !== 'range') return expect.fail(JSON.stringify(outcome));
      found.push(...outcome.entries.map(({ key, value }) => `${key}=${text(value)}`));
      if (page === 0 && prefix === 'k') expect(found).toEqual(expected.slice(0, limit));
      if (!outcome.more) break;
      cursor = { after: outcome.lastKey };
    }
    expect(found).toEqual(expected);
  });
  await fc.assert(property, { numRuns: 60 });
});
