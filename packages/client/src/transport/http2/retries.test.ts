/** Tests when calls and batches are retried, using a fake connection with scripted responses. */

import { failureOf } from '@polder/test-support/failure';
import { describe, expect, test } from 'vitest';
import { DeleteRangeRequest, PutRequest, TxnRequest, TxnResponse } from '../../generated/etcdserverpb/rpc.ts';
import { GrpcCode, GrpcError } from '../../grpc/status.ts';
import { type Clock, systemClock } from '../../support/clock.ts';
import { MAX_LOGINS, RequestSender } from '../remote/calls.ts';
import type { Connection, Connections } from '../remote/connections.ts';
import { Batcher } from './batcher.ts';

const EMPTY_BYTES = new Uint8Array(0);
const LONG_TIMEOUT = { timeout: '60s' };
const NO_DELAYS: Clock = { ...systemClock, sleep: async () => undefined };

function createSender(respond: (request: Uint8Array) => Promise<Uint8Array>, clock = NO_DELAYS) {
  const counts = { sent: 0, failovers: 0 };
  const connection: Connection = {
    call: (_, request) => {
      counts.sent++;
      return respond(request);
    },
    async *stream() {},
    invalidateToken: () => undefined,
  };
  const connections: Connections = {
    usableConnection: connection,
    connectFailure: null,
    getConnection: async () => connection,
    failOver: () => void counts.failovers++,
    close: () => undefined,
  };
  return { calls: new RequestSender(connections, clock, new AbortController().signal), counts };
}

describe('a write', () => {
  test('fails with Unauthenticated if it is rejected after each new login', async () => {
    const { calls, counts } = createSender(() => Promise.reject(new GrpcError(GrpcCode.unauthenticated, 'expired')));
    const error = await failureOf(calls.call('write', '/a/b', EMPTY_BYTES, LONG_TIMEOUT));
    expect(error).toMatchObject({ code: 'Unauthenticated', outcome: 'notApplied' });
    expect(counts).toEqual({ sent: 1 + MAX_LOGINS, failovers: 0 });
  });

  test('is retried at the same member if an overloaded proxy rejects it', async () => {
    const { calls, counts } = createSender(async () => {
      if (counts.sent < 3) throw new GrpcError(GrpcCode.resourceExhausted, 'rate limited');
      return Uint8Array.of(7);
    });
    expect(await calls.call('write', '/a/b', EMPTY_BYTES, LONG_TIMEOUT)).toEqual(Uint8Array.of(7));
    expect(counts).toEqual({ sent: 3, failovers: 0 });
  });

  test.each([
    [0, 5],
    [1_000, 2],
    [3_000, 1],
  ])(
    'that an overloaded member rejects after %i ms is sent %i times, and its outcome is known',
    async (waitMs, sent) => {
      let nowMs = 0;
      const sleep = async (ms: number) => void (nowMs += ms);
      const clock = { ...systemClock, sleep, monotonicMs: () => nowMs, random: () => 0.5 };
      const { calls, counts } = createSender(async () => {
        await sleep(waitMs);
        throw new GrpcError(GrpcCode.resourceExhausted, 'etcdserver: too many requests');
      }, clock);
      const error = await failureOf(calls.call('write', '/a/b', EMPTY_BYTES, {}));
      expect(error).toMatchObject({ code: 'TooManyRequests', outcome: 'notApplied' });
      expect(counts).toEqual({ sent, failovers: 0 });
    },
  );

  test('rethrows an unexpected transport error without a retry', async () => {
    const bug = new TypeError('not a function');
    const { calls, counts } = createSender(() => Promise.reject(bug));
    await expect(calls.call('write', '/a/b', EMPTY_BYTES, LONG_TIMEOUT)).rejects.toBe(bug);
    expect(counts.sent).toBe(1);
  });
});

describe('the batcher', () => {
  const put = (key: string) =>
    ({ $case: 'requestPut', value: { ...PutRequest.decode(EMPTY_BYTES), key: Buffer.from(key) } }) as const;
  const deleteRange = (key: string, end: string) => {
    const value = { ...DeleteRangeRequest.decode(EMPTY_BYTES), key: Buffer.from(key), rangeEnd: Buffer.from(end) };
    return { $case: 'requestDeleteRange', value } as const;
  };

  /**
   * Creates a batcher whose responses are held until `release`. `sizes` records the number of operations in each
   * transaction.
   */
  function createGatedBatcher() {
    const sizes: number[] = [];
    const [firstSent, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const { calls } = createSender(async (request) => {
      sizes.push(TxnRequest.decode(request).success.length);
      firstSent.resolve();
      await released.promise;
      return TxnResponse.encode(TxnResponse.decode(EMPTY_BYTES)).finish();
    });
    return { batcher: new Batcher(calls), sizes, firstSent: firstSent.promise, release: released.resolve };
  }

  test.each([
    ['b', 'd', 'c', [1, 1]],
    ['b', '\0', 'z', [1, 1]],
    ['b', 'd', 'd', [2]],
    ['b', '\0', 'a', [2]],
  ])(
    'sends a deletion from %j to %j and a put of %j in batches of size %j',
    async (from, to, key, expectedBatchSizes) => {
      const { batcher, sizes, release } = createGatedBatcher();
      release();
      await Promise.all([batcher.add(deleteRange(from, to), LONG_TIMEOUT), batcher.add(put(key), LONG_TIMEOUT)]);
      expect(sizes).toEqual(expectedBatchSizes);
    },
  );

  test('an aborted write is never sent if still queued, and has an unknown outcome if in flight', async () => {
    const { batcher, sizes, firstSent, release } = createGatedBatcher();
    const [earlyAbort, lateAbort] = [new AbortController(), new AbortController()];
    const add = ({ signal }: AbortController) => failureOf(batcher.add(put('a'), { ...LONG_TIMEOUT, signal }));
    const errors = Promise.all([add(earlyAbort), add(lateAbort), add(lateAbort)]);
    earlyAbort.abort();
    await firstSent;
    lateAbort.abort();
    expect((await errors).map(({ outcome }) => outcome)).toEqual(['notApplied', 'unknown', 'notApplied']);
    release();
    await batcher.add(put('a'), LONG_TIMEOUT);
    expect(sizes).toEqual([1, 1]);
  });
});
