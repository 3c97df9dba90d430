import { performance } from 'node:perf_hooks';
import { afterEach, expect, it, vi } from 'vitest';
import { SYSTEM_CLOCK } from '../base/clock.ts';
import { LinearizableReads } from './linearizable-reads.ts';

const POSITION = { term: 3, appliedIndex: 7 };
const OBSERVER = { onStarted: () => undefined, onCompleted: () => undefined, onFailed: () => undefined };

afterEach(() => void vi.restoreAllMocks());

it('executes confirmed reads in order, within a time budget per tick, and skips aborted ones', async () => {
  let nowMs = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  const reads = new LinearizableReads(SYSTEM_CLOCK, OBSERVER);
  const executedIds: number[] = [];
  const createRead = (id: number) => () => {
    executedIds.push(id);
    nowMs += 1;
    return id;
  };
  const controller = new AbortController();
  const results = [1, 2, 3, 4, 5].map((id) =>
    reads.wait(id, createRead(id), id === 2 ? { signal: controller.signal } : {}),
  );
  const rejectionCheck = expect(results[1]).rejects.toMatchObject({ code: 'Aborted' });
  for (const id of [1, 2, 3, 4]) reads.confirm(id);
  controller.abort();
  expect(reads.runConfirmed(POSITION)).toBe(false);
  expect(executedIds).toEqual([1, 3]);
  expect(reads.runConfirmed(POSITION)).toBe(true);
  expect(executedIds).toEqual([1, 3, 4]);
  await rejectionCheck;
  expect(await results[3]).toEqual({ term: 3, index: 7, value: 4 });
});

it('does not execute a read that was confirmed before a repair began', async () => {
  const reads = new LinearizableReads(SYSTEM_CLOCK, OBSERVER);
  const result = reads.wait(1, () => expect.unreachable(), {});
  reads.confirm(1);
  reads.runConfirmed({ ...POSITION, isRepairing: true });
  await expect(result).rejects.toMatchObject({ code: 'NoLeader', outcome: 'notApplied' });
});
