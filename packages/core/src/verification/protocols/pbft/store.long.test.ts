import { describe, expect, it } from 'vitest';
import { utf8 } from '../../../base/bytes.ts';
import { seconds } from '../../simulation/search/spec.ts';
import { Simulation } from '../../simulation/simulation.ts';
import { pbftStore } from './replicated-store.ts';
import { generalPbftStore } from './searches.ts';

const SEEDS = 5;
/** If set, only this seed runs. A failing test prints the command that sets this variable. */
const onlySeed = process.env['POLDER_SEED'];

describe('the key-value store on PBFT', () => {
  it('satisfies all invariants with Byzantine members and all other faults (PB24)', () => {
    const seedRange = onlySeed === undefined ? { seeds: SEEDS } : { seeds: 1, from: Number(onlySeed) };
    const report = generalPbftStore().run(seedRange);
    const [violation] = report.violations;
    const replayCommand = `POLDER_SEED=${violation?.seed} npx vitest run packages/core/src/verification/protocols/pbft/store.long.test.ts`;
    expect(violation, `replay with: ${replayCommand}`).toBeUndefined();
    if (onlySeed !== undefined) return;
    expect(report.undecided).toBe(0);
    expect(report.counts['views']).toBeGreaterThan(SEEDS);
    expect(report.counts['transfers']).toBeGreaterThan(0);
    expect(report.counts['lies']).toBeGreaterThan(SEEDS);
    expect(report.counts['leasesKeptAlive']).toBeGreaterThan(0);
    expect(report.operations.ok).toBeGreaterThan(30 * SEEDS);
  });
});

describe('a primary that is the only member to start a view change', () => {
  it('is replaced even if the other members receive no client request', () => {
    const cluster = new Simulation({ protocol: pbftStore(4), seed: 1 });
    const leader = () => cluster.status().find((status) => status?.leads)?.id;
    cluster.run(seconds(1));
    expect(leader()).toBe(1);
    // The backups execute the request, but the primary receives none of their votes.
    for (const backup of [2, 3, 4]) cluster.blockOneWay(backup, 1);
    cluster.sendRequest(1, { kind: 'propose', request: { type: 'put', key: utf8('key') } });
    expect(cluster.runUntil(() => leader() === undefined, seconds(5))).toBe(true);
    cluster.heal();
    expect(cluster.runUntil(() => leader() === 2, seconds(10))).toBe(true);
  });
});
