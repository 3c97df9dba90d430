/** What `polder chaos` and its members tell each other, over the channel that Node opens between the two processes. */

export interface DiskConditions {
  readonly isFull: boolean;
  /** How many times as slow as usual. */
  readonly times: number;
  /** Operations on the files whose names begin like this hang; null: none does. */
  readonly stalledPrefix: string | null;
}

export interface ClockConditions {
  readonly driftPpm: number;
  /** How far the wall clock is ahead. */
  readonly aheadMs: number;
}

export interface DiskFailure {
  readonly operation: 'append' | 'sync' | 'syncDirectory' | 'read' | 'size' | 'truncate' | 'rename' | 'remove' | 'list';
  readonly code: string;
}

/** The first one starts the member. */
export interface ToMember {
  readonly disk: DiskConditions;
  readonly clock: ClockConditions;
  readonly failNext?: DiskFailure;
}

export type FromMember =
  /** The member has read its log, and serves. */
  { readonly type: 'started' } | { readonly type: 'leads'; readonly term: number };
