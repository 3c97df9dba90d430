/** The "zoo": injected bugs (mutants), and the runs that catch them. Each protocol has its own table of bugs. */

import { Violation } from '../../simulation/errors.ts';
import type { ProtocolTypes } from '../../simulation/protocol.ts';
import { runOnce } from '../../simulation/search/run.ts';
import type { Scenario } from '../../simulation/search/scenario.ts';
import type { TracedViolation } from '../../simulation/search/trace.ts';
import type { StoryStep } from '../../simulation/story/step.ts';
import type { RaftBugHooks } from '../raft/protocol.ts';
import { Recording } from './recording.ts';

/** A known bug that tests can inject. */
export interface Bug {
  /**
   * A stable ID: the number of the violated rule in zoo/README.md and a few words, such as `r1-commits-by-counting`.
   */
  readonly id: string;
  /**
   * The IDs of the correctness rules in zoo/README.md that the bug violates, such as `R1`. Empty if the violated rule
   * is not listed there; `source` then describes it.
   */
  readonly pitfalls: readonly string[];
  /** What the broken code does, in one sentence. */
  readonly breaks: string;
  /** Where the rule or the bug is described, if possible in the protocol's paper. */
  readonly source: string;
  /** How the bug is caught. A `general` bug is caught by the protocol's default random-fault scenario. */
  readonly caughtBy:
    | {
        readonly type: 'general';
        readonly seeds: SeedRunner;
        /** The bug's changes to Raft members, so that it can be injected into other scenarios. */
        readonly raft?: Partial<RaftBugHooks>;
      }
    /** A scenario written for this bug. `why` explains why random faults seldom find it. */
    | {
        readonly type: 'directed';
        readonly why: string;
        readonly seeds: SeedRunner;
        /** What the bug changes in Raft members, as for `general`. */
        readonly raft?: Partial<RaftBugHooks>;
      }
    /**
     * A bug in a naive implementation. The default scenario runs only production code, so it cannot find the bug.
     * The tag `seed` names the directory of these implementations, `zoo/seed/`, and does not mean a random seed.
     */
    | { readonly type: 'seed'; readonly seeds: SeedRunner };
  /** The scenario or schedule that the function `caughtBy.seeds` runs. Used to produce a seed's failure report. */
  readonly reproduction?: Reproduction;
}

export type Reproduction =
  /** A scenario with the bug injected. Its runs can be recorded and shrunk like any other. */
  | { readonly type: 'search'; readonly scenario: Scenario<ProtocolTypes> }
  /**
   * A schedule: a hand-written event sequence. `describeSeed` runs a seed and returns the steps of the failure report,
   * or no steps if there is no violation.
   */
  | { readonly type: 'schedule'; readonly describeSeed: (seed: number) => readonly StoryStep[] };

/** Runs one seed with the bug injected. Returns the violation that the bug causes, or null. */
export type SeedRunner = (seed: number) => TracedViolation | null;

/** How the bugs of a protocol are injected and searched for. */
export interface BugInjector<Change, BuggyConfig, Types extends ProtocolTypes> {
  /** Returns the complete configuration of a member with this change applied. */
  readonly applyChange: (change: Change) => BuggyConfig;
  /**
   * Returns the default random-fault scenario for members with this configuration. Its faults are the same for all
   * bugs.
   */
  readonly createScenario: (buggyConfig: BuggyConfig) => Scenario<Types>;
}

/** The definition of an injected bug. Its ID begins with the main rule that it violates. */
export interface BugDefinition<Change, BuggyConfig, Types extends ProtocolTypes>
  extends Pick<Bug, 'breaks' | 'source'> {
  /** The IDs of any further rules that the bug violates. */
  readonly extraRules?: readonly string[];
  /** What the bug changes in every member. */
  readonly change: Change;
  /**
   * Present if random faults seldom expose the bug. `why` gives the reason. The bug is then exposed by either a custom
   * scenario (`search`) or a hand-written event sequence (`schedule`). A schedule reports it by throwing a `Violation`.
   */
  readonly directed?: { readonly why: string } & (
    | { readonly schedule: (buggyConfig: BuggyConfig, seed: number, recording?: Recording) => void }
    | { readonly search: (buggyConfig: BuggyConfig) => Scenario<Types> }
  );
}

