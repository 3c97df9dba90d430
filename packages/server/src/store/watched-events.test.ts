import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { repairingError } from '../host/not-serving.ts';
import { WatchedEvents } from './watched-events.ts';

test('a deferred watch that cannot start fails its first read, without an unhandled rejection', async () => {
  const open = vi
    .fn()
    .mockReturnValueOnce({ close() {} })
    .mockImplementation(() => {
      throw repairingError();
    });
  const catchUp = { isBehind: true, nextPoll: async () => {} };
  const events = new WatchedEvents({ open } as never, { fromRevision: 0 } as never, undefined, undefined, catchUp);
  catchUp.isBehind = false;
  await yieldToEventLoop();
  await expect(events.next()).rejects.toMatchObject({ code: 'NoLeader' });
});
