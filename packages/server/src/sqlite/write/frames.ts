/** The messages between a member and its leader. Messages may be lost, so senders retransmit. */
import { ByteReader, ByteWriter, PolderError } from '@polder/core';
import { type CallId, readCallId, writeCallId } from './call.ts';

/** `requestId` distinguishes the lock requests of one member. */
export type LockFrame =
  /** `allowanceMs` is how long the member may be silent, or 0 for the leader's default. 0.3.0 ignores it. */
  | { readonly type: 'LockRequest'; readonly requestId: number; readonly allowanceMs: number }
  /** `lastIndex` is the end of the leader's log. Releases up to 0.6.0 neither send nor read it. */
  | { readonly type: 'LockGrant'; readonly requestId: number; readonly lastIndex?: number }
  | { readonly type: 'LockRelease'; readonly requestId: number };

/** A member of 0.3.0 sends each `Call` to the leader. On `UnknownTransaction`, it runs the call itself. */
export type Frame = LockFrame | { readonly type: 'Call' | 'UnknownTransaction'; readonly id: CallId };

const FRAME_TYPES = ['Call', 'UnknownTransaction', 'LockRequest', 'LockGrant', 'LockRelease'] as const;

export function encodeFrame(frame: Frame): Uint8Array {
  const writer = new ByteWriter(48);
  writer.u8(FRAME_TYPES.indexOf(frame.type));
  if ('id' in frame) writeCallId(writer, frame.id);
  else writer.varint(frame.requestId);
  if (frame.type === 'LockRequest') writer.varint(frame.allowanceMs);
  if (frame.type === 'LockGrant' && frame.lastIndex !== undefined) writer.varint(frame.lastIndex);
  return writer.finish();
}

/** Returns null for a frame that this version does not know. */
export function decodeFrame(bytes: Uint8Array): Frame | null {
  try {
    const reader = new ByteReader(bytes);
    const type = FRAME_TYPES[reader.u8()];
    if (type === undefined) return null;
    if (type === 'Call' || type === 'UnknownTransaction') return { type, id: readCallId(reader) };
    const requestId = reader.varint();
    if (type === 'LockGrant' && reader.remaining > 0) return { type, requestId, lastIndex: reader.varint() };
    if (type !== 'LockRequest') return { type, requestId };
    return { type, requestId, allowanceMs: reader.remaining > 0 ? reader.varint() : 0 };
  } catch (error) {
    if (error instanceof PolderError) return null;
    throw error;
  }
}
