import { describe, expect, it } from 'vitest';
import { unreachedConditions } from '../../simulation/search/search.ts';
import { raftLeases } from './searches.ts';

const SEEDS = 6;

describe('leases under random faults', () => {
  it('no lease expires too early, and all expire eventually (LE9)', () => {
    const report = raftLeases().run({ seeds: SEEDS });
    expect(report.violations).toEqual([]);
    expect(unreachedConditions(report)).toEqual([]);
    expect(report.counts['leasesKeptAlive']).toBeGreaterThan(20 * SEEDS);
    expect(report.counts['leasesRanOut']).toBeGreaterThan(5 * SEEDS);
  });
});
