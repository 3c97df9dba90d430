import { describe, expect, it } from 'vitest';
import { createEmptyBugHooks } from '../../store/bug-hooks.ts';
import { detect } from '../../zoo/bug.ts';
import { PAXOS_BUGS } from './bugs.ts';
import {
  campaignWithOldVoters,
  duellingProposers,
  entriesOfOldLeader,
  gapBeforeLastEntry,
  lastVoterLeaves,
  lateAccepts,
  paxosLeaseSchedules,
  readBeforeLeaderRecovery,
  readFromPartitionedLeader,
  wipedAcceptor,
} from './schedules.ts';

/**
 * The first seed to try for each bug. Earlier seeds do not expose the bug, so skipping them saves time. The figures in
 * zoo/README.md are measured from seed 1.
 */
const FIRST_SEED_BY_BUG: Readonly<Record<string, number>> = {
  'm1-promise-omits-the-chosen': 4,
  'm1-promise-omits-the-compacted': 3,
  'm3-promise-before-it-is-durable': 4,
  'm5-accepted-for-promised': 7,
  'r13-paxos-changes-on-a-guess': 140,
};

describe('injected bugs in Paxos', () => {
  it.each(PAXOS_BUGS.filter(({ caughtBy }) => caughtBy.type === 'general'))(
    '$id is caught by random fault testing (M1, M3, M5, S1)',
    (bug) => {
      expect(detect(bug, { from: FIRST_SEED_BY_BUG[bug.id] ?? 1, seeds: 50 })).toMatchObject({ caught: true });
    },
  );

  it.each(PAXOS_BUGS.filter(({ id }) => /^r\d+-paxos/.test(id)))(
    '$id is caught by its hand-written schedule (R10, R13, R14, R16, R25)',
    (bug) => {
      expect(detect(bug, { from: FIRST_SEED_BY_BUG[bug.id] ?? 1, seeds: 20 })).toMatchObject({ caught: true });
    },
  );

  it.each([
    ['M2', gapBeforeLastEntry],
    ['M4', entriesOfOldLeader],
    ['M6', wipedAcceptor],
    ['M7', duellingProposers],
    ['M8', readFromPartitionedLeader],
    ['M8', readBeforeLeaderRecovery],
    ['M9', lateAccepts],
    ['R14', campaignWithOldVoters],
    ['R16', lastVoterLeaves],
    ['R10', paxosLeaseSchedules.lateResponse],
    ['R25', paxosLeaseSchedules.restart],
    ['R25', paxosLeaseSchedules.handOver],
  ])('the schedule for %s passes without an injected bug', (_, schedule) => {
    for (const seed of [1, 2, 3]) schedule(createEmptyBugHooks(), seed);
  });
});
