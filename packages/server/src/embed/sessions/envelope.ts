/** Encodes the envelope that wraps a user's command in a log entry. The envelope carries the session data. */
import { ByteReader, ByteWriter, PolderError } from '@polder/core/internal';

/** `plain` is a command outside any session. `once` is a session's command, deduplicated by its sequence number. */
export type Envelope =
  | { readonly type: 'plain'; readonly command: Uint8Array }
  | { readonly type: 'once'; readonly session: number; readonly sequence: number; readonly command: Uint8Array }
  /** Opens a session, whose id is this entry's index. */
  | { readonly type: 'open' }
  /**
   * Ends a session. `settled` is the last sequence number whose outcome the caller knows. If another process has
   * executed a later command, the session stays open. Without `settled`, the session always ends.
   */
  | { readonly type: 'end'; readonly session: number; readonly settled?: number };

const TYPES = ['plain', 'once', 'open', 'end'] as const;
const TYPE_BYTES = 1;

/**
 * Size of the encoding buffer that all commands share. Allocating an array per command would cost more than the rest of
 * the encoding.
 */
const SHARED_BUFFER_BYTES = 32 * 1024;
const sharedWriter = new ByteWriter(SHARED_BUFFER_BYTES);

/** Copies a command into an envelope of the type `plain`. */
export function encodePlain(command: Uint8Array): Uint8Array {
  sharedWriter.clear();
  sharedWriter.u8(TYPES.indexOf('plain'));
  sharedWriter.raw(command);
  return sharedWriter.take();
}

/** Extracts the command from a plain envelope without copying it. */
export function unwrapPlain(envelope: Uint8Array): Uint8Array {
  return envelope.subarray(TYPE_BYTES);
}

export function encodeEnvelope(envelope: Envelope): Uint8Array {
  if (envelope.type === 'plain') return encodePlain(envelope.command);
  const writer = new ByteWriter();
  writer.u8(TYPES.indexOf(envelope.type));
  switch (envelope.type) {
    case 'once':
      writer.varint(envelope.session);
      writer.varint(envelope.sequence);
      writer.raw(envelope.command);
      break;
    case 'open':
      break;
    case 'end':
      writer.varint(envelope.session);
      // `settled` is an optional trailing field.
      if (envelope.settled !== undefined) writer.varint(envelope.settled);
      break;
  }
  return writer.finish();
}

/** Throws `MalformedBytes`. */
export function decodeEnvelope(bytes: Uint8Array): Envelope {
  const reader = new ByteReader(bytes);
  const type = TYPES[reader.u8()];
  switch (type) {
    case 'plain':
      return { type, command: reader.rest() };
    case 'once':
      return { type, session: reader.varint(), sequence: reader.varint(), command: reader.rest() };
    case 'open':
      return { type };
    case 'end': {
      const session = reader.varint();
      return reader.remaining === 0 ? { type, session } : { type, session, settled: reader.varint() };
    }
    default:
      throw new PolderError(
        'MalformedBytes',
        'The log has an entry of a type that this version does not know. Upgrade this member.',
      );
  }
}
