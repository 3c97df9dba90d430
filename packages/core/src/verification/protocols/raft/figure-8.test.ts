import { describe, expect, it } from 'vitest';
import { noSabotage } from '../store/sabotage.ts';
import { duplicatedVotes, figure8, lateVotes, oldLeaderReturns, type Schedule } from './bugs/schedules.ts';
import type { RaftSabotage } from './protocol.ts';

const SEEDS = [1, 2, 3, 4, 5];
/** Whether a broken rule does harm is up to chance, too: one of these shows it. */
const MORE_SEEDS = Array.from({ length: 40 }, (_, i) => i + 1);
const unbroken = (schedule: Schedule): void => SEEDS.forEach((seed) => schedule(noSabotage(), seed));
const broken = (schedule: Schedule, rules: RaftSabotage['rules']): void =>
  MORE_SEEDS.forEach((seed) => schedule({ ...noSabotage(), rules }, seed));

describe('Figure 8', () => {
  it('does not commit an entry of an earlier term that is on a majority, so replacing it breaks no promise (R1)', () => {
    expect(() => unbroken(figure8)).not.toThrow();
  });

  it('shows a violation if a leader commits such an entry by counting (R1)', () => {
    expect(() => broken(figure8, { mayCommit: () => true })).toThrow(/Leader Completeness|State Machine Safety/);
  });
});

describe('a leader that returns with a longer log of an earlier term', () => {
  it('is not elected if others have a log with a later term (R3)', () => {
    expect(() => unbroken(oldLeaderReturns)).not.toThrow();
  });

  it('causes a violation if voters compare only indexes (R3)', () => {
    const isUpToDate: RaftSabotage['rules']['isUpToDate'] = (candidate, voter) => candidate.index >= voter.index;
    expect(() => broken(oldLeaderReturns, { isUpToDate })).toThrow(/Leader Completeness|State Machine Safety/);
  });
});

describe('votes that come twice, or late', () => {
  it('never create a second leader in a term (R4)', () => {
    expect(() => unbroken(duplicatedVotes)).not.toThrow();
    expect(() => unbroken(lateVotes)).not.toThrow();
  });
});
