import { describe, expect, it } from 'vitest';
import { utf8 } from '../base/bytes.ts';
import { PaxosCluster } from '../verification/protocols/paxos/protocol.ts';
import { SimulatedCluster } from '../verification/protocols/raft/protocol.ts';

const OPTIONS = {
  members: 3,
  snapshotEntries: 5,
  trailingEntries: 2,
  snapshotChunkBytes: 512,
  checkpoints: { checkpointUs: 5_000 },
  durable: true,
};

describe.each([
  ['Raft', SimulatedCluster],
  ['Multi-Paxos', PaxosCluster],
])('with %s, a member that needs compacted entries', (_, Cluster) => {
  it.each([1, 2, 3])('catches up with one snapshot under steady writes (seed %i)', (seed) => {
    const cluster = new Cluster({ ...OPTIONS, seed });
    const write = (count: number): void => {
      for (let i = 0; i < count; i++) {
        cluster.propose(cluster.leader(), { type: 'put', key: utf8(`${i % 40}`), value: new Uint8Array(100) });
        cluster.run(4_000);
      }
    };
    cluster.run(1_000_000);
    const laggingMember = (cluster.leader() % 3) + 1;
    cluster.crash(laggingMember);
    write(300);
    cluster.restart(laggingMember);
    write(500);
    expect(cluster.invariants.snapshotsInstalled).toBe(1);
    expect(cluster.member(laggingMember).status()?.appliedIndex).toBeGreaterThan(780);
    expect(cluster.member(cluster.leader()).status()?.firstIndex).toBeGreaterThan(760);
  });
});
