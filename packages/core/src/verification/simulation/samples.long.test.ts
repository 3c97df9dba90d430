/**
 * A smoke test that runs a few seeds of each scenario and a few injected bugs. `npm run test:long` runs the full set.
 */
import { describe, expect, it } from 'vitest';
import { BUGS } from '../protocols/catalog.ts';
import { generalPaxos } from '../protocols/paxos/searches.ts';
import { generalPbft } from '../protocols/pbft/searches.ts';
import { generalRaft, raftLeases } from '../protocols/raft/searches.ts';
import { generalRegisters } from '../protocols/registers/searches.ts';
import { kv } from '../protocols/store/workloads/kv.ts';
import { detect } from '../protocols/zoo/bug.ts';
import type { CampaignReport } from './search/search.ts';

const seedRange = { seeds: 2, from: 1_001 };

describe('under random faults', () => {
  it.each<[protocol: string, run: () => CampaignReport]>([
    ['Raft', () => generalRaft().run(seedRange)],
    ['Raft, with leases', () => raftLeases().run(seedRange)],
    ['Raft, with the bank workload', () => generalRaft().workload(kv.bank()).run(seedRange)],
    ['Paxos', () => generalPaxos().run(seedRange)],
    ['PBFT', () => generalPbft({}, { faultPhaseUs: 1_500_000 }).run(seedRange)],
    ['the registers', () => generalRegisters().run(seedRange)],
  ])('%s: every invariant holds', (_, run) => {
    const report = run();
    expect(report.violations).toEqual([]);
    expect(report.undecided).toBe(0);
    expect(report.operations.ok).toBeGreaterThan(50 * seedRange.seeds);
  });
});

describe('a sample of the injected bugs', () => {
  /** Each bug is listed with the first seed that exposes it. */
  it.each([
    ['r2-forgets-its-vote', 2],
    ['r7-acknowledges-one-too-many', 1],
    ['r24-never-syncs', 2],
    ['r14-counts-over-the-union', 3],
    ['m1-promise-omits-the-compacted', 3],
    ['b7-executes-repeats', 1],
    ['g1-half-is-a-majority', 2],
    ['s5-seed-reads-count-only-holders', 34],
  ])('%s is caught', (id, firstSeed) => {
    const bug = BUGS.find((each) => each.id === id);
    if (bug === undefined) throw new Error(`no bug is called ${id}`);
    expect(detect(bug, { from: firstSeed, seeds: 40 }).caught).toBe(true);
  });
});
