import { expect, it } from 'vitest';
import { type ClusterSettings, MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';

/** Member 3 has missed 200 writes, which fill 20 pages by default. Counts the versions that each peer sends it in pages. */
function startBehind(settings: ClusterSettings = { limits: { pageVersions: 10, hints: 1 } }, value = 'v') {
  const cluster = new RegistersCluster(3, settings);
  cluster.crash(3);
  for (let i = 0; i < 200; i++) cluster.runAndGetOutcome(cluster.write(1, `k${i}`, value, 'eventual'), 0);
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

it.each([
  ['its values fill a page', {}, 64_000],
  ['narrow links shorten its pages', { getFreeBytes: () => 0 }, 500],
])('a long catch-up takes its pages from one peer if %s', (_, settings, valueBytes) => {
  const { cluster, sent } = startBehind({ limits: { hints: 1 }, ...settings }, 'v'.repeat(valueBytes));
  cluster.start(3);
  cluster.run(MS);
  expect(cluster.replica(3).status().records).toBe(200);
  expect(Math.min(...sent)).toBeLessThanOrEqual(40);
});

it.each([1, 2])('a peer with a wide link takes over from peer %i, whose link is narrow', (narrowPeer) => {
  const { cluster, sent } = startBehind({ limits: { hints: 1 } }, 'v'.repeat(64_000));
  const { settings } = cluster;
  for (const peer of [1, 2]) {
    cluster.settings = peer === narrowPeer ? { ...settings, getFreeBytes: () => 0 } : settings;
    cluster.start(peer);
  }
  cluster.start(3);
  cluster.run(MS);
  expect(cluster.replica(3).status().records).toBe(200);
  expect(sent[narrowPeer - 1]).toBeLessThanOrEqual(10);
});

it('a restarted member skips the keys that it has in few pages (REG23)', () => {
  const cluster = new RegistersCluster(2, { limits: { turnKeys: 4, hints: 1 } });
  for (let i = 0; i < 256; i++) cluster.runAndGetOutcome(cluster.write(1, `k${i}`, 'v', 'eventual'), 0);
  cluster.crash(2);
  for (const key of ['missed', 'also missed']) cluster.runAndGetOutcome(cluster.write(1, key, 'v', 'eventual'), 0);
  const positions = new Set<number>();
  cluster.shouldDrop = (from, _, message) => {
    if (from === 1 && message.type === 'delta') positions.add(message.next.at);
    return false;
  };
  cluster.start(2);
  cluster.run(MS);
  expect([cluster.replica(2).status().records, positions.size]).toEqual([258, 3]);
});
