import { describe, expect, it } from 'vitest';
import { runOnce } from '../../simulation/search/run.ts';
import { type CampaignReport, unreachedConditions } from '../../simulation/search/search.ts';
import { generalRegisters } from './searches.ts';

const SEED_COUNT = 24;
/** Restricts the first test to one seed. A failure prints the command that sets this variable. */
const onlySeed = process.env['POLDER_SEED'];

describe('the registers under random faults', () => {
  it('all consistency levels hold (REG1, REG2, REG3, REG4, REG5, S1, S2, S3, S4, S5, S6, S7)', () => {
    const range = onlySeed === undefined ? { seeds: SEED_COUNT } : { seeds: 1, from: Number(onlySeed) };
    const report = generalRegisters().run(range);
    const [violation] = report.violations;
    const replayCommand = `POLDER_SEED=${violation?.seed} npx vitest run packages/core/src/verification/protocols/registers/general.long.test.ts`;
    expect(violation, `replay with: ${replayCommand}`).toBeUndefined();
    if (onlySeed === undefined) expectExercised(report);
  });

  it('a member stops instead of reusing version numbers if its log lost replicated writes (REG21)', () => {
    const report = generalRegisters().run({ seeds: 1, from: 10 });
    expect(report).toMatchObject({ violations: [], stopped: 1, faults: { truncate: 1 } });
  });

  it('a member whose log ends before a collected tombstone repairs itself (REG29)', () => {
    const report = generalRegisters().run({ seeds: 1, from: 152 });
    expect(report).toMatchObject({ violations: [], stopped: 0, faults: { truncate: 1 } });
  });

  it('peers refetch everything from a member whose log lost its latest boot record', () => {
    const report = generalRegisters().run({ seeds: 1, from: 7_001_185 });
    expect(report).toMatchObject({ violations: [], faults: { truncate: 1 } });
  });

  it('a trace with membership changes can be replayed', () => {
    const scenario = generalRegisters({}, { faultPhaseUs: 800_000 });
    const { hash, trace } = scenario.record(5);
    expect(trace && scenario.replay(trace).hash).toBe(hash);
  });

  it('a run can be reproduced from its seed, and from a checkpoint in the middle', () => {
    const spec = generalRegisters({}, { faultPhaseUs: 800_000 }).spec;
    const fullRun = runOnce(spec, 5);
    expect(runOnce(spec, 5).hash).toBe(fullRun.hash);
    const timeline = generalRegisters({}, { faultPhaseUs: 800_000 }).timeline(5);
    timeline.seek(2_000);
    const fork = timeline.fork();
    expect(fork.end().hash).toBe(fullRun.hash);
  });
});

/**
 * Checks that the runs exercised the protocol and reached every coverage goal, because a run in which nothing happened
 * proves nothing (rule D5 in zoo/README.md).
 */
function expectExercised(report: CampaignReport): void {
  expect(report.undecided).toBe(0);
  expect(unreachedConditions(report)).toEqual([]);
  for (const level of ['strong', 'causal', 'eventual', 'weak']) {
    expect(report.counts[level], level).toBeGreaterThan(20 * SEED_COUNT);
  }
  expect(report.faults.wipe).toBeGreaterThan(SEED_COUNT / 10);
}
