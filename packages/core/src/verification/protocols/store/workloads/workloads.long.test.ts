import { describe, expect, it } from 'vitest';
import { RAFT_RULES } from '../../../../consensus/raft/index.ts';
import { partition } from '../../../simulation/faults/index.ts';
import type { Workload } from '../../../simulation/workloads/workload.ts';
import { generalRaft, raftSteady } from '../../raft/searches.ts';
import type { StoreRequest } from '../types.ts';
import { kv } from './kv.ts';
import { READ_HEAVY, WRITE_HEAVY } from './kv-registers.ts';
import { withLeases } from './leases.ts';

const SEEDS = 3;
/** Enough seeds to catch a stale read, which occurs in about 20% of seeds. */
const STALE_READ_SEARCH = { seeds: 60 };

const WORKLOADS: readonly (readonly [string, Workload<StoreRequest>])[] = [
  ['registers, read-heavy', kv.registers({ mix: READ_HEAVY })],
  ['registers, write-heavy', kv.registers({ mix: WRITE_HEAVY })],
  ['registers with a hot key', kv.registers({ keys: 5, hot: true })],
  ['appends', kv.appends()],
  ['counters', kv.counters()],
  ['sets', kv.sets()],
  ['queue', kv.queue()],
  ['locks', kv.locks()],
  ['bank', kv.bank()],
  ['transactions', kv.transactions()],
];

/**
 * Returns the scenario settings for a workload. The checker cannot know the order of enqueues or appends until they are
 * read, so those workloads use fewer clients to keep their histories checkable.
 */
const getSettings = ({ name }: Workload<StoreRequest>): { clients?: number; thinkUs?: number; edition?: number } => {
  // `edition` is the version of the random fault generator. With version 2, one seed produces a queue history that the
  // checker cannot decide.
  if (name === 'queue') return { clients: 2, thinkUs: 120_000, edition: 1 };
  return name === 'appends' ? { clients: 3 } : {};
};

describe('Raft under random faults', () => {
  it.each(WORKLOADS)('produces consistent histories with %s', (_, workload) => {
    const report = generalRaft({}, getSettings(workload)).workload(workload).run({ seeds: SEEDS });
    expect(report.violations).toEqual([]);
    expect(report.undecided).toBe(0);
    expect(report.operations.ok).toBeGreaterThan(20 * SEEDS);
  });

  const titlesWithReads = ['registers, read-heavy', 'appends', 'counters', 'sets', 'transactions'];
  const workloadsWithReads = WORKLOADS.filter(([title]) => titlesWithReads.includes(title));
  it.each(workloadsWithReads)('fails the check for %s if leaders read without a quorum (R9)', (_, workload) => {
    const majorityWithoutReadQuorum = (members: number, purpose: string): number =>
      purpose === 'read' ? 1 : (members >> 1) + 1;
    // The direct check of reads would end the run before the workload's own check.
    const rules = { ...RAFT_RULES, majority: majorityWithoutReadQuorum };
    const buggyScenario = raftSteady({ rules, checksGuarantees: false }).workload(workload).faults(partition());
    const { violations } = buggyScenario.run({ ...STALE_READ_SEARCH, onSeed: ({ violation }) => violation === null });
    expect(violations[0]?.rule).toMatch(/Linearizability|Strict serializability/);
  });
});

it('withLeases keeps the unrecorded operations of the workload that it wraps', () => {
  const { unrecorded } = withLeases({ ...kv.registers(), unrecorded: new Set(['compact']) });
  expect(unrecorded).toContain('compact');
  expect(unrecorded).toContain('grant');
});
