import { describe, expect, it } from 'vitest';
import { EquivocationModel } from '../../../../test/verification/protocols/pbft/equivocation-model.ts';
import { explore } from '../../explore/explorer.ts';
import { runOnce } from '../../simulation/search/run.ts';
import { unreachedConditions } from '../../simulation/search/search.ts';
import type { Trace } from '../../simulation/search/trace.ts';
import { generalPbft, longPbft } from './searches.ts';

const SEEDS = 5;
/** If set, only this seed runs. A failing test prints the command that sets this variable. */
const onlySeed = process.env['POLDER_SEED'];

describe('PBFT with Byzantine members, under random faults', () => {
  it('correct members agree, each request is executed once, and clients see a single order (PB1, PB2, PB7, PB16, PB20)', () => {
    const seedRange = onlySeed === undefined ? { seeds: SEEDS } : { seeds: 1, from: Number(onlySeed) };
    const report = generalPbft({}, { faultPhaseUs: 1_500_000 }).run(seedRange);
    const [violation] = report.violations;
    const replayCommand = `POLDER_SEED=${violation?.seed} npx vitest run packages/core/src/verification/protocols/pbft/general.long.test.ts`;
    expect(violation, `replay with: ${replayCommand}`).toBeUndefined();
    if (onlySeed !== undefined) return;
    // Check that the runs exercised the protocol, because a run in which nothing happened proves nothing (rule D5 in
    // zoo/README.md).
    expect(report.undecided).toBe(0);
    expect(unreachedConditions(report)).toEqual([]);
    expect(report.operations.ok).toBeGreaterThan(50 * SEEDS);
  });

  it('gives the same run from the same seed, even if the simulation is forked midway (PB21)', () => {
    const scenario = generalPbft({}, { faultPhaseUs: 500_000 });
    const fullRun = runOnce(scenario.spec, 10);
    const timeline = scenario.timeline(10);
    timeline.seek(1_500);
    const fork = timeline.fork();
    expect(fork.end().hash).toBe(fullRun.hash);
  });

  it('has a 0.5 s fault phase for most seeds, and keeps that length when `longPbft` replays the trace', () => {
    const shortRun = generalPbft().record(1);
    expect([shortRun.healedAtUs, runOnce(generalPbft().spec, 31).healedAtUs]).toEqual([500_000, 3_000_000]);
    const replay = longPbft().replay(shortRun.trace as Trace);
    expect(replay).toMatchObject({ healedAtUs: 500_000, operations: shortRun.operations, unplayed: [] });
  });

  it('correct members agree in every interleaving with an equivocating primary and a view change (PB2, PB9)', () => {
    const exploration = explore(new EquivocationModel());
    expect(exploration).toMatchObject({ complete: true, violation: null, states: 75_690, unreached: [] });
  });
});
