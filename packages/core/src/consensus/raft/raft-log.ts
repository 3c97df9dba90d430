import { assert, defined } from '../../base/assert.ts';
import { type FieldSerializer, list, SerializableState, varint } from '../codecs.ts';
import { entryCodec } from '../entry-codec.ts';
import type { Entry, WriteSequenceNumber } from '../replica.ts';
import type { ReplicaContext } from '../replica-context.ts';

/** Estimated memory per entry, excluding its command. */
const ENTRY_OVERHEAD_BYTES = 128;

/** The uncompacted entries (`log[]` in Figure 2 of the Raft paper), each with the sequence number of its write. */
export class RaftLog extends SerializableState {
  readonly #context: ReplicaContext<never>;
  /** Called before an entry is written. */
  readonly #beforeAppend: () => void;
  /** Index of the entry just before the first one in memory. Its term stays known for the next AppendEntries. */
  #baseIndex = 0;
  #baseTerm = 0;
  #entries: Entry[] = [];
  #writeSeqs: WriteSequenceNumber[] = [];
  #durableIndex = 0;
  /** The commit index last written to the on-disk log. */
  #persistedCommitIndex = 0;

  constructor(context: ReplicaContext<never>, beforeAppend: () => void) {
    super();
    this.#context = context;
    this.#beforeAppend = beforeAppend;
  }

  get firstIndex(): number {
    return this.#baseIndex + 1;
  }

  get lastIndex(): number {
    return this.#baseIndex + this.#entries.length;
  }

  get lastTerm(): number {
    return this.#entries.at(-1)?.term ?? this.#baseTerm;
  }

  /** The last index that survives a crash of this member. */
  get durableIndex(): number {
    return this.#durableIndex;
  }

  recover(index: number, term: number, entries: readonly Entry[]): void {
    this.reset(index, term);
    for (const entry of entries) {
      if (entry.index <= index) continue;
      assert(entry.index === this.lastIndex + 1, 'recovered entries leave no gap');
      this.#push(entry, 0);
    }
    this.#durableIndex = this.lastIndex;
  }

  /** §7: replaces the log with a snapshot. Later entries are kept if the log contains the snapshot's last entry. */
  reset(index: number, term: number): void {
    if (this.termAt(index) === term && index > this.#baseIndex) {
      this.compact(index);
      this.#durableIndex = Math.max(this.#durableIndex, index);
      return;
    }
    this.#baseIndex = index;
    this.#baseTerm = term;
    this.#entries = [];
    this.#writeSeqs = [];
    this.#durableIndex = index;
  }

  /** Returns undefined if the entry is compacted away or beyond the end. */
  termAt(index: number): number | undefined {
    if (index === this.#baseIndex) return this.#baseTerm;
    return this.#entries[index - this.#baseIndex - 1]?.term;
  }

  entryAt(index: number): Entry {
    return defined(this.#entries[index - this.#baseIndex - 1], 'the entry is in memory');
  }

  writeSeqAt(index: number): WriteSequenceNumber {
    return defined(this.#writeSeqs[index - this.#baseIndex - 1], 'the entry is in memory');
  }

  append(entry: Entry): void {
    this.#beforeAppend();
    const { commitIndex } = this.#context;
    // The commit index is synced together with the entry, so that after a restart this member knows what was committed
    // without asking its peers.
    if (commitIndex > this.#persistedCommitIndex) this.#context.persist({ type: 'chosen', index: commitIndex });
    this.#persistedCommitIndex = commitIndex;
    this.#push(entry, this.#context.persist({ type: 'entry', entry }));
  }

  #push(entry: Entry, writeSeq: WriteSequenceNumber): void {
    assert(entry.index === this.lastIndex + 1, 'entries are appended without a gap');
    assert(entry.term >= this.lastTerm, 'terms never decrease along a log');
    this.#entries.push(entry);
    this.#writeSeqs.push(writeSeq);
  }

  /** Removes the entries from `index` on. A late fsync of a removed entry has no effect (zoo rule R19). */
  truncateFrom(index: number): void {
    assert(index > this.#baseIndex && index <= this.lastIndex, 'only entries in memory are truncated');
    this.#entries.splice(index - this.#baseIndex - 1);
    this.#writeSeqs.splice(index - this.#baseIndex - 1);
    this.#durableIndex = Math.min(this.#durableIndex, index - 1);
  }

  onPersisted(durableWriteSeq: WriteSequenceNumber): void {
    while (this.#durableIndex < this.lastIndex && this.writeSeqAt(this.#durableIndex + 1) <= durableWriteSeq)
      this.#durableIndex++;
  }

  compact(throughIndex: number): void {
    if (throughIndex <= this.#baseIndex) return;
    assert(throughIndex <= this.lastIndex, 'compaction stays within the log');
    this.#baseTerm = defined(this.termAt(throughIndex), 'the entry is in memory');
    this.#entries.splice(0, throughIndex - this.#baseIndex);
    this.#writeSeqs.splice(0, throughIndex - this.#baseIndex);
    this.#baseIndex = throughIndex;
    this.#durableIndex = Math.max(this.#durableIndex, throughIndex);
  }

  /** Returns the lowest compaction index that retains at most `maxBytes` bytes of entries. */
  compactionIndexFor(maxBytes: number): number {
    let bytes = 0;
    for (let index = this.lastIndex; index > this.#baseIndex; index--) {
      bytes += this.entryAt(index).command.length + ENTRY_OVERHEAD_BYTES;
      if (bytes > maxBytes) return index;
    }
    return this.#baseIndex;
  }

  /**
   * Returns the entries starting at `from`, within both limits. The first entry is returned even if it exceeds
   * `maxBytes`.
   */
  slice(from: number, maxCount: number, maxBytes: number): Entry[] {
    const entries: Entry[] = [];
    let bytes = 0;
    for (let index = from; index <= this.lastIndex && entries.length < maxCount; index++) {
      const entry = this.entryAt(index);
      bytes += entry.command.length;
      if (entries.length > 0 && bytes > maxBytes) break;
      entries.push(entry);
    }
    return entries;
  }

  /** Returns the first index in memory that has the same term as the entry at `index`. */
  firstIndexOfTerm(index: number): number {
    const term = this.termAt(index);
    let first = index;
    while (first - 1 > this.#baseIndex && this.termAt(first - 1) === term) first--;
    return first;
  }

  /** Returns the highest index up to `maxIndex` whose entry has this `term`, or 0 if there is none. */
  lastIndexOfTerm(term: number, maxIndex: number): number {
    for (let index = Math.min(maxIndex, this.lastIndex); index >= this.#baseIndex; index--) {
      const termAtIndex = defined(this.termAt(index), 'the entry is in memory');
      if (termAtIndex === term) return index;
      if (termAtIndex < term) return 0;
    }
    return 0;
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#baseIndex = field(varint, this.#baseIndex);
    this.#baseTerm = field(varint, this.#baseTerm);
    this.#durableIndex = field(varint, this.#durableIndex);
    this.#persistedCommitIndex = field(varint, this.#persistedCommitIndex);
    this.#entries = field(list(entryCodec), this.#entries);
    this.#writeSeqs = field(list(varint), this.#writeSeqs);
  }
}
