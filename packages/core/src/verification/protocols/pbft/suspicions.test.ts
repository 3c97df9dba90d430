import { describe, expect, it } from 'vitest';
import type { PbftMessage, Suspicion } from '../../../consensus/pbft/message.ts';
import { scenario } from '../../simulation/search/scenario.ts';
import { seconds } from '../../simulation/search/spec.ts';
import { kv } from '../store/workloads/kv.ts';
import { CLIENT, MS, PbftCluster } from './manual-cluster.ts';
import { type PbftStoreTypes, pbftStore } from './replicated-store.ts';
import { closedConnections } from './searches.ts';

/** More than the primary may be silent after a hint, and a quarter of the timeout. */
const SOON = 100 * MS;
const LONG = 2_000 * MS;

function viewsOf(cluster: PbftCluster, ids: readonly number[]): (number | 'waits')[] {
  return ids.map((id) => (cluster.status(id).active ? cluster.status(id).view : 'waits'));
}

function suspicionOf(cluster: PbftCluster, member: number, executed = 0): Suspicion {
  return cluster.proofs(member).sign<Suspicion>({ type: 'suspicion', member, view: 0, executed });
}

function heardSuspicions(cluster: PbftCluster): Suspicion[] {
  return cluster.heard.flatMap(({ message }) => (message.type === 'suspicion' ? [message] : []));
}

/** The primary runs, but these members lose their connections to it for a while. */
function cutOff(cluster: PbftCluster, ids: readonly number[], us = SOON): void {
  cluster.cut = (from, to) => from === 1 && ids.includes(to);
  cluster.close(1, ids);
  cluster.run(us);
  cluster.cut = () => false;
}

const isAboutSuspicions = ({ type }: PbftMessage): boolean => type === 'suspicion' || type === 'suspected';

