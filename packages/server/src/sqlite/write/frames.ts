/**
 * The messages between a member and its leader: forwarded transaction calls and write-lock requests. Messages may be
 * lost, so senders retransmit.
 */
import { ByteReader, ByteWriter, PolderError } from '@polder/core';
import { type Call, type CallId, readCallId, writeCallId } from './call.ts';

export interface LockFrame {
  readonly type: 'LockRequest' | 'LockGrant' | 'LockRelease';
  /** Distinguishes the lock requests of one member. */
  readonly requestId: number;
}

export type Frame =
  | { readonly type: 'Call'; readonly call: Call }
  /** The leader has no matching transaction function, so the calling member must run the transaction itself. */
  | { readonly type: 'UnknownTransaction'; readonly id: CallId }
  | LockFrame;

const FRAME_TYPES = ['Call', 'UnknownTransaction', 'LockRequest', 'LockGrant', 'LockRelease'] as const;

export function encodeFrame(frame: Frame): Uint8Array {
  const writer = new ByteWriter(frame.type === 'Call' ? frame.call.args.length + 96 : 48);
  writer.u8(FRAME_TYPES.indexOf(frame.type));
  if (frame.type === 'Call') {
    writeCallId(writer, frame.call.id);
    writer.string(frame.call.definitionId);
    writer.raw(frame.call.args);
  } else if (frame.type === 'UnknownTransaction') writeCallId(writer, frame.id);
  else writer.varint(frame.requestId);
  return writer.finish();
}

/** Returns null for a frame that this version does not know. */
export function decodeFrame(bytes: Uint8Array): Frame | null {
  try {
    const reader = new ByteReader(bytes);
    const type = FRAME_TYPES[reader.u8()];
    if (type === undefined) return null;
    if (type === 'UnknownTransaction') return { type, id: readCallId(reader) };
    if (type !== 'Call') return { type, requestId: reader.varint() };
    return {
      type,
      call: { id: readCallId(reader), definitionId: reader.string(), args: new Uint8Array(reader.rest()) },
    };
  } catch (error) {
    if (error instanceof PolderError) return null;
    throw error;
  }
}
