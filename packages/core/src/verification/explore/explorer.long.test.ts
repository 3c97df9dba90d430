import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Explorer, explore } from './explorer.ts';
import type { Model } from './model.ts';

/**
 * A random state machine. `edges[s]` has the successor of state s for each action, or null. State `bad` violates the
 * invariant, and state `goal` satisfies the `sometimes` condition.
 */
interface Machine {
  readonly initial: readonly number[];
  readonly edges: readonly (readonly (number | null)[])[];
  readonly bad: number;
  readonly goal: number;
}

const STATE_COUNT = 9;

const machines: fc.Arbitrary<Machine> = fc.record({
  initial: fc.array(fc.nat(STATE_COUNT - 1), { minLength: 1, maxLength: 2 }),
  edges: fc.array(fc.array(fc.option(fc.nat(STATE_COUNT - 1)), { maxLength: 3 }), {
    minLength: STATE_COUNT,
    maxLength: STATE_COUNT,
  }),
  bad: fc.nat(STATE_COUNT * 2),
  goal: fc.nat(STATE_COUNT),
});

function toModel(machine: Machine): Model<number, number> {
  return {
    initial: () => machine.initial,
    actions: (state) => (machine.edges[state] ?? []).map((_, action) => action),
    next: (state, action) => machine.edges[state]?.[action] ?? null,
    encode: (state) => Uint8Array.of(state),
    describe: (action) => `action ${action}`,
    always: [{ name: 'good', sentence: 'the bad state was reached', holds: (state) => state !== machine.bad }],
    sometimes: [{ name: 'goal', reached: (state) => state === machine.goal }],
  };
}

/** Computes each state's minimum depth by depth-first search, revisiting a state whenever a shorter path is found. */
function naiveDepths(machine: Machine): Map<number, number> {
  const depths = new Map<number, number>();
  const visit = (state: number, depth: number): void => {
    if ((depths.get(state) ?? Number.POSITIVE_INFINITY) <= depth) return;
    depths.set(state, depth);
    for (const next of machine.edges[state] ?? []) if (next !== null) visit(next, depth + 1);
  };
  for (const state of machine.initial) visit(state, 0);
  return depths;
}

function leadsToState(machine: Machine, actions: readonly number[], target: number): boolean {
  return machine.initial.some((start) => {
    let state: number | null = start;
    for (const action of actions) state = state === null ? null : (machine.edges[state]?.[action] ?? null);
    return state === target;
  });
}

describe('explore', () => {
  it('finds the same states, transitions and depth as a naive walk, on random machines (E1, E2)', async () => {
    await fc.assert(
      fc.property(machines, fc.boolean(), (machine, exact) => {
        const expectedDepths = naiveDepths({ ...machine, bad: -1 });
        const result = explore(toModel({ ...machine, bad: -1 }), { exact });
        expect(result.states).toBe(expectedDepths.size);
        expect(result.depth).toBe(Math.max(...expectedDepths.values()));
        const transitions = [...expectedDepths.keys()].flatMap((state) =>
          machine.edges[state]?.filter((to) => to !== null),
        );
        expect(result.transitions).toBe(transitions.length);
        expect(result).toMatchObject({ complete: true, stoppedBy: null, violation: null });
        expect(result.unreached).toEqual(expectedDepths.has(machine.goal) ? [] : ['goal']);
      }),
      { seed: 1, numRuns: 2_000 },
    );
  });

  it('finds a violation if and only if a naive search does, with a shortest replayable path (E3, E4)', async () => {
    await fc.assert(
      fc.property(machines, (machine) => {
        const depth = naiveDepths(machine).get(machine.bad);
        const { violation, complete, stoppedBy } = explore(toModel(machine));
        expect(violation === null).toBe(depth === undefined);
        if (violation === null) return;
        expect({ complete, stoppedBy }).toEqual({ complete: false, stoppedBy: 'violation' });
        expect(violation).toMatchObject({
          property: 'good',
          sentence: 'the bad state was reached',
          state: machine.bad,
        });
        expect(violation.actions).toHaveLength(depth ?? -1);
        expect(violation.described).toEqual(violation.actions.map((action) => `action ${action}`));
        expect(leadsToState(machine, violation.actions, machine.bad)).toBe(true);
      }),
      { seed: 2, numRuns: 2_000 },
    );
  });

  it('returns a shortest path to each goal (E5)', async () => {
    await fc.assert(
      fc.property(machines, (machine) => {
        const safeMachine = { ...machine, bad: -1 };
        const depth = naiveDepths(safeMachine).get(machine.goal);
        const [goalPath] = explore(toModel(safeMachine)).reached;
        expect(goalPath?.actions.length).toBe(depth);
        if (goalPath !== undefined) expect(leadsToState(machine, goalPath.actions, machine.goal)).toBe(true);
      }),
      { seed: 3, numRuns: 1_000 },
    );
  });
});

/**
 * A model that counts up to `end`. The action `stay` is a self-loop. At `end`, no other action is enabled.
 * Reaching `badValue` violates the invariant.
 */
