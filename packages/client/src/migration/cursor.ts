import { prefixRangeEnd, successorKey } from '../store/operations.ts';
import type { BasicStore, Entry, RangeResult } from '../store/types.ts';
import { type CallContext, retryTransient } from './retry.ts';

/** Desired size of a page. */
const PAGE_BYTES = 1_000_000;
const FIRST_PAGE_ENTRIES = 10;
/**
 * A hard cap on the entries per page. The number of entries to request is estimated from the previous page, and is too
 * high if large entries follow small ones. The cap keeps a response below its limit of 512 MB, even if every value has
 * the maximum size of 1.5 MB.
 */
const MAX_PAGE_ENTRIES = 250;

/** Reads all entries of a store, or those with a prefix, in key order. Each page is read at the store's latest revision. */
export class Cursor {
  /** The store's revision at the last read. */
  revision = 0;
  readonly #context: CallContext;
  readonly #store: BasicStore;
  readonly #end: Uint8Array | undefined;
  #limit = FIRST_PAGE_ENTRIES;
  #page: readonly Entry[] = [];
  #index = 0;
  /** The prefetched next page, or null after the last. */
  #nextPage: Promise<RangeResult> | null;

  constructor(context: CallContext, store: BasicStore, prefix = '') {
    this.#context = context;
    this.#store = store;
    const start = new TextEncoder().encode(prefix);
    this.#end = prefix === '' ? undefined : prefixRangeEnd(start);
    this.#nextPage = this.#read(start);
  }

  /** The entry at the cursor. It is undefined if the next page has yet to be loaded, or at the end. */
  get entry(): Entry | undefined {
    return this.#page[this.#index];
  }

  get needsNextPage(): boolean {
    return this.entry === undefined && this.#nextPage !== null;
  }

  advance(): void {
    this.#index++;
  }

  /** Moves to the next page if the current one is exhausted. Resolves with false after the last entry. */
  async loadPage(): Promise<boolean> {
    if (this.entry !== undefined) return true;
    if (this.#nextPage === null) return false;
    const { entries, more, revision } = await this.#nextPage;
    this.revision = revision;
    this.#page = entries;
    this.#index = 0;
    const last = entries.at(-1);
    const bytes = entries.reduce((sum, { keyBytes, bytes: value }) => sum + keyBytes.length + value.length, 1);
    this.#limit = Math.max(
      1,
      Math.min(MAX_PAGE_ENTRIES, this.#limit * 4, Math.floor((entries.length * PAGE_BYTES) / bytes)),
    );
    this.#nextPage = more && last !== undefined ? this.#read(successorKey(last.keyBytes)) : null;
    return last !== undefined;
  }

  #read(from: Uint8Array): Promise<RangeResult> {
    const options = { limit: this.#limit, signal: this.#context.signal };
    const span = this.#end === undefined ? { from } : { from, to: this.#end };
    const page = retryTransient(this.#context, () => this.#store.range(span, options));
    // Avoid an unhandled rejection if the page is never used. If it is used, `loadPage` throws the error.
    page.catch(() => undefined);
    return page;
  }
}
