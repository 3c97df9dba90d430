/**
 * These tests force snapshot installations. They partition a follower until the leader has truncated the log entries
 * that the follower needs.
 */
import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import { utf8 } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { closeMembers, STABLE_TIMING, startClusterOf } from '@polder/test-support/in-process-cluster';
import { afterEach, expect, test } from 'vitest';
import {
  ALL_KEYS,
  connectClient,
  inclusiveRange,
  openWatch,
  readRevisionsThrough,
  readState,
} from '../../../../test/api/etcd/robustness/calls.ts';
import { enableAuth } from '../../../../test/client.ts';
import { type Member, startMember } from '../../../embed/member/member.ts';
import { LmdbStorage, type LmdbStorageOptions } from '../../../storage/lmdb-storage.ts';

const SHORT_LOG = {
  snapshotEntries: 5,
  trailingEntries: 1,
  checkpoints: { checkpointUs: 5_000 },
  // A leader normally retains its log for a follower that installs a snapshot. Disable that to force another one.
  snapshots: { heldBytes: 0 },
};
const PUTS = 40;

afterEach(closeMembers);

async function setUp() {
  /** Number of stores that each member has created. Each snapshot is installed into a new store. */
  const storeCounts = new Map<string, number>();
  /** While `isActive` is true, creating the store for a snapshot installation blocks until `resume` is called. */
  const pause = { isActive: false, blockedCalls: [] as (() => void)[] };
  const resume = (): void => {
    for (const create of pause.blockedCalls.splice(0)) create();
  };
  const storageFactory = (name: string) => (options: LmdbStorageOptions) => {
    const storage = new LmdbStorage(options);
    const create = storage.create.bind(storage);
    storage.create = (...args) => {
      storeCounts.set(name, (storeCounts.get(name) ?? 0) + 1);
      if (pause.isActive && name === lagging.name) pause.blockedCalls.push(() => create(...args));
      else create(...args);
    };
    return storage;
  };
  const { members, leader, followers, network } = await startClusterOf(
    (placement) =>
      startMember(
        { ...placement, timing: STABLE_TIMING },
        { sizes: SHORT_LOG, createStorage: storageFactory(placement.name) },
      ),
    (member) => member.put('ready', '', { timeoutMs: 60_000 }),
    { transport: 'mixed', directory: temporaryDirectory() },
  );
  const [lagging, other] = followers;
  await lagging.get('ready');
  const laggingStoreCount = (): number => storeCounts.get(lagging.name) ?? 0;
  /**
   * Runs `duringPartition` while the follower is partitioned, and returns once the follower has begun to install a
   * snapshot.
   */
  const forceSnapshot = async (duringPartition = async (): Promise<void> => undefined): Promise<void> => {
    // Retry with more puts, because how soon the leader truncates its log depends on the disk's speed.
    for (let puts = PUTS, hasSnapshot = false; !hasSnapshot; puts *= 2) {
      network.cut(lagging.name);
      const initialCount = laggingStoreCount();
      if (puts === PUTS) await duringPartition();
      for (let index = 0; index < puts; index++) await leader.put(`key${index % 7}`, 'v');
      network.heal();
      // A test may have transferred leadership, so ask the initial leader who leads now.
      await expect.poll(() => lagging.leader()?.name).toBe(leader.leader()?.name);
      resume();
      await expect
        .poll(() => laggingStoreCount() > initialCount || isCaughtUp(lagging, leader), { interval: 1 })
        .toBe(true);
      hasSnapshot = laggingStoreCount() > initialCount;
    }
  };
  const expectEqualMembers = async (user?: string): Promise<void> => {
    await expect.poll(() => members.every((member) => isCaughtUp(member, leader) && member.leader())).toBeTruthy();
    const anonymousClients = await Promise.all(members.map(connectClient));
    const states = [];
    for (const client of anonymousClients)
      states.push(await readState(user === undefined ? client : await client.loginAs(user)));
    expect(states).toEqual([states[0], states[0], states[0]]);
  };
  return { leader, lagging, other, pause, resume, forceSnapshot, expectEqualMembers };
}

