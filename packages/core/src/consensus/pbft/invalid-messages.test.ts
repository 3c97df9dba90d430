import { expect, it } from 'vitest';
import { FIRST_CLIENT_ID, MS, PbftCluster } from '../../verification/protocols/pbft/manual-cluster.ts';
import type { Certificate, NewView, ViewChange, Vote } from './message.ts';
import { BATCH_BYTES_MAX } from './pending-requests.ts';

const signers = new PbftCluster(4);
const proofs = signers.proofs(1);

const signVote = (type: Vote['type'], member: number, digest = proofs.emptyBatchDigest) =>
  signers.proofs(member).sign<Vote>({ type, member, view: 0, sequence: 1, digest });
const signViewChange = (member: number, fields: Partial<ViewChange> = {}) =>
  signers
    .proofs(member)
    .sign<ViewChange>({ type: 'viewChange', member, view: 1, stable: 0, proof: [], prepared: [], ...fields });
const signNewView = (member: number, voters: number[], prePrepares: Vote[] = []) =>
  signers.proofs(member).sign<NewView>({
    type: 'newView',
    member,
    view: 1,
    viewChanges: voters.map((id) => signViewChange(id)),
    prePrepares,
  });
const certify = (proposer: number): Certificate => ({
  prePrepare: signVote('prePrepare', proposer),
  prepares: [signVote('prepare', 3), signVote('prepare', 4)],
});

it('a view change needs a member’s signature, and proof of all that it claims', () => {
  expect(proofs.isValidViewChange(signViewChange(2, { prepared: [certify(1)] }))).toBe(true);
  expect(proofs.isValidViewChange(signViewChange(2, { prepared: [certify(2)] }))).toBe(false);
  expect(proofs.isValidViewChange(signViewChange(2, { stable: 4 }))).toBe(false);
  expect(proofs.isValidViewChange({ ...signViewChange(2), member: 3 })).toBe(false);
  expect(proofs.isValidViewChange(signViewChange(5))).toBe(false);
});

it('a new view needs its primary’s signatures and a quorum', () => {
  expect(proofs.isValidNewView(signNewView(2, [2, 3, 4]))).toBe(true);
  expect(proofs.isValidNewView(signNewView(3, [2, 3, 4]))).toBe(false);
  expect(proofs.isValidNewView(signNewView(2, [2, 3, 3]))).toBe(false);
  expect(proofs.isValidNewView(signNewView(2, [2, 3, 4], [signVote('prePrepare', 1)]))).toBe(false);
});

it('empty or mixed votes prove nothing', () => {
  const commits = [signVote('commit', 1), signVote('commit', 2)];
  const otherDigest = proofs.digestBatch([signers.request(FIRST_CLIENT_ID, 1, 'x', 1)]);
  expect(proofs.isCommitProof([...commits, signVote('commit', 3)])).toBe(true);
  expect(proofs.isCommitProof([...commits, signVote('commit', 3, otherDigest)])).toBe(false);
  expect([proofs.isCommitProof([]), proofs.isCheckpointProof([])]).toEqual([false, false]);
});

it('backups execute a proposal only if a client signed its requests', () => {
  const countExecutions = (client: number) => {
    const cluster = new PbftCluster(4, { byzantine: [1] });
    const batch = [cluster.request(client, 1, 'x', 1)];
    cluster.broadcast({ type: 'proposal', prePrepare: signVote('prePrepare', 1, proofs.digestBatch(batch)), batch });
    cluster.run(MS);
    return cluster.executions.length;
  };
  expect([countExecutions(FIRST_CLIENT_ID), countExecutions(1)]).toEqual([3, 0]);
});

it('only a member’s status triggers retransmission', () => {
  const cluster = new PbftCluster(4);
  cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1));
  cluster.run(40 * MS);
  cluster.shouldHold = () => true;
  const status = { type: 'status', view: 0, active: true, executed: 0, stable: 0, missing: [] } as const;
  for (const from of [2, 5]) cluster.deliverTo(1, status, from);
  expect(new Set(cluster.heldMessages.map(({ to }) => to))).toEqual(new Set([2]));
});

it('backups reject a batch above the size limit', () => {
  const cluster = new PbftCluster(4, { byzantine: [1] });
  const key = 'k'.repeat(Math.ceil(BATCH_BYTES_MAX / 8));
  const batch = Array.from({ length: 8 }, (_, i) => cluster.request(FIRST_CLIENT_ID + i, 1, key, 1));
  cluster.shouldHold = () => true;
  cluster.deliverTo(2, { type: 'proposal', prePrepare: signVote('prePrepare', 1, proofs.digestBatch(batch)), batch });
  expect(cluster.heldMessages).toEqual([]);
});
