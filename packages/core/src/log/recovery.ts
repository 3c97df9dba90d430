/** Reads a log one segment at a time, to recover the records, locate the end of the log and detect damage. */

import { defined } from '../base/assert.ts';
import { ByteReader, equalBytes } from '../base/bytes.ts';
import { PolderError } from '../base/error.ts';
import {
  bool,
  type FieldSerializer,
  list,
  oneOf,
  record,
  SerializableState,
  serializeNested,
  varint,
} from '../consensus/codecs.ts';
import { acceptedCodec, entryCodec } from '../consensus/entry-codec.ts';
import type { AcceptedProposal, Entry, RecoveredState } from '../consensus/replica.ts';
import { isVersionUpgrade } from '../consensus/rules-version.ts';
import type { EntryReader } from './entry-reader.ts';
import {
  type Batch,
  checkSegmentHeader,
  corruptLogError,
  endsEarly,
  findDurabilityProof,
  type LogRules,
  readBatch,
  SEGMENT_HEADER_BYTES,
  segmentName,
} from './format.ts';
import { entryIndex, HardState, readRecord } from './records.ts';

export interface Segment {
  readonly id: number;
  sizeBytes: number;
  /** The highest entry index in the segment, including superseded entries; 0 if there are none. */
  lastIndex: number;
}

export const SEGMENT_CODEC = record<Segment>({ id: varint, sizeBytes: varint, lastIndex: varint });

/**
 * How to repair the last segment before writing resumes. `truncate` removes a torn tail at `offset`. `drop` removes the
 * segment, because a crash left its first batch incomplete.
 */
export interface Repair {
  readonly type: 'none' | 'truncate' | 'drop';
  readonly segment: number;
  readonly offset: number;
  /** Whether the removed bytes may be a damaged batch that was acknowledged, rather than an interrupted append. */
  readonly mayBeDamage: boolean;
}

const REPAIR_CODEC = record<Repair>({
  type: oneOf(['none', 'truncate', 'drop']),
  segment: varint,
  offset: varint,
  mayBeDamage: bool,
});

/** Takes the entries in place of the recovered state. */
export type EntrySink = Pick<EntryReader, 'add' | 'dropThrough'> & { readonly firstIndex: number };

export class Recovery extends SerializableState {
  readonly hardState = new HardState();
  segments: Segment[] = [];
  lastBatchSequence = 0;
  /** Where the last valid append begins in its segment. No later batch proves that its sync has succeeded. */
  lastAppendOffset = 0;
  repair: Repair = { type: 'none', segment: 0, offset: 0, mayBeDamage: false };
  /** If set, it notes where the entries are, and the recovered state has none. */
  readonly #entrySink: EntrySink | null;
  readonly #rules: LogRules;
  #entries: Entry[] = [];
  /** Accepted Paxos proposals by index. */
  #acceptedByIndex = new Map<number, AcceptedProposal>();
  #chosenIndex = 0;

  constructor(rules: LogRules, entrySink: EntrySink | null = null) {
    super();
    this.#entrySink = entrySink;
    this.#rules = rules;
  }

