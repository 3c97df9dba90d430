import { expect, it } from 'vitest';
import { runArchive } from './archive.ts';

it('keeps every document through deployments, a lost machine and a move to a new cluster', async () => {
  expect(await runArchive(200, 17_301, () => undefined)).toEqual({ documents: 2_000, bytes: 200_000_000 });
});
