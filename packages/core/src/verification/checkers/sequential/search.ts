import type { RecordedOperation } from '../recorded.ts';
import type { OptionalStep, Program, Step } from './program.ts';

export type SequentialResult =
  | { readonly type: 'valid'; readonly order: readonly RecordedOperation[] }
  | { readonly type: 'unknown' }
  /**
   * `order` is the longest order found. `stuck` lists the next operation of each process, with the id of its key's
   * current value.
   */
  | {
      readonly type: 'invalid';
      readonly order: readonly RecordedOperation[];
      readonly stuck: readonly { readonly step: Step; readonly met: number }[];
    };

interface Move {
  /** A process index, or the number of processes plus the index of an optional step. */
  readonly mover: number;
  readonly step: Step;
  /** The id of the key's value before the move. */
  readonly met: number;
}

interface Frame {
  /** Number of moves before the frame was opened. */
  readonly moveCountBefore: number;
  readonly choices: readonly number[];
  next: number;
}

/**
 * Searches for a total order of all operations that preserves each process's program order and explains every read
 * (Lamport, "How to make a multiprocessor computer that correctly executes multiprocess programs", 1979). The search is
 * depth first and tries the earliest invocation first, so a nearly linearizable history needs no backtracking. It never
 * visits a state twice. Four reductions speed it up without affecting the result:
 * - A read of the current value is placed immediately, because it changes nothing.
 * - A value is not overwritten while an operation must still see it and no remaining operation writes it again.
 * - An optional step is placed only right before an operation that sees its value, because placing it earlier gains nothing.
 * - An optional step that would write the current value is not placed.
 */
export class SequentialSearch {
  readonly #program: Program;
  readonly #maxStates: number;
  readonly #positions: number[];
  readonly #isOptionalUsed: boolean[];
  readonly #values: number[];
  readonly #observers: number[];
  readonly #writers: number[];
  readonly #moves: Move[] = [];
  readonly #visitedStates = new Set<string>();
  readonly #stepCount: number;
  #remaining: number;
  #best: Extract<SequentialResult, { type: 'invalid' }> = { type: 'invalid', order: [], stuck: [] };
  #bestRemaining: number;

  constructor(program: Program, maxStates: number) {
    this.#program = program;
    this.#maxStates = maxStates;
    this.#positions = program.processes.map(() => 0);
    this.#isOptionalUsed = program.optionalSteps.map(() => false);
    this.#values = [...program.initial];
    this.#observers = [...program.observerCounts];
    this.#writers = [...program.writerCounts];
    this.#stepCount = program.processes.reduce((sum, steps) => sum + steps.length, 0);
    this.#remaining = this.#stepCount;
    this.#bestRemaining = this.#stepCount + 1;
  }

  get states(): number {
    return this.#visitedStates.size;
  }

