import { expect, it } from 'vitest';
import { createEmptyBugHooks } from '../../store/bug-hooks.ts';
import { keepAliveAtDeposedLeader, lateRevocation } from './leases.ts';
import { powerLossBeforeOwnWrite, raftLeaseSchedules } from './schedules.ts';

it.each([
  ['an old leader serves no stale read after a late response', raftLeaseSchedules.lateResponse],
  ['an old leader serves no stale read after a follower restarts', raftLeaseSchedules.restart],
  ['an old leader serves no stale read after a leadership transfer', raftLeaseSchedules.handOver],
  ['a late revocation does not shorten a lease', lateRevocation],
  ['a keep-alive sent to a deposed leader does not cause an early expiry', keepAliveAtDeposedLeader],
  ['a leader commits nothing that only one follower has stored', powerLossBeforeOwnWrite],
])('%s (R2, R10, R25, LE9)', (_, schedule) => {
  for (let seed = 1; seed <= 10; seed++) expect(() => schedule(createEmptyBugHooks(), seed)).not.toThrow();
});
