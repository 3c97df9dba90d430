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
  expect(fillTo(0.34)).toEqual([expect.closeTo(0.97), null, false]);
});
