/**
 * A *suspicion* is a signed statement that the primary seems dead. A quorum of suspicions starts a view change before
 * the view timeout. IDs in titles refer to consensus/pbft/SPEC.md.
 */
import { describe, expect, it } from 'vitest';
import type { PbftMessage, Suspicion } from '../../../consensus/pbft/message.ts';
import { scenario } from '../../simulation/search/scenario.ts';
import { seconds } from '../../simulation/search/spec.ts';
import { kv } from '../store/workloads/kv.ts';
import { FIRST_CLIENT_ID, MS, PbftCluster } from './manual-cluster.ts';
import { type PbftStoreTypes, pbftStore } from './replicated-store.ts';
import { closedConnections } from './searches.ts';

/**
 * A quarter of the view timeout. This is long enough for members to suspect a silent primary after a hint. A *hint* is
 * a notification that the connection to the primary has closed.
 */
const SHORT_WAIT_US = 100 * MS;
const LONG_WAIT_US = 2_000 * MS;

/** Returns each member's view, or 'changingView' if its view change is still in progress. */
function getViews(cluster: PbftCluster, ids: readonly number[]): (number | 'changingView')[] {
  return ids.map((id) => (cluster.status(id).active ? cluster.status(id).view : 'changingView'));
}

function signSuspicion(cluster: PbftCluster, member: number, executed = 0): Suspicion {
  return cluster.proofs(member).sign<Suspicion>({ type: 'suspicion', member, view: 0, executed });
}

function receivedSuspicions(cluster: PbftCluster): Suspicion[] {
  return cluster.byzantineInbox.flatMap(({ message }) => (message.type === 'suspicion' ? [message] : []));
}

/** Disconnects these members from the running primary for a while. */
function cutOffFromPrimary(cluster: PbftCluster, ids: readonly number[], durationUs = SHORT_WAIT_US): void {
  cluster.shouldDrop = (from, to) => from === 1 && ids.includes(to);
  cluster.notifyDisconnect(1, ids);
  cluster.run(durationUs);
  cluster.shouldDrop = () => false;
}

const isSuspicionMessage = ({ type }: PbftMessage): boolean => type === 'suspicion' || type === 'suspected';

