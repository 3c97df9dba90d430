import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { RangeResponse } from '../generated/etcdserverpb/rpc.ts';
import { ResponseReader } from './answer-reader.ts';
import { decodeRangeResponse } from './fast-decoders.ts';
import { frameMessage } from './frame.ts';

const bytes = fc.uint8Array({ maxLength: 40 });
const int64 = fc.oneof(fc.bigInt(0n, 300n), fc.bigInt(0n, 2n ** 63n - 1n));
const responses: fc.Arbitrary<RangeResponse> = fc.record({
  header: fc.option(fc.record({ clusterId: int64, memberId: int64, revision: int64, raftTerm: int64 }), {
    nil: undefined,
  }),
  kvs: fc.array(
    fc.record({
      key: bytes,
      createRevision: int64,
      modRevision: int64,
      version: int64,
      value: bytes,
      lease: int64,
    }),
    { maxLength: 50 },
  ),
  more: fc.boolean(),
  count: int64,
});
const chunkOffsets = fc.array(fc.nat(2_000));

const PAIRS = Array.from({ length: 100 }, (_, index) => ({
  key: Uint8Array.of(100 + index),
  createRevision: 1n,
  modRevision: 1n,
  version: 1n,
  value: Uint8Array.of(7, index),
  lease: 0n,
}));

/** Splits a framed message at `offsets`, feeds the chunks to a reader, and returns the reassembled message. */
function reassemble(message: Uint8Array, offsets: readonly number[], isRangeResponse = true): Uint8Array | null {
  const reader = new ResponseReader(isRangeResponse);
  const framed = frameMessage(message);
  let from = 0;
  for (const to of [...offsets.toSorted((a, b) => a - b), framed.length]) {
    reader.push(framed.subarray(from, to));
    from = Math.max(from, to);
  }
  return reader.answer;
}

function tryDecode(decode: () => RangeResponse): unknown {
  try {
    return decode();
  } catch (error) {
    return (error as Error).message;
  }
}

it('reassembles a chunked response into the original message and key-value pairs', async () => {
  await fc.assert(
    fc.property(responses, chunkOffsets, (response, offsets) => {
      const message = RangeResponse.encode(response).finish();
      const reassembled = reassemble(message, offsets) as Uint8Array;
      expect(reassembled).toEqual(new Uint8Array(message));
      const firstDecoding = decodeRangeResponse(reassembled);
      expect(firstDecoding).toEqual(response);
      // Mutating the first result must not affect a second decoding.
      for (const pair of firstDecoding.kvs.splice(0)) pair.version = -1n;
      expect(decodeRangeResponse(reassembled)).toEqual(response);
    }),
  );
});

it('a pair with a corrupt length decodes the same whether or not the response is chunked', () => {
  const message = new Uint8Array(
    RangeResponse.encode({ header: undefined, kvs: PAIRS, more: true, count: 9n }).finish(),
  );
  // Each pair starts with the protobuf tag 18, so the offset of the second tag is the size of one pair.
  const bytesPerPair = message.indexOf(18, 1);
  // Corrupt the length of pair 50, and then the length of its key.
  for (const index of [50 * bytesPerPair + 1, 50 * bytesPerPair + 3]) {
    for (let length = 0; length < 256; length++) {
      const damaged = message.with(index, length);
      const reassembled = reassemble(damaged, [52 * bytesPerPair]) as Uint8Array;
      expect(tryDecode(() => decodeRangeResponse(reassembled))).toEqual(tryDecode(() => RangeResponse.decode(damaged)));
    }
  }
});

it('decodes key-value pairs incrementally, before the last chunk has arrived', () => {
  const message = RangeResponse.encode({ header: undefined, kvs: PAIRS, more: false, count: 100n }).finish();
  const decodedIncrementally = reassemble(message, [message.length - 200]) as Uint8Array;
  const decodedAtEnd = reassemble(message, [message.length - 200], false) as Uint8Array;
  // Overwriting the start of the message affects only pairs that were not decoded yet.
  for (const reassembled of [decodedIncrementally, decodedAtEnd]) reassembled.fill(0, 0, 50);
  expect(decodeRangeResponse(decodedIncrementally).kvs).toHaveLength(100);
  expect(tryDecode(() => decodeRangeResponse(decodedAtEnd))).not.toMatchObject({ kvs: { length: 100 } });
});
