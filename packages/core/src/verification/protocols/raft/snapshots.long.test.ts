import { describe, expect, it } from 'vitest';
import { equalBytes, text, utf8 } from '../../../base/bytes.ts';
import type { DiskOperation, World } from '../../../world/world.ts';
import { NORMAL_NETWORK } from '../../simulation/world/network.ts';
import type { DiskInterceptor } from '../store/bug-hooks.ts';
import { createEmptyBugHooks } from '../store/bug-hooks.ts';
import type { RaftBugHooks } from './protocol.ts';
import { type ClusterOptions, SimulatedCluster } from './protocol.ts';

const put = (key: string, value: string) => ({ type: 'put', key: utf8(key), value: utf8(value) }) as const;
const STORAGES = [
  ['in memory', false],
  ['on disk', true],
] as const;
/** Small thresholds, so that a few writes cause snapshots with many chunks. */
const SMALL_THRESHOLDS = {
  snapshotEntries: 20,
  trailingEntries: 2,
  snapshotChunkBytes: 512,
  checkpoints: { checkpointUs: 50_000 },
};

/** Returns hooks that call `observe` for each disk operation of each member. */
function observeDisk(observe: (world: World, operation: DiskOperation) => void): RaftBugHooks {
  return {
    ...createEmptyBugHooks(),
    disk: ({ world, onResult }: DiskInterceptor): DiskInterceptor => {
      const { clock, network, random } = world;
      const submit: World['disk']['submit'] = (token, operation) => {
        observe(world, operation);
        world.disk.submit(token, operation);
      };
      return { world: { clock, network, random, disk: { submit } }, onResult };
    },
  };
}

function isSnapshotOperation(operation: DiskOperation): boolean {
  return 'file' in operation && /^(snapshot|store-[1-9])/.test(operation.file);
}

/** Writes round-robin over 20 keys, and waits until each write is applied. */
function write(cluster: SimulatedCluster, from: number, to: number, valueBytes = 300): void {
  for (let i = from; i < to; i++) {
    let id = 0;
    const isApplied = (): boolean => {
      if (id !== 0 && cluster.outcome(id).type === 'applied') return true;
      const needsProposal = id === 0 || cluster.outcome(id).type === 'rejected';
      if (needsProposal && cluster.leader() !== 0)
        id = cluster.propose(cluster.leader(), put(`${i % 20}`, `${i}`.padEnd(valueBytes)));
      return false;
    };
    expect(cluster.runUntil(isApplied, 5_000_000), `write ${i}`).toBe(true);
  }
}

function haveAllCaughtUp(cluster: SimulatedCluster): boolean {
  const index = cluster.invariants.appliedIndex;
  return cluster.status().every((status) => status?.phase === 'running' && status.appliedIndex === index);
}

function expectEqualStates(cluster: SimulatedCluster, context: string): void {
  expect(
    cluster.runUntil(() => haveAllCaughtUp(cluster), 10_000_000),
    context,
  ).toBe(true);
  const [first, ...others] = cluster.ids.map((id) => cluster.member(id).stateBytes() as Uint8Array);
  for (const other of others) expect(equalBytes(other, first as Uint8Array), context).toBe(true);
}

/** Returns a cluster whose member 3 is down and has missed most of the first `entries` writes. */
function createLaggingCluster(options: Omit<ClusterOptions, 'members'>, entries = 45): SimulatedCluster {
  const cluster = new SimulatedCluster({ members: 3, ...SMALL_THRESHOLDS, ...options });
  cluster.runUntil(() => cluster.status().every((status) => status?.registered === true), 3_000_000);
  write(cluster, 0, 3);
  cluster.crash(3);
  write(cluster, 3, entries);
  // Waits until the stores are durable and the logs are compacted.
  cluster.run(300_000);
  return cluster;
}

it('no acknowledged write is lost if power fails at any step of writing a snapshot (R17, DS1)', () => {
  let crashPointCount = 0;
  for (let point = 1; ; point++) {
    let operationCount = 0;
    const bugHooks = observeDisk((_, operation) => {
      if (isSnapshotOperation(operation) || operation.type === 'syncDirectory' || operation.type === 'list')
        operationCount++;
    });
    const cluster = new SimulatedCluster({ seed: point, members: 1, ...SMALL_THRESHOLDS, bugHooks });
    write(cluster, 0, 15);
    operationCount = 0;
    let lastWrite = 14;
    for (let i = 15; i < 50 && operationCount < point; i++) {
      const id = cluster.propose(1, put(`${i % 20}`, `${i}`.padEnd(300)));
      const isApplied = (): boolean => cluster.outcome(id).type === 'applied';
      expect(cluster.runUntil(() => isApplied() || operationCount >= point, 5_000_000)).toBe(true);
      if (isApplied()) lastWrite = i;
    }
    if (operationCount < point) break;
    crashPointCount++;
    cluster.crash(1);
    cluster.restart(1);
    write(cluster, lastWrite + 1, lastWrite + 3);
    const id = cluster.read(1, { type: 'range', key: utf8(`${lastWrite % 20}`) });
    cluster.runUntil(() => cluster.outcome(id).type === 'answer', 2_000_000);
    const outcome = cluster.outcome(id);
    const response = outcome.type === 'answer' && outcome.answer.type === 'ok' ? outcome.answer.response : null;
    expect(response?.type === 'range' && text(response.kvs[0]?.value ?? utf8('')).trim()).toBe(`${lastWrite}`);
  }
  expect(crashPointCount).toBeGreaterThan(20);
});

