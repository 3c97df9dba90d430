import { describe, expect, it } from 'vitest';
import {
  type Checkpoint,
  encodePbftRecord,
  type NewView,
  type PbftMessage,
  type ViewChange,
  type Vote,
} from '../../../consensus/pbft/index.ts';
import { invalidSignature } from './frames.ts';
import { FIRST_CLIENT_ID, MS, PbftCluster } from './manual-cluster.ts';

/** Returns the VIEW-CHANGE messages for `view` that the Byzantine members have received, one per sender. */
function receivedViewChanges(cluster: PbftCluster, view: number): ViewChange[] {
  const changes = cluster.byzantineInbox.flatMap(({ message }) =>
    message.type === 'viewChange' && message.view === view ? [message] : [],
  );
  return [...new Map(changes.map((change) => [change.member, change])).values()];
}

function newView(cluster: PbftCluster, viewChanges: readonly ViewChange[], digests: readonly string[]): NewView {
  const [{ view } = { view: 0 }] = viewChanges;
  const proofs = cluster.proofs(primaryOfView(cluster, view));
  const member = primaryOfView(cluster, view);
  const prePrepares = digests.map((digest, i) =>
    proofs.sign<Vote>({ type: 'prePrepare', member, view, sequence: i + 1, digest }),
  );
  return proofs.sign<NewView>({ type: 'newView', member, view, viewChanges, prePrepares });
}

function primaryOfView(cluster: PbftCluster, view: number): number {
  return cluster.ids[view % cluster.ids.length] as number;
}

function emptyViewChange(cluster: PbftCluster, member: number, view: number): ViewChange {
  const change = { type: 'viewChange', member, view, stable: 0, proof: [], prepared: [] } as const;
  return cluster.proofs(member).sign<ViewChange>(change);
}

const isCommit = (_: number, __: number, { type }: PbftMessage): boolean => type === 'commit';

