/** Random programs for workflows. A program is data, which `handler.ts` runs. */
import type { Random } from '../random.ts';

/** A Unix timestamp, which the handler passes as a `Date`, or a delay from the first call. */
export type Deadline = { readonly atMs: number } | { readonly afterMs: number };

export interface StepAction {
  readonly type: 'step' | 'transact';
  readonly name: string;
  readonly durationMs: number;
  /** The step's option `attempts`. Such a step fails often. */
  readonly attempts?: number;
  /** Set if the handler does not catch `StepFailed`. The step fails until its job has been retried. */
  readonly isFatal?: true;
}

export type WaitAction =
  | { readonly type: 'sleep'; readonly name: string; readonly deadline: Deadline }
  | { readonly type: 'receive'; readonly name: string; readonly deadline?: Deadline; readonly hasIds: boolean }
  | { readonly type: 'fanOut'; readonly name: string; readonly children: Program[]; readonly takesFailure: boolean };

export type Action = StepAction | WaitAction | { readonly type: 'continue'; readonly name: string };

/** A stage's branches race, and each runs its actions in order. The next stage starts when all branches have ended. */
export type Stage = readonly (readonly Action[])[];

export interface Program {
  /** The program's index among all programs of its run. */
  readonly serial: number;
  readonly queueName: string;
  readonly key: string | undefined;
  /** The option `after` of a child. */
  readonly afterMs: number;
  /** The stages of each round. All rounds but the last end with `continue`, and all use the same names. */
  readonly rounds: readonly (readonly Stage[])[];
  /** What the handler runs when it has caught `Cancelled`. */
  readonly compensation: Stage;
  readonly rethrowsCancellation: boolean;
  /** Whether the program is the child of a `fanOut` with `onFailure`. */
  readonly passesFailure: boolean;
  /** Whether the program or its topmost ancestor is cancelled with `unwind`. Only then may it wait for ever. */
  readonly willBeCancelled: boolean;
}

export interface ProgramLimits {
  readonly queueNames: readonly [string, string];
  /** The workers' option `attempts`. */
  readonly attempts: number;
  /** The dates of deadlines lie in the `activeMs` after this Unix timestamp. */
  readonly startMs: number;
  readonly activeMs: number;
}

type Lineage = Pick<Program, 'passesFailure' | 'willBeCancelled'> & { readonly depth: number };

/** No run lasts this long, so such a deadline does not hide a lost wake-up. */
const FOREVER = { afterMs: 3_600_000 };
const MAX_DEPTH = 2;

export class ProgramGenerator {
  /** All programs so far, children included, by their serial numbers. */
  readonly programs: Program[] = [];
  readonly #random: Random;
  readonly #limits: ProgramLimits;

  constructor(random: Random, limits: ProgramLimits) {
    this.#random = random;
    this.#limits = limits;
  }

  createRoot(): Program {
    return this.#createProgram({ depth: 0, passesFailure: false, willBeCancelled: this.#random.chance(0.35) });
  }

  #createProgram(lineage: Lineage): Program {
    const random = this.#random;
    const { depth, passesFailure, willBeCancelled } = lineage;
    const roundCount = random.pick(depth === 0 ? [1, 1, 2, 3] : [1, 1, 1, 2]);
    const rounds = Array.from({ length: roundCount }, (_, round) => this.#createRound(lineage, round, roundCount));
    const undo: Action = { type: 'transact', name: 'undo', durationMs: 0 };
    const program: Program = {
      serial: this.programs.length,
      queueName: depth === 0 ? this.#limits.queueNames[0] : random.pick(this.#limits.queueNames),
      // A child with the key of an ancestor would deadlock.
      key: random.chance(0.25) ? `depth ${depth}, team ${random.between(0, 1)}` : undefined,
      afterMs: random.chance(0.15) ? (willBeCancelled ? FOREVER.afterMs : 500) : 0,
      rounds,
      compensation: [[{ type: 'sleep', name: 'cool off', deadline: { afterMs: 100 } }, undo]],
      rethrowsCancellation: random.chance(0.7),
      passesFailure,
      willBeCancelled,
    };
    this.programs.push(program);
    return program;
  }

  #createRound(lineage: Lineage, round: number, roundCount: number): Stage[] {
    const random = this.#random;
    const isRoot = lineage.depth === 0;
    const createStage = (_: unknown, stage: number): Stage =>
      Array.from({ length: random.pick(isRoot ? [1, 2, 2, 3] : [1, 1, 2]) }, (_, branch) =>
        Array.from({ length: random.between(1, isRoot ? 3 : 1) }, (_, index) =>
          this.#createAction(lineage, `${stage}.${branch}.${index}`, `topic ${branch}`, roundCount === 1),
        ),
      );
    const stages = Array.from(
      { length: random.between(isRoot ? 1 : 0, isRoot && roundCount === 1 ? 2 : 1) },
      createStage,
    );
    const ending: Action[] = [];
    if (random.chance(lineage.passesFailure ? 0.3 : 0.1))
      ending.push({ type: 'step', name: 'fatal', durationMs: 0, attempts: this.#pickAttempts(), isFatal: true });
    if (lineage.willBeCancelled && random.chance(0.2)) ending.push({ type: 'sleep', name: 'hang', deadline: FOREVER });
    ending.push({ type: 'transact', name: 'book', durationMs: 0 });
    if (round < roundCount - 1) ending.push({ type: 'continue', name: 'continue' });
    return [...stages, [ending]];
  }

  /** Each branch has a `topic` of its own, because a name cannot be received twice at once. */
  #createAction(lineage: Lineage, name: string, topic: string, mayOmitIds: boolean): Action {
    const random = this.#random;
    const { depth } = lineage;
    const type = random.pick<Action['type']>([
      'step',
      random.pick(['step', 'transact']),
      'sleep',
      ...(depth === 0 ? (['receive', 'receive', 'receive'] as const) : []),
      depth < MAX_DEPTH && random.chance(0.7) ? 'fanOut' : 'sleep',
    ]);
    if (type === 'sleep') return { type, name, deadline: this.#pickDeadline() };
    if (type === 'receive') {
      if (mayOmitIds && random.chance(0.3))
        return { type, name, hasIds: false, deadline: random.pick([{ afterMs: 500 }, { afterMs: 2_000 }, FOREVER]) };
      return { type, name: topic, hasIds: true, ...(random.chance(0.7) && { deadline: this.#pickDeadline() }) };
    }
    if (type === 'fanOut') {
      const takesFailure = random.chance(0.5);
      const createChild = () => this.#createProgram({ ...lineage, depth: depth + 1, passesFailure: takesFailure });
      return { type, name, takesFailure, children: Array.from({ length: random.between(0, 3 - depth) }, createChild) };
    }
    const durationMs = random.pick([0, 20, 600]);
    if (type === 'transact') return { type, name, durationMs };
    return { type: 'step', name, durationMs, ...(random.chance(0.3) && { attempts: this.#pickAttempts() }) };
  }

  #pickDeadline(): Deadline {
    const { startMs, activeMs } = this.#limits;
    if (this.#random.chance(0.25)) return { afterMs: this.#random.pick([0, 300, 1_500]) };
    return { atMs: startMs + this.#random.between(0, activeMs) };
  }

  #pickAttempts(): number {
    return this.#random.between(1, Math.min(3, this.#limits.attempts));
  }
}
