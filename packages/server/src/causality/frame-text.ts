/** Returns a short description of a peer frame for the event log. */
import { ByteReader, type MemberProtocol, PolderError } from '@polder/core/internal';
// Every member loads this file. The registers' main entry point would load all their modules into one of SQLite, too.
import { type RegisterMessage, readRegisterMessage } from '@polder/core/registers/internal';
import { CHANNELS } from '../base/channels.ts';

export function describeFrame(protocol: MemberProtocol, channel: number, frame: Uint8Array): string {
  try {
    if (channel === CHANNELS.replica) return protocol.wordsOf(frame);
    if (channel === CHANNELS.registers) return describeRegisterMessage(decodeRegisterFrame(frame));
  } catch (error) {
    // A malformed frame gets the generic description below. The receiver will reject the frame and report it.
    if (!(error instanceof PolderError)) throw error;
  }
  return `frame on channel ${channel}`;
}

/** Decodes a register message, skipping its header: store ID plus epoch, data directory ID, and recipient. */
function decodeRegisterFrame(frame: Uint8Array): RegisterMessage {
  const reader = new ByteReader(frame);
  reader.u32();
  reader.varint();
  reader.varint();
  return readRegisterMessage(reader);
}

function describeRegisterMessage(message: RegisterMessage): string {
  if (message.type === 'query') return `registers query ${JSON.stringify(message.key)}`;
  if ('version' in message && message.version !== null)
    return `registers ${message.type} ${JSON.stringify(message.version.key)}`;
  return `registers ${message.type}`;
}
