import { describe, expect, it } from 'vitest';
import type { ExplorationBounds, ExplorationReport } from '../../explore/exploration.ts';
import type { Message, Participant, Self } from './participant.ts';
import { participants } from './protocol.ts';

interface State {
  randomValues: number[];
}

/** Explores one member that generates random numbers when its timer expires. */
function explore(
  generateValues: (self: Self<Message>) => number[],
  bounds: ExplorationBounds = {},
  forbiddenValue = -1,
): ExplorationReport {
  const create = (self: Self<Message>): Participant<Message> & { readonly state: State } => ({
    state: { randomValues: [] },
    onStart: () => self.setTimer('first', 1),
    onMessage: () => {},
    onOperation: () => {},
    onTimer(): void {
      this.state.randomValues = generateValues(self);
    },
  });
  const holds = ([state]: readonly (State | null)[]): true | string =>
    state?.randomValues.includes(forbiddenValue) === true ? `${forbiddenValue} was drawn` : true;
  const protocol = participants<Message, State>({
    name: 'gamblers',
    members: 1,
    messages: [],
    create,
    always: [{ name: 'Luck', holds }],
  });
  if (protocol.explore === undefined) throw new Error('expected participants to support exploration');
  return protocol.explore(bounds);
}

describe('exploring random values', () => {
  it('tries only one value, however large the range, if the choice affects only timer delays', () => {
    const setRandomTimers = (self: Self<Message>): number[] => {
      self.setTimer('again', 1 + self.draw(250_000));
      self.setTimer('other', self.draw(1_000) + self.draw(1_000));
      return [];
    };
    expect(explore(setRandomTimers)).toMatchObject({ states: 3, transitions: 3, complete: true, leftOut: [] });
  });

  it('tries every value if the choice affects the state', () => {
    expect(explore((self) => [self.draw(600)], { timeouts: 1 })).toMatchObject({ states: 601, complete: true });
    expect(explore((self) => [self.draw(600)], {}, 577).violation?.actions).toEqual([
      `1's timer "first" is due, drawing 577`,
    ]);
    expect(explore((self) => (self.draw(100) < self.draw(100) ? [1] : [2]), {}, 1).violation).not.toBeNull();
  });

  it('samples the values if there are too many, and says so in the report', () => {
    const largeBoundReport = explore((self) => [self.draw(1_000_000)]);
    expect(largeBoundReport).toMatchObject({ states: 17, complete: false });
    expect(largeBoundReport.leftOut?.join()).toContain('draw(1000000)');
    const endlessLoopReport = explore((self) => {
      while (self.draw(2) === 0);
      return [];
    });
    expect(endlessLoopReport).toMatchObject({ states: 2, complete: false });
    const manyValuesReport = explore((self) => Array.from({ length: 10 }, () => self.draw(100)), { maxStates: 500 });
    expect(manyValuesReport).toMatchObject({ states: 500, complete: false });
  });
});

describe('an exploration', () => {
  it('stops at its limits, and reports what was left out', () => {
    const generateValues = (self: Self<Message>): number[] => [self.draw(900)];
    expect(explore(generateValues, { maxStates: 100 })).toMatchObject({
      states: 100,
      complete: false,
      leftOut: ['every state after the first 100 (maxStates)'],
    });
    expect(explore(generateValues, { depth: 0 }).leftOut).toEqual(['everything after 0 actions in a row (depth)']);
    const stoppedReport = explore(generateValues, { onProgress: () => false });
    expect(stoppedReport.complete).toBe(false);
    expect(stoppedReport.leftOut?.join()).toContain('onProgress');
  });
});
