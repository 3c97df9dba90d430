/**
 * Hand-written event sequences (schedules) that expose injected PBFT bugs. Each returns a description of the violation,
 * or null.
 */

import type { ViewChange, Vote } from '../../../../consensus/pbft/index.ts';
import type { Recording } from '../../zoo/recording.ts';
import { FIRST_CLIENT_ID, MS } from '../manual-cluster.ts';
import type { PbftSimulationOptions } from '../types.ts';
import { clusterWithByzantinePrimary } from './recorded-cluster.ts';

/** A faulty primary serves one client and ignores another. */
export function starvedClient({ rules = {} }: PbftSimulationOptions, recording?: Recording): string | null {
  const cluster = clusterWithByzantinePrimary(rules, recording);
  const proofs = cluster.proofs(1);
  cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'starved', 1));
  for (let sequence = 1; cluster.status(2).view === 0 && sequence <= 60; sequence++) {
    const batch = [cluster.request(FIRST_CLIENT_ID + 1, sequence, 'x', sequence)];
    const vote = { type: 'prePrepare', member: 1, view: 0, sequence, digest: proofs.digestBatch(batch) } as const;
    const prePrepare = proofs.sign<Vote>(vote);
    cluster.broadcast({ type: 'proposal', prePrepare, batch });
    cluster.broadcast(proofs.sign<Vote>({ ...vote, type: 'commit' }));
    cluster.run(40 * MS);
  }
  if (cluster.status(2).view > 0) return null;
  return `a client has waited for ${cluster.nowUs / MS} ms, while a faulty primary serves another one`;
}

/**
 * The primary is silent. Two of the three correct members have a pending request, so they start a view change. To reach
 * a quorum they need the third member, which never saw the request.
 */
export function unawareMember({ rules = {} }: PbftSimulationOptions, recording?: Recording): string | null {
  const cluster = clusterWithByzantinePrimary(rules, recording);
  cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1), [2, 3]);
  cluster.run(600 * MS);
  if (cluster.countRepliesByResult(FIRST_CLIENT_ID, 1).size > 0) return null;
  return 'two members started a view change 200 ms ago, and still wait for a third that has no pending request';
}

/** A faulty primary lets only member 3 execute a batch. Its view change then claims that another one was prepared. */
export function forgedProof({ rules = {} }: PbftSimulationOptions, recording?: Recording): string | null {
  const cluster = clusterWithByzantinePrimary(rules, recording);
  const proofs = cluster.proofs(1);
  const batch = [cluster.request(FIRST_CLIENT_ID, 1, 'x', 1)];
  const vote = { type: 'prePrepare', member: 1, view: 0, sequence: 1, digest: proofs.digestBatch(batch) } as const;
  cluster.shouldDrop = (_, to, { type }) => type === 'commit' && to !== 3;
  cluster.broadcast({ type: 'proposal', prePrepare: proofs.sign<Vote>(vote), batch });
  cluster.run(MS);
  cluster.shouldDrop = (from, to) => from === 3 || to === 3;
  const otherVote = { ...vote, view: 1, digest: proofs.emptyBatchDigest };
  const prepared = [{ prePrepare: proofs.sign<Vote>(otherVote), prepares: [] }];
  const viewChange = { type: 'viewChange', member: 1, view: 1, stable: 0, proof: [], prepared } as const;
  cluster.broadcast(proofs.sign<ViewChange>(viewChange), [2, 4]);
  cluster.run(600 * MS);
  cluster.broadcast(proofs.sign<Vote>({ ...otherVote, type: 'prepare' }), [2, 4]);
  cluster.broadcast(proofs.sign<Vote>({ ...otherVote, type: 'commit' }), [2, 4]);
  cluster.run(MS);
  const haveExecuted = [2, 3].every((member) => cluster.status(member).executed > 0);
  if (!haveExecuted || cluster.digestAt(2, 1) === cluster.digestAt(3, 1)) return null;
  return 'members 2 and 3 have executed different batches as number 1';
}
