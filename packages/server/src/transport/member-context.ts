/**
 * What other members need to know about a member: its name and addresses. The cluster configuration stores this record
 * as the member's opaque context. A process also sends the record in its peer handshake, even before joining.
 */
import { ByteReader, ByteWriter, PolderError, withReplacementStage } from '@polder/core/internal';

export interface MemberContext {
  /** The member's name, unique among the current members. The name of a removed member may be reused. */
  readonly name: string;
  readonly peerHost: string;
  readonly peerPort: number;
  readonly clientHost: string;
  readonly clientPort: number;
}

/** Maximum length of the name and of each host. */
const MAX_STRING_BYTES = 255;
const VARINT_CONTINUES = 0x80;

export function encodeMemberContext(context: MemberContext): Uint8Array {
  const writer = new ByteWriter();
  writeMemberContext(writer, context);
  return writer.finish();
}

/**
 * Adds or removes the mark of a member that was added as a voter, and that the leader therefore promotes. The mark pads
 * the last varint with a zero byte. Every release reads the same addresses from that, so it is safe during an upgrade.
 */
export function withVoterMark(context: Uint8Array, isMarked: boolean): Uint8Array {
  if (hasVoterMark(context) === isMarked) return context;
  const lastByteOffset = context.length - (isMarked ? 1 : 2);
  const bytes = new Uint8Array(context.length + (isMarked ? 1 : -1));
  bytes.set(context.subarray(0, lastByteOffset));
  bytes[lastByteOffset] = (context[lastByteOffset] ?? 0) ^ VARINT_CONTINUES;
  return bytes;
}

export function hasVoterMark(context: Uint8Array): boolean {
  return context.at(-1) === 0 && (context.at(-2) ?? 0) >= VARINT_CONTINUES;
}

/** Decodes the output of `encodeMemberContext`. Throws `MalformedBytes`. */
export function decodeMemberContext(bytes: Uint8Array): MemberContext {
  // During a replacement, the consensus layer adds a progress marker to the context. Strip it before decoding.
  const reader = new ByteReader(withReplacementStage(bytes, null));
  const context = readMemberContext(reader);
  reader.end();
  return context;
}

export function writeMemberContext(writer: ByteWriter, context: MemberContext): void {
  for (const text of [context.name, context.peerHost, context.clientHost]) writer.string(text);
  for (const port of [context.peerPort, context.clientPort]) writer.varint(port);
}

export function readMemberContext(reader: ByteReader): MemberContext {
  const [name, peerHost, clientHost] = [reader.string(), reader.string(), reader.string()];
  const [peerPort, clientPort] = [reader.varint(), reader.varint()];
  const isValid =
    isWithinLimit(name) &&
    isWithinLimit(peerHost) &&
    isWithinLimit(clientHost) &&
    peerPort <= 65_535 &&
    clientPort <= 65_535;
  if (!isValid)
    throw new PolderError('MalformedBytes', 'A member’s addresses are invalid. It may be running another version.');
  return { name, peerHost, peerPort, clientHost, clientPort };
}

function isWithinLimit(text: string): boolean {
  return Buffer.byteLength(text) <= MAX_STRING_BYTES;
}
