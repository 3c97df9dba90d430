import { ByteReader } from '../../../base/bytes.ts';
import { type FieldSerializer, SerializableState, sortedMap, string, varint } from '../../../consensus/codecs.ts';
import type { RecoveredState } from '../../../consensus/replica.ts';
import { readBatch, SEGMENT_HEADER_BYTES, segmentName, segmentNumber } from '../../../log/format.ts';
import { readRecord } from '../../../log/records.ts';
import type { SimulatedDisk } from '../../simulation/world/disk.ts';

/** Where a member keeps its log. `prefix` precedes the names of its files. */
export interface LogLocation {
  readonly disk: SimulatedDisk;
  readonly prefix: string;
}

/**
 * What a member has ever synced to its log. It is read from the bytes that would survive a power cut, so it does not
 * depend on what the member believes. Later damage to the disk does not undo it.
 */
export class SyncedLog extends SerializableState {
  /** The highest synced term, or ballot in Paxos. */
  term = 0;
  /** For each uncommitted index, the highest term or ballot with which an entry was synced there. */
  termsByIndex = new Map<number, number>();
  /** The highest index in each segment that this incarnation has had. */
  #lastIndexes = new Map<number, number>();
  #snapshotIndex = 0;
  #snapshotFile = '';
  #segment = 1;
  #offset = 0;

  /** Starts again at the oldest segment, because a restart may have truncated the log. */
  restart(location: LogLocation, { snapshotIndex }: RecoveredState): void {
    this.#lastIndexes.clear();
    this.#snapshotIndex = snapshotIndex;
    this.#snapshotFile = '';
    this.#rewind(location);
  }

  /** Describes how the disk fails to keep the entries that the log has dropped, or returns null. */
  findLoss({ disk, prefix }: LogLocation): string | null {
    const file = prefix + this.#snapshotFile;
    // A store keeps changing after the log has named it, but a snapshot does not.
    const snapshot = this.#snapshotFile.startsWith('snapshot') ? disk.find(file) : undefined;
    if (snapshot !== undefined && disk.durableContents(file)?.length !== snapshot.visible.length)
      return `its log names ${this.#snapshotFile}, which is not synced`;
    // Each record is checked once, because a repair may replace a damaged snapshot with one of the same name.
    this.#snapshotFile = '';
    for (const [segment, lastIndex] of this.#lastIndexes) {
      if (lastIndex <= this.#snapshotIndex) this.#lastIndexes.delete(segment);
      else if (disk.find(prefix + segmentName(segment)) === undefined)
        return `it removed ${segmentName(segment)} with index ${lastIndex}, but its snapshot ends at ${this.#snapshotIndex}`;
    }
    return null;
  }

  #rewind({ disk, prefix }: LogLocation): void {
    const names = [...disk.names()].filter((name) => name.startsWith(prefix));
    const segments = names.flatMap((name) => segmentNumber(name.slice(prefix.length)) ?? []);
    this.#segment = segments.length === 0 ? 1 : Math.min(...segments);
    this.#offset = 0;
  }

  /** Reads the batches that have become durable since the last call. */
  advance(location: LogLocation, committedIndex: number): void {
    const { disk, prefix } = location;
    if (disk.find(prefix + segmentName(this.#segment)) === undefined) this.#rewind(location);
    for (;;) {
      const bytes = disk.durableContents(prefix + segmentName(this.#segment));
      if (bytes !== null) this.#readSegment(bytes, committedIndex);
      if (disk.find(prefix + segmentName(this.#segment + 1)) === undefined) return;
      this.#segment++;
      this.#offset = 0;
    }
  }

  /** Tries every offset, in order to skip damaged bytes. The first batch only repeats the hard state. */
  #readSegment(bytes: Uint8Array, committedIndex: number): void {
    for (let offset = this.#offset; offset < bytes.length; offset = Math.max(offset + 1, this.#offset)) {
      const batch = readBatch(bytes, this.#segment, offset);
      if (batch === null) continue;
      this.#offset = batch.endOffset;
      if (offset > SEGMENT_HEADER_BYTES) this.#readRecords(new ByteReader(batch.payload, 'shared'), committedIndex);
    }
  }

  #readRecords(reader: ByteReader, committedIndex: number): void {
    const add = (index: number, term: number): void => {
      this.#lastIndexes.set(this.#segment, Math.max(index, this.#lastIndexes.get(this.#segment) ?? 0));
      if (index > committedIndex) this.termsByIndex.set(index, Math.max(term, this.termsByIndex.get(index) ?? 0));
    };
    while (reader.remaining > 0) {
      const record = readRecord(reader);
      if (record.type === 'vote') this.term = Math.max(this.term, record.term);
      if (record.type === 'entry') add(record.entry.index, record.entry.term);
      if (record.type === 'accepted') add(record.accepted.entry.index, record.accepted.ballot);
      if (record.type !== 'snapshot') continue;
      this.#snapshotIndex = record.index;
      this.#snapshotFile = record.file;
    }
  }

  serializeFields(field: FieldSerializer): void {
    this.term = field(varint, this.term);
    this.termsByIndex = field(sortedMap(varint), this.termsByIndex);
    this.#lastIndexes = field(sortedMap(varint), this.#lastIndexes);
    this.#snapshotIndex = field(varint, this.#snapshotIndex);
    this.#snapshotFile = field(string, this.#snapshotFile);
    this.#segment = field(varint, this.#segment);
    this.#offset = field(varint, this.#offset);
  }
}
