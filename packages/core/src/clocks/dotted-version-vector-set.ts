/**
 * Dotted version vector sets (Almeida, Baquero, Gonçalves, Preguiça, Fonte: "Scalable and Accurate Causality Tracking
 * for Eventually Consistent Stores", 2014, §6). A set holds the concurrent values of a key and their causal history.
 * A dot is a pair (id, counter) that identifies one write. For each id, the set stores the highest counter n and the
 * newest values, whose counters are n, n − 1, … without gaps.
 *
 * An id stands for one incarnation of a member. A member that lost its state needs a new id. Otherwise it would reuse
 * its dots, and one of two values with the same dot would disappear (rule G6 in zoo/README.md).
 */
import { checkArgument, createValidator, invalidArgument } from '../base/argument-checks.ts';
import { assert } from '../base/assert.ts';
import { brandClass } from '../base/brand.ts';
import type { ByteReader, ByteWriter } from '../base/bytes.ts';
import { PolderError } from '../base/error.ts';
import { checkMemberId } from './member-id.ts';
import { printAs } from './printing.ts';
import { CLOCK_VALIDATOR, MAX_CLOCK_MEMBERS, VectorClock } from './vector-clock.ts';

const SET_VALIDATOR = createValidator((value) => value instanceof DottedVersionVectorSet, 'a DottedVersionVectorSet');

/** Maximum siblings (concurrent values) per id. Without a limit, a client that never reads could add values forever. */
export const MAX_SIBLINGS_PER_ID = 1024;

interface Entry<Value> {
  readonly id: string;
  /** The highest known counter of this id. */
  readonly count: number;
  /** Newest first. Their counters are count, count − 1, … */
  readonly values: readonly Value[];
}

export class DottedVersionVectorSet<Value> {
  /** Ascending by id. */
  readonly #entries: readonly Entry<Value>[];

  private constructor(entries: readonly Entry<Value>[]) {
    if (!Array.isArray(entries)) throw invalidArgument('The constructor is private', 'DottedVersionVectorSet.empty()');
    this.#entries = entries;
  }

  static empty<Value>(): DottedVersionVectorSet<Value> {
    return new DottedVersionVectorSet<Value>([]);
  }

  /** Returns a set with a first value, written at member `id` by a client that had seen `context`. */
  static new<Value>(context: VectorClock, id: string, value: Value): DottedVersionVectorSet<Value> {
    return DottedVersionVectorSet.empty<Value>().update(context, id, value);
  }

