/** A hook that polls the cluster, and a message for while its data is missing or old. */
import { useSignal } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect } from 'preact/hooks';
import { sleep } from './connection.ts';

const MIN_POLL_INTERVAL_MS = 2_000;
const MAX_POLL_INTERVAL_MS = 10_000;

export interface RequestState<Value> {
  /** The last response, or null before the first. */
  readonly value: Value | null;
  /** Why the last request failed, or null if it succeeded. */
  readonly error: string | null;
}

/** Repeats the request, less often if it is slow. A new `key` aborts it, and sends it again at once. */
function usePolling<Value>(request: (signal: AbortSignal) => Promise<Value>, key: number): RequestState<Value> {
  const state = useSignal<RequestState<Value>>({ value: null, error: null });
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    const poll = async (): Promise<void> => {
      while (!signal.aborted) {
        const startMs = performance.now();
        const result = await request(signal).then(
          (value) => ({ value, error: null }),
          (error: Error) => ({ value: state.peek().value, error: error.message }),
        );
        if (signal.aborted) return;
        state.value = result;
        const backoffMs = result.error === null ? Math.min(MAX_POLL_INTERVAL_MS, 5 * (performance.now() - startMs)) : 0;
        await sleep(Math.max(MIN_POLL_INTERVAL_MS, backoffMs), signal);
      }
    };
    void poll();
    return () => controller.abort();
  }, [key]);
  return state.value;
}

/**
 * Polls the pages of a list that the user has opened. They are read in order, because each page's cursor comes from the
 * one before it. `showMore` is null on the last page.
 */
export function usePages<Page, Cursor>(
  request: (cursor: Cursor | null, signal: AbortSignal) => Promise<Page>,
  getNextCursor: (page: Page) => Cursor | null,
): RequestState<readonly Page[]> & { readonly showMore: (() => void) | null } {
  const pageCount = useSignal(1);
  const state = usePolling(async (signal) => {
    const pages: Page[] = [];
    let cursor: Cursor | null = null;
    do {
      const page = await request(cursor, signal);
      pages.push(page);
      cursor = getNextCursor(page);
    } while (cursor !== null && pages.length < pageCount.peek());
    return { pages, hasMore: cursor !== null };
  }, pageCount.value);
  const { pages = null, hasMore = false } = state.value ?? {};
  const showMore = (): void => {
    pageCount.value = (pages?.length ?? 0) + 1;
  };
  return { value: pages, error: state.error, showMore: hasMore ? showMore : null };
}

export function RequestStatus({ value, error }: RequestState<unknown>): JSX.Element | null {
  if (value !== null && error === null) return null;
  return (
    <p class={value === null ? 'quiet-text' : 'outdated'} role="status">
      {value === null ? (error ?? 'Reading …') : `This list is out of date. ${error}`}
    </p>
  );
}
