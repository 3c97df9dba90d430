import { BinaryReader } from '@bufbuild/protobuf/wire';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { RangeResponse } from '../generated/etcdserverpb/rpc.ts';
import { KeyValue } from '../generated/mvccpb/kv.ts';
import { decodeRangeResponse } from './fast-decoders.ts';
import { decodePair, readPair } from './pair-decoder.ts';

const bytes = fc.uint8Array({ maxLength: 200 });
const nonNegativeInt64 = fc.oneof(fc.bigInt(0n, 300n), fc.bigInt(0n, 2n ** 63n - 1n));
const pair: fc.Arbitrary<KeyValue> = fc.record({
  key: bytes,
  createRevision: nonNegativeInt64,
  modRevision: nonNegativeInt64,
  version: nonNegativeInt64,
  value: bytes,
  lease: fc.oneof(fc.constant(0n), fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n)),
});

it('key-value pairs round-trip through a range response', async () => {
  await fc.assert(
    fc.property(fc.array(pair), (kvs) => {
      const response: RangeResponse = { header: undefined, kvs, more: true, count: 9n };
      expect(decodeRangeResponse(RangeResponse.encode(response).finish())).toEqual(response);
    }),
  );
});

it('decodePair decodes a valid pair, but consumes nothing if the pair is truncated or has an unknown field', () => {
  const expected: KeyValue = {
    key: Uint8Array.of(7),
    createRevision: 2n ** 40n,
    modRevision: 2n ** 40n,
    version: 1n,
    value: Uint8Array.of(8, 9),
    lease: 2n ** 62n,
  };
  const encoded = KeyValue.encode(expected).finish();
  const decode = (message: Uint8Array, length = message.length) => {
    const reader = new BinaryReader(message);
    return { pair: decodePair(reader, length), read: reader.pos };
  };
  expect(decode(encoded)).toEqual({ pair: expected, read: encoded.length });
  const unleased = KeyValue.encode({ ...expected, lease: 0n }).finish();
  for (const length of [1, 2, 5, unleased.length - 1]) {
    expect(decode(unleased, length)).toEqual({ pair: null, read: 0 });
    expect(decode(unleased.subarray(0, length), unleased.length)).toEqual({ pair: null, read: 0 });
  }
  const unknownField = Uint8Array.of(...encoded, 56, 1);
  expect(decode(unknownField)).toEqual({ pair: null, read: 0 });
  expect(readPair(new BinaryReader(unknownField), unknownField.length)).toEqual(expected);
});
