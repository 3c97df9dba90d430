/** What the handlers and the client of one workflow have observed. Q14 to Q21 are invariants of `queue/SPEC.md`. */
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../../../src/support/clock.ts';
import type { Invariant, Simulation, TraceSubject } from '../simulation.ts';
import type { Action, Program } from './programs.ts';

/** What the workflows need from the search or the test that runs them. */
export interface Harness extends Pick<Simulation, 'random' | 'log' | 'reportViolation'> {
  /** The true time, which all timestamps of the model use. */
  readonly clock: Clock;
  /** How far the clock of any process may be from the true time. */
  readonly maxSkewMs: number;
  reach(point: CoveragePoint): void;
}

/** The situations that a search must reach. */
export const COVERAGE_POINTS = [
  'a name is received again',
  'a received message is sent again',
  'a message of a transaction is received',
  'a message is received in a later round',
  'a message stays unread after its deadline',
  'a wait wins against a later one that has ended too',
  'a wait ends while a step runs',
  'StepFailed is caught',
  'a step succeeds when its dead letter is retried',
  'ChildFailed is caught',
  'Cancelled is thrown at several calls',
  'Cancelled is thrown at a step',
  'Cancelled is thrown in a child',
  'a cancelled child never starts',
] as const;
export type CoveragePoint = (typeof COVERAGE_POINTS)[number];

/** How a call has ended. A failed `fanOut` has its error's `results` as its value. */
export interface Outcome {
  readonly value?: unknown;
  /** The code of a stored failure. */
  readonly code?: string;
}

/** A handler makes a call, or gets the outcome of one. */
export interface Observation {
  readonly action: Action;
  /** Missing for the call. */
  readonly outcome?: Outcome;
  /** When the first attempt has made the observation. */
  readonly atMs: number;
}

export interface Message {
  readonly name: string;
  /** Unique within the workflow. It is also the message's id, if it has one. */
  readonly value: string;
  readonly hasId: boolean;
  readonly isInTransaction: boolean;
  readonly firstSentMs: number;
  /** When `send` has first resolved with true, and otherwise infinite. */
  acceptedMs: number;
}

/** One run of a step's function. */
export interface StepRun {
  readonly attempt: number;
  readonly idempotencyKey: string | undefined;
  /** What the function returns, which is unique. Missing if it throws. */
  readonly value: string | undefined;
}

export class ModelFlow implements TraceSubject {
  readonly program: Program;
  readonly group: { readonly key: string } | null;
  /** The longest sequence of observations that an attempt has made in each round. */
  readonly rounds: Observation[][] = [];
  readonly messages: Message[] = [];
  /** The id under which a handler has seen the job. */
  id: string | undefined;
  /** How the handler has ended the job, and when it first did. */
  ending: { readonly result: string | undefined; readonly atMs: number } | undefined;
  /** When `get` has first shown that this child has left the store. */
  goneMs = Infinity;
  /** Whether the client has got the job's result. */
  hasResult = false;
  /** How far the job's history had got, at most, when its cancellation was stored. */
  cancelledAt: { readonly round: number; readonly entryCount: number } | undefined;
  /** Whether `cancel` with `running` was called. */
  mayBeRemoved = false;
  mayHaveFailed = false;
  /** Whether the handler has thrown the failure of a fatal step, which then succeeds. */
  hasThrownFailure = false;
  readonly #runs = new Map<Action, StepRun[]>();
  readonly #harness: Harness;

  constructor(harness: Harness, program: Program) {
    this.#harness = harness;
    this.program = program;
    this.group = program.key === undefined ? null : { key: program.key };
  }

  get allRuns(): StepRun[] {
    return [...this.#runs.values()].flat();
  }

  /** Whether a step has started or a call has ended, so that the job must run to its end (Q15). */
  get hasBegun(): boolean {
    return this.allRuns.length > 0 || this.rounds.flat().some(({ outcome }) => outcome !== undefined);
  }

  listRuns(step: Action): StepRun[] {
    return this.#runs.getOrInsert(step, []);
  }

  /** Records an attempt's observation number `index`. Each replay must make the same ones in the same order. */
  observe(round: number, index: number, action: Action, outcome?: Outcome): void {
    const observations = (this.rounds[round] ??= []);
    const current = { action, ...(outcome && { outcome }), atMs: this.#harness.clock.wallMs() };
    const first = observations[index];
    if (first === undefined) {
      observations.push(current);
      this.log(`${describe(current)} in round ${round}`);
    } else if (first.action !== action || !isDeepStrictEqual(first.outcome, outcome)) {
      // A dead letter leaves out a step's failure that no call has followed, even if the handler has caught it (Q20).
      const isUnanswered =
        first.outcome?.code === 'StepFailed' && observations.slice(index).every((each) => each.outcome);
      if (isUnanswered && this.mayHaveFailed) {
        observations.splice(index, 1);
        return this.observe(round, index, action, outcome);
      }
      const invariant = first.action === action && first.outcome?.code !== outcome?.code ? 'Q20' : 'Q14';
      this.report(invariant, `${describe(current)} in a replay, where it first ${describe(first)}`);
    }
  }

  expectEqual(invariant: Invariant, subject: string, actual: unknown, expected: unknown): void {
    if (!isDeepStrictEqual(actual, expected))
      this.report(invariant, `gets ${JSON.stringify(actual)} as ${subject}, instead of ${JSON.stringify(expected)}`);
  }

  log(text: string): void {
    this.#harness.log(`workflow ${this.program.serial} ${text}`, this);
  }

  report(invariant: Invariant, problem: string): void {
    this.#harness.reportViolation(invariant, `The workflow ${this.program.serial} ${problem}.`, this);
  }
}

export function describe({ action, outcome }: Observation): string {
  const call = `${action.type} "${action.name}"`;
  if (outcome !== undefined) return `gets ${JSON.stringify(outcome)} from ${call}`;
  return 'deadline' in action ? `calls ${call} with ${JSON.stringify(action.deadline)}` : `calls ${call}`;
}
