/**
 * The options and result of `Scenario.explore`, a model checker that tries every order of events within small bounds.
 */

import { omitUndefined } from '../simulation/optional-fields.ts';
import type { ClientOperation } from '../simulation/workloads/workload.ts';
import { type ExploreProgress, Explorer } from './explorer.ts';
import type { Model } from './model.ts';

/** Limits of an exploration. */
export interface ExplorationBounds {
  /** Maximum number of actions on one path. By default, the exploration continues until it finds no new state. */
  readonly depth?: number;
  /** Maximum number of states. Default: 1,000,000 for scenarios built with `participants`, and no limit for Raft. */
  readonly maxStates?: number;
  /** Maximum number of timeouts that fire, counted across all members. Default: 2. */
  readonly timeouts?: number;
  /** Maximum number of crashes. A crashed member loses what is not durable and restarts immediately. Default: 0. */
  readonly crashes?: number;
  /**
   * Maximum number of messages that arrive twice. Default: 0. There is no such option for message loss, which is always
   * explored: any message may stay in flight forever.
   */
  readonly duplicates?: number;
  /**
   * The clients' requests, in order. Each may go to any member that accepts it. For Raft, only the number of requests
   * matters.
   */
  readonly operations?: readonly ClientOperation[];
  /** Called after every few hundred states. Return `false` to stop the exploration, for example after a minute. */
  readonly onProgress?: (progress: ExploreProgress) => boolean | undefined;
}

/** The result of an exploration. */
export interface ExplorationReport {
  /**
   * Number of different states. Where the protocol allows it, states that differ only by a renaming of the members
   * count once.
   */
  readonly states: number;
  readonly transitions: number;
  readonly depth: number;
  /** Whether everything within the bounds was explored. */
  readonly complete: boolean;
  /** What was not explored, one sentence per reason. Empty if the exploration is complete. */
  readonly leftOut?: readonly string[];
  /** The violated invariant (`rule`), the error message (`sentence`) and the counterexample (`actions`), or null. */
  readonly violation: { readonly rule: string; readonly sentence: string; readonly actions: readonly string[] } | null;
}

/** Number of states between two calls of `onProgress`. */
const PROGRESS_INTERVAL = 256;

/**
 * Explores a model. `omissions` describes any behaviour that the model itself leaves out, and is included in the
 * report.
 */
export function exploreModel<State, Action>(
  model: Model<State, Action>,
  { depth, maxStates, onProgress }: ExplorationBounds,
  omissions: ReadonlySet<string> = new Set(),
): ExplorationReport {
  const explorer = new Explorer(model, omitUndefined({ maxDepth: depth, maxStates }));
  let isStopped = false;
  while (!isStopped && !explorer.advance(PROGRESS_INTERVAL)) isStopped = onProgress?.(explorer.progress()) === false;
  const { violation, stoppedBy, ...summary } = explorer.result();
  const unexplored = [...omissions];
  if (isStopped) unexplored.push('everything that was not found before `onProgress` stopped the exploration');
  if (stoppedBy === 'maxStates') unexplored.push(`every state after the first ${maxStates} (maxStates)`);
  if (stoppedBy === 'maxDepth') unexplored.push(`everything after ${depth} actions in a row (depth)`);
  if (violation !== null) unexplored.push('everything that was not found before the violation');
  return {
    states: summary.states,
    transitions: summary.transitions,
    depth: summary.depth,
    complete: summary.complete && unexplored.length === 0,
    leftOut: unexplored,
    violation:
      violation === null
        ? null
        : { rule: violation.property, sentence: violation.sentence, actions: violation.described },
  };
}