describe.each(STORAGES)('a member with its state %s', (_, durable) => {
  it('catches up after losing power at any step of a snapshot transfer or install (R17, DS2)', () => {
    let crashPointCount = 0;
    for (let point = 1; ; point++) {
      let operationCount = 0;
      let laggingWorld: World | null = null;
      const bugHooks = observeDisk((world, operation) => {
        const isCrashPoint =
          isSnapshotOperation(operation) || operation.type === 'syncDirectory' || operation.type === 'list';
        if (world === laggingWorld && isCrashPoint) operationCount++;
      });
      const cluster = createLaggingCluster({ seed: point, durable, bugHooks });
      laggingWorld = cluster.member(3).world;
      cluster.restart(3);
      const isDone = cluster.runUntil(
        () => operationCount >= point || cluster.invariants.snapshotsInstalled > 0,
        5_000_000,
      );
      expect(isDone).toBe(true);
      if (operationCount < point) break;
      crashPointCount++;
      cluster.crash(3);
      cluster.restart(3);
      expectEqualStates(cluster, `crash at operation ${point}`);
    }
    expect(crashPointCount).toBeGreaterThan(20);
  });

  it('catches up if the leader loses power while reading any of the first chunks (R18, DS4)', () => {
    for (let point = 1; point <= 8; point++) {
      let readCount = 0;
      const bugHooks = observeDisk((_world, operation) => {
        if (operation.type === 'read' && isSnapshotOperation(operation)) readCount++;
      });
      const cluster = createLaggingCluster({ seed: point, durable, bugHooks });
      readCount = 0;
      cluster.restart(3);
      expect(cluster.runUntil(() => readCount >= point, 5_000_000)).toBe(true);
      const leader = cluster.leader();
      cluster.crash(leader);
      cluster.run(200_000);
      cluster.restart(leader);
      expectEqualStates(cluster, `crash at read ${point}`);
    }
  });

  it('continues an interrupted transfer where it stopped, with the same snapshot (R18, DS4)', () => {
    const cluster = createLaggingCluster({ seed: 3, durable });
    const offsets: number[] = [];
    const indexes = new Set<number>();
    cluster.filter = (_from, to, message) => {
      if (to === 3 && message.type === 'snapshotChunk') {
        offsets.push(message.offset);
        indexes.add(message.index);
      }
      return 'deliver';
    };
    cluster.restart(3);
    expect(cluster.runUntil(() => offsets.length >= 10, 5_000_000)).toBe(true);
    cluster.partition([3], [1, 2]);
    cluster.run(50_000);
    const earlierOffsets = offsets.splice(0);
    // Meanwhile, members 1 and 2 take newer snapshots.
    write(cluster, 45, 90);
    cluster.heal();
    expectEqualStates(cluster, 'after healing');
    expect(Math.min(...offsets)).toBeGreaterThan(1_000);
    expect(Math.min(...offsets)).toBeLessThanOrEqual(Math.max(...earlierOffsets));
    expect(indexes.size).toBe(1);
    expect(cluster.invariants.snapshotsInstalled).toBe(1);
  });

  it('needs only one snapshot on a slow link, while new writes compact the log (R18, DS4)', () => {
    const cluster = createLaggingCluster({ seed: 1, durable });
    cluster.setNetworkConditions({ ...NORMAL_NETWORK, bytesPerSecond: 100_000 });
    cluster.restart(3);
    write(cluster, 45, 200, 20);
    expectEqualStates(cluster, 'after the writes');
    expect(cluster.invariants.snapshotsInstalled).toBe(1);
  });

  it('keeps only the snapshot files that it needs (DS6)', () => {
    const cluster = createLaggingCluster({ seed: 2, durable }, 100);
    cluster.restart(3);
    write(cluster, 100, 160);
    expectEqualStates(cluster, 'after member 3 has rejoined');
    for (const id of cluster.ids) cluster.crash(id);
    for (const id of cluster.ids) cluster.restart(id);
    write(cluster, 160, 161);
    cluster.run(500_000);
    for (const id of cluster.ids) {
      const listing = cluster.member(id).world.files.execute({ type: 'list' });
      const files = listing.type === 'names' ? listing.names.filter((name) => name.startsWith('snapshot')) : [];
      expect(files.length).toBe(durable ? 0 : 1);
    }
  });
});

