import { expect, test, vi } from 'vitest';
import { startReplicated } from './replicated.ts';

test('a system error in apply stops the member without a rerun, and without advice to skip the entry', async () => {
  const apply = vi.fn<(command: number) => null>(() => {
    throw new Error('cannot save', { cause: { code: 'ENOSPC', syscall: 'write' } });
  });
  const member = await startReplicated({
    stateMachine: () => ({ apply, view: () => null, snapshot: () => null, restore: () => {} }),
  });
  await expect(member.propose(1)).rejects.toThrow();
  const error = await member.stopped;
  expect(error).toMatchObject({ code: 'ApplyFailed', message: expect.stringContaining('restart this member') });
  expect(error?.message).not.toMatch(/skipEntries|every member/i);
  expect(apply).toHaveBeenCalledOnce();
});
