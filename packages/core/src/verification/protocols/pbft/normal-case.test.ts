import { describe, expect, it } from 'vitest';
import type { PbftMessage, Vote } from '../../../consensus/pbft/index.ts';
import { CLIENT, MS, PbftCluster } from './manual-cluster.ts';

/** A validly signed proposal of the Byzantine member `member`. */
function proposal(four: PbftCluster, member: number, view: number, sequence: number, values: readonly number[]) {
  const proofs = four.proofs(member);
  const batch = values.map((value) => four.request(CLIENT + value, 1, 'x', value));
  const digest = proofs.digestOf(batch);
  const prePrepare = proofs.sign<Vote>({ type: 'prePrepare', member, view, sequence, digest });
  return { type: 'proposal', prePrepare, batch } as const satisfies PbftMessage;
}

function vote(four: PbftCluster, member: number, type: Vote['type'], { view, sequence, digest }: Vote): Vote {
  return four.proofs(member).sign<Vote>({ type, member, view, sequence, digest });
}

describe('PBFT, the normal case (§4.2)', () => {
  it('all members execute the same requests in the same order, and each answers the client (PB1)', () => {
    const four = new PbftCluster(4);
    for (let i = 1; i <= 10; i++) four.tell(four.request(CLIENT + i, 1, 'x', i), [1]);
    four.run(10 * MS);
    for (const id of four.ids) expect(four.status(id)).toMatchObject({ view: 0, waiting: 0 });
    expect(new Set(four.ids.map((id) => four.pbft(id).state().join())).size).toBe(1);
    expect(four.answers(CLIENT + 7, 1)).toEqual(new Map([['7', 4]]));
  });

  it('a primary that proposes two batches for one number cannot make two members execute different ones (B1, PB2)', () => {
    const four = new PbftCluster(4, { byzantine: [1] });
    const [one, other] = [proposal(four, 1, 0, 1, [1]), proposal(four, 1, 0, 1, [2])];
    four.hand(2, one);
    four.hand(3, other);
    four.hand(4, other);
    // It votes for both, to everybody.
    for (const { prePrepare } of [one, other]) four.tell(vote(four, 1, 'commit', prePrepare));
    four.run(3_000 * MS);
    const [first, ...rest] = [2, 3, 4].map((id) => four.digestAt(id, 1));
    expect(first).not.toBeNull();
    expect(rest).toEqual([first, first]);
    for (const client of [1, 2]) expect(four.answers(CLIENT + client, 1).size).toBe(1);
  });

  it('a member accepts only the first of two proposals for one number, even after a power loss (B1, PB2)', () => {
    const four = new PbftCluster(4, { byzantine: [1] });
    const [one, other] = [proposal(four, 1, 0, 1, [1]), proposal(four, 1, 0, 1, [2])];
    four.hand(2, one);
    four.hand(2, other);
    four.crash(2);
    four.start(2);
    four.hand(2, other);
    four.run(100 * MS);
    const said = four.heard.filter(({ from, message }) => from === 2 && message.type === 'prepare');
    expect(new Set(said.map(({ message }) => (message as Vote).digest))).toEqual(new Set([one.prePrepare.digest]));
  });

  it('a member sends nothing before the records on which it is based are durable (PB3)', () => {
    const four = new PbftCluster(4);
    four.slow.add(1);
    four.tell(four.request(CLIENT, 1, 'x', 1), [1]);
    four.run(MS);
    expect(four.status(2).highest).toBe(0);
    four.slow.add(2);
    four.sync(1);
    expect(four.ids.map((id) => four.status(id).executed)).toEqual([1, 1, 1, 1]);
    expect(four.answers(CLIENT, 1)).toEqual(new Map([['1', 3]]));
    four.sync(2);
    expect(four.answers(CLIENT, 1)).toEqual(new Map([['1', 4]]));
  });

  it('a member counts its own commit only once its disk has the certificate (PB3)', () => {
    const four = new PbftCluster(4, { byzantine: [1] });
    four.cut = () => true;
    const { prePrepare, batch } = proposal(four, 1, 0, 1, [1]);
    four.hand(2, { type: 'proposal', prePrepare, batch });
    four.slow.add(2);
    for (const type of ['prepare', 'commit'] as const)
      for (const member of [3, 4]) four.hand(2, vote(four, member, type, prePrepare));
    expect(four.status(2).executed).toBe(0);
    four.sync(2);
    expect(four.status(2).executed).toBe(1);
  });

  it('repeated votes of one member count once, and votes for other digests do not count (B4, PB4)', () => {
    const four = new PbftCluster(4, { byzantine: [1] });
    four.cut = () => true;
    const { prePrepare, batch } = proposal(four, 1, 0, 1, [1]);
    four.hand(2, { type: 'proposal', prePrepare, batch });
    const own = vote(four, 1, 'commit', prePrepare);
    four.hand(2, { type: 'committed', commits: [own, own, own], batch });
    for (const member of [1, 3, 4])
      four.hand(2, vote(four, member, 'commit', { ...prePrepare, digest: `other ${member}` }));
    four.hand(2, own);
    expect(four.status(2).executed).toBe(0);
    const others = [3, 4].map((member) => vote(four, member, 'commit', { ...prePrepare, view: 1 }));
    for (const commit of others) four.hand(2, commit);
    expect(four.status(2).executed).toBe(0);
  });

  it('a proof that three members have committed is believed in any view (PB4)', () => {
    const four = new PbftCluster(4, { byzantine: [1] });
    const { prePrepare, batch } = proposal(four, 1, 0, 1, [1]);
    four.cut = () => true;
    const commits = [1, 3, 4].map((member) => vote(four, member, 'commit', prePrepare));
    four.hand(2, { type: 'committed', commits: commits.slice(1), batch });
    expect(four.status(2).executed).toBe(0);
    four.hand(2, { type: 'committed', commits, batch });
    expect(four.status(2).executed).toBe(1);
  });

  it('a primary cannot use up the sequence numbers: members accept and keep nothing beyond the window (B5, PB5)', () => {
    const four = new PbftCluster(4, { byzantine: [1] });
    for (const sequence of [17, 18, 1_000_000]) four.tell(proposal(four, 1, 0, sequence, [1]));
    expect([2, 3, 4].map((id) => four.status(id).highest)).toEqual([0, 0, 0]);
    // The last one within it: the next view fills what lies before with nothing, and goes on behind.
    four.tell(proposal(four, 1, 0, 16, [2]));
    four.tell(four.request(CLIENT, 1, 'x', 7));
    four.run(3_000 * MS);
    expect(four.answers(CLIENT, 1)).toEqual(new Map([['7', 3]]));
    expect(four.status(2).executed).toBeGreaterThan(16);
  });

  it('a batch is rejected as a whole if it contains a request that no client has signed (PB6)', () => {
    const four = new PbftCluster(4, { byzantine: [1] });
    const proofs = four.proofs(1);
    const asked = four.request(CLIENT, 1, 'x', 1);
    const batch = [asked, { ...asked, client: CLIENT + 1 }];
    const vote = { type: 'prePrepare', member: 1, view: 0, sequence: 1, digest: proofs.digestOf(batch) } as const;
    four.tell({ type: 'proposal', prePrepare: proofs.sign<Vote>(vote), batch });
    expect([2, 3, 4].map((id) => four.status(id).highest)).toEqual([0, 0, 0]);
  });

  it('a repeated request is answered again, but executed once (B7, PB7)', () => {
    const four = new PbftCluster(4, { byzantine: [1] });
    const request = four.request(CLIENT, 1, 'x', 1);
    const proofs = four.proofs(1);
    for (const sequence of [1, 2]) {
      const batch = [request, request];
      const vote = { type: 'prePrepare', member: 1, view: 0, sequence, digest: proofs.digestOf(batch) } as const;
      four.tell({ type: 'proposal', prePrepare: proofs.sign<Vote>(vote), batch });
    }
    four.run(MS);
    expect(four.status(2).executed).toBe(2);
    const before = four.replies.length;
    four.tell(request);
    four.run(MS);
    expect(four.replies.length).toBe(before + 3);
    expect(four.executions.map(({ member }) => member).sort()).toEqual([2, 3, 4]);
  });

  it('the largest requests are executed, also behind others in one batch', () => {
    const four = new PbftCluster(4);
    const MIB = 1_024 * 1_024;
    four.cut = (_, to) => to === 1;
    const sizes = [0.4 * MIB, 2.7 * MIB];
    for (const [i, size] of sizes.entries()) four.tell(four.request(CLIENT + i, 1, 'k'.repeat(size), 1), [2, 3, 4]);
    four.cut = () => false;
    four.run(3_000 * MS);
    expect(sizes.map((_, i) => four.answers(CLIENT + i, 1).size)).toEqual([1, 1]);
  });

  it('members that were given the same list in different orders agree about who the primary is', () => {
    const four = new PbftCluster(4, { listOf: (id) => [id, ...[1, 2, 3, 4].filter((other) => other !== id)] });
    four.tell(four.request(CLIENT, 1, 'x', 1), [1]);
    four.run(MS);
    expect(four.answers(CLIENT, 1)).toEqual(new Map([['1', 4]]));
  });

  it("reads have no shortcut: they are answered when they are ordered, never from one member's present state (B11, PB8)", () => {
    const four = new PbftCluster(4);
    four.cut = (_, to) => to === 4;
    four.tell(four.request(CLIENT, 1, 'x', 1), [1]);
    four.run(MS);
    four.tell(four.request(CLIENT + 1, 1, 'x', null), [4]);
    expect(four.answers(CLIENT + 1, 1).size).toBe(0);
    four.run(20 * MS);
    four.cut = () => false;
    four.run(200 * MS);
    expect(four.answers(CLIENT + 1, 1)).toEqual(new Map([['1', 4]]));
  });
});
