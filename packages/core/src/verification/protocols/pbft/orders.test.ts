import { describe, expect, it } from 'vitest';
import { contentOf } from '../../../consensus/pbft/codec.ts';
import type { PbftMessage } from '../../../consensus/pbft/index.ts';
import { sealsOf } from './frames.ts';
import { CLIENT, MS, PbftCluster } from './manual-cluster.ts';
import { operationOf } from './register-store.ts';

const isCommit = (_: number, __: number, { type }: PbftMessage): boolean => type === 'commit';

/** Each was suspected when the code was read; some with reason. */
describe('PBFT, messages in an unlikely order', () => {
  it('a proposal that arrives after its commits is executed at once (PB1)', () => {
    const four = new PbftCluster(4);
    four.keep = (_, to, { type }) => to === 3 && type === 'proposal';
    four.tell(four.request(CLIENT, 1, 'x', 1), [1]);
    four.run(MS);
    expect(four.status(3).executed).toBe(0);
    four.cut = () => true;
    four.release();
    expect(four.status(3).executed).toBe(1);
  });

  it('a request that one member has executed in a view is ordered again in the next, but not executed again (PB7)', () => {
    const four = new PbftCluster(4);
    four.cut = (_, to, { type }) => type === 'commit' && to !== 2;
    four.tell(four.request(CLIENT, 1, 'x', 1), [1]);
    four.run(MS);
    four.crash(1);
    four.cut = (_, __, { type }) => type === 'committed';
    four.run(1_000 * MS);
    expect([2, 3, 4].map((id) => four.status(id))).toMatchObject([{ executed: 1 }, { executed: 1 }, { executed: 1 }]);
    expect(four.executions.map(({ member }) => member).sort()).toEqual([2, 3, 4]);
  });

  it("the next primary loses power between the other members' view changes and its own (PB14)", () => {
    const four = new PbftCluster(4, { byzantine: [1] });
    four.tell(four.request(CLIENT, 1, 'x', 1));
    four.slow.add(2);
    four.run(420 * MS);
    four.crash(2);
    four.slow.delete(2);
    four.start(2);
    expect(four.status(2).view).toBe(0);
    four.run(1_500 * MS);
    expect(four.answers(CLIENT, 1)).toEqual(new Map([['1', 3]]));
  });

  it('a member loses power in a new view before it has received a batch that the view carries over (PB15)', () => {
    const four = new PbftCluster(4);
    four.cut = (from, to, message) => isCommit(from, to, message) || (to === 3 && message.type === 'proposal');
    four.tell(four.request(CLIENT, 1, 'x', 1), [1]);
    four.run(MS);
    four.crash(1);
    four.cut = (_, to, { type }) => to === 3 && ['proposal', 'committed', 'content'].includes(type);
    four.tell(four.request(CLIENT + 1, 1, 'y', 2), [2, 4]);
    while (!(four.status(3).view === 1 && four.status(3).active)) four.run(MS);
    four.crash(3);
    four.start(3);
    expect(four.status(3)).toMatchObject({ view: 1, active: true, executed: 0 });
    four.cut = (_, to, { type }) => to === 3 && ['proposal', 'committed'].includes(type);
    four.run(300 * MS);
    expect(four.digestAt(3, 1)).toBe(four.digestAt(2, 1));
  });

  it('another checkpoint becomes stable while the state of the last one is being sent (PB18)', () => {
    const four = new PbftCluster(4);
    const write = (from: number, to: number): void => {
      for (let i = from; i <= to; i++) {
        four.tell(four.request(CLIENT + (i % 5), i, `key ${i % 7}`, i), [1]);
        four.run(MS);
      }
    };
    four.cut = (from, to) => from === 4 || to === 4;
    write(1, 12);
    four.cut = (_, to, { type }) => to === 4 && type === 'committed';
    four.keep = (_, to, { type }) => to === 4 && type === 'content';
    four.run(200 * MS);
    expect(four.kept.length).toBeGreaterThan(0);
    write(13, 24);
    four.keep = () => false;
    four.release();
    four.run(500 * MS);
    expect(four.status(4)).toMatchObject({ executed: 24, stable: 24 });
    expect(four.pbft(4).state()).toEqual(four.pbft(1).state());
  });

  it('a client that asks members for different things under one timestamp gets one of them (PB1)', () => {
    const four = new PbftCluster(4);
    const request = (value: number) => {
      const operation = operationOf({ f: 'write', key: 'x', value });
      const unsigned = { type: 'request', client: CLIENT, timestamp: 1, operation } as const;
      return { ...unsigned, signature: sealsOf(CLIENT).sign(contentOf(unsigned)) };
    };
    for (const id of [4, 3, 2, 1]) four.tell(request(id), [id]);
    four.run(1_000 * MS);
    expect(four.answers(CLIENT, 1).size).toBe(1);
    expect(four.ids.map((id) => four.status(id))).toMatchObject(four.ids.map(() => ({ view: 0, waiting: 0 })));
  });
});
