import type { ConsistencyVerdict, RecordedOperation } from '../recorded.ts';

/**
 * The session guarantees of Terry, Demers, Petersen, Spreitzer, Theimer and Welch ("Session guarantees for weakly
 * consistent replicated data", PDIS 1994), key by key. A process counts as a session. Across keys, all four together
 * mean causal consistency (Brzezinski, Sobaniec and Wawrzyniak, 2004), which `checkCausal` checks.
 */
export type SessionGuarantee = 'read-your-writes' | 'monotonic-reads' | 'monotonic-writes' | 'writes-follow-reads';

export const GUARANTEES: readonly SessionGuarantee[] = [
  'read-your-writes',
  'monotonic-reads',
  'monotonic-writes',
  'writes-follow-reads',
];

/** An operation with the version that the store gave to a write, or that a read returned. Higher versions are newer. */
export interface VersionedOperation extends RecordedOperation {
  readonly version?: number;
}

/** Two operations of one session. The second must not show an older state than the first. */
export interface SessionPair {
  /**
   * The guarantee that orders the pair, or null for a rule that always holds: no value precedes the initial one, and a
   * cas replaces the value that it saw.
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
  /** One pair if the key has versions; otherwise the pairs that form a cycle. */
  readonly pairs: readonly SessionPair[];
  /** A human-readable description of the violation. */
  readonly sentence: string;
}

/** The result of `checkSessions`. */
export type SessionVerdict = ConsistencyVerdict<SessionViolation>;
