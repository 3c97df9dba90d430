import { describe, expect, it } from 'vitest';
import type { PbftMessage, Vote } from '../../../consensus/pbft/index.ts';
import { FIRST_CLIENT_ID, MS, PbftCluster } from './manual-cluster.ts';

/** Returns a validly signed proposal from the Byzantine member `member`. */
function proposal(cluster: PbftCluster, member: number, view: number, sequence: number, values: readonly number[]) {
  const proofs = cluster.proofs(member);
  const batch = values.map((value) => cluster.request(FIRST_CLIENT_ID + value, 1, 'x', value));
  const digest = proofs.digestBatch(batch);
  const prePrepare = proofs.sign<Vote>({ type: 'prePrepare', member, view, sequence, digest });
  return { type: 'proposal', prePrepare, batch } as const satisfies PbftMessage;
}

function vote(cluster: PbftCluster, member: number, type: Vote['type'], { view, sequence, digest }: Vote): Vote {
  return cluster.proofs(member).sign<Vote>({ type, member, view, sequence, digest });
}

describe('PBFT, the normal case (§4.2 of the paper)', () => {
  it('all members execute the same requests in the same order, and each answers the client (PB1)', () => {
    const cluster = new PbftCluster(4);
    for (let i = 1; i <= 10; i++) cluster.broadcast(cluster.request(FIRST_CLIENT_ID + i, 1, 'x', i), [1]);
    cluster.run(10 * MS);
    for (const id of cluster.ids) expect(cluster.status(id)).toMatchObject({ view: 0, waiting: 0 });
    expect(new Set(cluster.ids.map((id) => cluster.pbft(id).state().join())).size).toBe(1);
    expect(cluster.countRepliesByResult(FIRST_CLIENT_ID + 7, 1)).toEqual(new Map([['7', 4]]));
  });

  it('an equivocating primary cannot make two members execute different batches (B1, PB2)', () => {
    const cluster = new PbftCluster(4, { byzantine: [1] });
    const [proposalA, proposalB] = [proposal(cluster, 1, 0, 1, [1]), proposal(cluster, 1, 0, 1, [2])];
    cluster.deliverTo(2, proposalA);
    cluster.deliverTo(3, proposalB);
    cluster.deliverTo(4, proposalB);
    // The Byzantine primary sends commits for both batches to all members.
    for (const { prePrepare } of [proposalA, proposalB]) cluster.broadcast(vote(cluster, 1, 'commit', prePrepare));
    cluster.run(3_000 * MS);
    const [first, ...rest] = [2, 3, 4].map((id) => cluster.digestAt(id, 1));
    expect(first).not.toBeNull();
    expect(rest).toEqual([first, first]);
    for (const client of [1, 2]) expect(cluster.countRepliesByResult(FIRST_CLIENT_ID + client, 1).size).toBe(1);
  });

  it('a member accepts only the first proposal for a sequence number, even after a power loss (B1, PB2)', () => {
    const cluster = new PbftCluster(4, { byzantine: [1] });
    const [proposalA, proposalB] = [proposal(cluster, 1, 0, 1, [1]), proposal(cluster, 1, 0, 1, [2])];
    cluster.deliverTo(2, proposalA);
    cluster.deliverTo(2, proposalB);
    cluster.crash(2);
    cluster.start(2);
    cluster.deliverTo(2, proposalB);
    cluster.run(100 * MS);
    const prepares = cluster.byzantineInbox.filter(({ from, message }) => from === 2 && message.type === 'prepare');
    expect(new Set(prepares.map(({ message }) => (message as Vote).digest))).toEqual(
      new Set([proposalA.prePrepare.digest]),
    );
  });

  it('a member sends a message only after the records that it depends on are durable (PB3)', () => {
    const cluster = new PbftCluster(4);
    cluster.stalledDisks.add(1);
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1), [1]);
    cluster.run(MS);
    expect(cluster.status(2).highest).toBe(0);
    cluster.stalledDisks.add(2);
    cluster.resumeDisk(1);
    expect(cluster.ids.map((id) => cluster.status(id).executed)).toEqual([1, 1, 1, 1]);
    expect(cluster.countRepliesByResult(FIRST_CLIENT_ID, 1)).toEqual(new Map([['1', 3]]));
    cluster.resumeDisk(2);
    expect(cluster.countRepliesByResult(FIRST_CLIENT_ID, 1)).toEqual(new Map([['1', 4]]));
  });

  it('a member counts its own commit only after the prepare certificate is durable (PB3)', () => {
    const cluster = new PbftCluster(4, { byzantine: [1] });
    cluster.shouldDrop = () => true;
    const { prePrepare, batch } = proposal(cluster, 1, 0, 1, [1]);
    cluster.deliverTo(2, { type: 'proposal', prePrepare, batch });
    cluster.stalledDisks.add(2);
    for (const type of ['prepare', 'commit'] as const)
      for (const member of [3, 4]) cluster.deliverTo(2, vote(cluster, member, type, prePrepare));
    expect(cluster.status(2).executed).toBe(0);
    cluster.resumeDisk(2);
    expect(cluster.status(2).executed).toBe(1);
  });

  it('duplicate votes of one member count once, and votes for other digests do not count (B4, PB4)', () => {
    const cluster = new PbftCluster(4, { byzantine: [1] });
    cluster.shouldDrop = () => true;
    const { prePrepare, batch } = proposal(cluster, 1, 0, 1, [1]);
    cluster.deliverTo(2, { type: 'proposal', prePrepare, batch });
    const primaryCommit = vote(cluster, 1, 'commit', prePrepare);
    cluster.deliverTo(2, { type: 'committed', commits: [primaryCommit, primaryCommit, primaryCommit], batch });
    for (const member of [1, 3, 4])
      cluster.deliverTo(2, vote(cluster, member, 'commit', { ...prePrepare, digest: `other ${member}` }));
    cluster.deliverTo(2, primaryCommit);
    expect(cluster.status(2).executed).toBe(0);
    const otherViewCommits = [3, 4].map((member) => vote(cluster, member, 'commit', { ...prePrepare, view: 1 }));
    for (const commit of otherViewCommits) cluster.deliverTo(2, commit);
    expect(cluster.status(2).executed).toBe(0);
  });

  it('a commit certificate signed by three members is accepted in any view (PB4)', () => {
    const cluster = new PbftCluster(4, { byzantine: [1] });
    const { prePrepare, batch } = proposal(cluster, 1, 0, 1, [1]);
    cluster.shouldDrop = () => true;
    const commits = [1, 3, 4].map((member) => vote(cluster, member, 'commit', prePrepare));
    cluster.deliverTo(2, { type: 'committed', commits: commits.slice(1), batch });
    expect(cluster.status(2).executed).toBe(0);
    cluster.deliverTo(2, { type: 'committed', commits, batch });
    expect(cluster.status(2).executed).toBe(1);
  });

  it('a primary cannot exhaust the sequence numbers: members ignore proposals beyond the window (B5, PB5)', () => {
    const cluster = new PbftCluster(4, { byzantine: [1] });
    for (const sequence of [17, 18, 1_000_000]) cluster.broadcast(proposal(cluster, 1, 0, sequence, [1]));
    expect([2, 3, 4].map((id) => cluster.status(id).highest)).toEqual([0, 0, 0]);
    // 16 is the last sequence number in the window. The next view fills the gap below 16 with empty batches, and
    // continues from 17.
    cluster.broadcast(proposal(cluster, 1, 0, 16, [2]));
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 7));
    cluster.run(3_000 * MS);
    expect(cluster.countRepliesByResult(FIRST_CLIENT_ID, 1)).toEqual(new Map([['7', 3]]));
    expect(cluster.status(2).executed).toBeGreaterThan(16);
  });

  it('the whole batch is rejected if it contains a request that no client has signed (PB6)', () => {
    const cluster = new PbftCluster(4, { byzantine: [1] });
    const proofs = cluster.proofs(1);
    const signed = cluster.request(FIRST_CLIENT_ID, 1, 'x', 1);
    const batch = [signed, { ...signed, client: FIRST_CLIENT_ID + 1 }];
    const vote = { type: 'prePrepare', member: 1, view: 0, sequence: 1, digest: proofs.digestBatch(batch) } as const;
    cluster.broadcast({ type: 'proposal', prePrepare: proofs.sign<Vote>(vote), batch });
    expect([2, 3, 4].map((id) => cluster.status(id).highest)).toEqual([0, 0, 0]);
  });

  it('a retransmitted request gets its reply again, but is executed once (B7, PB7)', () => {
    const cluster = new PbftCluster(4, { byzantine: [1] });
    const request = cluster.request(FIRST_CLIENT_ID, 1, 'x', 1);
    const proofs = cluster.proofs(1);
    for (const sequence of [1, 2]) {
      const batch = [request, request];
      const vote = { type: 'prePrepare', member: 1, view: 0, sequence, digest: proofs.digestBatch(batch) } as const;
      cluster.broadcast({ type: 'proposal', prePrepare: proofs.sign<Vote>(vote), batch });
    }
    cluster.run(MS);
    expect(cluster.status(2).executed).toBe(2);
    const replyCountBefore = cluster.replies.length;
    cluster.broadcast(request);
    cluster.run(MS);
    expect(cluster.replies.length).toBe(replyCountBefore + 3);
    expect(cluster.executions.map(({ member }) => member).sort()).toEqual([2, 3, 4]);
  });

  it('a very large request is executed, even if it follows another large request in the same batch', () => {
    const cluster = new PbftCluster(4);
    const MIB = 1_024 * 1_024;
    cluster.shouldDrop = (_, to) => to === 1;
    const sizes = [0.4 * MIB, 2.7 * MIB];
    for (const [i, size] of sizes.entries())
      cluster.broadcast(cluster.request(FIRST_CLIENT_ID + i, 1, 'k'.repeat(size), 1), [2, 3, 4]);
    cluster.shouldDrop = () => false;
    cluster.run(3_000 * MS);
    expect(sizes.map((_, i) => cluster.countRepliesByResult(FIRST_CLIENT_ID + i, 1).size)).toEqual([1, 1]);
  });

  it('members that were given the same member list in different orders agree on the primary', () => {
    const cluster = new PbftCluster(4, {
      getMemberList: (id) => [id, ...[1, 2, 3, 4].filter((other) => other !== id)],
    });
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1), [1]);
    cluster.run(MS);
    expect(cluster.countRepliesByResult(FIRST_CLIENT_ID, 1)).toEqual(new Map([['1', 4]]));
  });

  it("reads are ordered like writes, never served from one member's local state (B11, PB8)", () => {
    const cluster = new PbftCluster(4);
    cluster.shouldDrop = (_, to) => to === 4;
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1), [1]);
    cluster.run(MS);
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID + 1, 1, 'x', null), [4]);
    expect(cluster.countRepliesByResult(FIRST_CLIENT_ID + 1, 1).size).toBe(0);
    cluster.run(20 * MS);
    cluster.shouldDrop = () => false;
    cluster.run(200 * MS);
    expect(cluster.countRepliesByResult(FIRST_CLIENT_ID + 1, 1)).toEqual(new Map([['1', 4]]));
  });
});