  /** Adds the next segment. Throws `CorruptLog` or `UnknownFormat`. */
  addSegment(segmentId: number, bytes: Uint8Array, isLast: boolean): void {
    const headerStatus = checkSegmentHeader(bytes, segmentId);
    if (headerStatus === 'unknownVersion') {
      const message = `${segmentName(segmentId)} was written by another version of Polder. Run that version.`;
      throw new PolderError('UnknownFormat', message);
    }
    const first = headerStatus === 'good' ? readBatch(bytes, segmentId, SEGMENT_HEADER_BYTES, this.#rules) : null;
    if (first === null) {
      this.#handleInvalidBytes(segmentId, bytes, headerStatus === 'good' ? SEGMENT_HEADER_BYTES : 0, isLast);
      return;
    }
    this.#addFirstBatch(first);
    const segment: Segment = { id: segmentId, sizeBytes: first.endOffset, lastIndex: 0 };
    this.segments.push(segment);
    this.lastAppendOffset = 0;
    while (segment.sizeBytes < bytes.length) {
      const batch = readBatch(bytes, segmentId, segment.sizeBytes, this.#rules);
      if (batch === null) {
        this.#handleInvalidBytes(segmentId, bytes, segment.sizeBytes, isLast);
        return;
      }
      this.#addBatch(batch, segment);
      this.lastAppendOffset = batch.offset;
      segment.sizeBytes = batch.endOffset;
    }
  }

  /** Returns the recovered state. `boot` is the incarnation number. Throws `CorruptLog` if entries are missing. */
  finish(boot: number): RecoveredState {
    const state = this.hardState;
    const entries = this.#entries.filter((entry) => entry.index > state.snapshotIndex);
    // The snapshot may be known only from a segment's first batch.
    this.#entrySink?.dropThrough(state.snapshotIndex);
    const firstIndex = this.#entrySink?.firstIndex ?? entries[0]?.index;
    if (firstIndex !== undefined && firstIndex !== state.snapshotIndex + 1) {
      const segment = defined(this.segments[0], 'a log with entries has a segment');
      throw corruptLogError(segment.id, 0, `begins with entry ${firstIndex}, after a gap: older segments are missing`);
    }
    return {
      boot,
      term: state.term,
      votedFor: state.votedFor,
      snapshotIndex: state.snapshotIndex,
      snapshotTerm: state.snapshotTerm,
      snapshotFile: state.snapshotFile,
      entries,
      accepted: this.#acceptedInOrder().filter(({ entry }) => entry.index > state.snapshotIndex),
      chosenIndex: this.#chosenIndex,
      directories: new Map(state.directories),
      registered: state.isRegistered,
    };
  }

  serializeFields(field: FieldSerializer): void {
    serializeNested(field, this.hardState);
    this.lastBatchSequence = field(varint, this.lastBatchSequence);
    this.lastAppendOffset = field(varint, this.lastAppendOffset);
    this.repair = field(REPAIR_CODEC, this.repair);
    this.segments = field(list(SEGMENT_CODEC), this.segments);
    this.#entries = field(list(entryCodec), this.#entries);
    for (const accepted of field(list(acceptedCodec), this.#acceptedInOrder())) this.#addAccepted(accepted);
    this.#chosenIndex = field(varint, this.#chosenIndex);
  }

  #addAccepted(accepted: AcceptedProposal): void {
    this.#acceptedByIndex.set(accepted.entry.index, accepted);
  }

  #acceptedInOrder(): AcceptedProposal[] {
    return [...this.#acceptedByIndex.values()].sort((a, b) => a.entry.index - b.entry.index);
  }

  /**
   * Handles an invalid batch at `offset`. The bytes are treated as a torn tail, unless they are known to have been
   * durable.
   */
  #handleInvalidBytes(segmentId: number, bytes: Uint8Array, offset: number, isLast: boolean): void {
    // Only the last segment can have a torn tail, because a segment is created only after the previous one is durable.
    if (!isLast)
      throw corruptLogError(segmentId, offset, `is damaged, yet ${segmentName(segmentId + 1)} was written after it`);
    const proofOffset = findDurabilityProof(bytes, segmentId, offset);
    if (this.#rules.isCorruptMiddle(proofOffset)) {
      throw corruptLogError(
        segmentId,
        offset,
        `is damaged in the middle: the batch at ${proofOffset} was written after it was synced`,
      );
    }
    const last = this.segments.at(-1);
    const mayBeDamage = !endsEarly(bytes, segmentId, offset);
    if (last?.id === segmentId) {
      this.repair = { type: 'truncate', segment: segmentId, offset, mayBeDamage };
      return;
    }
    // Older segments are removed only after this one is durable. If they are gone, an invalid first batch is therefore
    // corruption, not a torn write.
    if (last === undefined && segmentId > 1) throw corruptLogError(segmentId, offset, 'is damaged at its start');
    this.repair = { type: 'drop', segment: segmentId, offset: 0, mayBeDamage };
  }

  #addFirstBatch(batch: Batch): void {
    const previous = this.segments.at(-1);
    if (previous === undefined) {
      this.lastBatchSequence = batch.batchSequence - 1;
      this.#decode(batch, () => this.hardState.load(new ByteReader(batch.payload)));
    } else {
      if (batch.synced.segment !== previous.id || batch.synced.offset !== previous.sizeBytes) {
        throw corruptLogError(
          previous.id,
          previous.sizeBytes,
          `ends here, but held ${batch.synced.offset} durable bytes`,
        );
      }
      if (!equalBytes(batch.payload, this.hardState.encode())) {
        throw corruptLogError(
          batch.segment,
          batch.offset,
          'begins with a state that differs from the final state of the previous segment',
        );
      }
    }
    this.#advanceBatchSequence(batch);
  }

  #addBatch(batch: Batch, segment: Segment): void {
    this.#advanceBatchSequence(batch);
    this.#decode(batch, () => {
      const reader = new ByteReader(batch.payload, this.#entrySink === null ? 'copied' : 'shared');
      while (reader.remaining > 0) {
        const record = readRecord(reader);
        this.hardState.apply(record);
        segment.lastIndex = Math.max(segment.lastIndex, entryIndex(record));
        if (record.type === 'entry') {
          if (!(this.#entrySink?.add(record.entry, batch) ?? this.#addEntry(record.entry))) {
            const problem = `holds entry ${record.entry.index}, but the preceding entry is missing`;
            throw corruptLogError(batch.segment, batch.offset, problem);
          }
        } else if (record.type === 'accepted') {
          this.#addAccepted(record.accepted);
        } else if (record.type === 'chosen') {
          this.#chosenIndex = record.index;
        } else if (record.type === 'snapshot') {
          this.#addSnapshot(record.index, record.term);
        }
      }
    });
  }

