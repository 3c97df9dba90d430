/**
 * Injected bugs in writing, sending and installing chunked snapshots (Raft paper §7). In each definition, `breaks`
 * describes the bug, `change` injects it, and `directed` names the special scenario required to expose it.
 */

import { utf8 } from '../../../../base/bytes.ts';
import { Violation } from '../../../simulation/errors.ts';
import { NORMAL_NETWORK } from '../../../simulation/world/network.ts';
import type { Recording } from '../../zoo/recording.ts';
import { withRecording } from '../../zoo/store-recording.ts';
import { type ClusterOptions, SimulatedCluster } from '../protocol.ts';
import { defineRaftBugs } from './define-raft-bugs.ts';
import type { Schedule } from './schedules.ts';

const WHY_SCHEDULE_NEEDED =
  'the checksum catches the damage and the snapshot is resent; only this schedule treats a resend as a failure';

const put = (key: number, bytes: number) =>
  ({ type: 'put', key: utf8(`${key}`), value: new Uint8Array(bytes) }) as const;

/**
 * Returns a cluster in which member 3 was down while the others accepted writes and compacted their logs. Member 3 has
 * just restarted, and the leader has not sent it a snapshot yet.
 */
function createLaggingCluster(
  options: Omit<ClusterOptions, 'members'>,
  keyCount: number,
  valueBytes: number,
  recording?: Recording,
): SimulatedCluster {
  const cluster = new SimulatedCluster({
    members: 3,
    snapshotEntries: 20,
    trailingEntries: 2,
    checkpoints: { checkpointUs: 50_000 },
    ...options,
  });
  withRecording(cluster, recording);
  cluster.runUntil(() => cluster.status().every((status) => status?.registered === true), 3_000_000);
  cluster.run(300_000);
  cluster.crash(3);
  cluster.runUntil(() => cluster.leader() !== 0, 3_000_000);
  for (let i = 0; i < 50; i++) {
    cluster.propose(cluster.leader(), put(i % keyCount, valueBytes));
    cluster.run(3_000);
  }
  cluster.restart(3);
  return cluster;
}

function hasLaggingMember(cluster: SimulatedCluster): boolean {
  const applied = cluster.invariants.appliedIndex;
  return cluster.status().some((status) => status === null || status.appliedIndex !== applied);
}

/**
 * Disturbs a snapshot transfer with lost messages, duplicated messages and a leader change. The schedule fails if the
 * member receives a whole snapshot and then asks for it again from offset 0. That means the checksum did not match.
 * Since the disks are healthy, the member must have assembled the chunks wrongly.
 */
export const snapshotOverLossyNetwork: Schedule = (bugHooks, seed, recording) => {
  const cluster = createLaggingCluster(
    { seed, bugHooks, durable: seed % 2 === 0, snapshotChunkBytes: 512 },
    40,
    200,
    recording,
  );
  cluster.setNetworkConditions({
    ...NORMAL_NETWORK,
    lossPerMillion: 50_000,
    duplicatePerMillion: 200_000,
    spikePerMillion: 100_000,
    spikeUs: 5_000,
  });
  const snapshotSizes = new Set<number>();
  let hasWholeSnapshot = false;
  let rejectedIndex = 0;
  let chunkCount = 0;
  let maxChunks = 6;
  cluster.filter = (from, to, message) => {
    if (message.type === 'snapshotChunk' && to === 3) {
      if (chunkCount++ >= maxChunks) return 'drop';
      if (message.done) snapshotSizes.add(message.offset + message.data.length);
    }
    if (message.type === 'snapshotReply' && from === 3 && !message.installed) {
      if (hasWholeSnapshot && message.nextOffset === 0) rejectedIndex = message.index;
      hasWholeSnapshot = snapshotSizes.has(message.nextOffset);
    }
    return 'deliver';
  };
  cluster.runUntil(() => chunkCount >= maxChunks, 3_000_000);
  const leader = cluster.leader();
  if (leader === 1 || leader === 2) {
    // Write more, so that the next leader has a different snapshot.
    for (let i = 0; i < 25; i++) cluster.propose(leader, put(i, 200));
    cluster.run(50_000);
    cluster.crash(leader);
    cluster.run(1_000);
    cluster.restart(leader);
  }
  maxChunks = Number.POSITIVE_INFINITY;
  cluster.runUntil(() => rejectedIndex > 0 || !hasLaggingMember(cluster), 10_000_000);
  if (rejectedIndex === 0) return;
  const sentence = `member 3 received the snapshot at index ${rejectedIndex} completely, on a healthy disk, but it failed verification`;
  throw new Violation('Snapshot transfer', sentence, cluster.nowUs);
};

