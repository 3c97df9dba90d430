/** How simulated members encode and sign their messages. */
import { ByteReader, ByteWriter, encodeToBytes } from '../../../base/bytes.ts';
import { PolderError } from '../../../base/error.ts';
import {
  PBFT_MESSAGE_TYPES,
  type PbftMessage,
  type Reply,
  readPbftMessage,
  type Signer,
  writePbftMessage,
} from '../../../consensus/pbft/index.ts';
import { hashOf, RollingHash } from '../../simulation/world/rolling-hash.ts';

/**
 * The index in `frameKinds` for malformed frames (`noise`). The simulator derives a frame's random delay and loss from
 * the index of its kind, so existing indexes must never change. That is why `noise` is not the last kind.
 */
const MALFORMED_KIND = 13;

/** The frame kinds that traces and diagrams show. */
export const PBFT_FRAMES = {
  frameKinds: [...PBFT_MESSAGE_TYPES.slice(0, MALFORMED_KIND), 'noise', ...PBFT_MESSAGE_TYPES.slice(MALFORMED_KIND)],
  kindOf: (frame: Uint8Array): number => {
    const type = frame[0] ?? 0;
    if (type < MALFORMED_KIND) return type;
    return type < PBFT_MESSAGE_TYPES.length ? type + 1 : MALFORMED_KIND;
  },
};

export function encodeFrame(message: PbftMessage | Reply): Uint8Array {
  return encodeToBytes((writer) => writePbftMessage(writer, message));
}

/** Returns the reply in a frame, or null if the frame is malformed or holds another kind of message. */
export function tryDecodeReply(frame: Uint8Array): Reply | null {
  const message = tryDecodeFrame(frame);
  return message?.type === 'reply' ? message : null;
}

/** Returns the message in a frame, or null if the frame is malformed. */
export function tryDecodeFrame(frame: Uint8Array): PbftMessage | Reply | null {
  try {
    return decodeFrame(frame);
  } catch (error) {
    if (error instanceof PolderError) return null;
    throw error;
  }
}

export function decodeFrame(frame: Uint8Array): PbftMessage | Reply {
  return readPbftMessage(new ByteReader(frame));
}

/**
 * Simulated hashes and signatures are fast, deterministic substitutes for real ones. Each `Signer` signs for one member
 * only, so a Byzantine member cannot forge the signatures of others.
 */

const SIGNATURE_BYTES = 8;

export function createSigner(ownerId: number): Signer {
  return {
    digest: hashOf,
    sign: (bytes) => computeSignature(ownerId, bytes),
    verify: (signerId, bytes, signature) =>
      signature.length === SIGNATURE_BYTES && keyedHash(signerId, bytes).isSavedIn(signature),
  };
}

function computeSignature(signerId: number, bytes: Uint8Array): Uint8Array {
  const writer = new ByteWriter(SIGNATURE_BYTES);
  keyedHash(signerId, bytes).save(writer);
  return writer.finish();
}

function keyedHash(signerId: number, bytes: Uint8Array): RollingHash {
  const hash = new RollingHash();
  // The signer's ID and this constant together act as the signing key.
  hash.add(signerId);
  hash.add(0x5ea1);
  hash.addBytes(bytes);
  return hash;
}

export function invalidSignature(randomBits: number): Uint8Array {
  const writer = new ByteWriter(8);
  writer.u32(randomBits);
  writer.u32(randomBits ^ 0x5ea1);
  return new ByteReader(writer.finish()).raw(8);
}
