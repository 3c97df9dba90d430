/**
 * Checks the model checker against published state counts of fully explored models. IDs in titles refer to
 * verification/explore/SPEC.md.
 */
import { explore, type Model } from '@polder/core/protocols/internal';
import { describe, expect, test } from 'vitest';
import { paxos } from './paxos.ts';
import { registerSystem } from './register-system.ts';
import { sharedRegister } from './shared-register.ts';
import {
  sortByAllFields,
  sortByStateOnly,
  type TwoPhaseAction,
  type TwoPhaseState,
  twoPhaseCommit,
} from './two-phase-commit.ts';

/**
 * A depth-first search that is independent of the model checker. Maps every reachable state to the representative of
 * its symmetry class, and returns the set of encoded representatives.
 */
function searchDepthFirst(
  model: Model<TwoPhaseState, TwoPhaseAction>,
  toRepresentative: (state: TwoPhaseState) => TwoPhaseState,
): Set<unknown> {
  const stack = [...model.initial()];
  const seen = new Set(stack.map((state) => model.encode(toRepresentative(state))));
  for (let state = stack.pop(); state !== undefined; state = stack.pop()) {
    for (const action of model.actions(state)) {
      const next = model.next(state, action);
      if (next === null) continue;
      const key = model.encode(toRepresentative(next));
      if (!seen.has(key)) stack.push(next);
      seen.add(key);
    }
  }
  return seen;
}

describe('two-phase commit', () => {
  test.each([
    [3, 288],
    [5, 8_832],
  ])('the model with %i resource managers has %i states, and the managers never disagree (E8)', (managers, states) => {
    for (const exact of [false, true]) {
      const result = explore(twoPhaseCommit({ managers }), { exact });
      expect(result).toMatchObject({ states, complete: true, violation: null, unreached: [] });
    }
  });

  test('symmetry reduces five resource managers from 8,832 states to 314, with the same verdict (E9)', () => {
    const result = explore(twoPhaseCommit({ managers: 5, symmetry: sortByAllFields }));
    expect(result).toMatchObject({ states: 314, complete: true, violation: null, unreached: [] });
    expect(searchDepthFirst(twoPhaseCommit({ managers: 5 }), sortByAllFields).size).toBe(314);
  });

  test('a partial symmetry reduction gives 665 states depth-first, as in stateright, and 508 breadth-first (E9)', () => {
    expect(searchDepthFirst(twoPhaseCommit({ managers: 5 }), sortByStateOnly).size).toBe(665);
    const result = explore(twoPhaseCommit({ managers: 5, symmetry: sortByStateOnly }));
    expect(result).toMatchObject({ states: 508, complete: true, violation: null, unreached: [] });
  });

  test('a premature commit is found after five actions, with and without symmetry reduction (E9)', () => {
    for (const symmetry of [undefined, sortByAllFields, sortByStateOnly]) {
      const { violation } = explore(twoPhaseCommit({ managers: 3, commitsEarly: true, ...(symmetry && { symmetry }) }));
      expect(violation?.property).toBe('consistent');
      expect(violation?.described).toEqual([
        'prepare 0',
        'prepare 1',
        'chooseToAbort 2',
        'commit',
        'rmReceiveCommit 0',
      ]);
    }
  });
});

describe('single-decree Paxos, two clients and three servers', () => {
  test('has 16,668 states, is linearizable, and chooses a value in eight messages (E8)', () => {
    const result = explore(registerSystem(paxos(3), 3, 2));
    expect(result).toMatchObject({ states: 16_668, complete: true, violation: null, unreached: [] });
    expect(result.reached[0]?.actions).toHaveLength(8);
  });

  test('detects that two clients read different values if a proposer prefers its own value (E4)', () => {
    const { violation } = explore(registerSystem(paxos(3, { chooseProposal: (_, ownProposal) => ownProposal }), 3, 2));
    expect(violation?.property).toBe('linearizable');
    expect(violation?.actions).toHaveLength(17);
    const values = violation?.actions.map(({ message }) => (message.type === 'getOk' ? message.value : null));
    expect(new Set(values)).toEqual(new Set([null, 'A', 'B']));
  });
});

describe('the shared register of Attiya, Bar-Noy and Dolev, two clients and two servers', () => {
  test('has 544 states, is linearizable, and answers a read in eleven messages (E8)', () => {
    const result = explore(registerSystem(sharedRegister(2), 2, 2));
    expect(result).toMatchObject({ states: 544, complete: true, violation: null, unreached: [] });
    expect(result.reached[0]?.actions).toHaveLength(11);
  });
});
