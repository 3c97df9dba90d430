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
import { CLIENT, MS, PbftCluster } from './manual-cluster.ts';

/** What members have told Byzantine member `to` of leaving for a view, one of each. */
function changesFor(four: PbftCluster, view: number): ViewChange[] {
  const changes = four.heard.flatMap(({ message }) =>
    message.type === 'viewChange' && message.view === view ? [message] : [],
  );
  return [...new Map(changes.map((change) => [change.member, change])).values()];
}

function newView(four: PbftCluster, viewChanges: readonly ViewChange[], digests: readonly string[]): NewView {
  const [{ view } = { view: 0 }] = viewChanges;
  const proofs = four.proofs(proofsOf(four, view));
  const member = proofsOf(four, view);
  const prePrepares = digests.map((digest, i) =>
    proofs.sign<Vote>({ type: 'prePrepare', member, view, sequence: i + 1, digest }),
  );
  return proofs.sign<NewView>({ type: 'newView', member, view, viewChanges, prePrepares });
}

function proofsOf(four: PbftCluster, view: number): number {
  return four.ids[view % four.ids.length] as number;
}

function forgetful(four: PbftCluster, member: number, view: number): ViewChange {
  const change = { type: 'viewChange', member, view, stable: 0, proof: [], prepared: [] } as const;
  return four.proofs(member).sign<ViewChange>(change);
}

const isCommit = (_: number, __: number, { type }: PbftMessage): boolean => type === 'commit';