describe('PBFT, after a connection to the primary closes', () => {
  it.each([4, 7])(
    '%i members replace a dead primary long before the timeout, and keep what was prepared (PB27)',
    (size) => {
      const cluster = new PbftCluster(size);
      const backups = cluster.ids.slice(1);
      cluster.shouldDrop = (_, __, { type }) => type === 'commit';
      cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1), [1]);
      cluster.run(MS);
      cluster.crash(1);
      cluster.notifyDisconnect(1, backups);
      cluster.shouldDrop = (_, __, message) => message.type === 'commit' && message.view === 0;
      cluster.run(SHORT_WAIT_US);
      expect(getViews(cluster, backups)).toEqual(backups.map(() => 1));
      expect(cluster.countRepliesByResult(FIRST_CLIENT_ID, 1)).toEqual(new Map([['1', size - 1]]));
    },
  );

  it('a late message from a dead primary delays the view change, but does not prevent it (PB27)', () => {
    const cluster = new PbftCluster(4);
    cluster.crash(1);
    cluster.notifyDisconnect(1, [2, 3, 4]);
    cluster.run(10 * MS);
    cluster.broadcast({ type: 'status', view: 0, active: true, executed: 0, stable: 0, missing: [] }, [2, 3, 4], 1);
    cluster.run(SHORT_WAIT_US);
    expect(getViews(cluster, [2, 3, 4])).toEqual([1, 1, 1]);
  });

  it('a primary that sends a message after the hint is not suspected, even if it pauses later (PB28)', () => {
    const cluster = new PbftCluster(4, { byzantine: [4] });
    cluster.notifyDisconnect(1, [2, 3]);
    cluster.run(2 * SHORT_WAIT_US);
    cluster.shouldDrop = (from) => from === 1;
    cluster.run(LONG_WAIT_US);
    expect(receivedSuspicions(cluster)).toEqual([]);
  });

  it('members that were paused after a hint wait for messages before they suspect the primary (PB28)', () => {
    const cluster = new PbftCluster(4, { byzantine: [4] });
    cluster.notifyDisconnect(1, [2, 3]);
    cluster.nowUs += LONG_WAIT_US;
    cluster.run(SHORT_WAIT_US);
    expect(receivedSuspicions(cluster)).toEqual([]);
  });

  it('the primary is not suspected when a Byzantine backup disconnects and falls silent (PB28)', () => {
    const cluster = new PbftCluster(4, { byzantine: [4] });
    cluster.shouldDrop = (from) => from === 1;
    cluster.notifyDisconnect(4, [1, 2, 3]);
    cluster.run(LONG_WAIT_US);
    expect(receivedSuspicions(cluster)).toEqual([]);
  });

  it('a single member that is cut off from the primary stays in the view despite Byzantine messages (PB28)', () => {
    const cluster = new PbftCluster(4, { byzantine: [4] });
    cutOffFromPrimary(cluster, [2]);
    const [honestSuspicion] = receivedSuspicions(cluster) as [Suspicion];
    const byzantineSuspicion = signSuspicion(cluster, 4);
    const forgedSuspicion = { ...byzantineSuspicion, member: 3 };
    for (const message of [byzantineSuspicion, forgedSuspicion]) cluster.broadcast(message, cluster.ids, 3);
    for (const proof of [
      [],
      [honestSuspicion, byzantineSuspicion],
      [honestSuspicion, byzantineSuspicion, byzantineSuspicion],
      [honestSuspicion, byzantineSuspicion, forgedSuspicion],
    ])
      cluster.broadcast({ type: 'suspected', proof });
    cluster.run(LONG_WAIT_US);
    expect([honestSuspicion.member, ...getViews(cluster, [1, 2, 3])]).toEqual([2, 0, 0, 0]);
  });

  it('a Byzantine member cannot combine old suspicions to depose a working primary (PB28)', () => {
    const cluster = new PbftCluster(4, { byzantine: [4] });
    cutOffFromPrimary(cluster, [2]);
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1), [1]);
    cluster.run(SHORT_WAIT_US);
    cutOffFromPrimary(cluster, [3]);
    const oldSuspicions = [...new Map(receivedSuspicions(cluster).map((each) => [each.member, each])).values()];
    expect(oldSuspicions.map(({ member }) => member)).toEqual([2, 3]);
    for (const byzantineSuspicion of [signSuspicion(cluster, 4, 0), signSuspicion(cluster, 4, 1)]) {
      cluster.broadcast(byzantineSuspicion);
      cluster.broadcast({ type: 'suspected', proof: [...oldSuspicions, byzantineSuspicion] });
    }
    cluster.run(LONG_WAIT_US);
    expect(getViews(cluster, [1, 2, 3])).toEqual([0, 0, 0]);
  });

  it.each([
    ['immediately', false],
    ['later, if the proof is lost', true],
  ])('if only one member gets a quorum of suspicions, the others follow %s (PB29)', (_, isProofLost) => {
    const cluster = new PbftCluster(4, { byzantine: [4] });
    cutOffFromPrimary(cluster, [2, 3]);
    cluster.shouldDrop = (_from, _to, message) => isProofLost && isSuspicionMessage(message);
    cluster.deliverTo(3, signSuspicion(cluster, 4), 4);
    cluster.deliverInFlight();
    expect(getViews(cluster, [1, 2, 3])).toEqual(isProofLost ? [0, 0, 'changingView'] : [1, 1, 1]);
    cluster.shouldDrop = () => false;
    cluster.run(SHORT_WAIT_US);
    expect(getViews(cluster, [1, 2, 3])).toEqual([1, 1, 1]);
  });

  it('a quorum of suspicions causes only one view change (PB28)', () => {
    const cluster = new PbftCluster(4);
    const proof = [2, 3, 4].map((id) => signSuspicion(cluster, id));
    for (let i = 0; i < 2; i++) {
      for (const message of [...proof, { type: 'suspected', proof } as const]) cluster.broadcast(message);
      cluster.run(SHORT_WAIT_US);
    }
    expect(getViews(cluster, cluster.ids)).toEqual([1, 1, 1, 1]);
  });

  it('a member that misses the suspicions joins a quorum’s view change; with no quorum, all time out (PB29)', () => {
    const views = [4, 7].map((size) => {
      const cluster = new PbftCluster(size);
      cluster.shouldDrop = (_, to, message) => to === 2 && isSuspicionMessage(message);
      cluster.crash(1);
      cluster.notifyDisconnect(1, cluster.ids.slice(2));
      cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1));
      return [SHORT_WAIT_US, LONG_WAIT_US].map((us) => {
        cluster.run(us);
        return [...new Set(getViews(cluster, cluster.ids.slice(1)))];
      });
    });
    expect(views).toEqual([
      [[0], [1]],
      [[1], [1]],
    ]);
  });
});

describe('a simulated key-value store whose view timeout is longer than the run', () => {
  const storeTiming = { electionTimeoutUs: seconds(60), heartbeatUs: 15_000, proposalTimeoutUs: seconds(2) };
  const run = (mayCrashPrimary: boolean) =>
    scenario<PbftStoreTypes>({
      name: 'pbft-closed',
      replicas: pbftStore(4, { storeTiming }),
      clients: 2,
      faultPhaseUs: seconds(0.5),
    })
      .workload(kv.registers())
      .faults(closedConnections({ mayFail: mayCrashPrimary }))
      .run({ seeds: 2 });

  it('changes the view when the primary dies, but not after false hints (PB27, PB28)', () => {
    const [falseHints, trueHints] = [run(false), run(true)];
    expect([...falseHints.violations, ...trueHints.violations]).toEqual([]);
    expect(falseHints.counts['views'] ?? 0).toBe(0);
    expect(trueHints.counts['views']).toBeGreaterThan(0);
  });
});