/** Turns a table of definitions into injected bugs. */
export function defineBugs<Change, BuggyConfig, Types extends ProtocolTypes>(
  { applyChange, createScenario }: BugInjector<Change, BuggyConfig, Types>,
  table: Readonly<Record<string, BugDefinition<Change, BuggyConfig, Types>>>,
): readonly (Bug & { readonly change: Change })[] {
  return Object.entries(table).map(([id, { extraRules = [], breaks, source, change, directed }]) => {
    const buggyConfig = applyChange(change);
    const { runSeed, reproduction } =
      directed !== undefined && 'schedule' in directed
        ? scheduleRunner((seed, recording) => directed.schedule(buggyConfig, seed, recording))
        : searchRunner((directed?.search ?? createScenario)(buggyConfig));
    const caughtBy: Bug['caughtBy'] =
      directed === undefined
        ? { type: 'general', seeds: runSeed }
        : { type: 'directed', why: directed.why, seeds: runSeed };
    return { id, pitfalls: parseRuleIds(id, extraRules), breaks, source, change, caughtBy, reproduction };
  });
}

export function parseRuleIds(id: string, extraRules: readonly string[]): readonly string[] {
  const [rule] = /^[a-z]\d+(?=-)/.exec(id) ?? [];
  return rule === undefined ? extraRules : [rule.toUpperCase(), ...extraRules];
}

interface Runner {
  readonly runSeed: SeedRunner;
  readonly reproduction: Reproduction;
}

function searchRunner<Types extends ProtocolTypes>(scenario: Scenario<Types>): Runner {
  return {
    runSeed: (seed) => runOnce(scenario.spec, seed).violation,
    reproduction: { type: 'search', scenario: scenario as unknown as Scenario<ProtocolTypes> },
  };
}

function scheduleRunner(runSchedule: (seed: number, recording?: Recording) => void): Runner {
  const findViolation = (seed: number, recording?: Recording): TracedViolation | null => {
    try {
      runSchedule(seed, recording);
    } catch (error) {
      if (!(error instanceof Violation)) throw error;
      return { rule: error.rule, sentence: error.sentence, atUs: error.atUs };
    }
    return null;
  };
  const describeSeed = (seed: number): readonly StoryStep[] => {
    const recording = new Recording();
    const violation = findViolation(seed, recording);
    return violation === null ? [] : recording.finish(violation);
  };
  return { runSeed: (seed) => findViolation(seed), reproduction: { type: 'schedule', describeSeed } };
}

/** Adapts a schedule that returns its violation as a string, so that it throws a `Violation` instead. */
export function throwingSchedule<BuggyConfig>(
  invariant: string,
  schedule: (buggyConfig: BuggyConfig, recording?: Recording) => string | null,
): (buggyConfig: BuggyConfig, seed: number, recording?: Recording) => void {
  return (buggyConfig, _, recording) => {
    const message = schedule(buggyConfig, recording);
    if (message !== null) throw new Violation(invariant, message, 0);
  };
}

/** The result of looking for a bug. */
export interface Detection {
  readonly bug: Bug;
  readonly caught: boolean;
  /** Number of seeds that were run, including the one that caught the bug. */
  readonly seeds: number;
  /** The seed that caught the bug, or 0. */
  readonly seed: number;
  readonly violation: TracedViolation | null;
}

/** Options of `detect`. */
export interface DetectOptions {
  /** The first seed. Default: 1. */
  readonly from?: number;
  /** Maximum number of seeds to run. Default: 1,000. */
  readonly seeds?: number;
  /** Called after each seed. Return `false` to stop the search. */
  readonly onSeed?: (tried: number) => boolean | undefined;
}

/** Runs seeds until one catches the bug. */
export function detect(bug: Bug, options: DetectOptions = {}): Detection {
  const { from = 1, seeds = 1_000, onSeed } = options;
  for (let seedCount = 1; seedCount <= seeds; seedCount++) {
    const seed = from + seedCount - 1;
    const violation = bug.caughtBy.seeds(seed);
    if (violation !== null) return { bug, caught: true, seeds: seedCount, seed, violation };
    if (onSeed?.(seedCount) === false) return { bug, caught: false, seeds: seedCount, seed: 0, violation: null };
  }
  return { bug, caught: false, seeds, seed: 0, violation: null };
}
