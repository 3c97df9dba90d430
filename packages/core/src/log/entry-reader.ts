/**
 * Reads the entries of a recovered log a second time, so that a start holds only one segment in memory. Recovery notes
 * where each group of entries lies, and keeps no payload. Only a log that never overwrites an entry can be read this way.
 */
import { ByteReader, EMPTY_BYTES } from '../base/bytes.ts';
import { bytes, type FieldSerializer, list, orNull, record, SerializableState, varint } from '../consensus/codecs.ts';
import type { Entry } from '../consensus/replica.ts';
import { BATCH_HEADER_BYTES, type Batch, corruptLogError, type LogRules, readBatch } from './format.ts';
import { readRecord } from './records.ts';

/** The log's owner divides the entries into groups, and reads one group at a time. Null is a group too. */
export type EntryGroup = number | null;

/** The consecutive batches of one segment that hold all its entries of one group. */
export interface Extent {
  readonly group: EntryGroup;
  readonly segment: number;
  readonly startOffset: number;
  endOffset: number;
  lastIndex: number;
  commandBytes: number;
}

const EXTENTS_CODEC = list(
  record<Extent>({
    group: orNull(varint),
    segment: varint,
    startOffset: varint,
    endOffset: varint,
    lastIndex: varint,
    commandBytes: varint,
  }),
);

export class EntryReader extends SerializableState {
  /** The range of the recovered entries. It is empty if `firstIndex` is above `lastIndex`. */
  firstIndex = 1;
  lastIndex = 0;
  readonly #getGroup: (command: Uint8Array) => EntryGroup;
  readonly #rules: LogRules;
  /** The extents that have not been read to their end, oldest first. */
  #extents: Extent[] = [];
  /** The segment of the extent that is being read, up to that extent's end. Empty between extents. */
  #segmentBytes: Uint8Array = EMPTY_BYTES;
  /** The offset of the next record, and the end of its batch. They are equal if the next batch is not verified yet. */
  #offset = 0;
  #batchEndOffset = 0;

  constructor(getGroup: (command: Uint8Array) => EntryGroup, rules: LogRules) {
    super();
    this.#getGroup = getGroup;
    this.#rules = rules;
  }

  /** The size of the commands in the unread extents. A segment's entries before `firstIndex` may count too. */
  get unreadBytes(): number {
    return this.#extents.reduce((sum, { commandBytes }) => sum + commandBytes, 0);
  }

  /** Whether `read` has the segment that it needs. */
  get hasSegment(): boolean {
    return this.#segmentBytes.length > 0;
  }

  /** Notes the next entry, which is part of `batch`. Returns false if it does not follow the last one. */
  add({ index, command }: Entry, { segment, offset, endOffset }: Batch): boolean {
    if (this.#extents.length === 0) this.firstIndex = index;
    else if (index !== this.lastIndex + 1) return false;
    this.lastIndex = index;
    const group = this.#getGroup(command);
    let extent = this.#extents.findLast((each) => each.group === group || each.segment !== segment);
    if (extent?.segment !== segment) {
      extent = { group, segment, startOffset: offset, endOffset, lastIndex: index, commandBytes: 0 };
      this.#extents.push(extent);
    }
    extent.endOffset = endOffset;
    extent.lastIndex = index;
    extent.commandBytes += command.length;
    return true;
  }

  dropThrough(index: number): void {
    this.firstIndex = Math.max(this.firstIndex, index + 1);
    this.#extents = this.#extents.filter(({ lastIndex }) => lastIndex > index);
  }

  findNextExtent(group: EntryGroup): Extent | undefined {
    return this.#extents.find((extent) => extent.group === group);
  }

  /** Takes the bytes of the next extent's segment, from the segment's start to the extent's end. */
  setSegment(segmentBytes: Uint8Array): void {
    this.#segmentBytes = segmentBytes;
    this.#offset = 0;
    this.#batchEndOffset = 0;
  }

  /**
   * Passes the commands of the extent to `visit`, as views, until that returns false. The next call continues
   * with the same command. Returns true at the extent's end. Throws `CorruptLog`.
   */
  read(extent: Extent, visit: (command: Uint8Array) => boolean): boolean {
    while (this.#offset < extent.endOffset) {
      if (this.#offset === this.#batchEndOffset) this.#enterBatch(extent);
      const reader = new ByteReader(this.#segmentBytes.subarray(this.#offset, this.#batchEndOffset), 'shared');
      for (; reader.remaining > 0; this.#offset = this.#batchEndOffset - reader.remaining) {
        const stored = readRecord(reader);
        if (stored.type !== 'entry' || stored.entry.index < this.firstIndex) continue;
        const { command } = stored.entry;
        if (this.#getGroup(command) === extent.group && !visit(command)) return false;
      }
    }
    this.#extents.splice(this.#extents.indexOf(extent), 1);
    this.#segmentBytes = EMPTY_BYTES;
    return true;
  }

  #enterBatch({ segment, startOffset }: Extent): void {
    const offset = Math.max(this.#offset, startOffset);
    const batch = readBatch(this.#segmentBytes, segment, offset, this.#rules);
    if (batch === null)
      throw corruptLogError(segment, offset, 'is damaged, although it was intact earlier in this start');
    this.#offset = offset + BATCH_HEADER_BYTES;
    this.#batchEndOffset = batch.endOffset;
  }

  serializeFields(field: FieldSerializer): void {
    this.firstIndex = field(varint, this.firstIndex);
    this.lastIndex = field(varint, this.lastIndex);
    this.#extents = field(EXTENTS_CODEC, this.#extents);
    this.#segmentBytes = field(bytes, this.#segmentBytes);
    this.#offset = field(varint, this.#offset);
    this.#batchEndOffset = field(varint, this.#batchEndOffset);
  }
}
