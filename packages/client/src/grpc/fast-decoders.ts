/**
 * Decodes the responses that can hold many key-value pairs, using `readPair` for the pairs. Each decoder handles only
 * the common fields. On any other field, it falls back to the generated decoder for the whole message.
 */
import { BinaryReader } from '@bufbuild/protobuf/wire';
import {
  DeleteRangeResponse,
  RangeResponse,
  ResponseHeader,
  ResponseOp,
  TxnResponse,
  WatchResponse,
} from '../generated/etcdserverpb/rpc.ts';
import type { Event } from '../generated/mvccpb/kv.ts';
import { takeDecoded } from './early-pairs.ts';
import { readPair } from './pair-decoder.ts';

// Protobuf tags, named after their wire type and field number. A tag is `fieldNumber * 8 + wireType`. The wire type is
// 0 for a varint, and 2 for a nested message.
const VARINT_1 = 8;
const VARINT_2 = 16;
const VARINT_3 = 24;
const VARINT_4 = 32;
const MESSAGE_1 = 10;
const MESSAGE_2 = 18;
const MESSAGE_3 = 26;
const MESSAGE_11 = 90;

/** Uses the pairs that `ResponseReader` decoded while the message was arriving, if there are any. */
export function decodeRangeResponse(message: Uint8Array): RangeResponse {
  return (
    takeDecoded(message, RangeResponse) ??
    readRange(new BinaryReader(message), message.length) ??
    RangeResponse.decode(message)
  );
}

export function decodeDeleteRangeResponse(message: Uint8Array): DeleteRangeResponse {
  const reader = new BinaryReader(message);
  const response: DeleteRangeResponse = { header: undefined, deleted: 0n, prevKvs: [] };
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    if (tag === MESSAGE_1) response.header = ResponseHeader.decode(reader, reader.uint32());
    else if (tag === VARINT_2) response.deleted = reader.int64() as bigint;
    else if (tag === MESSAGE_3) response.prevKvs.push(readPair(reader, reader.uint32()));
    else return DeleteRangeResponse.decode(message);
  }
  return response;
}

export function decodeTxnResponse(message: Uint8Array): TxnResponse {
  const reader = new BinaryReader(message);
  const response: TxnResponse = { header: undefined, succeeded: false, responses: [] };
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    if (tag === MESSAGE_1) response.header = ResponseHeader.decode(reader, reader.uint32());
    else if (tag === VARINT_2) response.succeeded = reader.bool();
    else if (tag === MESSAGE_3) response.responses.push(readOperation(reader, reader.uint32()));
    else return TxnResponse.decode(message);
  }
  return response;
}

export function decodeWatchResponse(message: Uint8Array): WatchResponse {
  const reader = new BinaryReader(message);
  const response: WatchResponse = {
    header: undefined,
    watchId: 0n,
    created: false,
    canceled: false,
    compactRevision: 0n,
    cancelReason: '',
    fragment: false,
    events: [],
  };
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    if (tag === MESSAGE_1) response.header = ResponseHeader.decode(reader, reader.uint32());
    else if (tag === VARINT_2) response.watchId = reader.int64() as bigint;
    else {
      const event = tag === MESSAGE_11 ? readEvent(reader, reader.uint32()) : null;
      if (event === null) return WatchResponse.decode(message);
      response.events.push(event);
    }
  }
  return response;
}

/** Returns null if the message has an unknown field. */
function readRange(reader: BinaryReader, length: number): RangeResponse | null {
  const end = reader.pos + length;
  const response: RangeResponse = { header: undefined, kvs: [], more: false, count: 0n };
  while (reader.pos < end) {
    const tag = reader.uint32();
    if (tag === MESSAGE_2) response.kvs.push(readPair(reader, reader.uint32()));
    else if (tag === MESSAGE_1) response.header = ResponseHeader.decode(reader, reader.uint32());
    else if (tag === VARINT_3) response.more = reader.bool();
    else if (tag === VARINT_4) response.count = reader.int64() as bigint;
    else return null;
  }
  return response;
}

/** Reads the result of one operation in a transaction. Only range responses take the fast path. */
function readOperation(reader: BinaryReader, length: number): ResponseOp {
  const start = reader.pos;
  const value = length > 0 && reader.uint32() === MESSAGE_1 ? readRange(reader, reader.uint32()) : null;
  if (value !== null && reader.pos === start + length) return { response: { $case: 'responseRange', value } };
  reader.pos = start;
  return ResponseOp.decode(reader, length);
}

/** Returns null if the message has an unknown field. */
function readEvent(reader: BinaryReader, length: number): Event | null {
  const end = reader.pos + length;
  const event: Event = { type: 0, kv: undefined, prevKv: undefined };
  while (reader.pos < end) {
    const tag = reader.uint32();
    if (tag === MESSAGE_2) event.kv = readPair(reader, reader.uint32());
    else if (tag === VARINT_1) event.type = reader.int32() as Event['type'];
    else if (tag === MESSAGE_3) event.prevKv = readPair(reader, reader.uint32());
    else return null;
  }
  return event;
}
