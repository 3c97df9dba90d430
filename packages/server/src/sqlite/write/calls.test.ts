import { setImmediate as nextTick } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { type Call, encodeValue } from './call.ts';
import { PendingTransactions } from './calls.ts';

async function startCall() {
  const sentCall = Promise.withResolvers<Call>();
  const calls = new PendingTransactions({
    member: 1,
    acquireIncarnation: async () => 2,
    send: sentCall.resolve,
    hasOutcome: () => true,
  });
  const result = calls.call('book', [], {});
  const { id } = await sentCall.promise;
  await nextTick();
  return { calls, result, id };
}

it('a call ignores an earlier incarnation’s result with the same sequence number', async () => {
  const { calls, result, id } = await startCall();
  calls.settle({ id: { ...id, boot: 1 }, threw: false, value: encodeValue('earlier') });
  calls.settle({ id, threw: false, value: encodeValue('own') });
  expect(await result).toBe('own');
});

it('a call whose effect arrived in a snapshot is never reported as not applied (R23)', async () => {
  const { calls, result } = await startCall();
  calls.retransmitAll();
  await expect(result).rejects.toMatchObject({ code: 'ResultLost', outcome: 'unknown' });
});