describe('PBFT, view changes (§4.4)', () => {
  it('a new primary takes over from a silent one, and prepared requests keep their place (PB9)', () => {
    const four = new PbftCluster(4);
    four.cut = isCommit;
    four.tell(four.request(CLIENT, 1, 'x', 1), [1]);
    four.run(MS);
    four.crash(1);
    four.cut = () => false;
    four.tell(four.request(CLIENT + 1, 1, 'x', 2));
    four.run(1_000 * MS);
    expect([2, 3, 4].map((id) => four.status(id).view)).toEqual([1, 1, 1]);
    expect(four.executions.filter(({ member }) => member === 3).map(({ result }) => result)).toEqual(['1', '2']);
  });

  it('a new view that leaves out what was prepared, or invents something, is rejected (B2, PB10)', () => {
    const four = new PbftCluster(4, { byzantine: [2] });
    four.cut = isCommit;
    four.tell(four.request(CLIENT, 1, 'x', 1), [1]);
    four.run(450 * MS);
    const changes = changesFor(four, 1);
    const { nothing } = four.proofs(2);
    const digests = four.proofs(2).beginning(changes).digests;
    expect(changes.length).toBe(3);
    expect(digests.length).toBe(1);
    const isEntered = () => four.status(3).active;
    for (const false_ of [[nothing], [], [...digests, nothing], [...digests, ...digests]]) {
      four.tell(newView(four, changes, false_));
      expect(isEntered()).toBe(false);
    }
    four.tell(newView(four, changes.slice(1), digests));
    expect(isEntered()).toBe(false);
    four.tell(newView(four, changes, digests));
    expect(isEntered()).toBe(true);
  });

  it('each member checks the proofs in a view change itself (B3, PB11)', () => {
    const four = new PbftCluster(4, { byzantine: [4] });
    four.tell(four.request(CLIENT, 1, 'x', 1), [1]);
    four.run(MS);
    const [before] = [four.digestAt(2, 1)];
    const proofs = four.proofs(4);
    const vote = (type: Vote['type'], member: number): Vote => {
      return { type, member, view: 0, sequence: 1, digest: proofs.nothing, signature: invalidSignature(member) };
    };
    const prepared = [{ prePrepare: vote('prePrepare', 1), prepares: [vote('prepare', 2), vote('prepare', 3)] }];
    const account = { type: 'viewChange', member: 4, view: 1 } as const;
    four.tell(proofs.sign<ViewChange>({ ...account, stable: 0, proof: [], prepared }));
    const checkpoint = { type: 'checkpoint', member: 4, sequence: 4, digest: 'invented' } as const;
    const own = proofs.sign<Checkpoint>(checkpoint);
    four.tell(proofs.sign<ViewChange>({ ...account, stable: 4, proof: [own, own, own], prepared: [] }));
    four.crash(1);
    four.tell(four.request(CLIENT + 1, 1, 'x', 2));
    four.run(500 * MS);
    expect([2, 3].map((id) => four.status(id))).toMatchObject([
      { view: 1, active: false },
      { view: 1, active: false },
    ]);
    four.tell(forgetful(four, 4, 1));
    four.run(MS);
    expect(four.status(2).active).toBe(true);
    expect([2, 3].map((id) => four.digestAt(id, 1))).toEqual([before, before]);
  });

  it('each view without progress has twice the time of the previous one (B8, PB12)', () => {
    const seven = new PbftCluster(7, { byzantine: [1, 2] });
    seven.tell(seven.request(CLIENT, 1, 'x', 1));
    const left = [0, 0, 0];
    while (seven.nowUs < 3_000 * MS && seven.status(3).executed === 0) {
      seven.run(10 * MS);
      const { view } = seven.status(3);
      left[view] ||= seven.nowUs;
    }
    const [, first = 0, second = 0] = left;
    expect(seven.status(3)).toMatchObject({ view: 2, executed: 1 });
    expect((second - first) / first).toBeCloseTo(2, 0);
  });

  it('f + 1 members in later views make another member join the first of these; f do not (B8, PB12)', () => {
    const four = new PbftCluster(4);
    four.cut = () => true;
    four.hand(2, forgetful(four, 4, 7));
    expect(four.status(2).view).toBe(0);
    four.hand(2, forgetful(four, 3, 5));
    expect(four.status(2)).toMatchObject({ view: 5, active: false });
  });

  it('members that have left for different views meet again (B8, PB23)', () => {
    const four = new PbftCluster(4, { byzantine: [1] });
    four.cut = () => true;
    four.tell(four.request(CLIENT, 1, 'x', 1));
    for (const member of [1, 2]) four.hand(4, forgetful(four, member, 10));
    for (const to of [2, 3]) {
      four.hand(to, forgetful(four, 4, 10));
      four.hand(to, forgetful(four, 1, 8));
    }
    expect([2, 3, 4].map((id) => four.status(id).view)).toEqual([8, 8, 10]);
    four.cut = () => false;
    four.run(20_000 * MS);
    expect(four.answers(CLIENT, 1)).toEqual(new Map([['1', 3]]));
  });

  it('a primary that ignores one client is replaced, however well it serves the others (B10, PB13)', () => {
    const four = new PbftCluster(4, { byzantine: [1] });
    const proofs = four.proofs(1);
    four.tell(four.request(CLIENT, 1, 'starved', 1));
    for (let sequence = 1; four.status(2).view === 0 && sequence <= 30; sequence++) {
      const batch = [four.request(CLIENT + 1, sequence, 'x', sequence)];
      const vote = { type: 'prePrepare', member: 1, view: 0, sequence, digest: proofs.digestOf(batch) } as const;
      four.tell({ type: 'proposal', prePrepare: proofs.sign<Vote>(vote), batch });
      four.run(30 * MS);
      expect(four.status(2).executed).toBeGreaterThanOrEqual(sequence - 1);
    }
    expect(four.nowUs).toBeLessThan(450 * MS);
    four.run(500 * MS);
    expect(four.answers(CLIENT, 1)).toEqual(new Map([['1', 3]]));
  });

  it('a member that has left a view sends nothing in it any more, even after a restart (PB14)', () => {
    const four = new PbftCluster(4, { byzantine: [1] });
    four.cut = (_, __, { type }) => type === 'viewChange';
    four.tell(four.request(CLIENT, 1, 'x', 1));
    four.run(450 * MS);
    expect(four.status(2)).toMatchObject({ view: 1, active: false });
    four.crash(2);
    four.start(2);
    four.heard = [];
    const proofs = four.proofs(1);
    const batch = [four.request(CLIENT, 1, 'x', 1)];
    const vote = { type: 'prePrepare', member: 1, view: 0, sequence: 1, digest: proofs.digestOf(batch) } as const;
    four.hand(2, { type: 'proposal', prePrepare: proofs.sign<Vote>(vote), batch });
    four.run(60 * MS);
    expect(four.heard.filter(({ from, message }) => from === 2 && message.type === 'prepare')).toEqual([]);
  });

  it('a new primary sends its view once that is durable, or it could begin it differently after a crash (PB3)', () => {
    const four = new PbftCluster(4);
    four.crash(1);
    four.keep = (_from, to, { type }) => to === 2 && type === 'viewChange';
    four.tell(four.request(CLIENT, 1, 'x', 1));
    four.run(450 * MS);
    four.keep = () => false;
    four.slow.add(2);
    four.release();
    expect([four.status(2), four.status(3)]).toMatchObject([
      { view: 1, active: true },
      { view: 1, active: false },
    ]);
    four.sync(2);
    expect(four.status(3)).toMatchObject({ view: 1, active: true });
  });

  it('a primary that sends two valid new views cannot make two members execute different batches (PB2)', () => {
    const four = new PbftCluster(4, { byzantine: [2] });
    // Only member 4 hears that the others agree: it alone has prepared.
    four.cut = (_, to, { type }) => type === 'commit' || (type === 'prepare' && to !== 4);
    four.tell(four.request(CLIENT, 1, 'x', 1), [1]);
    four.run(MS);
    const proposed = four.heard.flatMap(({ message }) => (message.type === 'proposal' ? [message.prePrepare] : []))[0];
    const digest = proposed?.digest ?? '';
    four.run(450 * MS);
    const changes = changesFor(four, 1);
    expect(changes.map(({ prepared }) => prepared.length).sort()).toEqual([0, 0, 1]);
    const without = [...changes.filter(({ member }) => member !== 4), forgetful(four, 2, 1)];
    four.cut = () => false;
    const { nothing } = four.proofs(2);
    four.hand(1, newView(four, changes, [digest]));
    for (const to of [3, 4]) four.hand(to, newView(four, without, []));
    const sequence = 1;
    for (const type of ['prepare', 'commit'] as const) {
      for (const each of [digest, nothing])
        four.tell(four.proofs(2).sign<Vote>({ type, member: 2, view: 1, sequence, digest: each }));
    }
    four.run(3_000 * MS);
    const done = [1, 3, 4].map((id) => four.digestAt(id, 1));
    expect(done[0]).not.toBeNull();
    expect(new Set(done).size).toBe(1);
    expect(four.answers(CLIENT, 1)).toEqual(new Map([['1', 3]]));
  });

  it('a member asks for a batch that a new view carries over and that it lacks (PB15)', () => {
    const four = new PbftCluster(4);
    four.cut = (_, to, { type }) => type === 'commit' || (to === 3 && type === 'proposal');
    four.tell(four.request(CLIENT, 1, 'x', 1), [1]);
    four.run(MS);
    four.crash(1);
    four.cut = (_, to, { type }) => to === 3 && (type === 'proposal' || type === 'committed');
    four.tell(four.request(CLIENT + 1, 1, 'y', 2), [2, 4]);
    four.run(1_000 * MS);
    expect(four.status(3).executed).toBeGreaterThan(0);
    expect(four.digestAt(3, 1)).toBe(four.digestAt(2, 1));
  });

  it('a single member that lost power between two views enters the next one', () => {
    const one = new PbftCluster(1);
    one.members.get(1)?.log.push(encodePbftRecord({ type: 'left', view: 1 }));
    one.crash(1);
    one.start(1);
    one.tell(one.request(CLIENT, 1, 'x', 1));
    expect(one.answers(CLIENT, 1).size).toBe(1);
  });

  it("a client's result survives if all members lose power (PB16)", () => {
    const four = new PbftCluster(4);
    // Only member 2 hears that it is committed, and executes.
    four.cut = (_, to, { type }) => type === 'commit' && to !== 2;
    four.tell(four.request(CLIENT, 1, 'x', 1), [1]);
    four.run(MS);
    expect(four.ids.map((id) => four.status(id).executed)).toEqual([0, 1, 0, 0]);
    const digest = four.digestAt(2, 1);
    for (const id of four.ids) four.crash(id);
    four.cut = () => false;
    for (const id of four.ids) four.start(id);
    four.run(200 * MS);
    expect(four.ids.map((id) => four.digestAt(id, 1))).toEqual([digest, digest, digest, digest]);
  });
});
