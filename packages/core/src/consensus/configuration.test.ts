import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  applyChanges,
  decodeConfiguration,
  encodeConfiguration,
  findConfiguredMember,
  initialConfiguration,
  leaveJoint,
  votingSets,
  wasRemoved,
} from './configuration.ts';
import type { Configuration, MembershipChange } from './replica.ts';

/** A member's context: opaque bytes in which the host stores the member's name and addresses. */
const CONTEXT = Uint8Array.of(7);
const add = (id: number): MembershipChange => ({ type: 'addLearner', id, directory: 100 + id, context: CONTEXT });
const promote = (id: number): MembershipChange => ({ type: 'promote', id });
const demote = (id: number): MembershipChange => ({ type: 'demote', id });
const remove = (id: number): MembershipChange => ({ type: 'remove', id });
const readdress = (id: number, context: Uint8Array): MembershipChange => ({ type: 'readdress', id, context });

const withoutJoint = (configuration: Configuration): Configuration =>
  configuration.joint ? leaveJoint(configuration) : configuration;
const voters = (configuration: Configuration): readonly number[] => votingSets(configuration)[0] ?? [];

describe('a membership change', () => {
  it('adds a learner in one step, because learners do not vote', () => {
    const next = applyChanges(initialConfiguration([1, 2, 3]), [add(4)]);
    expect(next.joint).toBe(false);
    expect(votingSets(next)).toEqual([[1, 2, 3]]);
    expect(findConfiguredMember(next, 4)).toMatchObject({ directory: 104, context: CONTEXT, votes: false });
  });

  it('needs a majority of both the old and the new voters if it changes the voters (R14)', () => {
    const withLearner = applyChanges(initialConfiguration([1, 2, 3]), [add(4)]);
    const joint = applyChanges(withLearner, [promote(4), remove(1)]);
    expect(votingSets(joint)).toEqual([
      [2, 3, 4],
      [1, 2, 3],
    ]);
    expect(votingSets(leaveJoint(joint))).toEqual([[2, 3, 4]]);
    expect(findConfiguredMember(joint, 1)).toBeDefined();
    expect(findConfiguredMember(leaveJoint(joint), 1)).toBeUndefined();
  });

  it('lets a demoted voter vote until the joint configuration ends (R16)', () => {
    const joint = applyChanges(initialConfiguration([1, 2, 3]), [demote(3)]);
    expect(votingSets(joint)[1]).toContain(3);
    expect(findConfiguredMember(leaveJoint(joint), 3)).toMatchObject({ votes: false, voted: false });
  });

  it('never reuses a member ID, even if its member was removed (R26)', () => {
    const afterAddition = applyChanges(initialConfiguration([1, 2, 3]), [add(7)]);
    const afterRemoval = applyChanges(afterAddition, [remove(7)]);
    expect(wasRemoved(afterRemoval, 7)).toBe(true);
    expect(wasRemoved(afterRemoval, 8)).toBe(false);
    expect(() => applyChanges(afterRemoval, [add(7)])).toThrow('at least 8');
  });

  it('changes only the member’s context when updating an address', () => {
    const initial = initialConfiguration([1, 2, 3], (id) => Uint8Array.of(id));
    const next = applyChanges(initial, [readdress(2, CONTEXT)]);
    expect(next.joint).toBe(false);
    expect(findConfiguredMember(next, 2)).toEqual({ ...findConfiguredMember(initial, 2), context: CONTEXT });
    expect([findConfiguredMember(next, 1), findConfiguredMember(next, 3)]).toEqual([
      findConfiguredMember(initial, 1),
      findConfiguredMember(initial, 3),
    ]);
    expect(decodeConfiguration(encodeConfiguration(next))).toEqual(next);
  });

  it.each<[string, readonly MembershipChange[], string]>([
    ['an empty list of changes', [], '1 to 31 changes'],
    ['two changes to one member', [promote(1), remove(1)], 'changed twice'],
    ['an unknown member', [promote(9)], 'not in this cluster'],
    ['promoting a voter', [promote(1)], 'is already a voter'],
    ['removing every voter', [remove(1), demote(2), remove(3)], 'no voter would be left'],
    ['a new member without a data directory ID', [{ ...add(4), directory: 0 } as MembershipChange], 'data directory'],
    ['an oversized member context', [{ ...add(4), context: new Uint8Array(5000) } as MembershipChange], '4096'],
    ['an oversized address', [readdress(1, new Uint8Array(5000))], '4096'],
    ['a new member with a used ID', [add(2)], 'at least 4'],
    ['a new member with the maximum ID', [{ ...add(5), id: Number.MAX_SAFE_INTEGER }], 'at least 4'],
  ])('rejects %s, with the reason', (_, changes, reason) => {
    const configuration = initialConfiguration([1, 2, 3]);
    expect(() => applyChanges(configuration, changes)).toThrow(reason);
    expect(configuration).toEqual(initialConfiguration([1, 2, 3]));
  });

  it('random changes keep at least one voter, survive encoding, and need a majority of the old voters', async () => {
    const change = fc.record({ createChange: fc.constantFrom(add, promote, demote, remove), memberIndex: fc.nat(20) });
    await fc.assert(
      fc.property(fc.array(fc.array(change, { minLength: 1, maxLength: 4 }), { maxLength: 12 }), (steps) => {
        let configuration = initialConfiguration([1, 2, 3]);
        for (const step of steps) {
          const previous = configuration;
          const changes = step.map(({ createChange, memberIndex }) =>
            createChange(createChange === add ? previous.nextMember : 1 + memberIndex),
          );
          let next: Configuration;
          try {
            next = applyChanges(previous, changes);
          } catch {
            continue;
          }
          expect(decodeConfiguration(encodeConfiguration(next))).toEqual(next);
          if (next.joint) expect(votingSets(next)[1]).toEqual(voters(previous));
          else expect(voters(next)).toEqual(voters(previous));
          configuration = withoutJoint(next);
          expect(voters(configuration).length).toBeGreaterThan(0);
          expect(configuration.members.every(({ voted, leaves }) => !voted && !leaves)).toBe(true);
        }
      }),
    );
  });

  it.each([
    ['that is truncated', encodeConfiguration(initialConfiguration([1, 2])).slice(0, -1)],
    [
      'with ids that are not in ascending order',
      encodeConfiguration({
        ...initialConfiguration([1, 2]),
        members: [...initialConfiguration([1, 2]).members].reverse(),
      }),
    ],
    ['with an id that is not assigned yet', encodeConfiguration({ ...initialConfiguration([1, 2]), nextMember: 2 })],
  ])('rejects an encoding %s', (_, bytes) => {
    expect(() => decodeConfiguration(bytes)).toThrow(expect.objectContaining({ code: 'MalformedBytes' }));
  });
});
