import { expect, it } from 'vitest';
import { StoreRepair } from './store-repair.ts';

it.each([
  [false, 'names no other member'],
  [true, 'no leader has sent a snapshot'],
])('a repair that gets no snapshot gives up with its reason (leader: %s)', (hasLeader, reason) => {
  const repair = new StoreRepair(1_000_000);
  repair.begin(0, 5, 'CorruptStore', true);
  repair.checkDeadline(1_000_000, hasLeader);
  expect(() => repair.checkDeadline(3_600_000_000, false)).toThrow(reason);
});
