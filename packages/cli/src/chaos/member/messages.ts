/** The IPC messages between `polder chaos` and its members. */

export interface DiskConditions {
  readonly isFull: boolean;
  /** The factor by which each sync is slowed down. */
  readonly syncSlowdown: number;
  /** Operations on files whose names start with this prefix hang. Null if no file is stalled. */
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

/** A message to a member. The first message also starts the member. */
export interface MessageToMember {
  readonly disk: DiskConditions;
  readonly clock: ClockConditions;
  readonly failNext?: DiskFailure;
}

export type MessageFromMember =
  /** The member has replayed its log and is serving. */
  { readonly type: 'started' } | { readonly type: 'becameLeader'; readonly term: number };
