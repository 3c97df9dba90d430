/** In titles, the PB codes refer to consensus/pbft/SPEC.md, the B codes to zoo/README.md, and § to the PBFT paper. */
import { describe, expect, it } from 'vitest';
import type { Checkpoint, Vote } from '../../../consensus/pbft/index.ts';
import { FIRST_CLIENT_ID, MS, PbftCluster } from './manual-cluster.ts';

function writeRange(cluster: PbftCluster, from: number, to: number): void {
  for (let i = from; i <= to; i++) {
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID + (i % 5), i, `key ${i % 7}`, i), [1]);
    cluster.run(MS);
  }
}

describe('PBFT, checkpoints (§4.3)', () => {
  it('a checkpoint is stable when three of four members have the same state, and not before (B6, PB17)', () => {
    const cluster = new PbftCluster(4, { byzantine: [1] });
    cluster.shouldDrop = () => true;
    for (let sequence = 1; sequence <= 4; sequence++) {
      const batch = [cluster.request(FIRST_CLIENT_ID, sequence, 'x', sequence)];
      const digest = cluster.proofs(1).digestBatch(batch);
      const commits = [1, 3, 4].map((member) =>
        cluster.proofs(member).sign<Vote>({ type: 'commit', member, view: 0, sequence, digest }),
      );
      for (const id of [2, 3]) cluster.deliverTo(id, { type: 'committed', commits, batch });
    }
    const sendCheckpoint = (member: number, digest: string) => {
      cluster.deliverTo(
        2,
        cluster.proofs(member).sign<Checkpoint>({ type: 'checkpoint', member, sequence: 4, digest }),
      );
    };
    const digest = cluster.stateDigest(3);
    sendCheckpoint(1, 'other');
    sendCheckpoint(3, digest);
    expect(cluster.status(2)).toMatchObject({ executed: 4, stable: 0 });
    sendCheckpoint(4, 'other');
    expect(cluster.status(2).stable).toBe(0);
    sendCheckpoint(4, digest);
    expect(cluster.status(2).stable).toBe(4);
  });

  it('a member that missed a stable checkpoint fetches the state from the others in chunks (B6, PB18)', () => {
    const cluster = new PbftCluster(4);
    cluster.shouldDrop = (from, to) => from === 4 || to === 4;
    writeRange(cluster, 1, 40);
    cluster.shouldDrop = () => false;
    expect(cluster.status(4).executed).toBe(0);
    // Forged content is not accepted as a chunk of the state.
    cluster.deliverTo(4, { type: 'content', bytes: new Uint8Array(40) });
    cluster.run(1_000 * MS);
    expect(cluster.status(4)).toMatchObject({ executed: 40, transfers: 1 });
    expect(cluster.pbft(4).state()).toEqual(cluster.pbft(1).state());
  });

  it('a member that missed only empty batches reuses its local state for the checkpoint (B6, PB18)', () => {
    const cluster = new PbftCluster(4);
    writeRange(cluster, 1, 4);
    cluster.shouldDrop = (from, to) => from === 4 || to === 4;
    // A new view fills gaps with empty batches, which change nothing.
    const digest = cluster.proofs(1).digestBatch([]);
    for (let sequence = 5; sequence <= 8; sequence++) {
      const commits = [1, 2, 3].map((member) =>
        cluster.proofs(member).sign<Vote>({ type: 'commit', member, view: 0, sequence, digest }),
      );
      cluster.broadcast({ type: 'committed', commits, batch: [] }, [1, 2, 3]);
    }
    cluster.run(MS);
    expect(cluster.status(1)).toMatchObject({ executed: 8, stable: 8 });
    expect(cluster.status(4)).toMatchObject({ executed: 4, stable: 4 });
    cluster.shouldDrop = () => false;
    cluster.run(300 * MS);
    expect(cluster.status(4)).toMatchObject({ executed: 8, stable: 8, transfers: 1 });
    expect(cluster.pbft(4).state()).toEqual(cluster.pbft(1).state());
  });

  it('the state includes the last replies, so an earlier request is not executed again (B7, PB7)', () => {
    const cluster = new PbftCluster(4, { byzantine: [1] });
    const proofs = cluster.proofs(1);
    const propose = (sequence: number, timestamp: number, to: readonly number[]) => {
      const batch = [cluster.request(FIRST_CLIENT_ID, timestamp, 'x', timestamp)];
      const vote = { type: 'prePrepare', member: 1, view: 0, sequence, digest: proofs.digestBatch(batch) } as const;
      const prePrepare = proofs.sign<Vote>(vote);
      cluster.broadcast({ type: 'proposal', prePrepare, batch }, to);
      cluster.broadcast(proofs.sign<Vote>({ ...vote, type: 'commit' }), to);
      cluster.run(MS);
    };
    cluster.shouldDrop = (from, to) => from === 4 || to === 4;
    // The test signs the commits of member 4, which is partitioned.
    for (let i = 1; i <= 4; i++) {
      const digest = proofs.digestBatch([cluster.request(FIRST_CLIENT_ID, i, 'x', i)]);
      cluster.broadcast(
        cluster.proofs(4).sign<Vote>({ type: 'commit', member: 4, view: 0, sequence: i, digest }),
        [2, 3],
      );
      propose(i, i, [2, 3]);
    }
    cluster.broadcast(
      proofs.sign<Checkpoint>({ type: 'checkpoint', member: 1, sequence: 4, digest: cluster.stateDigest(2) }),
      [2, 3],
    );
    cluster.shouldDrop = () => false;
    cluster.run(300 * MS);
    expect(cluster.status(4)).toMatchObject({ executed: 4, transfers: 1 });
    propose(5, 3, [2, 3, 4]);
    cluster.run(MS);
    expect(cluster.status(4).executed).toBe(5);
    expect(cluster.executions.filter(({ member }) => member === 4)).toEqual([]);
    expect(cluster.pbft(4).state()).toEqual(cluster.pbft(2).state());
  });

  it('a restart restores the state and the last replies from a compacted log (PB16)', () => {
    const cluster = new PbftCluster(4);
    writeRange(cluster, 1, 42);
    const state = cluster.pbft(3).state();
    expect(cluster.members.get(3)?.log.length).toBeLessThan(20);
    for (const id of cluster.ids) cluster.crash(id);
    for (const id of cluster.ids) cluster.start(id);
    expect(cluster.status(3).executed).toBe(40);
    cluster.run(200 * MS);
    expect(cluster.pbft(3).state()).toEqual(state);
    expect(cluster.executions.filter(({ member, timestamp }) => member === 3 && timestamp <= 40).length).toBe(40);
  });

  it('accepts a view change from a restarted member with higher watermarks than its peers (PB19)', () => {
    const cluster = new PbftCluster(4);
    writeRange(cluster, 1, 4);
    // Only member 2 receives checkpoints after the one at sequence number 4.
    cluster.shouldDrop = (_, to, { type }) => type === 'checkpoint' && to !== 2;
    writeRange(cluster, 5, 19);
    cluster.crash(2);
    cluster.start(2);
    cluster.crash(1);
    cluster.shouldDrop = () => false;
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID + 9, 1, 'x', 99), [2, 3, 4]);
    cluster.run(1_500 * MS);
    expect(cluster.countRepliesByResult(FIRST_CLIENT_ID + 9, 1)).toEqual(new Map([['99', 3]]));
  });
});
