import { totalmem } from 'node:os';
import { expect, it, vi } from 'vitest';
import { Capacity } from './capacity.ts';

it.each([
  ['a container', 2 ** 29, 2 ** 29],
  ['a machine', 0, totalmem()],
  ['a container without a limit', 2 ** 64, totalmem()],
])('clients may fill a smaller share than peers of the memory of %s', (_, constrainedBytes, limitBytes) => {
  using _limit = vi.spyOn(process, 'constrainedMemory').mockReturnValue(constrainedBytes);
  let memoryBytes = 0;
  const capacity = new Capacity({ quotaBytes: Infinity, usedBytes: 0, fullReason: null }, () => memoryBytes);
  const fillTo = (fraction: number) => {
    memoryBytes = fraction * limitBytes;
    return [capacity.fullRatio, capacity.fullReason, capacity.isOutOfMemory];
  };
  expect(fillTo(0.36)).toEqual([1, expect.stringContaining('more memory'), false]);
  expect(fillTo(0.49)).toEqual([1, expect.stringContaining('more memory'), false]);
  expect(fillTo(0.51)).toEqual([1, expect.stringContaining('more memory'), true]);
  expect(fillTo(0.25)).toEqual([expect.any(Number), null, false]);
});

it.each([
  [128, 19.2],
  [256, 54.6],
  [1_024, 323.4],
])('in a container of %i MiB, clients may fill %d MiB, which leaves room for the process', (limitMib, shareMib) => {
  using _limit = vi.spyOn(process, 'constrainedMemory').mockReturnValue(limitMib * 2 ** 20);
  const space = { quotaBytes: Infinity, usedBytes: 0, fullReason: null };
  expect(new Capacity(space, () => 0.9 * shareMib * 2 ** 20).fullRatio).toBeCloseTo(0.9);
});
