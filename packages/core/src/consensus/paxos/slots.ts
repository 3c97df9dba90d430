import { assert, defined } from '../../base/assert.ts';
import { type FieldSerializer, record, SerializableState, sortedMap, varint } from '../codecs.ts';
import { acceptedCodec } from '../entry-codec.ts';
import type { AcceptedProposal, Entry, WriteSequenceNumber } from '../replica.ts';

/** Estimated memory per entry besides its command. */
const ENTRY_OVERHEAD_BYTES = 128;

interface Slot {
  readonly accepted: AcceptedProposal;
  /** The sequence number of the disk write that stores the proposal. The proposal is durable once that write is. */
  readonly writeSeq: WriteSequenceNumber;
}

const slotCodec = record<Slot>({ accepted: acceptedCodec, writeSeq: varint });

/** The proposals that this member has accepted and not compacted yet, by index. There may be gaps. */
export class Slots extends SerializableState {
  /** Everything up to this index is chosen, applied and compacted. */
  #baseIndex = 0;
  #lastIndex = 0;
  #highestBallot = 0;
  #slots = new Map<number, Slot>();

  get firstIndex(): number {
    return this.#baseIndex + 1;
  }

  /** The highest index at which anything was accepted. */
  get lastIndex(): number {
    return this.#lastIndex;
  }

  /** The highest ballot at which this member accepted anything. */
  get highestBallot(): number {
    return this.#highestBallot;
  }

  recover(baseIndex: number, accepted: readonly AcceptedProposal[]): void {
    this.#baseIndex = baseIndex;
    this.#lastIndex = baseIndex;
    for (const proposal of accepted) if (proposal.entry.index > baseIndex) this.put(proposal, 0);
  }

  /** Returns the proposal accepted at `index`, or undefined if there is none or it was compacted. */
  get(index: number): AcceptedProposal | undefined {
    return this.#slots.get(index)?.accepted;
  }

  entryAt(index: number): Entry {
    return this.#slotAt(index).accepted.entry;
  }

  writeSeqAt(index: number): WriteSequenceNumber {
    return this.#slotAt(index).writeSeq;
  }

  #slotAt(index: number): Slot {
    return defined(this.#slots.get(index), 'a proposal was accepted at this index');
  }

  put(accepted: AcceptedProposal, writeSeq: WriteSequenceNumber): void {
    const { index } = accepted.entry;
    assert(index > this.#baseIndex, 'a compacted slot is never overwritten');
    this.#slots.set(index, { accepted, writeSeq });
    if (index > this.#lastIndex) this.#lastIndex = index;
    if (accepted.ballot > this.#highestBallot) this.#highestBallot = accepted.ballot;
  }

  /**
   * Returns one page of accepted proposals, starting at `fromIndex`. `nextIndex` is where the next page begins, or 0 if
   * this page is the last.
   */
  readPage(fromIndex: number, maxCount: number, maxBytes: number): { accepted: AcceptedProposal[]; nextIndex: number } {
    const accepted: AcceptedProposal[] = [];
    let bytes = 0;
    for (const index of this.#occupiedIndexes(fromIndex, this.#lastIndex)) {
      const proposal = this.#slotAt(index).accepted;
      bytes += proposal.entry.command.length;
      if (accepted.length === maxCount || (accepted.length > 0 && bytes > maxBytes)) {
        return { accepted, nextIndex: index };
      }
      accepted.push(proposal);
    }
    return { accepted, nextIndex: 0 };
  }

  /** Yields the indexes that have a slot, in ascending order. A restored cluster skips a billion, so gaps are not walked. */
  *#occupiedIndexes(fromIndex: number, throughIndex: number): Generator<number> {
    if (throughIndex - fromIndex < this.#slots.size) {
      for (let index = fromIndex; index <= throughIndex; index++) if (this.#slots.has(index)) yield index;
    } else {
      yield* [...this.#slots.keys()]
        .filter((index) => index >= fromIndex && index <= throughIndex)
        .sort((a, b) => a - b);
    }
  }

  /** Returns everything that was accepted from `fromIndex` on. */
  acceptedFrom(fromIndex: number): AcceptedProposal[] {
    return this.readPage(fromIndex, Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY).accepted;
  }

  /**
   * Returns the last index of the contiguous slots that follow `afterIndex`, at most `maxIndex`. Even chosen entries
   * can have a gap: a snapshot may have replaced them, and the disk may then have lost the log record of that snapshot.
   */
  lastContiguousIndex(afterIndex: number, maxIndex: number): number {
    let endIndex = afterIndex;
    while (endIndex < maxIndex && this.#slots.has(endIndex + 1)) endIndex++;
    return endIndex;
  }

  /**
   * Returns the entries from `fromIndex` that fit both limits. The first entry is always included, even if it is too
   * large.
   */
  slice(fromIndex: number, maxCount: number, maxBytes: number): Entry[] {
    const entries: Entry[] = [];
    let bytes = 0;
    for (let index = fromIndex; index <= this.#lastIndex && entries.length < maxCount; index++) {
      const entry = this.entryAt(index);
      bytes += entry.command.length;
      if (entries.length > 0 && bytes > maxBytes) break;
      entries.push(entry);
    }
    return entries;
  }

  compact(throughIndex: number): void {
    for (const index of this.#occupiedIndexes(this.firstIndex, throughIndex)) this.#slots.delete(index);
    this.#baseIndex = Math.max(this.#baseIndex, throughIndex);
    this.#lastIndex = Math.max(this.#lastIndex, throughIndex);
  }

  /** Returns the lowest index to compact through so that at most `maxBytes` of entries remain. */
  compactionIndexFor(maxBytes: number): number {
    let bytes = 0;
    for (let index = this.#lastIndex; index > this.#baseIndex; index--) {
      bytes += (this.get(index)?.entry.command.length ?? 0) + ENTRY_OVERHEAD_BYTES;
      if (bytes > maxBytes) return index;
    }
    return this.#baseIndex;
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#baseIndex = field(varint, this.#baseIndex);
    this.#lastIndex = field(varint, this.#lastIndex);
    this.#highestBallot = field(varint, this.#highestBallot);
    this.#slots = field(sortedMap(slotCodec), this.#slots);
  }
}
