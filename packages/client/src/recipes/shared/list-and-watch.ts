/**
 * The list-and-watch pattern: reads a key range (a span) once, and keeps the copy current by watching from that
 * revision on.
 */

import { isRetryable } from '../../recovery/recovery.ts';
import { spanOf, successorKey } from '../../store/operations.ts';
import type { Bytes, Change, Entry, RangeResult, Span } from '../../store/types.ts';
import { Backoff } from '../../support/backoff.ts';
import { ClientError } from '../../support/error.ts';
import { asLongRunning, type RecipeContext, retryUntilAnswered } from './context.ts';

/** Maximum number of entries per range request. */
const PAGE_SIZE = 1_000;

export type RangeState = ReadonlyMap<string, Entry>;

/** `changedKeys` lists the keys that differ from the previous state. It is null after a full read. */
export type StateListener = (state: RangeState, revision: number, changedKeys: readonly string[] | null) => void;

interface KnownState {
  readonly state: Map<string, Entry>;
  readonly revision: number;
}

interface ListAndWatchOptions {
  readonly signal: AbortSignal;
  readonly isBackground?: boolean;
  /** A state that the caller has just read. If it is given, the first listing is skipped. */
  readonly initialState?: KnownState;
}

/**
 * Calls `onState` with all entries of the span, and again after each revision that changes them, until `signal` is
 * aborted. Between listings, the same map is mutated in place. After a compaction or a restore, the span is listed
 * again.
 */
export async function listAndWatch(
  context: RecipeContext,
  span: Span,
  { signal, isBackground, initialState }: ListAndWatchOptions,
  onState: StateListener,
): Promise<void> {
  const { store, clock } = context;
  const backoff = new Backoff(clock);
  let initial = initialState;
  while (!signal.aborted) {
    try {
      const { state, revision } = initial ?? (await readAll(asLongRunning(context), span, signal));
      initial = undefined;
      onState(state, revision, null);
      let changes: Change[] = [];
      for await (const change of store.watch(span, { from: revision + 1, signal, isBackground })) {
        changes.push(change);
        if (!change.isLast) continue;
        for (const batchedChange of changes) {
          if (batchedChange.type === 'put') state.set(batchedChange.key, batchedChange.entry);
          else state.delete(batchedChange.key);
        }
        const changedKeys = changes.map(({ key }) => key);
        changes = [];
        backoff.reset();
        onState(state, change.revision, changedKeys);
      }
    } catch (error) {
      if (signal.aborted) return;
      if (!isRetryable(error, { isLongRunning: true }) && !mustRelist(error)) throw error;
      await backoff.wait(signal);
    }
  }
}

/** Reads the span in pages at one revision, because a single response could be too large. */
async function readAll(context: RecipeContext, span: Span, signal: AbortSignal): Promise<KnownState> {
  const { store } = context;
  const state = new Map<string, Entry>();
  const { from: first, to } = spanOf(span);
  let from: Bytes = first;
  let revision = 0;
  for (;;) {
    const remainingSpan: Span = to === null || to.length === 0 ? { from } : { from, to };
    const options = { signal, limit: PAGE_SIZE, ...(revision === 0 ? {} : { revision }) };
    const page: RangeResult = await retryUntilAnswered(context, signal, () => store.range(remainingSpan, options));
    if (revision === 0) revision = page.revision;
    for (const entry of page.entries) state.set(entry.key, entry);
    const last = page.entries.at(-1);
    if (!page.more || last === undefined) return { state, revision };
    from = successorKey(last.keyBytes);
  }
}

/** Whether a watch failed because the history that it needs is gone. */
function mustRelist(error: unknown): boolean {
  return error instanceof ClientError && (error.code === 'Compacted' || error.code === 'Reset');
}

/**
 * Waits until one of the keys is deleted after `revision`. It may return spuriously, so the caller must check again.
 */
export function waitForDeletion(
  context: RecipeContext,
  keyOrSpan: string | Span,
  revision: number,
  signal: AbortSignal,
): Promise<void> {
  return waitForChange(context, keyOrSpan, revision, signal, ({ type }) => type === 'delete');
}

/** Like `waitForDeletion`, for any change that matches. */
export async function waitForChange(
  context: RecipeContext,
  keyOrSpan: string | Span,
  revision: number,
  signal: AbortSignal,
  matches: (change: Change) => boolean,
): Promise<void> {
  const { store, clock } = context;
  try {
    for await (const change of store.watch(keyOrSpan, { from: revision + 1, signal })) if (matches(change)) return;
  } catch (error) {
    if (mustRelist(error)) return;
    if (!isRetryable(error, context)) throw error;
    await new Backoff(clock).wait(signal);
  }
}

/** Returns the span that contains only `key`. */
export function singleKeySpan(key: string): Span {
  return { from: key, to: `${key}\0` };
}
