/**
 * A queue of disk operations that must run in order. Each is submitted when the previous one has completed. The
 * exception is a sync that follows an append to the same file. The two are submitted together, because the disk
 * preserves their order and may combine them.
 */
import { assert, defined } from '../base/assert.ts';
import {
  bytes,
  convertingCodec,
  type FieldSerializer,
  list,
  messages,
  orNull,
  record,
  SerializableState,
  string,
  varint,
} from '../consensus/codecs.ts';
import type { DiskOperation } from '../world/world.ts';

export class DiskQueue extends SerializableState {
  readonly #submit: (operation: DiskOperation) => number;
  /** Pending operations. The first `#inFlightTokens.length` of them have been submitted. */
  #operations: DiskOperation[] = [];
  #inFlightTokens: number[] = [];

  constructor(submit: (operation: DiskOperation) => number) {
    super();
    this.#submit = submit;
  }

  get isBusy(): boolean {
    return this.#operations.length > 0;
  }

  /** The operation that completes next. */
  get current(): DiskOperation {
    return defined(this.#operations[0], 'the queue has a pending operation');
  }

  start(operations: readonly DiskOperation[]): void {
    assert(!this.isBusy && operations.length > 0, 'a queue runs one list of operations at a time');
    this.#operations = [...operations];
    this.#submitNext();
  }

  owns(token: number): boolean {
    return this.#inFlightTokens.includes(token);
  }

  /** Must be called when the current operation has completed. Returns true after the last one. */
  advance(): boolean {
    this.#operations.shift();
    this.#inFlightTokens.shift();
    if (!this.isBusy) return true;
    if (this.#inFlightTokens.length === 0) this.#submitNext();
    return false;
  }

  /** Drops the operations that have not been submitted. Submitted operations still complete. */
  cancelUnsubmitted(): void {
    this.#operations = this.#operations.slice(0, this.#inFlightTokens.length);
  }

  #submitNext(): void {
    const [first, second] = this.#operations;
    assert(first !== undefined, 'there is an operation to submit');
    this.#inFlightTokens.push(this.#submit(first));
    if (first.type !== 'append' || second?.type !== 'sync' || second.file !== first.file) return;
    this.#inFlightTokens.push(this.#submit(second));
  }

  serializeFields(field: FieldSerializer): void {
    this.#inFlightTokens = field(list(varint), this.#inFlightTokens);
    this.#operations = field(list(OPERATION_CODEC), this.#operations);
  }
}

type FileRange = NonNullable<Extract<DiskOperation, { type: 'sync' }>['rewrite']>;

const REWRITE_CODEC = convertingCodec<FileRange | undefined, FileRange | null>(
  orNull(record<FileRange>({ offset: varint, bytes })),
  (range) => range ?? null,
  (range) => range ?? undefined,
);

export const OPERATION_CODEC = messages<DiskOperation>(
  ['append', 'sync', 'syncDirectory', 'read', 'size', 'truncate', 'rename', 'remove', 'list'],
  {
    append: { file: string, bytes },
    sync: { file: string, rewrite: REWRITE_CODEC },
    syncDirectory: {},
    read: { file: string, offset: varint, length: varint },
    size: { file: string },
    truncate: { file: string, length: varint },
    rename: { file: string, to: string },
    remove: { file: string },
    list: {},
  },
);