  run(): SequentialResult {
    const stack: Frame[] = [];
    const pushFrame = (moveCountBefore: number): void => {
      this.#placeReads();
      const name = this.#stateKey();
      const isVisited = this.#visitedStates.has(name);
      if (!isVisited) this.#visitedStates.add(name);
      stack.push({ moveCountBefore, choices: isVisited ? [] : this.#enabledMoves(), next: 0 });
    };
    pushFrame(0);
    for (let frame = stack.at(-1); frame !== undefined; frame = stack.at(-1)) {
      if (this.#remaining === 0) return { type: 'valid', order: this.#order() };
      if (this.#visitedStates.size > this.#maxStates) return { type: 'unknown' };
      const choice = frame.choices[frame.next++];
      if (choice === undefined) {
        stack.pop();
        this.#saveBest();
        this.#undo(frame.moveCountBefore);
        continue;
      }
      const moves = this.#moves.length;
      this.#place(choice);
      pushFrame(moves);
    }
    return this.#best;
  }

  #nextStep(process: number): Step | undefined {
    return this.#program.processes[process]?.[this.#positions[process] ?? 0];
  }

  /** Returns the enabled moves. Reads are not included, because the possible ones have already been placed. */
  #enabledMoves(): number[] {
    const heads: { mover: number; at: number }[] = [];
    const awaitedValues = new Set<number>();
    for (let process = 0; process < this.#positions.length; process++) {
      const step = this.#nextStep(process);
      if (step === undefined) continue;
      if (step.sees !== null) awaitedValues.add(step.sees);
      if (step.leaves !== null && this.#canPlace(step)) heads.push({ mover: process, at: step.operation.invokedAt });
    }
    for (const [at, { step }] of this.#program.optionalSteps.entries()) {
      if (step.sees !== null && this.#isAvailable(at)) awaitedValues.add(step.sees);
    }
    for (const [at, { step }] of this.#program.optionalSteps.entries()) {
      const isUseful = step.leaves !== null && awaitedValues.has(step.leaves) && step.leaves !== this.#values[step.key];
      if (isUseful && this.#isAvailable(at) && this.#canPlace(step)) {
        heads.push({ mover: this.#positions.length + at, at: step.operation.invokedAt });
      }
    }
    return heads.sort((a, b) => a.at - b.at).map(({ mover }) => mover);
  }

  #isAvailable(optional: number): boolean {
    const { process, after } = this.#program.optionalSteps[optional] as OptionalStep;
    return this.#isOptionalUsed[optional] === false && (this.#positions[process] ?? 0) >= after;
  }

  #canPlace({ key, sees, leaves }: Step): boolean {
    const current = this.#values[key] ?? 0;
    if (sees !== null && sees !== current) return false;
    if (leaves === null || leaves === current) return true;
    const observers = (this.#observers[current] ?? 0) - (sees === current ? 1 : 0);
    return observers <= 0 || (this.#writers[current] ?? 0) > 0;
  }

  #placeReads(): void {
    for (let hasMoved = true; hasMoved; ) {
      hasMoved = false;
      for (let process = 0; process < this.#positions.length; process++) {
        for (let step = this.#nextStep(process); step !== undefined; step = this.#nextStep(process)) {
          if (step.leaves !== null || step.sees !== this.#values[step.key]) break;
          this.#place(process);
          hasMoved = true;
        }
      }
    }
  }

  #place(mover: number): void {
    const optional = this.#program.optionalSteps[mover - this.#positions.length];
    const step = optional?.step ?? this.#nextStep(mover);
    if (step === undefined) return;
    this.#moves.push({ mover, step, met: this.#values[step.key] ?? 0 });
    this.#updateCounters(mover, step, 1);
    if (step.leaves !== null) this.#values[step.key] = step.leaves;
  }

  #undo(moves: number): void {
    while (this.#moves.length > moves) {
      const move = this.#moves.pop();
      if (move === undefined) return;
      this.#updateCounters(move.mover, move.step, -1);
      this.#values[move.step.key] = move.met;
    }
  }

  #updateCounters(mover: number, { sees, leaves }: Step, delta: 1 | -1): void {
    const optional = mover - this.#positions.length;
    if (leaves !== null) this.#writers[leaves] = (this.#writers[leaves] ?? 0) - delta;
    if (optional >= 0) {
      this.#isOptionalUsed[optional] = delta === 1;
      return;
    }
    if (sees !== null) this.#observers[sees] = (this.#observers[sees] ?? 0) - delta;
    this.#positions[mover] = (this.#positions[mover] ?? 0) + delta;
    this.#remaining -= delta;
  }

  /**
   * Saves the longest order so far. Called only before backtracking, so a search that never backtracks copies nothing.
   */
  #saveBest(): void {
    if (this.#remaining >= this.#bestRemaining) return;
    this.#bestRemaining = this.#remaining;
    const heads = this.#positions.map((_, process) => this.#nextStep(process)).filter((step) => step !== undefined);
    const stuck = heads.map((step) => ({ step, met: this.#values[step.key] ?? 0 }));
    this.#best = { type: 'invalid', order: this.#order(), stuck };
  }

  #order(): RecordedOperation[] {
    return this.#moves.map(({ step }) => step.operation);
  }

  #stateKey(): string {
    const used = this.#isOptionalUsed.map((each) => (each ? 1 : 0));
    return `${this.#positions.join()} ${used.join('')} ${this.#values.join()}`;
  }
}
