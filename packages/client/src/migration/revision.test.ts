import { expect, test } from 'vitest';
import { raiseRevision } from './revision.ts';

test('reported progress is monotonic even if writes complete out of order', async () => {
  const revisions = [3, 2];
  const progress: number[] = [];
  await raiseRevision(
    1,
    3,
    async () => revisions.shift() ?? 4,
    (revision) => progress.push(revision),
  );
  expect(progress).toEqual([3, 3]);
});
