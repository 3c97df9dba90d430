import type { ConsistencyVerdict, RecordedOperation } from '../recorded.ts';

/**
 * The three kinds of causal consistency in Bouajjani, Enea, Guerraoui and Hamza ("On verifying causal consistency",
 * POPL 2017). With CC, each read is explained by its causal past. With CCv (causal convergence), all processes also
 * resolve concurrent writes in the same order. With CM (causal memory), each process also stays consistent with its own
 * earlier reads.
 */
export type CausalModel = 'CC' | 'CCv' | 'CM';

/**
 * The paper's bad patterns (tables 2 and 3). A history with unique values is consistent if and only if it has none of
 * them. CO is the causal order, CF the conflict relation, and HB the per-process happened-before relation.
 */
export type CausalPattern =
  'CyclicCO' | 'WriteCOInitRead' | 'ThinAirRead' | 'WriteCORead' | 'CyclicCF' | 'WriteHBInitRead' | 'CyclicHB';

/** A bad pattern in a history. */
export interface CausalViolation {
  readonly pattern: CausalPattern;
  /** The operations that form the pattern, in cycle order if it is a cycle. */
  readonly operations: readonly RecordedOperation[];
  /** A human-readable description of the violation. */
  readonly sentence: string;
}

/** The result of `checkCausal`. */
export type CausalVerdict = ConsistencyVerdict<CausalViolation>;

/** Edge labels: program order, reads-from, conflict (section 5), and per-process happened-before. */
export const ORDER = { program: 1, readsFrom: 2, conflict: 4, happenedBefore: 8 } as const;

export const CAUSAL_EDGES = ORDER.program | ORDER.readsFrom;
