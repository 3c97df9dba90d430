/** The messages to and from worker threads. They are plain records, because they are copied between threads. */
import type {
  CampaignReport,
  RunReport,
  ShrinkProgress,
  StoryStep,
  Trace,
  TracedViolation,
} from '@polder/core/simulation';
import type { Finding, RunStory } from '@polder/testing';
import type { BuiltInName, ScenarioSource } from '../scenarios.ts';
import type { SimEvent } from '../sim/events.ts';

/** For each type of job: the request, the progress reports and the result. */
interface Jobs {
  /**
   * Describes a scenario. The result includes a report with no seeds in it yet, and the hash of the run of
   * `seedToHash`. Runs are deterministic, so a different hash for the same seed shows that the code has changed.
   */
  readonly describe: {
    readonly request: { readonly source: ScenarioSource; readonly seedToHash: number | null };
    readonly updates: never;
    readonly result: {
      readonly emptyReport: CampaignReport;
      readonly hash: string;
      /** The number of members in the run of seed 1. */
      readonly members: number;
      /** Whether the scenario's runs can be rewound, which `polder lab` requires. Runs of asynchronous code cannot. */
      readonly canRewind: boolean;
    };
  };
  /** Runs consecutive seeds, and stops at the first violation. `from` is the first seed, and `seeds` is the count. */
  readonly seeds: {
    readonly request: {
      readonly source: ScenarioSource;
      readonly from: number;
      readonly seeds: number;
    };
    readonly updates: never;
    readonly result: CampaignReport;
  };
  /** Records the run of one seed. */
  readonly record: {
    readonly request: { readonly source: ScenarioSource; readonly seed: number };
    readonly updates: never;
    readonly result: RunReport;
  };
  /** Replays one candidate of a shrink search. */
  readonly candidate: {
    readonly request: { readonly source: ScenarioSource; readonly trace: Trace };
    readonly updates: never;
    readonly result: RunReport;
  };
  /** Builds the story of a trace, or of a seed if there is no trace. */
  readonly story: {
    readonly request: { readonly source: ScenarioSource; readonly seed: number; readonly trace: Trace | undefined };
    readonly updates: never;
    readonly result: RunStory;
  };
  readonly replay: {
    readonly request: { readonly source: ScenarioSource; readonly trace: Trace; readonly withStory: boolean };
    readonly updates: never;
    readonly result: Omit<ReplayOutcome, 'shrunk'>;
  };
  /** Runs seeds until one catches the given injected bug (see `polder zoo`). */
  readonly detect: {
    readonly request: { readonly bug: string; readonly from: number; readonly seeds: number };
    readonly updates: { readonly seedsTried: number };
    readonly result: DetectionResult;
  };
  /**
   * Explains how a seed catches this bug. If the run came from random search, it is first shrunk for at most `forMs`.
   */
  readonly explain: {
    readonly request: { readonly bug: string; readonly seed: number; readonly forMs: number };
    readonly updates: ShrinkProgress;
    readonly result: BugExplanation;
  };
  /** Runs one seed, and reports its events. */
  readonly narrate: {
    readonly request: {
      readonly members: number;
      readonly faultPhaseUs: number;
      readonly seed: number;
      readonly protocol?: BuiltInName;
    };
    readonly updates: SimEvent;
    readonly result: RunReport;
  };
}

export type JobType = keyof Jobs;
export type Job<Type extends JobType = JobType> = { [T in Type]: { readonly type: T } & Jobs[T]['request'] }[Type];
export type Update<Type extends JobType> = Jobs[Type]['updates'];
export type Result<Type extends JobType> = Jobs[Type]['result'];

export interface ReplayOutcome {
  readonly report: RunReport;
  /** The events that led to the violation. Empty if there is no violation. */
  readonly story: readonly StoryStep[];
  /** Whether the violation only occurs when the timing of the trace's steps is perturbed. */
  readonly varied: boolean;
  readonly divergence: Divergence | null;
  /** The shrunk trace, or null if shrinking was not requested or there is no violation. */
  readonly shrunk: Finding | null;
}

/** The range of events in which the run first differs from the recorded one. */
export interface Divergence {
  readonly afterEvent: number;
  readonly beforeEvent: number;
  /**
   * The simulated times of `afterEvent` and `beforeEvent` in the new run. Each is null if the run ended before that
   * event.
   */
  readonly afterUs: number | null;
  readonly beforeUs: number | null;
}

export interface DetectionResult {
  readonly caught: boolean;
  /** The number of seeds that were tried. */
  readonly seedsTried: number;
  /** The seed that caught the bug, if any did. */
  readonly seed: number;
  readonly seconds: number;
  readonly violation: TracedViolation | null;
}

/**
 * How a bug was caught: by random `search`, or by a hand-written `schedule` of events. `story` lists the events that
 * led to the violation.
 */
export type BugExplanation =
  | ({ readonly type: 'search' } & Omit<Finding, 'steps'>)
  | { readonly type: 'schedule'; readonly story: readonly StoryStep[] };

/** Messages between threads. An error is sent as text: its message, or its stack if it was unexpected. */
export type ToWorker = { readonly id: number; readonly job: Job };
export type FromWorker =
  | { readonly id: number; readonly type: 'update'; readonly update: unknown }
  | { readonly id: number; readonly type: 'answer'; readonly answer: unknown }
  | { readonly id: number; readonly type: 'failed'; readonly message: string };
