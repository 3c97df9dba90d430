import { performance } from 'node:perf_hooks';
import { afterEach, expect, it, vi } from 'vitest';
import { LinearizableReads } from './linearizable-reads.ts';

const PLACE = { term: 3, appliedIndex: 7 };
const WATCH = { asked: () => undefined, done: () => undefined, failed: () => undefined };

afterEach(() => void vi.restoreAllMocks());

it('executes confirmed reads for a limited time per turn, in order, and none that was aborted', async () => {
  let nowMs = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  const reads = new LinearizableReads(WATCH);
  const executed: number[] = [];
  const read = (id: number) => () => {
    executed.push(id);
    nowMs += 1;
    return id;
  };
  const aborted = new AbortController();
  const answers = [1, 2, 3, 4, 5].map((id) => reads.wait(id, read(id), id === 2 ? { signal: aborted.signal } : {}));
  const refused = expect(answers[1]).rejects.toMatchObject({ code: 'Aborted' });
  for (const id of [1, 2, 3, 4]) reads.confirm(id);
  aborted.abort();
  expect(reads.run(PLACE)).toBe(false);
  expect(executed).toEqual([1, 3]);
  expect(reads.run(PLACE)).toBe(true);
  expect(executed).toEqual([1, 3, 4]);
  await refused;
  expect(await answers[3]).toEqual({ term: 3, index: 7, value: 4 });
});
