import { describe, expect, it } from 'vitest';
import { paxosRestarts } from '../protocols/paxos/searches.ts';
import { raftRestarts } from '../protocols/raft/searches.ts';
import { createEmptyBugHooks } from '../protocols/store/bug-hooks.ts';
import { unreachedConditions } from './search/search.ts';

const SEED_COUNT = 8;

describe('restarting all members simultaneously while new members join', () => {
  it.each([
    ['Raft', raftRestarts()],
    ['Paxos', paxosRestarts()],
  ])('clients never see an older state than before (%s)', (_, scenario) => {
    const report = scenario.run({ seeds: SEED_COUNT });
    expect(report.violations, `polder hunt --protocol ${scenario.name} --seeds 1 --from SEED`).toEqual([]);
    expect(unreachedConditions(report)).toEqual([]);
    expect(report.counts['watched']).toBeGreaterThan(100 * SEED_COUNT);
  });

  it('clients see an older state if a member serves them before it has recovered its data', () => {
    const buggyScenario = raftRestarts({ bugHooks: { ...createEmptyBugHooks(), servesAtOnce: true } });
    const violatedInvariants = buggyScenario.run({ seeds: SEED_COUNT }).violations.map(({ rule }) => rule);
    expect(new Set(violatedInvariants)).toContain('Watch');
    expect(violatedInvariants.length).toBeGreaterThan(SEED_COUNT / 2);
  });
});
