import { describe, expect, test } from 'vitest';
import { linksBetween } from '../chaos/links.ts';
import { SeededStream, StreamPurpose } from '../chaos/seeded-stream.ts';
import { Journal, LATENCY_DISTRIBUTIONS, Network, randomPartition, ringPartition, sampleLatencyMs } from './network.ts';
import type { Message } from './protocol.ts';
import { buildTopology, TOPOLOGIES } from './workloads/sets.ts';

const ids = (count: number): string[] => Array.from({ length: count }, (_, index) => `n${index + 1}`);
const message = (src: string, dest: string): Message => ({ src, dest, body: { type: 'hello' } });

/** Creates a network whose time the test controls. */
function createNetwork(latencyMs: number): {
  network: Network;
  journal: Journal;
  deliveries: string[];
  deliverDelayed: () => void;
} {
  const journal = new Journal();
  const pending: (() => void)[] = [];
  const deliveries: string[] = [];
  const network = new Network({
    journal,
    latencyMs: () => latencyMs,
    schedule: (_delayMs, action) => pending.push(action),
  });
  for (const id of ['n1', 'n2', 'c1', 'lin-kv']) network.attach(id, ({ src }) => deliveries.push(`${src} to ${id}`));
  return {
    network,
    journal,
    deliveries,
    deliverDelayed: () => {
      for (const action of pending.splice(0)) action();
    },
  };
}

test('messages between servers have latency, but client messages have none', () => {
  const { network, deliveries, deliverDelayed } = createNetwork(100);
  network.send(message('n1', 'n2'));
  network.send(message('n1', 'lin-kv'));
  network.send(message('c1', 'n1'));
  network.send(message('n1', 'c1'));
  expect(deliveries).toEqual(['c1 to n1', 'n1 to c1']);
  deliverDelayed();
  expect(deliveries.slice(2)).toEqual(['n1 to n2', 'n1 to lin-kv']);
});

test('a message in flight is dropped and counted as lost if its link is cut before it arrives', () => {
  const { network, journal, deliveries, deliverDelayed } = createNetwork(100);
  network.send(message('n1', 'n2'));
  network.links.cut(linksBetween(['n1'], ['n2']));
  deliverDelayed();
  network.send(message('n2', 'lin-kv'));
  network.send(message('n2', 'n1'));
  network.links.heal();
  deliverDelayed();
  expect(deliveries).toEqual(['n2 to lin-kv', 'n2 to n1']);
  expect(journal.counts()).toMatchObject({
    servers: { sent: 3, received: 2 },
    clients: { sent: 0 },
    lostToPartitions: 1,
  });
});

test('a client request forwarded by a node has latency, and cannot cross a partition', () => {
  const { network, journal, deliveries, deliverDelayed } = createNetwork(100);
  network.send(message('c1', 'n1'), 'n2');
  expect(deliveries).toEqual([]);
  deliverDelayed();
  network.links.cut(linksBetween(['n1'], ['n2']));
  network.send(message('c1', 'n1'), 'n2');
  deliverDelayed();
  expect(deliveries).toEqual(['c1 to n1']);
  expect(journal.counts()).toMatchObject({ servers: { sent: 2 }, clients: { sent: 0 }, lostToPartitions: 1 });
});

test('services count as servers, and a message to a detached client is sent but not received', () => {
  const { network, journal } = createNetwork(0);
  network.detach('c1');
  network.send(message('n1', 'c1'));
  network.send(message('n1', 'lin-kv'));
  expect(journal.counts()).toMatchObject({
    all: { sent: 2, received: 1 },
    servers: { sent: 1 },
    clients: { received: 0 },
  });
});

test.each(LATENCY_DISTRIBUTIONS)('%s latencies have the requested mean', (distribution) => {
  const stream = new SeededStream(1, StreamPurpose.latency);
  const samples = Array.from({ length: 20_000 }, () => sampleLatencyMs({ distribution, meanMs: 100 }, stream));
  expect(samples.reduce((sum, sample) => sum + sample, 0) / samples.length).toBeCloseTo(100, -1);
  expect(Math.min(...samples)).toBeGreaterThanOrEqual(0);
});

describe('topologies', () => {
  test.each(TOPOLOGIES)('%s connects all nodes, both ways', (name) => {
    for (let count = 1; count <= 26; count++) {
      const links = buildTopology(name, ids(count));
      const reached = new Set(['n1']);
      for (const id of reached) for (const next of links[id] ?? []) reached.add(next);
      expect(reached.size).toBe(count);
      for (const [id, neighbours] of Object.entries(links)) {
        expect(neighbours).not.toContain(id);
        for (const other of neighbours) expect(links[other]).toContain(id);
      }
    }
  });

  test('a node has at most four neighbours in a grid, five in tree4, and two in a line', () => {
    const maxDegree = (name: 'grid' | 'tree4' | 'line'): number =>
      Math.max(...Object.values(buildTopology(name, ids(25))).map((neighbours) => neighbours.length));
    expect([maxDegree('grid'), maxDegree('tree4'), maxDegree('line')]).toEqual([4, 5, 2]);
    // The last node of a row is not a neighbour of the first node of the next row.
    expect(buildTopology('grid', ids(25))['n5']).toEqual(['n4', 'n10']);
  });
});

describe('partitions', () => {
  test('in a majorities-ring partition, every node reaches a majority, but none reaches all nodes', () => {
    for (let count = 4; count <= 9; count++) {
      const partition = ringPartition(ids(count));
      for (const id of ids(count)) {
        const reachableIds = ids(count).filter(
          (other) => !partition.links.some(([from, to]) => from === id && to === other),
        );
        expect(reachableIds.length).toBeGreaterThan(count / 2);
        expect(reachableIds.length).toBeLessThan(count);
      }
    }
  });

  test('every random partition separates nodes, in both directions', () => {
    const stream = new SeededStream(2, StreamPurpose.partitions);
    for (let round = 0; round < 200; round++) {
      const nodes = ids(2 + (round % 6));
      const partition = randomPartition(nodes, stream);
      expect(partition.links.length, partition.description).toBeGreaterThan(0);
      for (const [src, dest] of partition.links) expect(partition.links).toContainEqual([dest, src]);
      expect(nodes).toEqual(expect.arrayContaining(partition.links.flat()));
    }
  });
});
