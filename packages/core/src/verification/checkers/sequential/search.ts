import type { RecordedOperation } from '../recorded.ts';
import type { OptionalStep, Program, Step } from './program.ts';

export type SequentialResult =
  | { readonly type: 'valid'; readonly order: readonly RecordedOperation[] }
  | { readonly type: 'unknown' }
  /**
   * `order` is the longest order found. `stuck` lists each process's next step, which could not be placed in that
   * order. `currentValue` is the id of the value that the step's key holds at that point.
   */
  | {
      readonly type: 'invalid';
      readonly order: readonly RecordedOperation[];
      readonly stuck: readonly { readonly step: Step; readonly currentValue: number }[];
    };

interface Move {
  /** Which step was chosen: a process index, or `processCount + i` for optional step `i`. */
  readonly choice: number;
  readonly step: Step;
  /** The id of the key's value before the move. */
  readonly previousValue: number;
}

interface Frame {
  /** Number of moves before this frame was pushed onto the search stack. */
  readonly moveCountBefore: number;
  readonly choices: readonly number[];
  nextChoiceIndex: number;
}

/**
 * Searches for a total order of all operations that preserves each process's program order and explains every read
 * (Lamport, "How to make a multiprocessor computer that correctly executes multiprocess programs", 1979). The search is
 * depth-first and tries the earliest invocation first, so a nearly linearizable history needs no backtracking. It never
 * visits a state twice.
 *
 * To *place* a step is to append it to the order. Four reductions speed up the search without affecting the result:
 * - A read of the current value is placed immediately, because it changes nothing.
 * - A value that still has to be read is not overwritten, unless a remaining operation writes it again.
 * - An optional step (an operation of unknown outcome) is placed only just before an operation that sees its value.
 * - An optional step that would write the current value is not placed.
 */
export class SequentialSearch {
  readonly #program: Program;
  readonly #maxStates: number;
  /** For each process, the index of its next step. */
  readonly #positions: number[];
  readonly #isOptionalUsed: boolean[];
  /** For each key, the id of its current (key, value) pair. */
  readonly #currentPairs: number[];
  /** For each pair id, the number of unplaced steps that must read the pair. */
  readonly #remainingObservers: number[];
  /** For each pair id, the number of unplaced steps that write the pair. */
  readonly #remainingWriters: number[];
  readonly #moves: Move[] = [];
  readonly #visitedStates = new Set<string>();
  readonly #stepCount: number;
  #remainingSteps: number;
  #longestAttempt: Extract<SequentialResult, { type: 'invalid' }> = { type: 'invalid', order: [], stuck: [] };
  #minRemainingSteps: number;

  constructor(program: Program, maxStates: number) {
    this.#program = program;
    this.#maxStates = maxStates;
    this.#positions = program.stepsByProcess.map(() => 0);
    this.#isOptionalUsed = program.optionalSteps.map(() => false);
    this.#currentPairs = [...program.initialPairs];
    this.#remainingObservers = [...program.observerCounts];
    this.#remainingWriters = [...program.writerCounts];
    this.#stepCount = program.stepsByProcess.reduce((sum, steps) => sum + steps.length, 0);
    this.#remainingSteps = this.#stepCount;
    this.#minRemainingSteps = this.#stepCount + 1;
  }

  get stateCount(): number {
    return this.#visitedStates.size;
  }