  #advanceBatchSequence(batch: Batch): void {
    if (batch.batchSequence !== this.lastBatchSequence + 1) {
      throw corruptLogError(
        batch.segment,
        batch.offset,
        `holds batch ${batch.batchSequence} where ${this.lastBatchSequence + 1} was expected`,
      );
    }
    this.lastBatchSequence = batch.batchSequence;
  }

  /** Returns false if there is a gap before the entry. */
  #addEntry(entry: Entry): boolean {
    const first = this.#entries[0];
    const keepCount = first === undefined ? 0 : Math.max(0, entry.index - first.index);
    if (keepCount > this.#entries.length) return false;
    while (this.#entries.length > keepCount) this.#entries.pop();
    this.#entries.push(entry);
    return true;
  }

  /**
   * Applies a snapshot record. Later entries are kept only if the log matches the snapshot's last entry (Raft §7).
   *
   * If the entry at `index` was removed with its segment, the term of the entry at `index + 1` decides:
   * - At least `term`: the log matches, because that entry's leader must have had the committed entry at `index`.
   * - Below `term`: the log conflicts with the snapshot, because terms never decrease along a log.
   */
  #addSnapshot(index: number, term: number): void {
    this.#entrySink?.dropThrough(index);
    const first = this.#entries[0];
    if (first === undefined) return;
    const entryAtIndex = this.#entries[index - first.index];
    const next = this.#entries[index + 1 - first.index];
    const matchesSnapshot =
      entryAtIndex !== undefined ? entryAtIndex.term === term : next !== undefined && next.term >= term;
    // If the log starts after `index + 1`, it cannot be compared with the snapshot, so all its entries are kept.
    this.#entries =
      matchesSnapshot || first.index > index + 1 ? this.#entries.filter((entry) => entry.index > index) : [];
  }

  #decode(batch: Batch, decode: () => void): void {
    try {
      decode();
    } catch (error) {
      if (!(error instanceof PolderError) || error.code !== 'MalformedBytes') throw error;
      throw corruptLogError(batch.segment, batch.offset, `cannot be decoded: ${error.message}`);
    }
  }
}

/** Returns the first state machine command in a segment, committed or not, or null if none is readable. */
export function firstCommand(segment: Uint8Array, segmentId: number): Uint8Array | null {
  if (checkSegmentHeader(segment, segmentId) !== 'good') return null;
  // The first batch of a segment contains only the hard state.
  let batch = readBatch(segment, segmentId, SEGMENT_HEADER_BYTES);
  while (batch !== null) {
    batch = readBatch(segment, segmentId, batch.endOffset);
    const command = batch === null ? null : findCommand(batch.payload);
    if (command !== null) return command;
  }
  return null;
}

function findCommand(payload: Uint8Array): Uint8Array | null {
  const reader = new ByteReader(payload, 'shared');
  try {
    while (reader.remaining > 0) {
      const record = readRecord(reader);
      const entry = record.type === 'accepted' ? record.accepted.entry : record.type === 'entry' ? record.entry : null;
      if (entry !== null && entry.origin !== null && !isVersionUpgrade(entry.command)) return entry.command;
    }
  } catch (error) {
    if (!(error instanceof PolderError)) throw error;
  }
  return null;
}
