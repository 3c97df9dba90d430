import { describe, expect, it } from 'vitest';
import { Run, runOnce } from '../../../simulation/search/run.ts';
import { unreachedConditions } from '../../../simulation/search/search.ts';
import { detect } from '../bug.ts';
import { NAIVE_BUGS } from './bugs.ts';
import { naiveRaftScenario, naiveStoreScenario } from './scenarios.ts';
import { NO_BUGS } from './switches.ts';

const SEEDS = 25;
const SAFETY_INVARIANTS = ['Election Safety', 'State Machine Safety', 'Linearizability'];

/** Returns the invariant that the bug violates, or '' if none of 300 seeds finds a violation. */
function findViolatedInvariant(id: string): string {
  const bug = NAIVE_BUGS.find((candidate) => candidate.id === id);
  if (bug === undefined) throw new Error(`no bug ${id}`);
  return detect(bug, { seeds: 300 }).violation?.rule ?? '';
}

describe('the naive store and the naive Raft', () => {
  it.each([naiveStoreScenario(), naiveRaftScenario()])(
    '$name keeps its guarantees when no bug is injected',
    (scenario) => {
      const report = scenario.run({ seeds: SEEDS });
      expect(report.violations).toEqual([]);
      expect(report.undecided).toBe(0);
      expect(unreachedConditions(report)).toEqual([]);
    },
  );

  it('a violation is found if a majority is counted over the reachable members (S1)', () => {
    expect(['Linearizability']).toContain(findViolatedInvariant('s1-seed-counts-only-the-reachable'));
  });

  it('a violation is found if members do not synchronize after a partition heals (S2)', () => {
    expect(['Liveness']).toContain(findViolatedInvariant('s2-seed-heals-without-exchange'));
  });

  it('a violation is found if a failed write is undone by deleting its key (S3)', () => {
    expect(['Linearizability', 'Liveness']).toContain(findViolatedInvariant('s3-seed-rolls-back-by-deleting'));
  });

  it('a violation is found if wall clocks order the writes (S4)', () => {
    expect(['Linearizability']).toContain(findViolatedInvariant('s4-seed-orders-by-wall-clock'));
  });

  it('a violation is found if reads ignore members without the key and skip the write-back (S5)', () => {
    expect(['Linearizability']).toContain(findViolatedInvariant('s5-seed-reads-count-only-holders'));
  });

  it('a violation is found if a lock is held while waiting (S6)', () => {
    expect(['Liveness']).toContain(findViolatedInvariant('s6-seed-locks-while-waiting'));
  });

  it('a violation is found if writes are sent only once (S7)', () => {
    expect(['Liveness']).toContain(findViolatedInvariant('s7-seed-sends-once'));
  });

  it('a violation is found if term, vote and log are kept only in memory (S8)', () => {
    expect([...SAFETY_INVARIANTS, 'Liveness']).toContain(findViolatedInvariant('s8-seed-keeps-nothing'));
  });

  it('a violation is found if votes are random (S8)', () => {
    expect([...SAFETY_INVARIANTS, 'Liveness']).toContain(findViolatedInvariant('s8-seed-votes-by-chance'));
  });

  it('a violation is found if a candidate raises its term in a loop (S8)', () => {
    expect(['Terms take time']).toContain(findViolatedInvariant('s8-seed-races-through-terms'));
  });

  it('a violation is found if a leader never steps down (S9)', () => {
    expect(['Liveness']).toContain(findViolatedInvariant('s9-seed-never-steps-down'));
  });

  it('a violation is found if followers receive no entries (S9)', () => {
    expect([...SAFETY_INVARIANTS, 'Liveness']).toContain(findViolatedInvariant('s9-seed-sends-no-entries'));
  });

  it('a violation is found if the first entry is never applied (S9)', () => {
    expect(['Linearizability']).toContain(findViolatedInvariant('s9-seed-skips-the-first-entry'));
  });

  it('a violation is found with all bugs together', () => {
    for (const id of ['s1-seed-store-as-written', 's8-seed-raft-as-written']) {
      expect(findViolatedInvariant(id)).not.toBe('');
    }
  });

  it('the catalog has one entry per bug, plus an all-bugs entry for each of the two systems', () => {
    expect(NAIVE_BUGS).toHaveLength(Object.keys(NO_BUGS).length + 2);
  });

  it('the bugs appear only under faults: the same seeds pass in fault-free runs (S14)', () => {
    for (const buggyScenario of [
      naiveStoreScenario({ countsOnlyReachable: true }),
      naiveRaftScenario({ persistsNothing: true }),
    ]) {
      expect(buggyScenario.run({ seeds: 10 }).violations).not.toEqual([]);
      expect(buggyScenario.faults().run({ seeds: 10 }).violations).toEqual([]);
    }
  });

  it('a crashed member restarts and then has the same log as the others (S14)', () => {
    let crashes = 0;
    for (let seed = 1; seed <= 10; seed++) {
      const run = new Run(naiveRaftScenario().spec, seed);
      const { faults, violation } = run.play();
      expect(violation).toBeNull();
      crashes += faults.crash ?? 0;
      expect(run.simulation.status().every((status) => status !== null)).toBe(true);
    }
    expect(crashes).toBeGreaterThan(0);
  });

  it('the same seed reproduces a run, event by event (S14)', () => {
    for (const scenario of [naiveStoreScenario(), naiveRaftScenario()]) {
      const [firstRun, secondRun] = [runOnce(scenario.spec, 7), runOnce(scenario.spec, 7)];
      expect(secondRun.hash).toBe(firstRun.hash);
      expect(secondRun.history).toEqual(firstRun.history);
      expect(runOnce(scenario.spec, 8).hash).not.toBe(firstRun.hash);
    }
  });
});
