import { afterEach, describe, expect, it, vi } from 'vitest';
import {
  DeleteRangeResponse,
  type MessageFns,
  RangeResponse,
  TxnResponse,
  WatchResponse,
} from '../generated/etcdserverpb/rpc.ts';
import { KeyValue } from '../generated/mvccpb/kv.ts';
import {
  decodeDeleteRangeResponse,
  decodeRangeResponse,
  decodeTxnResponse,
  decodeWatchResponse,
} from './fast-decoders.ts';

const header = { clusterId: 1n, memberId: 2n, revision: 300n, raftTerm: 4n };
const kv = {
  key: Uint8Array.of(7),
  createRevision: 2n,
  modRevision: 300n,
  version: 3n,
  value: Uint8Array.of(8),
  lease: 5n,
};
const range = { header, kvs: [kv, kv], more: true, count: 9n };
const responses: TxnResponse['responses'] = [
  { response: { $case: 'responseRange', value: range } },
  { response: { $case: 'responsePut', value: { header, prevKv: undefined } } },
  { response: undefined },
];
const watchResponse: WatchResponse = {
  ...WatchResponse.decode(new Uint8Array(0)),
  header,
  watchId: 3n,
  events: [{ type: 1, kv, prevKv: kv }],
};

function createCase<T>(name: string, codec: MessageFns<T>, decode: (message: Uint8Array) => T, response: T) {
  return { name, message: codec.encode(response).finish(), response, decode, decodeGenerated: codec.decode };
}

function tryDecode(decode: (message: Uint8Array) => unknown, message: Uint8Array): unknown {
  try {
    return decode(message);
  } catch (error) {
    return (error as Error).message;
  }
}

afterEach(() => vi.restoreAllMocks());

describe.each([
  createCase('Range', RangeResponse, decodeRangeResponse, range),
  createCase('DeleteRange', DeleteRangeResponse, decodeDeleteRangeResponse, { header, deleted: 1n, prevKvs: [kv] }),
  createCase('Txn', TxnResponse, decodeTxnResponse, { header, succeeded: true, responses }),
  createCase('Watch', WatchResponse, decodeWatchResponse, watchResponse),
])('the fast decoder of $name', ({ message, response, decode, decodeGenerated }) => {
  it('decodes typical key-value pairs without falling back to the generated decoder', () => {
    const generatedDecoderSpy = vi.spyOn(KeyValue, 'decode');
    expect(decode(message)).toEqual(response);
    expect(generatedDecoderSpy).not.toHaveBeenCalled();
  });

  it('agrees with the generated decoder on unknown fields and corrupt bytes', () => {
    for (let index = 0; index < message.length; index++) {
      for (const byte of [0, 1, 10, 18, 24, 56, 120]) {
        const corrupted = message.with(index, byte);
        expect(tryDecode(decode, corrupted)).toEqual(tryDecode(decodeGenerated, corrupted));
      }
    }
  });
});
