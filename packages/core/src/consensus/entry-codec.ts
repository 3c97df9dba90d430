/** The encoding of log entries, which is the same in messages, in the log and in saved state. */
import type { ByteReader, ByteWriter } from '../base/bytes.ts';
import { PolderError } from '../base/error.ts';
import { list, record, varint } from './codecs.ts';
import type { AcceptedProposal, Codec, Entry, Origin } from './replica.ts';

/** Maximum length of any list in a message. */
export const MAX_LIST_LENGTH = 1 << 16;

// These codecs are hand-written for speed: entries make up most of the encoded bytes, and a table-driven codec takes
// twice as long.

export const originCodec: Codec<Origin> = {
  encode: (writer, origin) => {
    writer.varint(origin.member);
    writer.varint(origin.boot);
    writer.varint(origin.sequence);
    writer.varint(origin.acknowledgedThrough);
  },
  decode: (reader) => ({
    member: reader.varint(),
    boot: reader.varint(),
    sequence: reader.varint(),
    acknowledgedThrough: reader.varint(),
  }),
};

export function writeEntry(writer: ByteWriter, entry: Entry): void {
  writer.varint(entry.term);
  writer.varint(entry.index);
  writer.bool(entry.origin !== null);
  if (entry.origin !== null) originCodec.encode(writer, entry.origin);
  writer.bytes(entry.command);
}

export function readEntry(reader: ByteReader): Entry {
  const term = reader.varint();
  const index = reader.varint();
  const origin = reader.bool() ? originCodec.decode(reader) : null;
  return { term, index, origin, command: reader.bytes() };
}

export const entryCodec: Codec<Entry> = { encode: writeEntry, decode: readEntry };
export const entriesCodec = list(entryCodec, MAX_LIST_LENGTH);
export const acceptedCodec = record<AcceptedProposal>({ ballot: varint, entry: entryCodec });

/** Throws `MalformedBytes` unless the entries have consecutive indexes starting at `first`. */
export function checkConsecutive(entries: readonly Entry[], first: number): void {
  entries.forEach(({ index }, i) => {
    if (index !== first + i) throw new PolderError('MalformedBytes', 'entry indexes are not consecutive');
  });
}
