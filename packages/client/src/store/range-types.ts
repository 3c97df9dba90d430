/** The options and results of `range`. */
import type { Entry, RequestOptions } from './types.ts';

export interface RangeResult {
  readonly entries: readonly Entry[];
  /** Whether the range has more entries than `limit`. */
  readonly more: boolean;
  /** Total number of entries in the range, regardless of `limit`. */
  readonly count: number;
  readonly revision: number;
}

/** One page of a span. It has no `count`, because counting takes longer the more keys the span has. */
export interface RangePage extends Omit<RangeResult, 'count'> {
  /** The `cursor` of the next page, or null if this is the last one. It needs no escaping in a URL. */
  readonly next: string | null;
}

export interface RangeOptions extends RequestOptions {
  /** Maximum number of entries, at least 1. Default: no limit. */
  readonly limit?: number | undefined;
  /** Reads the state at this earlier revision, which must not have been compacted. Default: the latest. */
  readonly revision?: number | undefined;
}

export interface PageOptions extends RangeOptions {
  /** The order of the keys' bytes. Default: `ascending`. */
  readonly order?: 'ascending' | 'descending' | undefined;
  /** The `next` of the previous page, which had the same `order`. Null, undefined and `''` select the first page. */
  readonly cursor?: string | null | undefined;
}
