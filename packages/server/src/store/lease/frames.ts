/** Encodes the lease requests that members forward to the leader, and the leader's responses. */
import { ByteReader, ByteWriter } from '@polder/core/internal';
import { type LeaseId, readLeaseId, writeLeaseId } from '@polder/core/kv/internal';

export type LeaseRequestType = 'keepAlive' | 'remaining';

export type LeaseFrame =
  | {
      readonly type: 'request';
      readonly requestId: number;
      readonly requestType: LeaseRequestType;
      readonly id: LeaseId;
    }
  /** `seconds` is the lease's remaining TTL, or null if the request must be retried. */
  | { readonly type: 'response'; readonly requestId: number; readonly seconds: number | null };

const RESPONSE = 0;
const REQUEST_TYPES = ['keepAlive', 'remaining'] as const satisfies readonly LeaseRequestType[];

export function encodeLeaseFrame(frame: LeaseFrame): Uint8Array {
  const writer = new ByteWriter(32);
  writer.u8(frame.type === 'response' ? RESPONSE : 1 + REQUEST_TYPES.indexOf(frame.requestType));
  writer.varint(frame.requestId);
  if (frame.type === 'request') writeLeaseId(writer, frame.id);
  else writer.varint(frame.seconds === null ? 0 : 1 + frame.seconds);
  return writer.finish();
}

/** Decodes a frame. Returns null if this version does not know the request type. Throws `MalformedBytes`. */
export function decodeLeaseFrame(bytes: Uint8Array): LeaseFrame | null {
  const reader = new ByteReader(bytes);
  const kind = reader.u8();
  const requestId = reader.varint();
  if (kind === RESPONSE) {
    const seconds = reader.varint();
    return { type: 'response', requestId, seconds: seconds === 0 ? null : seconds - 1 };
  }
  const requestType = REQUEST_TYPES[kind - 1];
  return requestType === undefined ? null : { type: 'request', requestId, requestType, id: readLeaseId(reader) };
}
