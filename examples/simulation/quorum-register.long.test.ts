import { run } from '@polder/testing';
import { describe, expect, it } from 'vitest';
import { type InjectedBug, quorumScenario } from './quorum-register.ts';

describe('the leaderless register', () => {
  it('is linearizable under faults', async () => {
    const report = await run(quorumScenario(), { seeds: 15 });
    expect(report.violations).toEqual([]);
    expect(report.undecided).toBe(0);
    expect(report.operations.ok).toBeGreaterThan(2_000);
  });

  it.each<InjectedBug>(['reads only once', 'confirms early', 'awaits in between'])(
    'violates linearizability with the injected bug "%s"',
    async (bug) => {
      const { violations } = await run(quorumScenario(bug), {
        seeds: 300,
        onSeed: ({ violation }) => violation === null,
      });
      expect(violations).toMatchObject([{ rule: 'Linearizability' }]);
    },
  );
});
