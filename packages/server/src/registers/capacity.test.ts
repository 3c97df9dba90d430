import { totalmem } from 'node:os';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Capacity } from './capacity.ts';

it.each([
  ['a container', 2 ** 29, 2 ** 29],
  ['a machine', 0, totalmem()],
  ['a container without a limit', 2 ** 64, totalmem()],
])('values outside the heap may fill only a share of the memory of %s', (_, constrainedBytes, limitBytes) => {
  using _limit = vi.spyOn(process, 'constrainedMemory').mockReturnValue(constrainedBytes);
  const usage = { liveBytes: 0, heapBytes: 0 };
  const capacity = new Capacity({ quotaBytes: Infinity, usedBytes: 0, fullReason: null }, () => usage);
  onTestFinished(() => capacity.close());
  const fillTo = (fraction: number) => {
    usage.liveBytes = fraction * limitBytes;
    return [capacity.fullReason, capacity.isOutOfMemory];
  };
  expect(fillTo(0.16)).toEqual([expect.stringContaining('more memory'), false]);
  expect(fillTo(0.21)).toEqual([expect.stringContaining('more memory'), true]);
  expect(fillTo(0.14)).toEqual([null, false]);
});
