/** The messages between a member and its leader. Messages may be lost, so senders retransmit. */
import { ByteReader, codecs, encodeToBytes, PolderError } from '@polder/core/internal';

/** `requestId` distinguishes the lock requests of one member. */
export type Frame =
  /** `allowanceMs` is how long the member may be silent, or 0 for the leader's default. */
  | { readonly type: 'LockRequest'; readonly requestId: number; readonly allowanceMs: number }
  /** `lastIndex` is the end of the leader's log. */
  | { readonly type: 'LockGrant'; readonly requestId: number; readonly lastIndex: number }
  | { readonly type: 'LockRelease'; readonly requestId: number };

const { messages, varint } = codecs;
const FIRST_TAG = 2;
const FRAMES = messages<Frame>(
  ['LockRequest', 'LockGrant', 'LockRelease'],
  {
    LockRequest: { requestId: varint, allowanceMs: varint },
    LockGrant: { requestId: varint, lastIndex: varint },
    LockRelease: { requestId: varint },
  },
  FIRST_TAG,
);

export function encodeFrame(frame: Frame): Uint8Array {
  return encodeToBytes((writer) => FRAMES.encode(writer, frame));
}

/** Returns null for a frame that this version does not know. */
export function decodeFrame(bytes: Uint8Array): Frame | null {
  try {
    return FRAMES.decode(new ByteReader(bytes));
  } catch (error) {
    if (error instanceof PolderError) return null;
    throw error;
  }
}
