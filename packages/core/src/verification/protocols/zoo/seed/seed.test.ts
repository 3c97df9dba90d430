import { describe, expect, it } from 'vitest';
import { Run, runOnce } from '../../../simulation/search/run.ts';
import { unseen } from '../../../simulation/search/search.ts';
import { detect } from '../bug.ts';
import { SEED_BUGS } from './bugs.ts';
import { seedRaft, seedStore } from './scenarios.ts';
import { NO_BUGS } from './switches.ts';

const SEEDS = 25;
const SAFETY = ['Election Safety', 'State Machine Safety', 'Linearizability'];

/** Returns the invariant that the bug violates, or '' if none of 300 seeds finds a violation. */
function findViolatedRule(id: string): string {
  const bug = SEED_BUGS.find((candidate) => candidate.id === id);
  if (bug === undefined) throw new Error(`no bug ${id}`);
  return detect(bug, { seeds: 300 }).violation?.rule ?? '';
}

describe('the naive store and the naive Raft', () => {
  it.each([seedStore(), seedRaft()])('keep their guarantees without injected bugs: $name', (search) => {
    const report = search.run({ seeds: SEEDS });
    expect(report.violations).toEqual([]);
    expect(report.undecided).toBe(0);
    expect(unseen(report)).toEqual([]);
  });

  it('break if a majority is counted over the reachable members (S1)', () => {
    expect(['Linearizability']).toContain(findViolatedRule('s1-seed-counts-only-the-reachable'));
  });

  it('break if healing exchanges no data (S2)', () => {
    expect(['Liveness']).toContain(findViolatedRule('s2-seed-heals-without-exchange'));
  });

  it('break if a failed write is undone by deleting its key (S3)', () => {
    expect(['Linearizability', 'Liveness']).toContain(findViolatedRule('s3-seed-rolls-back-by-deleting'));
  });

  it('break if wall clocks order the writes (S4)', () => {
    expect(['Linearizability']).toContain(findViolatedRule('s4-seed-orders-by-wall-clock'));
  });

  it('break if reads count only holders of the key and write nothing back (S5)', () => {
    expect(['Linearizability']).toContain(findViolatedRule('s5-seed-reads-count-only-holders'));
  });

  it('break if a lock is held while waiting (S6)', () => {
    expect(['Liveness']).toContain(findViolatedRule('s6-seed-locks-while-waiting'));
  });

  it('break if writes are sent only once (S7)', () => {
    expect(['Liveness']).toContain(findViolatedRule('s7-seed-sends-once'));
  });

  it('break if term, vote and log are kept only in memory (S8)', () => {
    expect([...SAFETY, 'Liveness']).toContain(findViolatedRule('s8-seed-keeps-nothing'));
  });

  it('break if votes are random (S8)', () => {
    expect([...SAFETY, 'Liveness']).toContain(findViolatedRule('s8-seed-votes-by-chance'));
  });

  it('break if a candidate raises its term in a loop (S8)', () => {
    expect(['Terms take time']).toContain(findViolatedRule('s8-seed-races-through-terms'));
  });

  it('break if a leader never steps down (S9)', () => {
    expect(['Liveness']).toContain(findViolatedRule('s9-seed-never-steps-down'));
  });

  it('break if followers receive no entries (S9)', () => {
    expect([...SAFETY, 'Liveness']).toContain(findViolatedRule('s9-seed-sends-no-entries'));
  });

  it('break if the first entry is never applied (S9)', () => {
    expect(['Linearizability']).toContain(findViolatedRule('s9-seed-skips-the-first-entry'));
  });

  it('break with all bugs together', () => {
    for (const id of ['s1-seed-store-as-written', 's8-seed-raft-as-written']) {
      expect(findViolatedRule(id)).not.toBe('');
    }
  });

  it('have one zoo entry per bug, plus one per system for all bugs together', () => {
    expect(SEED_BUGS).toHaveLength(Object.keys(NO_BUGS).length + 2);
  });

  it('break only under faults: the same seeds pass without them (S14)', () => {
    for (const broken of [seedStore({ countsOnlyReachable: true }), seedRaft({ keepsNothing: true })]) {
      expect(broken.run({ seeds: 10 }).violations).not.toEqual([]);
      expect(broken.faults().run({ seeds: 10 }).violations).toEqual([]);
    }
  });

  it('restart a crashed member, which then has the same log as the others (S14)', () => {
    let crashes = 0;
    for (let seed = 1; seed <= 10; seed++) {
      const run = new Run(seedRaft().spec, seed);
      const { faults, violation } = run.play();
      expect(violation).toBeNull();
      crashes += faults.crash ?? 0;
      expect(run.simulation.status().every((status) => status !== null)).toBe(true);
    }
    expect(crashes).toBeGreaterThan(0);
  });

  it('reproduce a run from the same seed, event by event (S14)', () => {
    for (const search of [seedStore(), seedRaft()]) {
      const [once, again] = [runOnce(search.spec, 7), runOnce(search.spec, 7)];
      expect(again.hash).toBe(once.hash);
      expect(again.history).toEqual(once.history);
      expect(runOnce(search.spec, 8).hash).not.toBe(once.hash);
    }
  });
});