function counterModel(end: number, badValue = -1): Model<number, 'count' | 'stay'> {
  return {
    initial: () => [0],
    actions: () => ['count', 'stay'],
    next: (state, action) => (action === 'stay' ? state : state < end ? state + 1 : null),
    encode: (state) => `${state}`,
    describe: (action) => action,
    always: [{ name: 'below', sentence: 'it counted too far', holds: (state) => state !== badValue }],
    sometimes: [{ name: 'seven', reached: (state) => state === 7 }],
    atEnd: [{ name: 'even', sentence: 'it ended at an odd number', holds: (state) => state % 2 === 0 }],
  };
}

describe('a limited exploration', () => {
  it('stops at maxStates and is reported as incomplete (E6)', () => {
    const result = explore(counterModel(100), { maxStates: 5 });
    expect(result).toMatchObject({ states: 5, complete: false, stoppedBy: 'maxStates', unreached: ['seven'] });
    expect(explore(counterModel(4), { maxStates: 5 })).toMatchObject({ states: 5, complete: true });
  });

  it('stops at maxDepth and is reported as incomplete (E6)', () => {
    const result = explore(counterModel(100), { maxDepth: 5 });
    expect(result).toMatchObject({ states: 6, depth: 5, complete: false, stoppedBy: 'maxDepth' });
    expect(explore(counterModel(100, 5), { maxDepth: 5 }).violation?.actions).toHaveLength(5);
    expect(explore(counterModel(100, 6), { maxDepth: 5 }).violation).toBeNull();
  });

  it('reports progress, and stops if onProgress returns false (E6)', () => {
    const reportedStateCounts: number[] = [];
    const result = explore(counterModel(100_000), { onProgress: ({ states }) => reportedStateCounts.push(states) < 3 });
    expect(reportedStateCounts).toHaveLength(3);
    expect(result).toMatchObject({ complete: false, stoppedBy: 'onProgress', states: reportedStateCounts[2] });
  });

  it('gives the same result when advanced incrementally (E6)', () => {
    const explorer = new Explorer(counterModel(50));
    let calls = 1;
    while (!explorer.advance(7)) calls++;
    expect(calls).toBeGreaterThan(5);
    expect(explorer.result()).toEqual(explore(counterModel(50)));
  });
});

describe('a terminal state', () => {
  it('is checked against the atEnd properties, even if it has a self-loop (E7)', () => {
    expect(explore(counterModel(8))).toMatchObject({ complete: true, violation: null });
    expect(explore(counterModel(9)).violation).toMatchObject({
      property: 'even',
      sentence: 'it ended at an odd number',
      state: 9,
    });
  });

  it('is not confused with a state at which a limit stopped the search (E7)', () => {
    expect(explore(counterModel(9), { maxDepth: 3 }).violation).toBeNull();
  });
});

/** Three interchangeable workers. Each is a small random machine that also sees how many workers are in state 0. */
function workersModel(
  edges: readonly (readonly number[])[],
  badSum: number,
  symmetric: boolean,
): Model<number[], [number, number]> {
  const countZeros = (state: readonly number[]) => state.filter((each) => each === 0).length;
  return {
    initial: () => [[0, 0, 0]],
    actions: (state) => state.flatMap((each, i) => (edges[each] ?? []).map((_, j): [number, number] => [i, j])),
    next: (state, [i, j]) => {
      const to = edges[state[i] ?? 0]?.[j] ?? 0;
      return state.map((each, k) => (k === i ? (to + (countZeros(state) === 1 ? 1 : 0)) % edges.length : each));
    },
    encode: (state) => state.join(),
    ...(symmetric && { representative: (state: number[]) => [...state].sort((a, b) => a - b) }),
    describe: ([i, j]) => `${i} ${j}`,
    always: [{ name: 'sum', sentence: 'the sum was bad', holds: (state) => state.reduce((a, b) => a + b) !== badSum }],
  };
}

describe('symmetry reduction', () => {
  it('keeps one state per equivalence class and finds the same verdict at the same depth, on random machines (E9)', async () => {
    const randomEdges = fc.array(fc.array(fc.nat(3), { maxLength: 2 }), { minLength: 4, maxLength: 4 });
    await fc.assert(
      fc.property(randomEdges, fc.nat(16), (edges, badSum) => {
        const [full, reduced] = [
          explore(workersModel(edges, badSum, false)),
          explore(workersModel(edges, badSum, true)),
        ];
        expect(reduced.violation?.actions.length).toBe(full.violation?.actions.length);
        if (reduced.violation !== null) {
          const model = workersModel(edges, badSum, true);
          let state = [0, 0, 0];
          for (const action of reduced.violation.actions) state = model.next(state, action) ?? [];
          expect(state).toEqual(reduced.violation.state);
          return;
        }
        expect(reduced.states).toBeLessThanOrEqual(full.states);
        expect(reduced.depth).toBe(full.depth);
        const classes = new Set<string>();
        const unreducedModel = { ...workersModel(edges, badSum, false), encode: (state: number[]) => state.join() };
        const exploration = explore({
          ...unreducedModel,
          always: [{ name: '', sentence: '', holds: (state) => classes.add([...state].sort().join()) !== undefined }],
        });
        expect(exploration.complete && reduced.states).toBe(classes.size);
      }),
      { seed: 4, numRuns: 500 },
    );
  });
});
