import { describe, expect, it } from 'vitest';
import type { Checkpoint, Vote } from '../../../consensus/pbft/index.ts';
import { CLIENT, MS, PbftCluster } from './manual-cluster.ts';

function writes(four: PbftCluster, from: number, to: number): void {
  for (let i = from; i <= to; i++) {
    four.tell(four.request(CLIENT + (i % 5), i, `key ${i % 7}`, i), [1]);
    four.run(MS);
  }
}

describe('PBFT, checkpoints (§4.3)', () => {
  it('a checkpoint is stable when three of four members have the same state, and not before (B6, PB17)', () => {
    const four = new PbftCluster(4, { byzantine: [1] });
    four.cut = () => true;
    for (let sequence = 1; sequence <= 4; sequence++) {
      const batch = [four.request(CLIENT, sequence, 'x', sequence)];
      const digest = four.proofs(1).digestOf(batch);
      const commits = [1, 3, 4].map((member) =>
        four.proofs(member).sign<Vote>({ type: 'commit', member, view: 0, sequence, digest }),
      );
      for (const id of [2, 3]) four.hand(id, { type: 'committed', commits, batch });
    }
    const says = (member: number, digest: string) => {
      four.hand(2, four.proofs(member).sign<Checkpoint>({ type: 'checkpoint', member, sequence: 4, digest }));
    };
    const digest = four.stateDigest(3);
    says(1, 'other');
    says(3, digest);
    expect(four.status(2)).toMatchObject({ executed: 4, stable: 0 });
    says(4, 'other');
    expect(four.status(2).stable).toBe(0);
    says(4, digest);
    expect(four.status(2).stable).toBe(4);
  });

  it('a member that was away while a checkpoint became stable gets the state from the others, part by part (B6, PB18)', () => {
    const four = new PbftCluster(4);
    four.cut = (from, to) => from === 4 || to === 4;
    writes(four, 1, 40);
    four.cut = () => false;
    expect(four.status(4).executed).toBe(0);
    // Nobody can pass something else off as a part of it.
    four.hand(4, { type: 'content', bytes: new Uint8Array(40) });
    four.run(1_000 * MS);
    expect(four.status(4)).toMatchObject({ executed: 40, transfers: 1 });
    expect(four.pbft(4).state()).toEqual(four.pbft(1).state());
  });

  it('a member that missed only batches without effect reaches the checkpoint with the state that it has (B6, PB18)', () => {
    const four = new PbftCluster(4);
    writes(four, 1, 4);
    four.cut = (from, to) => from === 4 || to === 4;
    // A new view fills gaps with empty batches, which change nothing.
    const digest = four.proofs(1).digestOf([]);
    for (let sequence = 5; sequence <= 8; sequence++) {
      const commits = [1, 2, 3].map((member) =>
        four.proofs(member).sign<Vote>({ type: 'commit', member, view: 0, sequence, digest }),
      );
      four.tell({ type: 'committed', commits, batch: [] }, [1, 2, 3]);
    }
    four.run(MS);
    expect(four.status(1)).toMatchObject({ executed: 8, stable: 8 });
    expect(four.status(4)).toMatchObject({ executed: 4, stable: 4 });
    four.cut = () => false;
    four.run(300 * MS);
    expect(four.status(4)).toMatchObject({ executed: 8, stable: 8, transfers: 1 });
    expect(four.pbft(4).state()).toEqual(four.pbft(1).state());
  });

  it('the state includes the last replies, so an earlier request is not executed again (B7, PB7)', () => {
    const four = new PbftCluster(4, { byzantine: [1] });
    const proofs = four.proofs(1);
    const propose = (sequence: number, timestamp: number, to: readonly number[]) => {
      const batch = [four.request(CLIENT, timestamp, 'x', timestamp)];
      const vote = { type: 'prePrepare', member: 1, view: 0, sequence, digest: proofs.digestOf(batch) } as const;
      const prePrepare = proofs.sign<Vote>(vote);
      four.tell({ type: 'proposal', prePrepare, batch }, to);
      four.tell(proofs.sign<Vote>({ ...vote, type: 'commit' }), to);
      four.run(MS);
    };
    four.cut = (from, to) => from === 4 || to === 4;
    // The Byzantine member prepares with the others, in the place of the one that is away.
    for (let i = 1; i <= 4; i++) {
      const digest = proofs.digestOf([four.request(CLIENT, i, 'x', i)]);
      four.tell(four.proofs(4).sign<Vote>({ type: 'commit', member: 4, view: 0, sequence: i, digest }), [2, 3]);
      propose(i, i, [2, 3]);
    }
    four.tell(
      proofs.sign<Checkpoint>({ type: 'checkpoint', member: 1, sequence: 4, digest: four.stateDigest(2) }),
      [2, 3],
    );
    four.cut = () => false;
    four.run(300 * MS);
    expect(four.status(4)).toMatchObject({ executed: 4, transfers: 1 });
    propose(5, 3, [2, 3, 4]);
    four.run(MS);
    expect(four.status(4).executed).toBe(5);
    expect(four.executions.filter(({ member }) => member === 4)).toEqual([]);
    expect(four.pbft(4).state()).toEqual(four.pbft(2).state());
  });

  it('the state and the last replies are restored from the log, which is as long as a few checkpoints need (PB16)', () => {
    const four = new PbftCluster(4);
    writes(four, 1, 42);
    const state = four.pbft(3).state();
    expect(four.members.get(3)?.log.length).toBeLessThan(20);
    for (const id of four.ids) four.crash(id);
    for (const id of four.ids) four.start(id);
    expect(four.status(3).executed).toBe(40);
    four.run(200 * MS);
    expect(four.pbft(3).state()).toEqual(state);
    expect(four.executions.filter(({ member, timestamp }) => member === 3 && timestamp <= 40).length).toBe(40);
  });

  it('a restarted member is still believed if its window is larger than an earlier checkpoint allowed (PB19)', () => {
    const four = new PbftCluster(4);
    writes(four, 1, 4);
    // Nobody hears of another checkpoint than the one at 4, but member 2, in the end.
    four.cut = (_, to, { type }) => type === 'checkpoint' && to !== 2;
    writes(four, 5, 19);
    four.crash(2);
    four.start(2);
    four.crash(1);
    four.cut = () => false;
    four.tell(four.request(CLIENT + 9, 1, 'x', 99), [2, 3, 4]);
    four.run(1_500 * MS);
    expect(four.answers(CLIENT + 9, 1)).toEqual(new Map([['99', 3]]));
  });
});
