import { beforeEach, describe, expect, it } from 'vitest';
import { CLIENT, MS, PbftCluster } from './manual-cluster.ts';

describe('PBFT, slow primaries', () => {
  let four: PbftCluster;
  let asked = 0;

  beforeEach(() => {
    four = new PbftCluster(4);
    asked = 0;
  });

  /** Returns how long the cluster takes to execute a request that all members know. The timeout is 400 ms. */
  const takesMs = (heldMs: number, syncMs = 0): number => {
    const beganUs = four.nowUs;
    const before = four.status(2).executed;
    four.keep = (from, _, { type }) => from === 1 && type === 'proposal';
    four.tell(four.request(CLIENT, ++asked, 'x', asked));
    four.run(heldMs * MS);
    four.keep = () => false;
    if (syncMs > 0) for (const id of [2, 3, 4]) four.slow.add(id);
    four.release();
    if (syncMs > 0) four.run(syncMs * MS);
    for (const id of [2, 3, 4]) four.sync(id);
    while (four.status(2).executed === before) four.run(MS);
    return (four.nowUs - beganUs) / MS;
  };

  it('a primary that holds each request until just before the timeout is replaced, and requests are fast again (PB25)', () => {
    const took = Array.from({ length: 10 }, () => takesMs(380));
    expect(took.slice(0, 5).every((ms) => ms >= 380)).toBe(true);
    expect(four.ids.map((id) => four.status(id).view)).toEqual([1, 1, 1, 1]);
    four.tell(four.request(CLIENT, ++asked, 'x', asked));
    four.run(MS);
    expect(four.answers(CLIENT, asked).size).toBe(1);
  });

  it('a primary stays if its requests are fast, or if they are slow because the members need as long to agree (PB25)', () => {
    for (let i = 0; i < 30; i++) takesMs(i % 3 === 0 ? 90 : 1);
    for (let i = 0; i < 30; i++) takesMs(150, 100);
    expect(four.ids.map((id) => four.status(id).view)).toEqual([0, 0, 0, 0]);
  });

  it('a few late requests in a long time change nothing (PB25)', () => {
    for (let i = 0; i < 12; i++) {
      takesMs(380);
      four.run(2_000 * MS);
    }
    expect(four.ids.map((id) => four.status(id).view)).toEqual([0, 0, 0, 0]);
  });
});
