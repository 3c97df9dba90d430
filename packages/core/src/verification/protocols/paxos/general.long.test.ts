import { describe, expect, it } from 'vitest';
import { generalPaxos } from './searches.ts';

const SEEDS = 10;
/** If set, only this seed runs. A failing test prints the command that sets this variable. */
const onlySeed = process.env['POLDER_SEED'];

describe('Paxos under random faults', () => {
  it('satisfies all invariants, and makes progress after the faults (M1, M2, M3, M4, M5, M6, M7, M8, M9, D7)', () => {
    const range = onlySeed === undefined ? { seeds: SEEDS } : { seeds: 1, from: Number(onlySeed) };
    const report = generalPaxos().run(range);
    const [violation] = report.violations;
    const replay = `POLDER_SEED=${violation?.seed} npx vitest run packages/core/src/verification/protocols/paxos/general.long.test.ts`;
    expect(violation, `replay with: ${replay}`).toBeUndefined();
    if (onlySeed !== undefined) return;
    // Check that the runs exercised the protocol, because a run in which nothing happened proves nothing (rule D5 in
    // zoo/README.md).
    expect(report.undecided).toBe(0);
    expect(report.counts['elections']).toBeGreaterThan(2 * SEEDS);
    expect(report.counts['acknowledged']).toBeGreaterThan(100 * SEEDS);
    expect(report.counts['snapshotsInstalled']).toBeGreaterThan(0);
    expect(report.operations.ok).toBeGreaterThan(200 * SEEDS);
    expect(report.frames.lost).toBeGreaterThan(SEEDS);
  });
});
