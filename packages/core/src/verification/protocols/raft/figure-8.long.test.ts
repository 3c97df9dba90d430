import { describe, expect, it } from 'vitest';
import { createEmptyBugHooks } from '../store/bug-hooks.ts';
import { duplicatedVotes, figure8, lateVotes, oldLeaderReturns, type Schedule } from './bugs/schedules.ts';
import type { RaftBugHooks } from './protocol.ts';

const SEEDS = [1, 2, 3, 4, 5];
/** An injected bug causes a violation only with some seeds, so more seeds are tried. */
const BUG_SEARCH_SEEDS = Array.from({ length: 40 }, (_, i) => i + 1);
const runWithoutBug = (schedule: Schedule): void => SEEDS.forEach((seed) => schedule(createEmptyBugHooks(), seed));
const runWithBug = (schedule: Schedule, rules: RaftBugHooks['rules']): void =>
  BUG_SEARCH_SEEDS.forEach((seed) => schedule({ ...createEmptyBugHooks(), rules }, seed));

describe('Figure 8 of the Raft paper', () => {
  it('a leader does not commit an earlier term’s entry just because a majority has it (R1)', () => {
    expect(() => runWithoutBug(figure8)).not.toThrow();
  });

  it('a violation occurs if a leader commits an earlier term’s entry by counting copies (R1)', () => {
    expect(() => runWithBug(figure8, { mayCommit: () => true })).toThrow(/Leader Completeness|State Machine Safety/);
  });
});

describe('a former leader that returns with a longer log but an older last term', () => {
  it('is not elected if others have a log with a later term (R3)', () => {
    expect(() => runWithoutBug(oldLeaderReturns)).not.toThrow();
  });

  it('causes a violation if voters compare only indexes (R3)', () => {
    const isUpToDate: RaftBugHooks['rules']['isUpToDate'] = (candidate, voter) => candidate.index >= voter.index;
    expect(() => runWithBug(oldLeaderReturns, { isUpToDate })).toThrow(/Leader Completeness|State Machine Safety/);
  });
});

describe('duplicated or delayed votes', () => {
  it('no term ever has a second leader (R4)', () => {
    expect(() => runWithoutBug(duplicatedVotes)).not.toThrow();
    expect(() => runWithoutBug(lateVotes)).not.toThrow();
  });
});