describe('PBFT, a connection to the primary closes', () => {
  it.each([4, 7])(
    '%i members replace a dead primary long before the time-out, and keep what was prepared (PB27)',
    (size) => {
      const cluster = new PbftCluster(size);
      const backups = cluster.ids.slice(1);
      cluster.cut = (_, __, { type }) => type === 'commit';
      cluster.tell(cluster.request(CLIENT, 1, 'x', 1), [1]);
      cluster.run(MS);
      cluster.crash(1);
      cluster.close(1, backups);
      cluster.cut = (_, __, message) => message.type === 'commit' && message.view === 0;
      cluster.run(SOON);
      expect(viewsOf(cluster, backups)).toEqual(backups.map(() => 1));
      expect(cluster.answers(CLIENT, 1)).toEqual(new Map([['1', size - 1]]));
    },
  );

  it('a message that the primary sent before it died only delays that (PB27)', () => {
    const four = new PbftCluster(4);
    four.crash(1);
    four.close(1, [2, 3, 4]);
    four.run(10 * MS);
    four.tell({ type: 'status', view: 0, active: true, executed: 0, stable: 0, missing: [] }, [2, 3, 4], 1);
    four.run(SOON);
    expect(viewsOf(four, [2, 3, 4])).toEqual([1, 1, 1]);
  });

  it('nobody suspects a primary that is still heard, not even if it pauses later (PB28)', () => {
    const four = new PbftCluster(4, { byzantine: [4] });
    four.close(1, [2, 3]);
    four.run(2 * SOON);
    four.cut = (from) => from === 1;
    four.run(LONG);
    expect(heardSuspicions(four)).toEqual([]);
  });

  it('members that were paused after a hint listen before they suspect the primary (PB28)', () => {
    const four = new PbftCluster(4, { byzantine: [4] });
    four.close(1, [2, 3]);
    four.nowUs += LONG;
    four.run(SOON);
    expect(heardSuspicions(four)).toEqual([]);
  });

  it('a Byzantine member that closes its own connections and falls silent makes nobody suspect the primary (PB28)', () => {
    const four = new PbftCluster(4, { byzantine: [4] });
    four.cut = (from) => from === 1;
    four.close(4, [1, 2, 3]);
    four.run(LONG);
    expect(heardSuspicions(four)).toEqual([]);
  });

  it('one member that has lost the primary stays in the view, whatever a Byzantine member tells it (PB28)', () => {
    const four = new PbftCluster(4, { byzantine: [4] });
    cutOff(four, [2]);
    const [honest] = heardSuspicions(four) as [Suspicion];
    const own = suspicionOf(four, 4);
    const forged = { ...own, member: 3 };
    for (const message of [own, forged]) four.tell(message, four.ids, 3);
    for (const proof of [[], [honest, own], [honest, own, own], [honest, own, forged]])
      four.tell({ type: 'suspected', proof });
    four.run(LONG);
    expect([honest.member, ...viewsOf(four, [1, 2, 3])]).toEqual([2, 0, 0, 0]);
  });

  it('a Byzantine member cannot collect suspicions while the primary does its work (PB28)', () => {
    const four = new PbftCluster(4, { byzantine: [4] });
    cutOff(four, [2]);
    four.tell(four.request(CLIENT, 1, 'x', 1), [1]);
    four.run(SOON);
    cutOff(four, [3]);
    const collected = [...new Map(heardSuspicions(four).map((each) => [each.member, each])).values()];
    expect(collected.map(({ member }) => member)).toEqual([2, 3]);
    for (const own of [suspicionOf(four, 4, 0), suspicionOf(four, 4, 1)]) {
      four.tell(own);
      four.tell({ type: 'suspected', proof: [...collected, own] });
    }
    four.run(LONG);
    expect(viewsOf(four, [1, 2, 3])).toEqual([0, 0, 0]);
  });

  it.each([
    ['at once', false],
    ['later, if the proof is lost', true],
  ])('if a Byzantine member completes the quorum for only one member, the others follow %s (PB29)', (_, isLost) => {
    const four = new PbftCluster(4, { byzantine: [4] });
    cutOff(four, [2, 3]);
    four.cut = (_from, _to, message) => isLost && isAboutSuspicions(message);
    four.hand(3, suspicionOf(four, 4), 4);
    four.deliver();
    expect(viewsOf(four, [1, 2, 3])).toEqual(isLost ? [0, 0, 'waits'] : [1, 1, 1]);
    four.cut = () => false;
    four.run(SOON);
    expect(viewsOf(four, [1, 2, 3])).toEqual([1, 1, 1]);
  });

  it('a proof is used only once (PB28)', () => {
    const four = new PbftCluster(4);
    const proof = [2, 3, 4].map((id) => suspicionOf(four, id));
    for (let i = 0; i < 2; i++) {
      for (const message of [...proof, { type: 'suspected', proof } as const]) four.tell(message);
      four.run(SOON);
    }
    expect(viewsOf(four, four.ids)).toEqual([1, 1, 1, 1]);
  });

  it('a member that knows no suspicions follows the others, or they all wait for the timeout (PB29)', () => {
    const views = [4, 7].map((size) => {
      const cluster = new PbftCluster(size);
      cluster.cut = (_, to, message) => to === 2 && isAboutSuspicions(message);
      cluster.crash(1);
      cluster.close(1, cluster.ids.slice(2));
      cluster.tell(cluster.request(CLIENT, 1, 'x', 1));
      return [SOON, LONG].map((us) => {
        cluster.run(us);
        return [...new Set(viewsOf(cluster, cluster.ids.slice(1)))];
      });
    });
    expect(views).toEqual([
      [[0], [1]],
      [[1], [1]],
    ]);
  });
});

describe('simulated members with the key-value store, whose timeout is longer than the run', () => {
  const storeTiming = { electionTimeoutUs: seconds(60), heartbeatUs: 15_000, proposalTimeoutUs: seconds(2) };
  const run = (dies: boolean) =>
    scenario<PbftStoreTypes>({
      name: 'pbft-closed',
      replicas: pbftStore(4, { storeTiming }),
      clients: 2,
      faultPhaseUs: seconds(0.5),
    })
      .workload(kv.registers())
      .faults(closedConnections({ dies }))
      .run({ seeds: 2 });

  it('change the view when the primary dies, and not after wrong hints (PB27, PB28)', () => {
    const [wrong, right] = [run(false), run(true)];
    expect([...wrong.violations, ...right.violations]).toEqual([]);
    expect(wrong.counts['views'] ?? 0).toBe(0);
    expect(right.counts['views']).toBeGreaterThan(0);
  });
});
