import { expect, test } from 'vitest';
import { SYSTEM_CLOCK } from '../base/clock.ts';
import { CatchUp } from './catch-up.ts';

test('the wait for a member that is behind ends with a timeout, an abort or a stop', async () => {
  const hooks = { isLeaderOverdue: () => false, startCatchUpRead: () => 1 };
  const catchUp = new CatchUp({ options: { clock: SYSTEM_CLOCK } } as never, hooks);
  await expect(catchUp.wait({ timeoutMs: 0 })).rejects.toMatchObject({ code: 'Timeout', outcome: 'notApplied' });
  await expect(catchUp.wait({ signal: AbortSignal.abort() })).rejects.toMatchObject({ code: 'Aborted' });
  const waiting = catchUp.wait();
  catchUp.stop();
  await expect(waiting).rejects.toMatchObject({ code: 'Stopped' });
});
