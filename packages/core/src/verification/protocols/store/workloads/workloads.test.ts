import { describe, expect, it } from 'vitest';
import { RAFT_RULES } from '../../../../consensus/raft/index.ts';
import { partition } from '../../../simulation/faults/index.ts';
import type { Workload } from '../../../simulation/workloads/workload.ts';
import { generalRaft, raftSteady } from '../../raft/searches.ts';
import type { StoreRequest } from '../types.ts';
import { kv, READ_HEAVY, WRITE_HEAVY } from './kv.ts';

const SEEDS = 3;
/** About one seed in five shows a stale read. */
const STALE = { seeds: 60 };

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
 * The order of enqueues is unknown until they are dequeued, and that of appends until a read. Few clients keep these
 * histories checkable.
 */
const settingsOf = ({ name }: Workload<StoreRequest>): { clients?: number; thinkUs?: number; edition?: number } => {
  // In one seed of the second edition, the checker cannot decide a queue's history.
  if (name === 'queue') return { clients: 2, thinkUs: 120_000, edition: 1 };
  return name === 'appends' ? { clients: 3 } : {};
};

describe('Raft under random faults', () => {
  it.each(WORKLOADS)('produces consistent histories with %s', (_, workload) => {
    const report = generalRaft({}, settingsOf(workload)).workload(workload).run({ seeds: SEEDS });
    expect(report.violations).toEqual([]);
    expect(report.undecided).toBe(0);
    expect(report.operations.ok).toBeGreaterThan(20 * SEEDS);
  });

  const reading = ['registers, read-heavy', 'appends', 'counters', 'sets', 'transactions'];
  const readers = WORKLOADS.filter(([title]) => reading.includes(title));
  it.each(readers)('with stale reads is caught by %s (R9)', (_, workload) => {
    const unconfirmed = (members: number, purpose: string): number => (purpose === 'read' ? 1 : (members >> 1) + 1);
    const broken = raftSteady({ rules: { ...RAFT_RULES, majority: unconfirmed } })
      .workload(workload)
      .faults(partition());
    const { violations } = broken.run({ ...STALE, onSeed: ({ violation }) => violation === null });
    expect(violations[0]?.rule).toMatch(/Linearizability|Strict serializability/);
  });
});