  /**
   * Returns the set after a write at `id`. The new value replaces the values that the client had seen (`context`). All
   * other values are kept. Throws `InvalidMemberId`, `ClockLimit`, `SiblingLimit`, `ClockOverflow`.
   */
  update(context: VectorClock, id: string, value: Value): DottedVersionVectorSet<Value> {
    checkArgument(CLOCK_VALIDATOR, context, 'context', "set.update(set.join(), 'alice', value)");
    checkMemberId(id);
    const pruned = this.discard(context);
    const { count, values } = pruned.#getEntry(id);
    if (count === Number.MAX_SAFE_INTEGER) {
      throw new PolderError('ClockOverflow', `the counter of ${id} would overflow: give the member a new id`);
    }
    if (values.length === MAX_SIBLINGS_PER_ID) {
      throw new PolderError(
        'SiblingLimit',
        `${id} holds ${values.length} concurrent values: read, then write with the context of that read`,
      );
    }
    const newEntry: Entry<Value> = { id, count: count + 1, values: [value, ...values] };
    return new DottedVersionVectorSet(mergeSortedEntries(pruned.#entries, [newEntry], (_, added) => added));
  }

  /** Merges two replicas. A value is dropped only if one of the replicas knows that it was superseded. */
  sync(other: DottedVersionVectorSet<Value>): DottedVersionVectorSet<Value> {
    checkArgument(SET_VALIDATOR, other, 'other', 'set.sync(other)');
    return new DottedVersionVectorSet(mergeSortedEntries(this.#entries, other.toJSON(), syncEntries));
  }

  /** Returns the set without the values that `context` covers. The result's version vector includes `context`. */
  discard(context: VectorClock): DottedVersionVectorSet<Value> {
    checkArgument(CLOCK_VALIDATOR, context, 'context', 'set.discard(other.join())');
    const covered = context.entries().map(([id, count]): Entry<Value> => ({ id, count, values: [] }));
    return new DottedVersionVectorSet(mergeSortedEntries(this.#entries, covered, syncEntries));
  }

  /** Whether this set knows everything in `other`, so that merging would change nothing. */
  includes(other: DottedVersionVectorSet<Value>): boolean {
    checkArgument(SET_VALIDATOR, other, 'other', 'set.includes(other)');
    return other.toJSON().every(({ id, count, values }) => {
      const ownEntry = this.#getEntry(id);
      return ownEntry.count >= count && ownEntry.count - ownEntry.values.length >= count - values.length;
    });
  }

  /** Returns the version vector of all known dots, which a reader passes as the context of its next write. */
  join(): VectorClock {
    return VectorClock.from(this.#entries.map(({ id, count }) => [id, count] as const));
  }

  /** Returns the concurrent values, ordered by id, newest first. */
  values(): Value[] {
    return this.#entries.flatMap((entry) => entry.values);
  }

  /** Returns the values with their dots, in the same order as `values`. */
  dots(): { readonly id: string; readonly count: number; readonly value: Value }[] {
    return this.#entries.flatMap(({ id, count, values }) =>
      values.map((value, i) => ({ id, count: count - i, value })),
    );
  }

  write(writer: ByteWriter, writeValue: (value: Value) => void): void {
    writer.varint(this.#entries.length);
    for (const { id, count, values } of this.#entries) {
      writer.string(id);
      writer.varint(count);
      writer.varint(values.length);
      for (const value of values) writeValue(value);
    }
  }

  /** Throws `MalformedBytes`, `MalformedClock`, `InvalidMemberId`, `ClockLimit` or `SiblingLimit`. */
  static read<Value>(reader: ByteReader, readValue: () => Value): DottedVersionVectorSet<Value> {
    const size = reader.varint();
    checkMemberCount(size);
    const entries: Entry<Value>[] = [];
    let previousId = '';
    for (let i = 0; i < size; i++) {
      const id = reader.string();
      checkMemberId(id);
      const count = reader.varint();
      const length = reader.varint();
      if (id <= previousId || count === 0 || length > count) {
        throw new PolderError(
          'MalformedClock',
          'malformed version set: its ids are out of order, or it has more values than dots',
        );
      }
      if (length > MAX_SIBLINGS_PER_ID)
        throw new PolderError(
          'SiblingLimit',
          `cannot decode a set with ${length} values for one id: too many siblings`,
        );
      entries.push({ id, count, values: Array.from({ length }, readValue) });
      previousId = id;
    }
    return new DottedVersionVectorSet(entries);
  }

  /** Returns each id with its highest counter and its values, newest first. */
  toJSON(): readonly Entry<Value>[] {
    return this.#entries;
  }

  #getEntry(id: string): Entry<Value> {
    return this.#entries.find((entry) => entry.id === id) ?? { id, count: 0, values: [] };
  }

  static {
    brandClass(this, 'DottedVersionVectorSet');
    printAs(this, (set) => set.toJSON());
  }
}

/**
 * Merges the values of one id. All dots below a replica's oldest value are known to be superseded, so the other
 * replica's values with those dots are dropped.
 */
function syncEntries<Value>(a: Entry<Value>, b: Entry<Value>): Entry<Value> {
  const [newer, older] = a.count >= b.count ? [a, b] : [b, a];
  const keepCount = newer.count - older.count + older.values.length;
  assert(keepCount >= 0, 'a set has no more values than dots');
  return newer.values.length <= keepCount ? newer : { ...newer, values: newer.values.slice(0, keepCount) };
}

/** Merges two lists that are sorted by id. If both lists have an entry for an id, `mergeEntries` combines the two. */
function mergeSortedEntries<Value>(
  a: readonly Entry<Value>[],
  b: readonly Entry<Value>[],
  mergeEntries: (a: Entry<Value>, b: Entry<Value>) => Entry<Value>,
): Entry<Value>[] {
  const merged: Entry<Value>[] = [];
  let i = 0;
  let j = 0;
  while (i < a.length || j < b.length) {
    const left = a[i];
    const right = b[j];
    if (left !== undefined && (right === undefined || left.id < right.id)) {
      merged.push(left);
      i++;
    } else if (right !== undefined && (left === undefined || right.id < left.id)) {
      merged.push(right);
      j++;
    } else {
      merged.push(mergeEntries(left as Entry<Value>, right as Entry<Value>));
      i++;
      j++;
    }
  }
  checkMemberCount(merged.length);
  return merged;
}

function checkMemberCount(count: number): void {
  if (count <= MAX_CLOCK_MEMBERS) return;
  throw new PolderError('ClockLimit', `a version set holds at most ${MAX_CLOCK_MEMBERS} ids: retire old incarnations`);
}
