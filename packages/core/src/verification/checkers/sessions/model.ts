import type { ConsistencyVerdict, RecordedOperation } from '../recorded.ts';

/**
 * The session guarantees of Terry, Demers, Petersen, Spreitzer, Theimer and Welch ("Session guarantees for weakly
 * consistent replicated data", PDIS 1994). They are checked separately for each key, and each process counts as a
 * session.
 * If all four hold across keys, the result is causal consistency (Brzezinski, Sobaniec and Wawrzyniak, 2004). Use
 * `checkCausal` to check for causal consistency.
 */
export type SessionGuarantee = 'read-your-writes' | 'monotonic-reads' | 'monotonic-writes' | 'writes-follow-reads';

export const GUARANTEES: readonly SessionGuarantee[] = [
  'read-your-writes',
  'monotonic-reads',
  'monotonic-writes',
  'writes-follow-reads',
];

/** An operation with the version number of the value that it wrote or read. Higher versions are newer. */
export interface VersionedOperation extends RecordedOperation {
  readonly version?: number;
}

/** Two operations of one session. The second must not reflect an older state than the first. */
export interface SessionPair {
  /**
   * The guarantee that orders the pair. Null if the order follows from one of two rules that always hold: the initial
   * value comes first, and a `cas` replaces the value that it saw.
   */
  readonly guarantee: SessionGuarantee | null;
  readonly first: VersionedOperation | null;
  readonly second: VersionedOperation;
}

/** A violation of a session guarantee. */
export interface SessionViolation {
  /**
   * The violated guarantees. If several are listed, at least one is violated, but the values alone do not show which.
   */
  readonly guarantees: readonly SessionGuarantee[];
  readonly key: string;
  /** The evidence: one pair if the operations have version numbers, or else pairs whose orders form a cycle. */
  readonly pairs: readonly SessionPair[];
  /** A human-readable description of the violation. */
  readonly sentence: string;
}

/** The result of `checkSessions`. */
export type SessionVerdict = ConsistencyVerdict<SessionViolation>;
