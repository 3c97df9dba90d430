/**
 * The message encoding. It is canonical, so that members sign exactly what they send. Oversized messages are rejected.
 */

import { type ByteReader, type ByteWriter, encodeShortLived, encodeToBytes } from '../../base/bytes.ts';
import {
  bool,
  bounded,
  bytes,
  list,
  type MessageCodec,
  type MessageFields,
  messages,
  type OfType,
  record,
  string,
  varint,
} from '../codecs.ts';
import type { Codec } from '../replica.ts';
import {
  type Certificate,
  type Checkpoint,
  PBFT_MESSAGE_TYPES,
  type PbftMessage,
  type Reply,
  type Request,
  type Statement,
  type Suspicion,
  type Unsigned,
} from './message.ts';

export const MEMBERS_MAX = 16;
export const WINDOW_MAX = 1_024;
export const BATCH_MAX = 1_024;
/** Maximum size of an operation or a result. */
export const OPERATION_BYTES_MAX = 2.75 * 1_024 * 1_024;
const DIGEST_LENGTH_MAX = 64;
const SIGNATURE_BYTES_MAX = 128;
export const MISSING_DIGESTS_MAX = 16;

type SignedMessage = Statement | Request;

export const digestCodec = bounded(string, DIGEST_LENGTH_MAX);
const signature = bounded(bytes, SIGNATURE_BYTES_MAX);
const payloadCodec = bounded(bytes, OPERATION_BYTES_MAX);
const voteFields = { member: varint, view: varint, sequence: varint, digest: digestCodec };

/**
 * Returns the codec of one signed message type. The lookup is lazy, to break a circular dependency with the tables
 * below.
 */
export function signedCodec<Type extends SignedMessage['type']>(type: Type): Codec<OfType<SignedMessage, Type>> {
  let codec: Codec<OfType<SignedMessage, Type>> | null = null;
  return {
    encode: (writer, message) => pbftCodec.encode(writer, message),
    decode: (reader) => {
      codec ??= pbftCodec.forType(type) as Codec<unknown> as Codec<OfType<SignedMessage, Type>>;
      return codec.decode(reader);
    },
  };
}

export const checkpointProofCodec: Codec<readonly Checkpoint[]> = list(signedCodec('checkpoint'), MEMBERS_MAX);
export const suspicionsCodec: Codec<readonly Suspicion[]> = list(signedCodec('suspicion'), MEMBERS_MAX);
export const batchCodec: Codec<readonly Request[]> = list(signedCodec('request'), BATCH_MAX);
export const certificateCodec = record<Certificate>({
  prePrepare: signedCodec('prePrepare'),
  prepares: list(signedCodec('prepare'), MEMBERS_MAX),
});

const UNSIGNED_FIELDS: MessageFields<Unsigned<SignedMessage>> = {
  request: { client: varint, timestamp: varint, operation: payloadCodec },
  prePrepare: voteFields,
  prepare: voteFields,
  commit: voteFields,
  checkpoint: { member: varint, sequence: varint, digest: digestCodec },
  viewChange: {
    member: varint,
    view: varint,
    stable: varint,
    proof: checkpointProofCodec,
    prepared: list(certificateCodec, WINDOW_MAX),
  },
  newView: {
    member: varint,
    view: varint,
    viewChanges: list(signedCodec('viewChange'), MEMBERS_MAX),
    prePrepares: list(signedCodec('prePrepare'), WINDOW_MAX),
  },
  reply: { member: varint, view: varint, client: varint, timestamp: varint, result: payloadCodec },
  suspicion: { member: varint, view: varint, executed: varint },
};
const unsignedCodec = messages(PBFT_MESSAGE_TYPES, UNSIGNED_FIELDS);
const signedFields = Object.entries(UNSIGNED_FIELDS).map(([type, fields]) => [type, { ...fields, signature }]);

export const pbftCodec: MessageCodec<PbftMessage | Reply> = messages<PbftMessage | Reply>(PBFT_MESSAGE_TYPES, {
  ...(Object.fromEntries(signedFields) as MessageFields<SignedMessage>),
  proposal: { prePrepare: signedCodec('prePrepare'), batch: batchCodec },
  committed: { commits: list(signedCodec('commit'), MEMBERS_MAX), batch: batchCodec },
  stable: { proof: checkpointProofCodec },
  content: { bytes },
  status: {
    view: varint,
    active: bool,
    executed: varint,
    stable: varint,
    missing: list(digestCodec, MISSING_DIGESTS_MAX),
  },
  suspected: { proof: suspicionsCodec },
});

/**
 * Returns the bytes to sign: the message without its signature. The bytes start with the type tag, so that a signature
 * for one message type is never valid for another.
 */
export function bytesToSign(message: Unsigned<SignedMessage>): Uint8Array {
  return encodeShortLived((writer) => unsignedCodec.encode(writer, message));
}

export function encodeBatch(requests: readonly Request[]): Uint8Array {
  return encodeToBytes((writer) => batchCodec.encode(writer, requests));
}

export function writePbftMessage(writer: ByteWriter, message: PbftMessage | Reply): void {
  pbftCodec.encode(writer, message);
}

/** Decodes an untrusted frame. Throws `MalformedBytes`. */
export function readPbftMessage(reader: ByteReader): PbftMessage | Reply {
  return pbftCodec.decode(reader);
}
