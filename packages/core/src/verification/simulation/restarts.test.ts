import { describe, expect, it } from 'vitest';
import { paxosRestarts } from '../protocols/paxos/searches.ts';
import { raftRestarts } from '../protocols/raft/searches.ts';
import { noSabotage } from '../protocols/store/sabotage.ts';
import { unseen } from './search/search.ts';

const SEEDS = 8;

describe('clients of members that all restart simultaneously, while others join', () => {
  it.each([
    ['Raft', raftRestarts()],
    ['Paxos', paxosRestarts()],
  ])('never see an older state than before (%s)', (_, campaign) => {
    const report = campaign.run({ seeds: SEEDS });
    expect(report.violations, `polder hunt --protocol ${campaign.name} --seeds 1 --from SEED`).toEqual([]);
    expect(unseen(report)).toEqual([]);
    expect(report.counts['watched']).toBeGreaterThan(100 * SEEDS);
  });

  it('see an older state if a member serves them before it has recovered its data', () => {
    const buggy = raftRestarts({ sabotage: { ...noSabotage(), servesAtOnce: true } });
    const rules = buggy.run({ seeds: SEEDS }).violations.map(({ rule }) => rule);
    expect(new Set(rules)).toContain('Watch');
    expect(rules.length).toBeGreaterThan(SEEDS / 2);
  });
});