function isCaughtUp(member: Member, leader: Member): boolean {
  return member.status().appliedIndex >= leader.status().commitIndex;
}

test('a member that gets its user accounts from a snapshot authorizes writes like its peers', async () => {
  const { leader, forceSnapshot, expectEqualMembers } = await setUp();
  const anonymousClient = await connectClient(leader);
  await forceSnapshot(() => enableAuth(anonymousClient));
  const ann = await anonymousClient.loginAs('ann');
  await ann.put('allowed');
  await expect(ann.put('forbidden')).rejects.toThrow('permission denied');
  await expectEqualMembers('root');
});

test('a watch stays in order, without gaps or duplicates, across a snapshot installation', async () => {
  const { leader, lagging, forceSnapshot } = await setUp();
  const stream = await openWatch(lagging, { ...ALL_KEYS, start_revision: 2 });
  await forceSnapshot();
  const { revision } = await leader.put('last', '');
  expect(await readRevisionsThrough(stream, revision)).toEqual(inclusiveRange(2, revision));
});

test('a watch that starts at a future revision gets no earlier events after a snapshot install', async () => {
  const { leader, lagging, forceSnapshot } = await setUp();
  // One watch starts at a revision that the snapshot covers, and the other at a later revision.
  const startRevisions = [PUTS / 2, 5 * PUTS];
  const streams = await Promise.all(
    startRevisions.map((start) => openWatch(lagging, { ...ALL_KEYS, start_revision: start })),
  );
  await forceSnapshot();
  while (leader.status().revision < 5 * PUTS) await leader.put('later', '');
  const { revision } = leader.status();
  const receivedRevisions = await Promise.all(streams.map((stream) => readRevisionsThrough(stream, revision)));
  expect(receivedRevisions).toEqual(startRevisions.map((start) => inclusiveRange(start, revision)));
});

test('members converge after several snapshots, each sent before the previous one is installed', async () => {
  const { leader, other, pause, resume, forceSnapshot, expectEqualMembers } = await setUp();
  pause.isActive = true;
  await forceSnapshot();
  // A leader finishes one snapshot transfer before it starts another. A new leader, however, sends its snapshot while
  // the previous snapshot is still being installed.
  for (const [from, to] of [
    [leader, leader],
    [leader, other],
    [other, other],
    [other, leader],
  ] as const) {
    expect(pause.blockedCalls).toHaveLength(1);
    await forceSnapshot(async () => {
      if (from !== to) await from.transferLeadership(to.name);
    });
  }
  pause.isActive = false;
  resume();
  await expectEqualMembers();
});

test('members converge after a defragmentation during the installation of a snapshot', async () => {
  const { lagging, forceSnapshot, expectEqualMembers } = await setUp();
  const client = await connectClient(lagging);
  const defragment = () => client.call('Maintenance/Defragment', rpc.DefragmentRequest);
  for (let round = 0; round < 2; round++) {
    await forceSnapshot();
    // A member may reject defragmentation while its store is being replaced.
    await Promise.allSettled([defragment(), defragment()]);
  }
  await expectEqualMembers();
  await defragment();
  await expectEqualMembers();
});

test('a transaction that reads a compacted revision fails at every member, and writes nothing', async () => {
  const { leader, lagging, forceSnapshot, expectEqualMembers } = await setUp();
  await forceSnapshot(async () => leader.compact((await leader.put('key', 'v')).revision));
  const { revision } = leader.status();
  const success = [
    { type: 'put', key: utf8('written'), value: utf8('v') },
    { type: 'range', key: utf8('ready'), revision: 2 },
  ] as const;
  await expectEqualMembers();
  for (const member of [leader, lagging]) {
    const result = await member.propose({ type: 'txn', compare: [], success, failure: [] }, {});
    expect(result).toEqual({ type: 'error', code: 'compacted' });
  }
  await expectEqualMembers();
  expect(lagging.status().revision).toBe(revision);
});
