import {
  type Comparison,
  type Condition,
  comparisonsOf,
  type KeySpan,
  keyBytes,
  type Operation,
  type Step,
  spanOf,
} from '../store/operations.ts';
import type { Bytes, Entry, Span, Transaction } from '../store/types.ts';

/**
 * Finds a transaction's cluster by running the transaction callback up to its first operation. The callback must be
 * safe to rerun anyway, because it is retried on conflict.
 */
export class RoutingProbe implements Transaction {
  /** The keys of the first operation, or null if there was none yet. */
  span: KeySpan | null = null;

  async get(key: Bytes): Promise<Entry | null> {
    return this.#recordSpanAndThrow({ from: keyBytes(key), to: null });
  }

  async range(span: Span): Promise<readonly Entry[]> {
    return this.#recordSpanAndThrow(spanOf(span));
  }

  put(key: Bytes): void {
    this.#recordSpanAndThrow({ from: keyBytes(key), to: null });
  }

  delete(key: Bytes): void {
    this.#recordSpanAndThrow({ from: keyBytes(key), to: null });
  }

  include(...parts: readonly (Condition | Operation)[]): void {
    for (const span of getKeySpans(parts)) this.#recordSpanAndThrow(span);
  }

  #recordSpanAndThrow(span: KeySpan): never {
    this.span ??= span;
    throw new Error('Transaction aborted for routing. It is retried on the cluster that owns this key.');
  }
}

/** Wraps a transaction, and calls `check` with the keys of each operation. */
export class CheckedTransaction implements Transaction {
  readonly #transaction: Transaction;
  readonly #check: (span: KeySpan) => void;

  constructor(transaction: Transaction, check: (span: KeySpan) => void) {
    this.#transaction = transaction;
    this.#check = check;
  }

  async get(key: Bytes): Promise<Entry | null> {
    this.#check({ from: keyBytes(key), to: null });
    return this.#transaction.get(key);
  }

  async range(span: Span): Promise<readonly Entry[]> {
    this.#check(spanOf(span));
    return this.#transaction.range(span);
  }

  put(key: Bytes, value: Bytes): void {
    this.#check({ from: keyBytes(key), to: null });
    this.#transaction.put(key, value);
  }

  delete(key: Bytes): void {
    this.#check({ from: keyBytes(key), to: null });
    this.#transaction.delete(key);
  }

  include(...parts: readonly (Condition | Operation)[]): void {
    for (const span of getKeySpans(parts)) this.#check(span);
    this.#transaction.include(...parts);
  }
}

/** Returns the keys that conditions and operations touch. */
export function getKeySpans(parts: readonly (Condition | Operation)[]): readonly KeySpan[] {
  return parts
    .flatMap((part): readonly (Condition | Operation)[] => ('condition' in part ? comparisonsOf(part) : [part]))
    .map((part) => {
      const { span, key } = part as (Comparison | Step) & { readonly span?: KeySpan; readonly key?: Uint8Array };
      return span ?? { from: key as Uint8Array, to: null };
    });
}
