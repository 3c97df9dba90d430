import { expect, it } from 'vitest';
import { noSabotage } from '../../store/sabotage.ts';
import { keepAliveAtDeposedLeader, lateRevocation } from './leases.ts';
import { leases } from './schedules.ts';

it.each([
  ['a late answer lets no old leader answer a read after a new one’s write', leases.lateAnswer],
  ['a restart lets no old leader answer a read after a new one’s write', leases.restart],
  ['a transfer lets no old leader answer a read after a new one’s write', leases.handOver],
  ['a revocation that comes late takes no time from a lease', lateRevocation],
  ['a keep-alive at a leader that is none any more takes no time from a lease', keepAliveAtDeposedLeader],
])('%s (R10, R25, LE9)', (_, schedule) => {
  for (let seed = 1; seed <= 10; seed++) expect(() => schedule(noSabotage(), seed)).not.toThrow();
});
