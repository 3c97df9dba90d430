import { expect, it } from 'vitest';
import { VirtualClock } from '../../../test/virtual-clock.ts';
import { CallHistory } from './call-history.ts';
import type { Endpoint } from './endpoints.ts';
import { MemberComparison } from './member-comparison.ts';

/** A client of member `a` has slow calls for ten minutes, or until it moves. A member without a read time is down. */
async function run(
  readMs: Record<string, number>,
  { gapMs = 100, quickCallsPerGap = 0, after = {}, minutes = 10 } = {},
) {
  const clock = new VirtualClock();
  const closed = new AbortController();
  const result = { movedTo: null as string | null, dials: 0, open: 0, reads: 0 };
  const createConnection = (address: string, name = address) => ({
    endpoint: { address },
    history: new CallHistory(),
    readFirstKey: () => (result.reads++, clock.sleep(readMs[name] ?? readMs[address] ?? 0)),
    close: () => result.open--,
  });
  const comparison = new MemberComparison({
    clock,
    closeSignal: closed.signal,
    endpoints: { inDialOrder: () => ['a', 'b', 'c'].map((address) => ({ address }) as Endpoint) },
    open: async ({ address }) => {
      result.dials++;
      if (readMs[address] === undefined) throw new Error('refused');
      result.open++;
      return createConnection(address) as never;
    },
    onSlowMember: (_, { address }) => void (result.movedTo = address),
  });
  const current = createConnection('a', 'current');
  for (; clock.monotonicMs() < minutes * 60_000 && result.movedTo === null; await clock.sleep(gapMs)) {
    if (clock.monotonicMs() > 60_000) Object.assign(readMs, after);
    for (let call = 0; call < quickCallsPerGap; call++) current.history.record(1, clock.monotonicMs());
    const callMs = 20 + (readMs['a'] ?? 0);
    if (callMs > current.history.slowMs) comparison.onSlowCall(current as never);
    current.history.record(callMs, clock.monotonicMs());
  }
  closed.abort();
  await clock.sleep(60_000);
  return result;
}

it.each([
  ['moves to the member that is far quicker', { a: 300, b: 200, c: 2 }, 'c'],
  ['moves if no read is answered', { a: 50_000, b: 2, c: 2 }, 'b'],
  ['moves past a member that is down', { a: 300, c: 2 }, 'c'],
  ['stays if the others are down', { a: 300 }, null],
  ['stays if all are about equally slow', { a: 300, b: 100, c: 300 }, null],
  ['stays if no member answers', { a: 50_000, b: 50_000, c: 50_000 }, null],
  ['stays if its own traffic fills its connection', { current: 300, a: 2, b: 2, c: 2 }, null],
])('a client %s, dials rarely, and closes what it has opened', async (_, readMs, movedTo) => {
  const { dials, ...result } = await run(readMs);
  expect(result).toMatchObject({ movedTo, open: 0 });
  expect(dials).toBeLessThanOrEqual(3 * 8);
});

it('a client dials nobody if its calls are slow, but its member is quick', async () => {
  expect(await run({ a: 2, b: 1, c: 1 })).toMatchObject({ dials: 0, reads: 7 });
});

it('a client dials nobody because of rare outliers', async () => {
  expect(await run({ a: 300, b: 1, c: 1 }, { gapMs: 2_000, quickCallsPerGap: 100 })).toMatchObject({ dials: 0 });
});

it('a client compares distant members once, and then sends no more reads', async () => {
  const regions = { a: 62, b: 124, c: 124 };
  expect(await run(regions)).toEqual(await run(regions, { minutes: 0.5 }));
});

it.each([
  ['its member has become slower than usual', { a: 900 }, 1.2],
  ['another member has become far quicker', { b: 2 }, 11],
])('a client that is used to slow calls moves if %s', async (_, after, minutes) => {
  expect(await run({ a: 62, b: 124, c: 300 }, { after, minutes })).toMatchObject({ movedTo: 'b' });
});

it('a client sends no read during a rush of under three seconds', async () => {
  expect(await run({ a: 300, b: 2, c: 2 }, { minutes: 0.04 })).toMatchObject({ dials: 0, reads: 0 });
});

it('a client leaves a member that was slow from its start within 15 s', async () => {
  expect(await run({ a: 300, b: 2, c: 2 }, { gapMs: 1_000, minutes: 0.25 })).toMatchObject({ movedTo: 'b' });
});

it('a client sends few reads while no member looks quicker', async () => {
  expect((await run({ a: 62, b: 124, c: 124 }, { minutes: 0.5 })).reads).toBeLessThan(60);
});
