import { describe, expect, it } from 'vitest';
import { bytesToSign } from '../../../consensus/pbft/codec.ts';
import type { PbftMessage } from '../../../consensus/pbft/index.ts';
import { createSigner } from './frames.ts';
import { FIRST_CLIENT_ID, MS, PbftCluster } from './manual-cluster.ts';
import { encodeOperation } from './register-store.ts';

const isCommit = (_: number, __: number, { type }: PbftMessage): boolean => type === 'commit';

/** Each test scripts one error-prone interleaving of messages and faults. */
describe('PBFT with unusual message orderings', () => {
  it('a proposal that arrives after its commits is executed immediately (PB1)', () => {
    const cluster = new PbftCluster(4);
    cluster.shouldHold = (_, to, { type }) => to === 3 && type === 'proposal';
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1), [1]);
    cluster.run(MS);
    expect(cluster.status(3).executed).toBe(0);
    cluster.shouldDrop = () => true;
    cluster.releaseHeld();
    expect(cluster.status(3).executed).toBe(1);
  });

  it('a request executed by only one member is re-proposed in the next view, but runs once (PB7)', () => {
    const cluster = new PbftCluster(4);
    cluster.shouldDrop = (_, to, { type }) => type === 'commit' && to !== 2;
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1), [1]);
    cluster.run(MS);
    cluster.crash(1);
    cluster.shouldDrop = (_, __, { type }) => type === 'committed';
    cluster.run(1_000 * MS);
    expect([2, 3, 4].map((id) => cluster.status(id))).toMatchObject([
      { executed: 1 },
      { executed: 1 },
      { executed: 1 },
    ]);
    expect(cluster.executions.map(({ member }) => member).sort()).toEqual([2, 3, 4]);
  });

  it('recovers if the next primary loses power before its own view change is durable (PB14)', () => {
    const cluster = new PbftCluster(4, { byzantine: [1] });
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1));
    cluster.stalledDisks.add(2);
    cluster.run(420 * MS);
    cluster.crash(2);
    cluster.stalledDisks.delete(2);
    cluster.start(2);
    expect(cluster.status(2).view).toBe(0);
    cluster.run(1_500 * MS);
    expect(cluster.countRepliesByResult(FIRST_CLIENT_ID, 1)).toEqual(new Map([['1', 3]]));
  });

  it('a member that loses power in a new view still fetches a batch carried over from the old view (PB15)', () => {
    const cluster = new PbftCluster(4);
    cluster.shouldDrop = (from, to, message) =>
      isCommit(from, to, message) || (to === 3 && message.type === 'proposal');
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1), [1]);
    cluster.run(MS);
    cluster.crash(1);
    cluster.shouldDrop = (_, to, { type }) => to === 3 && ['proposal', 'committed', 'content'].includes(type);
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID + 1, 1, 'y', 2), [2, 4]);
    while (!(cluster.status(3).view === 1 && cluster.status(3).active)) cluster.run(MS);
    cluster.crash(3);
    cluster.start(3);
    expect(cluster.status(3)).toMatchObject({ view: 1, active: true, executed: 0 });
    cluster.shouldDrop = (_, to, { type }) => to === 3 && ['proposal', 'committed'].includes(type);
    cluster.run(300 * MS);
    expect(cluster.digestAt(3, 1)).toBe(cluster.digestAt(2, 1));
  });

  it('a state transfer completes even if a newer checkpoint becomes stable in the meantime (PB18)', () => {
    const cluster = new PbftCluster(4);
    const writeRange = (firstValue: number, lastValue: number): void => {
      for (let i = firstValue; i <= lastValue; i++) {
        cluster.broadcast(cluster.request(FIRST_CLIENT_ID + (i % 5), i, `key ${i % 7}`, i), [1]);
        cluster.run(MS);
      }
    };
    cluster.shouldDrop = (from, to) => from === 4 || to === 4;
    writeRange(1, 12);
    cluster.shouldDrop = (_, to, { type }) => to === 4 && type === 'committed';
    cluster.shouldHold = (_, to, { type }) => to === 4 && type === 'content';
    cluster.run(200 * MS);
    expect(cluster.heldMessages.length).toBeGreaterThan(0);
    writeRange(13, 24);
    cluster.shouldHold = () => false;
    cluster.releaseHeld();
    cluster.run(500 * MS);
    expect(cluster.status(4)).toMatchObject({ executed: 24, stable: 24 });
    expect(cluster.pbft(4).state()).toEqual(cluster.pbft(1).state());
  });

  it('only one of a client’s conflicting requests with the same timestamp is executed (PB1)', () => {
    const cluster = new PbftCluster(4);
    const request = (value: number) => {
      const operation = encodeOperation({ f: 'write', key: 'x', value });
      const unsigned = { type: 'request', client: FIRST_CLIENT_ID, timestamp: 1, operation } as const;
      return { ...unsigned, signature: createSigner(FIRST_CLIENT_ID).sign(bytesToSign(unsigned)) };
    };
    for (const id of [4, 3, 2, 1]) cluster.broadcast(request(id), [id]);
    cluster.run(1_000 * MS);
    expect(cluster.countRepliesByResult(FIRST_CLIENT_ID, 1).size).toBe(1);
    expect(cluster.ids.map((id) => cluster.status(id))).toMatchObject(cluster.ids.map(() => ({ view: 0, waiting: 0 })));
  });
});
