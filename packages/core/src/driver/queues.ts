/** The driver's queues: inputs for the next iteration, records for the disk, and entries to apply. */
import { assert } from '../base/assert.ts';
import {
  convertingCodec,
  type FieldSerializer,
  list,
  oneOf,
  pair,
  record,
  SerializableState,
  varint,
} from '../consensus/codecs.ts';
import { entryCodec } from '../consensus/entry-codec.ts';
import type { Entry, LogRecord, MembershipChange, ReplicaCommand, WriteSequenceNumber } from '../consensus/replica.ts';
import type { BaseStateMachine } from '../consensus/state-machine.ts';
import { logRecordCodec } from '../log/index.ts';
import type { DiskResult } from '../world/world.ts';
import type { ClientPort } from './options.ts';
import { nullableSnapshotNameCodec, type SnapshotId } from './snapshot-file.ts';
import type { SnapshotOrigin } from './snapshots.ts';

/** An input that is queued for the driver's next iteration. */
export type Input<Query> =
  | { readonly type: 'frame'; readonly from: number; readonly frame: Uint8Array }
  | { readonly type: 'disk'; readonly token: number; readonly result: DiskResult }
  | { readonly type: 'wake' }
  | { readonly type: 'unreachable'; readonly peer: number }
  | { readonly type: 'propose'; readonly id: number; readonly command: Uint8Array }
  | { readonly type: 'read'; readonly id: number; readonly query: Query | null }
  | { readonly type: 'control'; readonly command: ReplicaCommand }
  | { readonly type: 'change'; readonly id: number; readonly changes: readonly MembershipChange[] };

/** Rejects a request that this member cannot accept now, for example before its log is open. */
export function rejectEarly<Query>(input: Input<Query>, clients: ClientPort<never, never>): void {
  if (input.type === 'propose') clients.onProposed(input.id, { type: 'rejected', reason: 'NoLeader' });
  if (input.type === 'change') clients.onChanged(input.id, { type: 'rejected', reason: 'NotLeader' });
  if (input.type === 'read') clients.onRead(input.id, { type: 'rejected', reason: 'NoLeader' });
}

/**
 * The records of one group commit. If they include a snapshot record, that snapshot becomes the member's current one
 * once the group is durable.
 */
export interface WriteGroup {
  records: LogRecord[];
  lastWriteSeq: WriteSequenceNumber;
  snapshot: { readonly snapshot: SnapshotId; readonly origin: SnapshotOrigin } | null;
}

/** Encodes `WriteGroup.snapshot` as the snapshot's ID and origin. The origin is ignored if the ID is null. */
const recordedSnapshotCodec = convertingCodec<WriteGroup['snapshot'], [SnapshotId | null, SnapshotOrigin]>(
  pair(nullableSnapshotNameCodec, oneOf(['peer', 'own'])),
  (recorded) => [recorded?.snapshot ?? null, recorded?.origin ?? 'peer'],
  ([snapshot, origin]) => (snapshot === null ? null : { snapshot, origin }),
);
export const writeGroupCodec = record<WriteGroup>({
  records: list(logRecordCodec),
  lastWriteSeq: varint,
  snapshot: recordedSnapshotCodec,
});

/**
 * Maximum total size of the commands that one iteration applies, counting `ENTRY_OVERHEAD_BYTES` extra per command.
 * Applying that many bytes of small puts takes about 20 ms.
 */
const MAX_BYTES_PER_ITERATION = 128 * 1024;
const ENTRY_OVERHEAD_BYTES = 128;
const MAX_QUEUED_BYTES = 64 * 1024 * 1024;

function sizeOfEntry({ command }: Entry): number {
  return ENTRY_OVERHEAD_BYTES + command.length;
}

interface QueuedEntry {
  readonly entry: Entry;
  /** The write sequence number that must be durable before the entry is applied. */
  readonly barrier: WriteSequenceNumber;
}

const queuedEntryCodec = record<QueuedEntry>({ entry: entryCodec, barrier: varint });

/**
 * Applies committed entries in order, once they are durable. One iteration applies only a limited batch, because a
 * member that is catching up may have a hundred thousand entries queued.
 */
export class Applier<Result> extends SerializableState {
  readonly #machine: Pick<BaseStateMachine<Result, unknown, unknown>, 'appliedIndex' | 'apply' | 'prepare'>;
  readonly #mayApply: () => boolean;
  #queue: QueuedEntry[] = [];
  #queuedBytes = 0;
  /** Whether the last batch stopped early and left entries for the next iteration to apply. */
  hasReadyEntries = false;

  constructor(machine: BaseStateMachine<Result, never, unknown>, mayApply: () => boolean) {
    super();
    this.#machine = machine;
    this.#mayApply = mayApply;
  }

  get isEmpty(): boolean {
    return this.#queue.length === 0;
  }

  /** Whether the store is so far behind that a follower must take no more entries, which would fill its memory. */
  get isFull(): boolean {
    return this.#queuedBytes >= MAX_QUEUED_BYTES;
  }

  /** The index of the last queued entry, or 0. */
  get lastIndex(): number {
    return this.#queue.at(-1)?.entry.index ?? 0;
  }

  add(entry: Entry, barrier: WriteSequenceNumber): void {
    this.#queue.push({ entry, barrier });
    this.#queuedBytes += sizeOfEntry(entry);
  }

  /**
   * Applies a batch of entries, passes each with its result to `onApplied`, and returns how many were applied. The
   * size of a command does not predict its cost, so the batch also ends as soon as `isOverBudget` returns true.
   */
  applyBatch(
    durableWriteSeq: WriteSequenceNumber,
    isOverBudget: () => boolean,
    onApplied: (entry: Entry, result: Result | null) => void,
  ): number {
    let appliedCount = 0;
    let remainingBytes = MAX_BYTES_PER_ITERATION;
    this.hasReadyEntries = false;
    for (const { entry, barrier } of this.#queue) {
      if (barrier > durableWriteSeq || !this.#mayApply()) break;
      this.hasReadyEntries =
        remainingBytes <= 0 || (appliedCount > 0 && isOverBudget()) || this.#machine.prepare?.(entry) === false;
      if (this.hasReadyEntries) break;
      assert(entry.index === this.#machine.appliedIndex() + 1, 'entries are applied in order, without a gap');
      onApplied(entry, this.#machine.apply(entry));
      remainingBytes -= sizeOfEntry(entry);
      appliedCount++;
    }
    if (appliedCount > 0) this.#queue = this.#queue.slice(appliedCount);
    this.#queuedBytes -= MAX_BYTES_PER_ITERATION - remainingBytes;
    return appliedCount;
  }

  /** Drops the entries that a snapshot at `index` contains. */
  dropThrough(index: number): void {
    this.#replaceQueue(this.#queue.filter(({ entry }) => entry.index > index));
    this.hasReadyEntries = false;
  }

  #replaceQueue(queue: QueuedEntry[]): void {
    this.#queue = queue;
    this.#queuedBytes = queue.reduce((sum, { entry }) => sum + sizeOfEntry(entry), 0);
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#replaceQueue(field(list(queuedEntryCodec), this.#queue));
  }
}