it('a snapshot is saved one chunk at a time, and writes are applied in between (R17, DS3)', () => {
  let appendCount = 0;
  let maxAppendBytes = 0;
  let syncCount = 0;
  const bugHooks = observeDisk((_, operation) => {
    if (!isSnapshotOperation(operation)) return;
    if (operation.type === 'append') {
      appendCount++;
      maxAppendBytes = Math.max(maxAppendBytes, operation.bytes.length);
    }
    if (operation.type === 'sync') syncCount++;
  });
  const cluster = new SimulatedCluster({ seed: 1, members: 1, ...SMALL_THRESHOLDS, snapshotEntries: 100, bugHooks });
  write(cluster, 0, 98, 1_000);
  expect(appendCount).toBe(0);
  expect(cluster.runUntil(() => cluster.leader() !== 0, 1_000_000)).toBe(true);
  let writesDuringSnapshot = 0;
  for (let i = 98; i < 140 && syncCount === 0; i++) {
    write(cluster, i, i + 1);
    if (appendCount > 0 && syncCount === 0) writesDuringSnapshot++;
  }
  expect(writesDuringSnapshot).toBeGreaterThan(5);
  expect(appendCount).toBeGreaterThan(30);
  expect(maxAppendBytes).toBe(512);
});

it('a leader does not send a corrupt snapshot: it stops and explains how to recover (R20, DS5)', () => {
  const cluster = createLaggingCluster({ seed: 1, mayStop: true });
  const leader = cluster.leader();
  const { files } = cluster.member(leader).world;
  const listing = files.execute({ type: 'list' });
  const file = listing.type === 'names' ? listing.names.find((name) => name.startsWith('snapshot-')) : undefined;
  files.corrupt(file ?? '', 1_000);
  cluster.restart(3);
  expect(cluster.runUntil(() => cluster.stopped.has(leader), 5_000_000)).toBe(true);
  expect(cluster.stopped.get(leader)).toMatchObject({ code: 'CorruptSnapshot' });
  expect(cluster.stopped.get(leader)?.message).toContain('polder member replace');
  expect(
    cluster.runUntil(() => cluster.member(3).status()?.appliedIndex === cluster.invariants.appliedIndex, 5_000_000),
  ).toBe(true);
});

it("a member's own unfinished snapshot does not replace a newer one from the leader (R17, DS2)", () => {
  let ownSnapshotAppends = 0;
  let laggingWorld: World | null = null;
  const bugHooks = observeDisk((world, operation) => {
    if (world === laggingWorld && operation.type === 'append' && operation.file === 'snapshot.part')
      ownSnapshotAppends++;
  });
  const cluster = new SimulatedCluster({ seed: 1, members: 3, ...SMALL_THRESHOLDS, bugHooks });
  cluster.runUntil(() => cluster.status().every((status) => status?.registered === true), 3_000_000);
  write(cluster, 0, 8);
  const laggingMember = cluster.ids.find((id) => id !== cluster.leader()) as number;
  laggingWorld = cluster.member(laggingMember).world;
  for (let i = 8; ownSnapshotAppends < 3; i++) write(cluster, i, i + 1, 10_000);
  cluster.member(laggingMember).world.setDiskSlowness(50);
  cluster.partition(
    [laggingMember],
    cluster.ids.filter((id) => id !== laggingMember),
  );
  // Overwrite the large values and compact the history, so that the next snapshot is much smaller.
  for (let i = 0; i < 20; i++) write(cluster, i, i + 1, 1);
  const compactionId = cluster.propose(cluster.leader(), { type: 'compact', revision: 40 });
  expect(cluster.runUntil(() => cluster.outcome(compactionId).type === 'applied', 1_000_000)).toBe(true);
  write(cluster, 20, 65, 1);
  const leaderFirstIndex = () => cluster.member(cluster.leader()).status()?.firstIndex ?? 0;
  expect(cluster.runUntil(() => leaderFirstIndex() > 60, 2_000_000)).toBe(true);
  cluster.heal();
  expect(cluster.runUntil(() => cluster.invariants.snapshotsInstalled > 0, 60_000_000)).toBe(true);
  const installedIndex = cluster.member(laggingMember).status()?.appliedIndex ?? 0;
  cluster.run(20_000_000);
  cluster.crash(laggingMember);
  cluster.restart(laggingMember);
  cluster.filter = () => 'drop';
  expect(cluster.runUntil(() => cluster.member(laggingMember).status()?.phase === 'running', 3_000_000)).toBe(true);
  expect(cluster.member(laggingMember).status()?.appliedIndex).toBeGreaterThanOrEqual(installedIndex);
});
