import { setImmediate as nextTick } from 'node:timers/promises';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { TxnRequest, TxnResponse } from '../../generated/etcdserverpb/rpc.ts';
import type { StoreRequest, StoreTxn } from '../../store/basic-store.ts';
import type { RequestOptions } from '../../store/types.ts';
import type { RequestSender } from '../remote/calls.ts';
import { requestToWire } from '../remote/wire.ts';
import { type BatchableRequest, Batcher } from './batcher.ts';

const EMPTY = new Uint8Array(0);
const LONG_TIMEOUT = { timeout: '5m' };

/** Covers the keys in [from, to). Each key is one byte. */
interface Write {
  readonly type: 'put' | 'delete' | 'txn';
  readonly from: number;
  readonly to: number;
}

/** A batcher whose requests stay in flight until a test answers them. Each call carries its id in its key range. */
function setUp() {
  const inFlight: { readonly ids: readonly number[]; readonly answer: () => void }[] = [];
  const send = (ids: readonly number[]) => new Promise<void>((answer) => inFlight.push({ ids, answer }));
  const call = async (_type: string, _path: string, message: Uint8Array) => {
    const requests = TxnRequest.decode(message).success.map(({ request }) => request?.value);
    await send(requests.map((each) => Object(each).value?.[0] ?? Object(each).rangeEnd[1]));
    return TxnResponse.encode(TxnResponse.decode(EMPTY)).finish();
  };
  const batcher = new Batcher({ call } as unknown as RequestSender);
  const start = ({ type, from, to }: Write, id: number, options: RequestOptions = LONG_TIMEOUT): Promise<unknown> => {
    const key = Uint8Array.of(from);
    const request: StoreRequest =
      type !== 'delete' && to === from + 1
        ? { type: 'put', key, value: Uint8Array.of(id), lease: 0n }
        : { type: 'deleteRange', key, rangeEnd: Uint8Array.of(to - 1, id) };
    if (type !== 'txn') return batcher.add(requestToWire(request) as BatchableRequest, options);
    const nested: StoreTxn = { type: 'txn', compare: [], success: [], failure: [request] };
    return batcher.sendInOrder({ ...nested, success: [nested], failure: [] }, options, () => send([id]));
  };
  const scan = (id: number) => {
    const range = { type: 'range', key: Uint8Array.of(1), rangeEnd: Uint8Array.of(9) } as StoreRequest;
    return batcher.sendInOrder({ type: 'txn', compare: [], success: [range], failure: [] }, LONG_TIMEOUT, () =>
      send([id]),
    );
  };
  return { inFlight, start, scan };
}

const writes = fc
  .record({
    type: fc.constantFrom('put', 'delete', 'txn'),
    from: fc.integer({ min: 1, max: 6 }),
    count: fc.constantFrom(1, 1, 1, 2, 4),
  })
  .map(({ type, from, count }): Write => ({ type, from, to: from + (type === 'put' ? 1 : count) }));

test('a write is sent after the earlier ones on its keys have ended, or two txns in their order', async () => {
  const steps = fc.array(fc.oneof(writes, writes, fc.nat()), { maxLength: 40, size: 'max' });
  const property = fc.asyncProperty(steps, async (steps) => {
    const { inFlight, start } = setUp();
    const started: Write[] = [];
    const calls: Promise<unknown>[] = [];
    const sent = new Set<number>();
    const ended = new Set<number>();
    const answerOne = async (choice: number): Promise<void> => {
      await nextTick();
      for (const id of inFlight.flatMap(({ ids }) => ids).filter((id) => !sent.has(id))) {
        const { type, from, to } = started[id] as Write;
        const overtaken = started.slice(0, id).filter((earlier, earlierId) => {
          const isPast = (type === 'txn' && earlier.type === 'txn' ? sent : ended).has(earlierId);
          return earlier.from < to && from < earlier.to && !isPast;
        });
        expect(overtaken, `write ${id}`).toEqual([]);
        sent.add(id);
      }
      const [request] = inFlight.splice(choice % inFlight.length, 1);
      for (const id of request?.ids ?? []) ended.add(id);
      request?.answer();
    };
    for (const step of steps) {
      if (typeof step === 'number') await answerOne(step);
      else calls.push(start(step, started.push(step) - 1));
    }
    for (const _ of started) await answerOne(inFlight.length - 1);
    expect(ended.size).toBe(started.length);
    await Promise.all(calls);
  });
  await fc.assert(property, { numRuns: 300 });
});

test('txns on one key do not wait for each other’s responses, or for writes to other keys', async () => {
  const { inFlight, start } = setUp();
  const calls = [
    start({ type: 'put', from: 2, to: 3 }, 0),
    ...[1, 2, 3].map((id) => start({ type: 'txn', from: 1, to: 2 }, id)),
  ];
  await nextTick();
  expect(inFlight.flatMap(({ ids }) => ids).toSorted((a, b) => a - b)).toEqual([0, 1, 2, 3]);
  for (const { answer } of inFlight) answer();
  await Promise.all(calls);
});

test('a txn that reads a range waits for the earlier writes in it, and holds back no later ones', async () => {
  const { inFlight, start, scan } = setUp();
  const calls = [start({ type: 'put', from: 2, to: 3 }, 0), scan(1), start({ type: 'put', from: 3, to: 4 }, 2)];
  await nextTick();
  expect(inFlight.map(({ ids }) => ids)).toEqual([[0], [2]]);
  for (const { answer } of inFlight.splice(0)) answer();
  await nextTick();
  expect(inFlight.map(({ ids }) => ids)).toEqual([[1]]);
  inFlight[0]?.answer();
  await Promise.all(calls);
});

test('a txn that is aborted while it waits for its turn has no effect, and holds back nothing', async () => {
  const { inFlight, start } = setUp();
  const controller = new AbortController();
  const range = { from: 1, to: 2 };
  const firstPut = start({ type: 'put', ...range }, 0);
  const txn = start({ type: 'txn', ...range }, 1, { ...LONG_TIMEOUT, signal: controller.signal });
  const secondPut = start({ type: 'put', ...range }, 2);
  await nextTick();
  controller.abort();
  await expect(txn).rejects.toMatchObject({ code: 'Aborted', outcome: 'notApplied' });
  inFlight[0]?.answer();
  await nextTick();
  inFlight[1]?.answer();
  await Promise.all([firstPut, secondPut]);
  expect(inFlight.map(({ ids }) => ids)).toEqual([[0], [2]]);
});
