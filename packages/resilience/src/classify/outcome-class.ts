/** The classes into which outcomes are sorted, and what each implies. */

export interface ClassTraits {
  /** Whether `retry` retries outcomes of this class by default. */
  readonly isRetryable: boolean;
  /** Whether the work may have been executed. If so, only idempotent work is retried. */
  readonly isAmbiguous: boolean;
  /** What the outcome says about the target's health. */
  readonly targetHealth: 'healthy' | 'failing' | 'noEvidence';
}

const createTraits = (
  isRetryable: boolean,
  isAmbiguous: boolean,
  targetHealth: ClassTraits['targetHealth'],
): ClassTraits => ({
  isRetryable,
  isAmbiguous,
  targetHealth,
});

/** The classes of outcomes. All policies base their decisions on this table. */
export const TRAITS = {
  success: createTraits(false, false, 'healthy'),
  /** The target was unreachable, or rejected the call because it is overloaded. */
  refused: createTraits(true, false, 'failing'),
  /** The target is healthy, but rate-limits this caller. */
  limited: createTraits(true, false, 'healthy'),
  /** A local policy rejected the call before it reached the target. */
  rejectedLocally: createTraits(true, false, 'noEvidence'),
  /** The call lost a race, such as a transaction conflict. */
  conflict: createTraits(true, false, 'healthy'),
  /**
   * A 503 response. With Retry-After it counts as `refused`. Without that header, it may come from a proxy that lost
   * the connection after the work was done.
   */
  unavailable: createTraits(true, true, 'failing'),
  /** The response was lost, late or unreadable. */
  unknown: createTraits(true, true, 'failing'),
  /** The target reported a server error that a retry rarely fixes. */
  serverError: createTraits(true, true, 'failing'),
  unclassified: createTraits(true, false, 'failing'),
  /** The caller's mistake. */
  client: createTraits(false, false, 'healthy'),
  bug: createTraits(false, false, 'noEvidence'),
  aborted: createTraits(false, false, 'noEvidence'),
  /** A policy's error that must not be retried. */
  nonRetryable: createTraits(false, false, 'noEvidence'),
} satisfies Readonly<Record<string, ClassTraits>>;

export type OutcomeClass = keyof typeof TRAITS;
