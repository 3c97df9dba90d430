import { describe, expect, it } from 'vitest';
import {
  EquivocationModel,
  type EquivocationOptions,
} from '../../../../test/verification/protocols/pbft/equivocation-model.ts';
import { explore } from '../../explore/explorer.ts';

const FIRST_VIEW: EquivocationOptions = { allowViewChange: false };

describe('model checking of PBFT with a primary that proposes two conflicting batches', () => {
  it('correct members execute the same batch in the first view (PB2)', () => {
    const exploration = explore(new EquivocationModel(FIRST_VIEW));
    expect(exploration).toMatchObject({ complete: true, violation: null, states: 193, unreached: [] });
  });

  it('the explorer finds a disagreement if the quorum is only 2f members (PB4)', () => {
    const { violation } = explore(
      new EquivocationModel({ ...FIRST_VIEW, rules: { quorum: (_, faults) => 2 * faults } }),
    );
    expect(violation?.property).toBe('Agreement');
    expect(violation?.described).toHaveLength(4);
  });

  it('batched vote delivery reaches every outcome that one-by-one delivery reaches', () => {
    const collectOutcomes = (options: EquivocationOptions, maxStates: number): Set<string> => {
      const seen = new Set<string>();
      const model = new EquivocationModel(options);
      const collector = {
        name: '',
        sentence: '',
        holds: (state: Parameters<typeof model.visibleOutcome>[0]) => !!seen.add(model.visibleOutcome(state)),
      };
      explore(
        {
          initial: () => model.initial(),
          actions: (state) => model.actions(state),
          next: (state, action) => model.next(state, action),
          encode: (state) => model.encode(state),
          describe: (action) => model.describe(action),
          always: [collector],
        },
        { maxStates },
      );
      return seen;
    };
    const batchedOutcomes = collectOutcomes(FIRST_VIEW, 1_000);
    const unbatchedOutcomes = collectOutcomes({ ...FIRST_VIEW, voteDelivery: 'singly' }, 10_000);
    expect(unbatchedOutcomes.size).toBeGreaterThan(20);
    expect([...unbatchedOutcomes].filter((outcome) => !batchedOutcomes.has(outcome))).toEqual([]);
  });
});
