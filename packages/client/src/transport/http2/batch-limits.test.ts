import { describe, expect, test } from 'vitest';
import { PutRequest, TxnRequest, TxnResponse } from '../../generated/etcdserverpb/rpc.ts';
import type { RequestSender } from '../remote/calls.ts';
import { Batcher } from './batcher.ts';

const EMPTY = new Uint8Array(0);
const HEADER = { clusterId: 1n, memberId: 1n, revision: 1n, raftTerm: 1n };

/** Issues the puts in one tick, and returns the number of operations in each transaction that is sent. */
async function measureBatchSizes(puts: readonly (readonly [key: string, valueBytes: number])[]): Promise<number[]> {
  const sizes: number[] = [];
  const call = async (_type: string, _path: string, message: Uint8Array): Promise<Uint8Array> => {
    sizes.push(TxnRequest.decode(message).success.length);
    return TxnResponse.encode({ header: HEADER, succeeded: true, responses: [] }).finish();
  };
  const batcher = new Batcher({ call } as unknown as RequestSender);
  await Promise.all(
    puts.map(([key, valueBytes]) => {
      const value = { ...PutRequest.decode(EMPTY), key: Buffer.from(key), value: new Uint8Array(valueBytes) };
      return batcher.add({ $case: 'requestPut', value }, {});
    }),
  );
  return sizes;
}

describe('a batch stays within what a server accepts by default', () => {
  test.each([
    [128, [128]],
    [129, [128, 1]],
    [12_800, Array(100).fill(128)],
  ])('%i puts are sent in full batches', async (count, sizes) => {
    expect(await measureBatchSizes(Array.from({ length: count }, (_, index) => [`${index}`, 1]))).toEqual(sizes);
  });

  test.each([
    [499_999, [2]],
    [500_000, [1, 1]],
  ])('two puts of %i bytes are sent in batches of size %j', async (bytes, sizes) => {
    expect(await measureBatchSizes(['a', 'b'].map((key) => [key, bytes]))).toEqual(sizes);
  });

  test('two puts of one key are sent in separate transactions', async () => {
    expect(await measureBatchSizes(['a', 'b', 'a'].map((key) => [key, 1]))).toEqual([2, 1]);
  });
});

test('a huge burst is sent in parts, so that the calls that still wait have a known outcome', async () => {
  const { promise: sent, resolve } = Promise.withResolvers<void>();
  const batcher = new Batcher({ call: () => new Promise(() => resolve()) } as unknown as RequestSender);
  const controllers = Array.from({ length: 9_000 }, () => new AbortController());
  const outcomes = controllers.map(({ signal }, index) => {
    const value = { ...PutRequest.decode(EMPTY), key: Buffer.from(`${index}`) };
    return batcher.add({ $case: 'requestPut', value }, { signal, timeout: '5m' }).catch(({ outcome }) => outcome);
  });
  await sent;
  for (const controller of controllers) controller.abort('stop');
  expect((await Promise.all(outcomes)).indexOf('notApplied')).toBe(8_192);
});
