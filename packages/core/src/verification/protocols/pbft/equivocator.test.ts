import { beforeEach, describe, expect, it } from 'vitest';
import { Violation } from '../../simulation/errors.ts';
import { Simulation } from '../../simulation/simulation.ts';
import { pbft } from './protocol.ts';
import type { PbftTypes } from './types.ts';

const SECOND = 1_000_000;

describe('members that an operator tells to lie', () => {
  let four: Simulation<PbftTypes>;
  let answers: Map<number, unknown>;

  beforeEach(() => {
    four = new Simulation({ protocol: pbft(4, { byzantine: [] }), seed: 1 });
    answers = new Map();
    const onOutcome = (id: number, { value }: PbftTypes['outcome']): void => void answers.set(id, value);
    four.attach({ onTimer: () => {}, onOutcome, save: () => {}, load: () => {} });
    four.run(SECOND / 10);
  });

  /** Clients on the same machine write these values at once. */
  const write = (member: number, ...values: number[]): number[] =>
    values.map((value) => four.ask(member, { f: 'write', key: 'x', value }));
  const executed = (): number[] => four.status().map((status) => status?.executed ?? 0);

  it('a primary that tells each member something else gets nothing executed, and loses its place (B1, PB2)', () => {
    write(1, 1);
    four.run(SECOND / 100);
    four.control(1, { type: 'equivocate' });
    const asked = write(1, 2, 3, 4);
    four.run(SECOND / 50);
    expect(executed()).toEqual([1, 1, 1, 1]);
    four.run(2 * SECOND);
    expect(asked.map((id) => answers.get(id))).toEqual([2, 3, 4]);
    expect(new Set(executed().slice(1)).size).toBe(1);
    expect(four.status().map((status) => status?.primary)).toEqual([2, 2, 2, 2]);
    expect(four.status().map((status) => status?.correct)).toEqual([false, true, true, true]);
  });

  it('a client believes none of its answers, because no other member gives the same (B9, PB20)', () => {
    four.control(4, { type: 'equivocate' });
    const [id = 0] = write(4, 7);
    four.run(SECOND);
    expect(answers.get(id)).toBe(7);
  });

  it('a run with such a member is the same from a checkpoint (PB21)', () => {
    four.control(1, { type: 'equivocate' });
    write(1, 1, 2, 3);
    four.run(SECOND / 50);
    const checkpoint = four.save();
    four.run(SECOND);
    const { hash } = four;
    four.load(checkpoint);
    four.run(SECOND);
    expect(four.hash).toBe(hash);
  });

  it('two of four make correct members execute different requests, which the simulator reports', () => {
    four.control(1, { type: 'equivocate' });
    four.control(2, { type: 'equivocate' });
    write(1, 1, 2);
    expect(() => four.run(SECOND)).toThrow(expect.objectContaining({ rule: 'Agreement' }) as Violation);
  });
});