/**
 * Under continuous writes, the leader creates snapshots faster than it can send one to member 3. The link is fast
 * enough for ordinary log replication, so member 3 must still catch up.
 */
export const snapshotsUnderLoad: Schedule = (bugHooks, seed, recording) => {
  const cluster = createLaggingCluster({ seed, bugHooks, snapshotChunkBytes: 4_096 }, 20, 4_000, recording);
  cluster.setNetworkConditions({ ...NORMAL_NETWORK, bytesPerSecond: 500_000 });
  while (cluster.invariants.snapshotsInstalled < 5) {
    const leader = cluster.leader();
    if (leader !== 0) for (let i = 0; i < 2; i++) cluster.propose(leader, put(i, 20));
    cluster.run(10_000);
    const lag = cluster.invariants.appliedIndex - (cluster.member(3).status()?.appliedIndex ?? 0);
    if (cluster.invariants.snapshotsInstalled > 0 && lag < 10) return;
  }
  const sentence = `member 3 installed ${cluster.invariants.snapshotsInstalled} snapshots in a row, each too old to resume replication from`;
  throw new Violation('Liveness', sentence, cluster.nowUs);
};

export const SNAPSHOT_BUGS = defineRaftBugs({
  'r17-chunk-at-any-offset': {
    breaks: "a snapshot's chunk is appended regardless of its offset, so a duplicate is stored twice",
    source: 'Raft paper, Figure 13: "write data into snapshot file at given offset"',
    change: { snapshotRules: { fits: () => true } },
    directed: { why: WHY_SCHEDULE_NEEDED, schedule: snapshotOverLossyNetwork },
  },
  'r17-goes-on-with-another-snapshot': {
    breaks: 'a new leader continues a transfer with its own, different snapshot',
    source: 'Raft paper, Figure 13: "if existing snapshot with a smaller index, discard it"',
    change: { snapshotRules: { continues: () => true } },
    directed: { why: WHY_SCHEDULE_NEEDED, schedule: snapshotOverLossyNetwork },
  },
  'r17-named-before-it-is-synced': {
    extraRules: ['R24'],
    breaks: 'the log refers to a received snapshot before its bytes are durable',
    source: 'zoo rule R17; Pillai and others, "All File Systems Are Not Created Equal", OSDI 2014',
    change: { snapshotRules: { syncsArrived: () => false } },
  },
  'r17-named-before-its-name-is-durable': {
    extraRules: ['R24'],
    breaks: 'the log refers to a snapshot whose file name is not yet durable',
    source: 'Pillai and others, "All File Systems Are Not Created Equal", OSDI 2014',
    change: { snapshotRules: { syncsName: () => false } },
  },
  'r17-takes-the-state-back': {
    breaks: 'a member installs a snapshot that is older than its own state',
    source: 'Raft paper §7: "the follower may receive a snapshot that describes a prefix of its log"',
    change: { rules: { mayInstall: () => true } },
  },
  'r17-watches-miss-a-snapshot': {
    breaks: "watches miss the changes that arrived with a peer's snapshot",
    source:
      'etcd-io/etcd, server/storage/mvcc/watchable_store.go: "Restore" puts every watcher among those that are behind',
    change: { watchRules: { hasGap: () => false } },
  },
  'r18-compaction-outruns-transfer': {
    breaks: 'the log drops the entries after a snapshot while it is being sent, so another snapshot is needed at once',
    source: 'zoo rule R18; etcd-io/raft, "MaxSizePerMsg" and the snapshot catch-up entries',
    change: {
      rules: { mayForget: (through) => through },
    },
    directed: {
      why: 'it needs continuous writes, and a link that is slower than snapshot creation',
      schedule: snapshotsUnderLoad,
    },
  },
});
