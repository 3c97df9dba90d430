/** The records of the write-ahead log, which are written in batches, and the hard state derived from them. */
import { unreachable } from '../base/assert.ts';
import { type ByteReader, type ByteWriter, encodeToBytes } from '../base/bytes.ts';
import { PolderError } from '../base/error.ts';
import {
  bool,
  type FieldSerializer,
  messages,
  SerializableState,
  sortedMap,
  string,
  varint,
} from '../consensus/codecs.ts';
import { acceptedCodec, entryCodec, readEntry, writeEntry } from '../consensus/entry-codec.ts';
import type { Codec, LogRecord } from '../consensus/replica.ts';

/** A record written by the replica, or a boot record, which the log itself writes at startup. */
export type StoredRecord = LogRecord | { readonly type: 'boot'; readonly boot: number };

/** A record's type tag is its position in this list, counted from 1. */
const TYPES = ['vote', 'entry', 'snapshot', 'directory', 'registered', 'boot', 'accepted', 'chosen'] as const;
const ENTRY_TAG = 1 + TYPES.indexOf('entry');

const RECORD_CODEC = messages<StoredRecord>(
  TYPES,
  {
    vote: { term: varint, votedFor: varint },
    entry: { entry: entryCodec },
    snapshot: { index: varint, term: varint, file: string },
    directory: { member: varint, directory: varint },
    registered: {},
    boot: { boot: varint },
    accepted: { accepted: acceptedCodec },
    chosen: { index: varint },
  },
  1,
);

/** Writes a record. Entries are the most common records, so they bypass `RECORD_CODEC`, which takes a third longer. */
export function writeRecord(writer: ByteWriter, record: StoredRecord): void {
  if (record.type !== 'entry') return RECORD_CODEC.encode(writer, record);
  writer.u8(ENTRY_TAG);
  writeEntry(writer, record.entry);
}

/** Reads a record. Throws `MalformedBytes`. */
export function readRecord(reader: ByteReader): StoredRecord {
  const tag = reader.u8();
  return tag === ENTRY_TAG ? { type: 'entry', entry: readEntry(reader) } : RECORD_CODEC.decodeRest(tag, reader);
}

/** Encodes a replica's records, and rejects boot records. */
export const logRecordCodec: Codec<LogRecord> = {
  encode: writeRecord,
  decode: (reader) => {
    const record = readRecord(reader);
    if (record.type !== 'boot') return record;
    throw new PolderError('MalformedBytes', 'Found a boot record where only replica records are allowed.');
  },
};

/** Returns the index of a record's entry, or 0 if it has none. */
export function entryIndex(record: StoredRecord): number {
  if (record.type === 'entry') return record.entry.index;
  return record.type === 'accepted' ? record.accepted.entry.index : 0;
}

/**
 * The hard state: everything in the log except entries. Each segment starts with a copy of the hard state, so that
 * older segments can be removed.
 */
export class HardState extends SerializableState {
  /** The incarnation number, which increases at every startup. */
  boot = 0;
  term = 0;
  votedFor = 0;
  snapshotIndex = 0;
  snapshotTerm = 0;
  snapshotFile = '';
  /** Whether enough peers have recorded the ID of this member's data directory. Only then may the member vote. */
  isRegistered = false;
  /** The ID of each member's data directory, by member ID. */
  directories = new Map<number, number>();

  apply(record: StoredRecord): void {
    switch (record.type) {
      case 'vote':
        this.term = record.term;
        this.votedFor = record.votedFor;
        return;
      case 'snapshot':
        this.snapshotIndex = record.index;
        this.snapshotTerm = record.term;
        this.snapshotFile = record.file;
        return;
      case 'directory':
        this.directories.set(record.member, record.directory);
        return;
      case 'registered':
        this.isRegistered = true;
        return;
      case 'boot':
        this.boot = record.boot;
        return;
      case 'entry':
      case 'accepted':
      case 'chosen':
        return;
      default:
        return unreachable(record);
    }
  }

  /** Returns the same bytes for equal states. */
  encode(): Uint8Array {
    return encodeToBytes((writer) => this.save(writer));
  }

  /** Serializes the hard state. Each segment stores the result as its first batch, so the format must not change. */
  serializeFields(field: FieldSerializer): void {
    this.boot = field(varint, this.boot);
    this.term = field(varint, this.term);
    this.votedFor = field(varint, this.votedFor);
    this.snapshotIndex = field(varint, this.snapshotIndex);
    this.snapshotTerm = field(varint, this.snapshotTerm);
    this.snapshotFile = field(string, this.snapshotFile);
    this.isRegistered = field(bool, this.isRegistered);
    this.directories = field(sortedMap(varint), this.directories);
  }
}