describe('PBFT, view changes (§4.4)', () => {
  it('a new primary replaces a silent one, and prepared requests keep their sequence numbers (PB9)', () => {
    const cluster = new PbftCluster(4);
    cluster.shouldDrop = isCommit;
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1), [1]);
    cluster.run(MS);
    cluster.crash(1);
    cluster.shouldDrop = () => false;
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID + 1, 1, 'x', 2));
    cluster.run(1_000 * MS);
    expect([2, 3, 4].map((id) => cluster.status(id).view)).toEqual([1, 1, 1]);
    expect(cluster.executions.filter(({ member }) => member === 3).map(({ result }) => result)).toEqual(['1', '2']);
  });

  it('a new-view message that omits a prepared batch or invents one is rejected (B2, PB10)', () => {
    const cluster = new PbftCluster(4, { byzantine: [2] });
    cluster.shouldDrop = isCommit;
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1), [1]);
    cluster.run(450 * MS);
    const changes = receivedViewChanges(cluster, 1);
    const { emptyBatchDigest } = cluster.proofs(2);
    const digests = cluster.proofs(2).computeViewStart(changes).digests;
    expect(changes.length).toBe(3);
    expect(digests.length).toBe(1);
    const hasEnteredView = () => cluster.status(3).active;
    for (const wrongDigests of [[emptyBatchDigest], [], [...digests, emptyBatchDigest], [...digests, ...digests]]) {
      cluster.broadcast(newView(cluster, changes, wrongDigests));
      expect(hasEnteredView()).toBe(false);
    }
    cluster.broadcast(newView(cluster, changes.slice(1), digests));
    expect(hasEnteredView()).toBe(false);
    cluster.broadcast(newView(cluster, changes, digests));
    expect(hasEnteredView()).toBe(true);
  });

  it('each member independently verifies the proofs in a view-change message (B3, PB11)', () => {
    const cluster = new PbftCluster(4, { byzantine: [4] });
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1), [1]);
    cluster.run(MS);
    const [originalDigest] = [cluster.digestAt(2, 1)];
    const proofs = cluster.proofs(4);
    const vote = (type: Vote['type'], member: number): Vote => {
      return {
        type,
        member,
        view: 0,
        sequence: 1,
        digest: proofs.emptyBatchDigest,
        signature: invalidSignature(member),
      };
    };
    const prepared = [{ prePrepare: vote('prePrepare', 1), prepares: [vote('prepare', 2), vote('prepare', 3)] }];
    const fields = { type: 'viewChange', member: 4, view: 1 } as const;
    cluster.broadcast(proofs.sign<ViewChange>({ ...fields, stable: 0, proof: [], prepared }));
    const checkpoint = { type: 'checkpoint', member: 4, sequence: 4, digest: 'invented' } as const;
    const signedCheckpoint = proofs.sign<Checkpoint>(checkpoint);
    cluster.broadcast(
      proofs.sign<ViewChange>({
        ...fields,
        stable: 4,
        proof: [signedCheckpoint, signedCheckpoint, signedCheckpoint],
        prepared: [],
      }),
    );
    cluster.crash(1);
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID + 1, 1, 'x', 2));
    cluster.run(500 * MS);
    expect([2, 3].map((id) => cluster.status(id))).toMatchObject([
      { view: 1, active: false },
      { view: 1, active: false },
    ]);
    cluster.broadcast(emptyViewChange(cluster, 4, 1));
    cluster.run(MS);
    expect(cluster.status(2).active).toBe(true);
    expect([2, 3].map((id) => cluster.digestAt(id, 1))).toEqual([originalDigest, originalDigest]);
  });

  it('the timeout doubles with each view that makes no progress (B8, PB12)', () => {
    const cluster = new PbftCluster(7, { byzantine: [1, 2] });
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1));
    const enteredAtUs = [0, 0, 0];
    while (cluster.nowUs < 3_000 * MS && cluster.status(3).executed === 0) {
      cluster.run(10 * MS);
      const { view } = cluster.status(3);
      enteredAtUs[view] ||= cluster.nowUs;
    }
    const [, view1AtUs = 0, view2AtUs = 0] = enteredAtUs;
    expect(cluster.status(3)).toMatchObject({ view: 2, executed: 1 });
    expect((view2AtUs - view1AtUs) / view1AtUs).toBeCloseTo(2, 0);
  });

  it('a member joins the lowest requested view once f + 1 members request later views (B8, PB12)', () => {
    const cluster = new PbftCluster(4);
    cluster.shouldDrop = () => true;
    cluster.deliverTo(2, emptyViewChange(cluster, 4, 7));
    expect(cluster.status(2).view).toBe(0);
    cluster.deliverTo(2, emptyViewChange(cluster, 3, 5));
    expect(cluster.status(2)).toMatchObject({ view: 5, active: false });
  });

  it('members that have moved to different views converge again (B8, PB23)', () => {
    const cluster = new PbftCluster(4, { byzantine: [1] });
    cluster.shouldDrop = () => true;
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1));
    for (const member of [1, 2]) cluster.deliverTo(4, emptyViewChange(cluster, member, 10));
    for (const to of [2, 3]) {
      cluster.deliverTo(to, emptyViewChange(cluster, 4, 10));
      cluster.deliverTo(to, emptyViewChange(cluster, 1, 8));
    }
    expect([2, 3, 4].map((id) => cluster.status(id).view)).toEqual([8, 8, 10]);
    cluster.shouldDrop = () => false;
    cluster.run(20_000 * MS);
    expect(cluster.countRepliesByResult(FIRST_CLIENT_ID, 1)).toEqual(new Map([['1', 3]]));
  });

  it('a primary that ignores one client is replaced, however well it serves the others (B10, PB13)', () => {
    const cluster = new PbftCluster(4, { byzantine: [1] });
    const proofs = cluster.proofs(1);
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'starved', 1));
    for (let sequence = 1; cluster.status(2).view === 0 && sequence <= 30; sequence++) {
      const batch = [cluster.request(FIRST_CLIENT_ID + 1, sequence, 'x', sequence)];
      const vote = { type: 'prePrepare', member: 1, view: 0, sequence, digest: proofs.digestBatch(batch) } as const;
      cluster.broadcast({ type: 'proposal', prePrepare: proofs.sign<Vote>(vote), batch });
      cluster.run(30 * MS);
      expect(cluster.status(2).executed).toBeGreaterThanOrEqual(sequence - 1);
    }
    expect(cluster.nowUs).toBeLessThan(450 * MS);
    cluster.run(500 * MS);
    expect(cluster.countRepliesByResult(FIRST_CLIENT_ID, 1)).toEqual(new Map([['1', 3]]));
  });

  it('a member sends no more messages for a view that it has left, even after a restart (PB14)', () => {
    const cluster = new PbftCluster(4, { byzantine: [1] });
    cluster.shouldDrop = (_, __, { type }) => type === 'viewChange';
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1));
    cluster.run(450 * MS);
    expect(cluster.status(2)).toMatchObject({ view: 1, active: false });
    cluster.crash(2);
    cluster.start(2);
    cluster.byzantineInbox = [];
    const proofs = cluster.proofs(1);
    const batch = [cluster.request(FIRST_CLIENT_ID, 1, 'x', 1)];
    const vote = { type: 'prePrepare', member: 1, view: 0, sequence: 1, digest: proofs.digestBatch(batch) } as const;
    cluster.deliverTo(2, { type: 'proposal', prePrepare: proofs.sign<Vote>(vote), batch });
    cluster.run(60 * MS);
    expect(cluster.byzantineInbox.filter(({ from, message }) => from === 2 && message.type === 'prepare')).toEqual([]);
  });

  it('a new primary persists its new-view message before sending it (PB3)', () => {
    const cluster = new PbftCluster(4);
    cluster.crash(1);
    cluster.shouldHold = (_from, to, { type }) => to === 2 && type === 'viewChange';
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1));
    cluster.run(450 * MS);
    cluster.shouldHold = () => false;
    cluster.stalledDisks.add(2);
    cluster.releaseHeld();
    expect([cluster.status(2), cluster.status(3)]).toMatchObject([
      { view: 1, active: true },
      { view: 1, active: false },
    ]);
    cluster.resumeDisk(2);
    expect(cluster.status(3)).toMatchObject({ view: 1, active: true });
  });

  it('a primary that sends two valid new-view messages cannot make two members execute different batches (PB2)', () => {
    const cluster = new PbftCluster(4, { byzantine: [2] });
    // Member 4 is the only member that receives the prepare messages, and so the only one that prepares the batch.
    cluster.shouldDrop = (_, to, { type }) => type === 'commit' || (type === 'prepare' && to !== 4);
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1), [1]);
    cluster.run(MS);
    const proposed = cluster.byzantineInbox.flatMap(({ message }) =>
      message.type === 'proposal' ? [message.prePrepare] : [],
    )[0];
    const digest = proposed?.digest ?? '';
    cluster.run(450 * MS);
    const changes = receivedViewChanges(cluster, 1);
    expect(changes.map(({ prepared }) => prepared.length).sort()).toEqual([0, 0, 1]);
    const changesWithoutPrepared = [...changes.filter(({ member }) => member !== 4), emptyViewChange(cluster, 2, 1)];
    cluster.shouldDrop = () => false;
    const { emptyBatchDigest } = cluster.proofs(2);
    cluster.deliverTo(1, newView(cluster, changes, [digest]));
    for (const to of [3, 4]) cluster.deliverTo(to, newView(cluster, changesWithoutPrepared, []));
    const sequence = 1;
    for (const type of ['prepare', 'commit'] as const) {
      for (const each of [digest, emptyBatchDigest])
        cluster.broadcast(cluster.proofs(2).sign<Vote>({ type, member: 2, view: 1, sequence, digest: each }));
    }
    cluster.run(3_000 * MS);
    const executedDigests = [1, 3, 4].map((id) => cluster.digestAt(id, 1));
    expect(executedDigests[0]).not.toBeNull();
    expect(new Set(executedDigests).size).toBe(1);
    expect(cluster.countRepliesByResult(FIRST_CLIENT_ID, 1)).toEqual(new Map([['1', 3]]));
  });

  it('a member fetches a missing batch that a new view carries over (PB15)', () => {
    const cluster = new PbftCluster(4);
    cluster.shouldDrop = (_, to, { type }) => type === 'commit' || (to === 3 && type === 'proposal');
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1), [1]);
    cluster.run(MS);
    cluster.crash(1);
    cluster.shouldDrop = (_, to, { type }) => to === 3 && (type === 'proposal' || type === 'committed');
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID + 1, 1, 'y', 2), [2, 4]);
    cluster.run(1_000 * MS);
    expect(cluster.status(3).executed).toBeGreaterThan(0);
    expect(cluster.digestAt(3, 1)).toBe(cluster.digestAt(2, 1));
  });

  it('a one-member cluster that lost power during a view change enters the next view', () => {
    const cluster = new PbftCluster(1);
    cluster.members.get(1)?.log.push(encodePbftRecord({ type: 'left', view: 1 }));
    cluster.crash(1);
    cluster.start(1);
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1));
    expect(cluster.countRepliesByResult(FIRST_CLIENT_ID, 1).size).toBe(1);
  });

  it("a client's result survives if all members lose power (PB16)", () => {
    const cluster = new PbftCluster(4);
    // Only member 2 receives the commits, and executes the request.
    cluster.shouldDrop = (_, to, { type }) => type === 'commit' && to !== 2;
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1), [1]);
    cluster.run(MS);
    expect(cluster.ids.map((id) => cluster.status(id).executed)).toEqual([0, 1, 0, 0]);
    const digest = cluster.digestAt(2, 1);
    for (const id of cluster.ids) cluster.crash(id);
    cluster.shouldDrop = () => false;
    for (const id of cluster.ids) cluster.start(id);
    cluster.run(200 * MS);
    expect(cluster.ids.map((id) => cluster.digestAt(id, 1))).toEqual([digest, digest, digest, digest]);
  });
});
