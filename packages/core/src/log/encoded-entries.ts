/**
 * Recovered entries that stay encoded in their batches. As objects, a small entry takes more memory than its bytes. Only
 * a log that never overwrites an entry can be kept this way.
 */
import { ByteReader, EMPTY_BYTES } from '../base/bytes.ts';
import { bytes, type FieldSerializer, list, record, SerializableState, varint } from '../consensus/codecs.ts';
import { readRecord } from './records.ts';
import type { EntrySink } from './recovery.ts';

interface EncodedBatch {
  payload: Uint8Array;
  lastIndex: number;
}

const BATCHES = list(record<EncodedBatch>({ payload: bytes, lastIndex: varint }));

/** @deprecated Holds the whole log in memory. Use the option `getEntryGroup` of `Log`. */
export class EncodedEntries extends SerializableState {
  /** The range of the entries. It is empty if `firstIndex` is above `lastIndex`. */
  firstIndex = 1;
  lastIndex = 0;
  #batches: EncodedBatch[] = [];
  /** The next record to read. */
  #batch = 0;
  #offset = 0;

  /** Adds the next entry, which is part of `payload`. Returns false if it does not follow the last one. */
  add(index: number, payload: Uint8Array): boolean {
    const last = this.#batches.at(-1);
    if (last === undefined) this.firstIndex = index;
    else if (index !== this.lastIndex + 1) return false;
    this.lastIndex = index;
    if (last?.payload === payload) last.lastIndex = index;
    else this.#batches.push({ payload, lastIndex: index });
    return true;
  }

  dropThrough(index: number): void {
    this.firstIndex = Math.max(this.firstIndex, index + 1);
    this.#batches = this.#batches.filter(({ lastIndex }) => lastIndex > index);
  }

  /**
   * Passes the commands to `visit`, as views, until that returns false. The next call continues with the same command.
   * Returns true at the end, and the next call then starts over. The last pass lets go of each segment that it has read.
   */
  read(visit: (command: Uint8Array) => boolean, isLastPass: boolean): boolean {
    for (; this.#batch < this.#batches.length; this.#batch++, this.#offset = 0) {
      const batch = this.#batches[this.#batch] as EncodedBatch;
      const reader = new ByteReader(batch.payload.subarray(this.#offset), 'shared');
      for (; reader.remaining > 0; this.#offset = batch.payload.length - reader.remaining) {
        const stored = readRecord(reader);
        if (stored.type === 'entry' && stored.entry.index >= this.firstIndex && !visit(stored.entry.command))
          return false;
      }
      if (isLastPass) batch.payload = EMPTY_BYTES;
    }
    if (isLastPass) this.#batches = [];
    this.#batch = 0;
    return true;
  }

  toSink(): EntrySink {
    const getFirstIndex = (): number => this.firstIndex;
    return {
      get firstIndex() {
        return getFirstIndex();
      },
      add: ({ index }, { payload }) => this.add(index, payload),
      dropThrough: (index) => this.dropThrough(index),
    };
  }

  serializeFields(field: FieldSerializer): void {
    this.firstIndex = field(varint, this.firstIndex);
    this.lastIndex = field(varint, this.lastIndex);
    this.#batches = field(BATCHES, this.#batches);
    this.#batch = field(varint, this.#batch);
    this.#offset = field(varint, this.#offset);
  }
}
