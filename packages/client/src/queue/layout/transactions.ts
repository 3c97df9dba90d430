/**
 * Builds nested transactions within etcd's limits. Every comparison, even a nested one, sees the state from before the
 * outermost transaction.
 */

import { type RecipeContext, retryUntilAnswered } from '../../recipes/shared/context.ts';
import { type Comparison, type Condition, key, type Operation, spanOf, when } from '../../store/operations.ts';
import type { Entry, RangeResult, Span } from '../../store/types.ts';

/** Maximum bytes in a transaction of several jobs. The request size limit is 1.5 MiB. */
export const MAX_BATCH_BYTES = 1_000_000;
const MAX_FLAT_OPERATIONS = 16;
export const MAX_READS = 128;

/**
 * Packs n operations into √n unconditional nested transactions. etcd adds up the lengths of the operation lists along
 * each nesting path, and limits the sum to 128 (--max-txn-ops). Packing uses only 2√n of that budget, which leaves room
 * for operations that nest further.
 */
export function packOperations(operations: readonly Operation[]): readonly Operation[] {
  if (operations.length <= MAX_FLAT_OPERATIONS) return operations;
  return chunk(operations, Math.ceil(Math.sqrt(operations.length))).map((part) => when([], part));
}

export function chunk<T>(items: readonly T[], size: number): T[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, index) =>
    items.slice(index * size, (index + 1) * size),
  );
}

/**
 * Removes and returns the leading items whose total size is at most `max`. Always takes the first item, even if it is
 * larger.
 */
export function takeBatch<T>(items: T[], getSize: (item: T) => number, max = MAX_BATCH_BYTES): T[] {
  let size = 0;
  const end = items.findIndex((item, index) => {
    size += getSize(item);
    return index > 0 && size > max;
  });
  return items.splice(0, end < 0 ? items.length : end);
}

/** Performs all the reads at a single revision, and retries until a member responds. */
export async function readAtomically(
  context: RecipeContext,
  signal: AbortSignal,
  reads: readonly Operation[],
): Promise<readonly RangeResult[]> {
  return (await retryUntilAnswered(context, signal, () => context.store.txn([], reads, [], { signal }))).read;
}

/** Like `readAtomically` for any number of reads. A later read may see a later revision. */
export async function readInBatches(
  context: RecipeContext,
  signal: AbortSignal,
  reads: readonly Operation[],
): Promise<RangeResult[]> {
  const results: RangeResult[] = [];
  for (const batch of chunk(reads, MAX_READS)) results.push(...(await readAtomically(context, signal, batch)));
  return results;
}

/**
 * Returns a condition that holds if the key is unchanged since `entry` was read. Without an entry, the key must be
 * absent.
 */
export function isUnchanged(name: string, entry: Entry | null | undefined): Condition {
  return key(name).unchangedSince({ entry: entry ?? null, revision: 0 });
}

/**
 * Builds a condition on the version or mod revision of a key, or of every key in a span (key range). A missing key or
 * an empty span compares as 0. The server reads all keys of a span to evaluate the condition.
 */
export function compare(
  keyOrSpan: string | Span,
  target: 'version' | 'mod',
  result: Comparison['result'],
  value: number,
): Condition {
  const comparison: Comparison = { condition: true, span: spanOf(keyOrSpan), result, target, value };
  return comparison;
}

export function isEmpty(keyOrSpan: string | Span): Condition {
  return compare(keyOrSpan, 'version', 'equal', 0);
}
