import { describe, expect, it } from 'vitest';
import { type CampaignReport, unreachedConditions } from '../../simulation/search/search.ts';
import { generalRaft } from './searches.ts';

const SEEDS = 40;
/** If set, only this seed runs. A failing test prints the command that sets this variable. */
const onlySeed = process.env['POLDER_SEED'];

describe('Raft under random faults', () => {
  it('satisfies all invariants in every seed, and makes progress after the faults end (D7)', () => {
    const seedRange = onlySeed === undefined ? { seeds: SEEDS } : { seeds: 1, from: Number(onlySeed) };
    const report = generalRaft().run(seedRange);
    console.info(`campaign: ${JSON.stringify(report)}`);
    const [violation] = report.violations;
    const replayCommand = `POLDER_SEED=${violation?.seed} npx vitest run packages/core/src/verification/protocols/raft/general.long.test.ts`;
    expect(violation, `replay with: ${replayCommand}`).toBeUndefined();
    if (onlySeed === undefined) expectExercised(report);
  });

  it.each([
    [
      34_600,
      'R26: a stall is expected if one of three members died before its directory ID was recorded, and another lost its disk',
    ],
    [77_952, 'R18: a snapshot transfer completes although the receiver restarted in the middle'],
    [4_925, 'R18: the newer of two requested snapshots is sent'],
    [24, 'RI34: a member that lost acknowledged entries catches up again'],
  ])('regression test for seed %i: %s', (seed) => {
    // These seeds were found with version 1 of the default fault scenario.
    expect(generalRaft({}, { edition: 1 }).run({ seeds: 1, from: seed }).violations).toEqual([]);
  });
});

/**
 * Checks that the runs exercised the protocol and reached every coverage goal, because a run in which nothing happened
 * proves nothing (rule D5 in zoo/README.md).
 */
function expectExercised(report: CampaignReport): void {
  expect(report.undecided).toBe(0);
  expect(unreachedConditions(report)).toEqual([]);
  expect(report.counts['elections']).toBeGreaterThan(2 * SEEDS);
  expect(report.counts['acknowledged']).toBeGreaterThan(100 * SEEDS);
  expect(report.counts['snapshotsInstalled']).toBeGreaterThan(SEEDS / 4);
  expect(report.counts['watched']).toBeGreaterThan(500 * SEEDS);
  expect(report.operations.ok).toBeGreaterThan(200 * SEEDS);
  expect(report.operations.info).toBeGreaterThan(SEEDS / 2);
  // `weather` changes the network conditions, and `control` sends an operator's command to a member.
  for (const kind of ['crash', 'pause', 'partition', 'weather', 'clock', 'control', 'diskSlow'] as const) {
    expect(report.faults[kind], kind).toBeGreaterThan(SEEDS / 4);
  }
  for (const kind of ['rot', 'misdirect', 'diskError', 'diskFull'] as const) {
    expect(report.faults[kind], kind).toBeGreaterThan(SEEDS / 20);
  }
  expect(report.frames.lost).toBeGreaterThan(SEEDS);
  expect(report.frames.duplicated).toBeGreaterThan(SEEDS);
  expect(report.frames.damaged).toBeGreaterThan(SEEDS / 10);
}
