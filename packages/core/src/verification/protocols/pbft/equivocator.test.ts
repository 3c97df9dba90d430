import { beforeEach, describe, expect, it } from 'vitest';
import { Violation } from '../../simulation/errors.ts';
import { Simulation } from '../../simulation/simulation.ts';
import { pbft } from './protocol.ts';
import type { PbftTypes } from './types.ts';

const SECOND = 1_000_000;

describe('members that receive the command `equivocate`', () => {
  let cluster: Simulation<PbftTypes>;
  let results: Map<number, unknown>;

  beforeEach(() => {
    cluster = new Simulation({ protocol: pbft(4, { byzantine: [] }), seed: 1 });
    results = new Map();
    const onOutcome = (id: number, { value }: PbftTypes['outcome']): void => void results.set(id, value);
    cluster.attach({ onTimer: () => {}, onOutcome, save: () => {}, load: () => {} });
    cluster.run(SECOND / 10);
  });

  /** Writes these values concurrently, from clients on the member's machine. Returns the request IDs. */
  const write = (member: number, ...values: number[]): number[] =>
    values.map((value) => cluster.sendRequest(member, { f: 'write', key: 'x', value }));
  const getExecutedCounts = (): number[] => cluster.status().map((status) => status?.executed ?? 0);

  it('no request executes under an equivocating primary, which is then replaced (B1, PB2)', () => {
    write(1, 1);
    cluster.run(SECOND / 100);
    cluster.control(1, { type: 'equivocate' });
    const requestIds = write(1, 2, 3, 4);
    cluster.run(SECOND / 50);
    expect(getExecutedCounts()).toEqual([1, 1, 1, 1]);
    cluster.run(2 * SECOND);
    expect(requestIds.map((id) => results.get(id))).toEqual([2, 3, 4]);
    expect(new Set(getExecutedCounts().slice(1)).size).toBe(1);
    expect(cluster.status().map((status) => status?.primary)).toEqual([2, 2, 2, 2]);
    expect(cluster.status().map((status) => status?.correct)).toEqual([false, true, true, true]);
  });

  it('a client rejects the reply of an equivocating member, because no other reply matches it (B9, PB20)', () => {
    cluster.control(4, { type: 'equivocate' });
    const [id = 0] = write(4, 7);
    cluster.run(SECOND);
    expect(results.get(id)).toBe(7);
  });

  it('a run with an equivocating member is reproduced from a checkpoint (PB21)', () => {
    cluster.control(1, { type: 'equivocate' });
    write(1, 1, 2, 3);
    cluster.run(SECOND / 50);
    const checkpoint = cluster.save();
    cluster.run(SECOND);
    const { hash } = cluster;
    cluster.load(checkpoint);
    cluster.run(SECOND);
    expect(cluster.hash).toBe(hash);
  });

  it('the simulator reports a disagreement if two of four members equivocate', () => {
    cluster.control(1, { type: 'equivocate' });
    cluster.control(2, { type: 'equivocate' });
    write(1, 1, 2);
    expect(() => cluster.run(SECOND)).toThrow(expect.objectContaining({ rule: 'Agreement' }) as Violation);
  });
});