  run(): SequentialResult {
    const stack: Frame[] = [];
    const pushFrame = (moveCountBefore: number): void => {
      this.#placeReads();
      const stateKey = this.#stateKey();
      const isVisited = this.#visitedStates.has(stateKey);
      if (!isVisited) this.#visitedStates.add(stateKey);
      stack.push({ moveCountBefore, choices: isVisited ? [] : this.#enabledMoves(), nextChoiceIndex: 0 });
    };
    pushFrame(0);
    for (let frame = stack.at(-1); frame !== undefined; frame = stack.at(-1)) {
      if (this.#remainingSteps === 0) return { type: 'valid', order: this.#getOrder() };
      if (this.#visitedStates.size > this.#maxStates) return { type: 'unknown' };
      const choice = frame.choices[frame.nextChoiceIndex++];
      if (choice === undefined) {
        stack.pop();
        this.#saveLongestAttempt();
        this.#undo(frame.moveCountBefore);
        continue;
      }
      const moveCount = this.#moves.length;
      this.#place(choice);
      pushFrame(moveCount);
    }
    return this.#longestAttempt;
  }

  #nextStep(process: number): Step | undefined {
    return this.#program.stepsByProcess[process]?.[this.#positions[process] ?? 0];
  }

  /** Returns the enabled moves. Reads are not included, because every legal read has already been placed. */
  #enabledMoves(): number[] {
    const candidates: { choice: number; invokedAt: number }[] = [];
    const awaitedPairs = new Set<number>();
    for (let process = 0; process < this.#positions.length; process++) {
      const step = this.#nextStep(process);
      if (step === undefined) continue;
      if (step.observedPair !== null) awaitedPairs.add(step.observedPair);
      if (step.writtenPair !== null && this.#canPlace(step))
        candidates.push({ choice: process, invokedAt: step.operation.invokedAt });
    }
    for (const [index, { step }] of this.#program.optionalSteps.entries()) {
      if (step.observedPair !== null && this.#isAvailable(index)) awaitedPairs.add(step.observedPair);
    }
    for (const [index, { step }] of this.#program.optionalSteps.entries()) {
      const isUseful =
        step.writtenPair !== null &&
        awaitedPairs.has(step.writtenPair) &&
        step.writtenPair !== this.#currentPairs[step.key];
      if (isUseful && this.#isAvailable(index) && this.#canPlace(step)) {
        candidates.push({ choice: this.#positions.length + index, invokedAt: step.operation.invokedAt });
      }
    }
    return candidates.sort((a, b) => a.invokedAt - b.invokedAt).map(({ choice }) => choice);
  }

  #isAvailable(optionalIndex: number): boolean {
    const { process, predecessorCount } = this.#program.optionalSteps[optionalIndex] as OptionalStep;
    return this.#isOptionalUsed[optionalIndex] === false && (this.#positions[process] ?? 0) >= predecessorCount;
  }

  #canPlace({ key, observedPair, writtenPair }: Step): boolean {
    const current = this.#currentPairs[key] ?? 0;
    if (observedPair !== null && observedPair !== current) return false;
    if (writtenPair === null || writtenPair === current) return true;
    const observers = (this.#remainingObservers[current] ?? 0) - (observedPair === current ? 1 : 0);
    return observers <= 0 || (this.#remainingWriters[current] ?? 0) > 0;
  }

  #placeReads(): void {
    for (let hasMoved = true; hasMoved;) {
      hasMoved = false;
      for (let process = 0; process < this.#positions.length; process++) {
        for (let step = this.#nextStep(process); step !== undefined; step = this.#nextStep(process)) {
          if (step.writtenPair !== null || step.observedPair !== this.#currentPairs[step.key]) break;
          this.#place(process);
          hasMoved = true;
        }
      }
    }
  }

  #place(choice: number): void {
    const optional = this.#program.optionalSteps[choice - this.#positions.length];
    const step = optional?.step ?? this.#nextStep(choice);
    if (step === undefined) return;
    this.#moves.push({ choice, step, previousValue: this.#currentPairs[step.key] ?? 0 });
    this.#updateCounters(choice, step, 1);
    if (step.writtenPair !== null) this.#currentPairs[step.key] = step.writtenPair;
  }

  #undo(moveCount: number): void {
    while (this.#moves.length > moveCount) {
      const move = this.#moves.pop();
      if (move === undefined) return;
      this.#updateCounters(move.choice, move.step, -1);
      this.#currentPairs[move.step.key] = move.previousValue;
    }
  }

  #updateCounters(choice: number, { observedPair, writtenPair }: Step, delta: 1 | -1): void {
    const optionalIndex = choice - this.#positions.length;
    if (writtenPair !== null) this.#remainingWriters[writtenPair] = (this.#remainingWriters[writtenPair] ?? 0) - delta;
    if (optionalIndex >= 0) {
      this.#isOptionalUsed[optionalIndex] = delta === 1;
      return;
    }
    if (observedPair !== null)
      this.#remainingObservers[observedPair] = (this.#remainingObservers[observedPair] ?? 0) - delta;
    this.#positions[choice] = (this.#positions[choice] ?? 0) + delta;
    this.#remainingSteps -= delta;
  }

  /**
   * Saves the longest order so far. Called only before backtracking, so a search that never backtracks copies nothing.
   */
  #saveLongestAttempt(): void {
    if (this.#remainingSteps >= this.#minRemainingSteps) return;
    this.#minRemainingSteps = this.#remainingSteps;
    const nextSteps = this.#positions.map((_, process) => this.#nextStep(process)).filter((step) => step !== undefined);
    const stuck = nextSteps.map((step) => ({ step, currentValue: this.#currentPairs[step.key] ?? 0 }));
    this.#longestAttempt = { type: 'invalid', order: this.#getOrder(), stuck };
  }

  #getOrder(): RecordedOperation[] {
    return this.#moves.map(({ step }) => step.operation);
  }

  #stateKey(): string {
    const used = this.#isOptionalUsed.map((each) => (each ? 1 : 0));
    return `${this.#positions.join()} ${used.join('')} ${this.#currentPairs.join()}`;
  }
}
