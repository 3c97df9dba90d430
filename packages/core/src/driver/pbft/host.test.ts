import { expect, it } from 'vitest';
import type { PbftRecord } from '../../consensus/pbft/index.ts';
import { inferMembers } from './host.ts';

const SIGNATURE = new Uint8Array();

/** Returns the record of a batch that prepared with the votes of these members. */
function prepared(...agreed: readonly number[]): PbftRecord {
  const [first = 1, ...others] = agreed;
  const vote = (member: number) => ({ view: 0, sequence: 1, digest: '', member, signature: SIGNATURE }) as const;
  const prepares = others.map((member) => ({ type: 'prepare', ...vote(member) }) as const);
  return { type: 'prepared', certificate: { prePrepare: { type: 'prePrepare', ...vote(first) }, prepares } };
}

it('a log of an earlier release belongs to the listed members, or to a single one, as its proofs show', () => {
  const given = { member: 2, members: [1, 2, 3, 4] };
  expect(inferMembers([], given)).toEqual([1, 2, 3, 4]);
  expect(inferMembers([prepared(1, 2, 3)], given)).toEqual([1, 2, 3, 4]);
  expect(inferMembers([prepared(2)], given)).toEqual([2]);
});

it('a log of an earlier release stops its member if the listed members cannot have written it', () => {
  const given = { member: 2, members: [1, 2, 3, 4, 5, 6, 7] };
  expect(() => inferMembers([prepared(1, 2, 3)], given)).toThrow(expect.objectContaining({ code: 'WrongMembers' }));
});
