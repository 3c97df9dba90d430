import { expect, it } from 'vitest';
import { MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';

/** Member 3 has missed 200 writes, which fill 20 pages. Counts the versions that each peer sends it in pages. */
function startBehind() {
  const cluster = new RegistersCluster(3, { limits: { pageVersions: 10, hints: 1 } });
  cluster.crash(3);
  for (let i = 0; i < 200; i++) cluster.runAndGetOutcome(cluster.write(1, `k${i}`, 'v', 'eventual'), 0);
  const sent = [0, 0];
  cluster.shouldDrop = (from, to, message) => {
    if (to === 3 && message.type === 'delta') sent[from - 1] = (sent[from - 1] ?? 0) + message.versions.length;
    return false;
  };
  return { cluster, sent };
}

it('a long catch-up takes its pages from one peer, and then ends with the others at once', () => {
  const { cluster, sent } = startBehind();
  cluster.start(3);
  cluster.run(MS);
  expect(cluster.replica(3).status()).toMatchObject({ records: 200, stalenessMs: 1 });
  expect(Math.min(...sent)).toBeLessThanOrEqual(20);
});

it('few pages wait for a slow disk, and another peer takes over from a source that fails', () => {
  const { cluster } = startBehind();
  cluster.stalledDisks.add(3);
  cluster.start(3);
  cluster.run(MS);
  // Three of the source, one of the other peer, and one each for the pull that follows a join.
  expect(cluster.member(3).unsyncedRecords).toHaveLength(6);
  cluster.crash(1);
  cluster.stalledDisks.clear();
  cluster.run(1_100 * MS);
  expect(cluster.replica(3).status().records).toBe(200);
});
