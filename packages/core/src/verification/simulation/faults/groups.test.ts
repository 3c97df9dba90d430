import { expect, test } from 'vitest';
import { isWithinBudget } from './budget.ts';
import { aimAt, type FaultContext, network, partition } from './index.ts';

const groups = [
  { name: 'members', members: [1, 2] },
  { name: 'cluster', members: [3, 4, 5], needsMajority: true },
];
const context: FaultContext = {
  ids: [1, 2, 3, 4, 5],
  groups,
  paceUs: 1_000,
  leader: (among = [1]) => among[0] ?? 0,
  isReady: () => true,
  durableSizes: () => new Map(),
};

test('an aimed partition isolates the leader of the group from the rest of the group', () => {
  const [step] = aimAt('cluster', partition('isolate')).plan(context, () => 0);
  expect(step?.act).toMatchObject({ type: 'partition' });
  expect(String(Reflect.get(step?.act ?? {}, 'links'))).toBe('3,4,4,3,3,5,5,3');
});

test('an unknown group, and a fault of the whole network, are errors', () => {
  expect(() => aimAt('clutser', partition()).plan(context, () => 0)).toThrow('The groups are: "members", "cluster"');
  expect(() => aimAt('cluster', network.lossy()).plan(context, () => 0)).toThrow('affects all links');
});

test('damage spares the majority of a group that needs it, whatever the budget', () => {
  const damage = { damagedMembers: new Set([1, 3]), haveAllBeenReady: true };
  const mayWipe = (member: number): boolean =>
    isWithinBudget({ damagedMembers: 5, driftPpm: 0 }, damage, { type: 'wipe', member }, groups);
  expect(context.ids.filter(mayWipe)).toEqual([1, 2, 3]);
});

test('several faults in one call are an error, because all but the first would be dropped', () => {
  for (const sources of [[partition(), partition()], [{ swarm: [partition()] }]])
    expect(() => Reflect.apply(aimAt, null, ['cluster', ...sources])).toThrow('takes one fault');
});
