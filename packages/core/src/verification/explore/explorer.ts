/**
 * Visits every state of a model, breadth first, so that the first violation found is one of the shortest.
 *
 *   level n ──► each state ──► each action ──► a known state: skip it
 *                                         └──► a new state: give it an id, check it, add it to level n + 1
 */
import { assert, defined } from '../../base/assert.ts';
import type { Encoding, Goal, Model, Property } from './model.ts';
import { NONE, VisitedEncodings, VisitedFingerprints, type VisitedSet } from './visited.ts';

/** Limits and options of an exploration. */
export interface ExploreOptions {
  /** Maximum number of states. The exploration stops before it would exceed this; default: no limit. */
  readonly maxStates?: number;
  /**
   * Maximum number of actions from an initial state. States at this distance are checked but not expanded; default: no
   * limit.
   */
  readonly maxDepth?: number;
  /** Whether to compare whole encodings of states instead of 64-bit fingerprints. This needs more memory. */
  readonly exact?: boolean;
  /** Called periodically. Return `false` to stop the exploration. */
  readonly onProgress?: (progress: ExploreProgress) => boolean | undefined;
}

/** Progress of an exploration. */
export interface ExploreProgress {
  readonly states: number;
  readonly transitions: number;
  readonly depth: number;
  /** Number of states discovered but not yet expanded. */
  readonly waiting: number;
}

/** A path through the state graph: the actions that lead from an initial state to `state`. */
export interface Walk<State, Action> {
  readonly actions: readonly Action[];
  /** A one-line description of each action. */
  readonly described: readonly string[];
  /** The state to which the actions lead. */
  readonly state: State;
}

/** A shortest counterexample: a walk to a state that violates a property. */
export interface Violation<State, Action> extends Walk<State, Action> {
  readonly property: string;
  /** A one-sentence description of the violation. */
  readonly sentence: string;
}

/** A shortest walk to a goal. */
export interface GoalWitness<State, Action> extends Walk<State, Action> {
  readonly goal: string;
}

/** The result of an exploration. */
export interface Exploration<State, Action> {
  /** Number of distinct states. With symmetry reduction, states that differ only by a renaming count once. */
  readonly states: number;
  /** Number of transitions taken, including those that led to a known state. */
  readonly transitions: number;
  /** The largest distance from an initial state to any state found, in actions. */
  readonly depth: number;
  /** Whether every reachable state was found and expanded. A violation stops the exploration early. */
  readonly complete: boolean;
  /** Why the exploration is incomplete, or null. */
  readonly stoppedBy: 'violation' | 'maxStates' | 'maxDepth' | 'onProgress' | null;
  readonly violation: Violation<State, Action> | null;
  /** The shortest walk to each goal that was reached, in the order of `model.sometimes`. */
  readonly reached: readonly GoalWitness<State, Action>[];
  /** The goals that were not reached. If the exploration is complete, they are unreachable. */
  readonly unreached: readonly string[];
  /** Memory used by the set of visited states, in bytes. */
  readonly memoryBytes: number;
}

/** Number of states expanded between two calls of `onProgress`. */
const PROGRESS_INTERVAL = 1 << 13;

/** Visits every state of the model that can be reached within the limits, and checks each. */
export function explore<State, Action>(
  model: Model<State, Action>,
  options: ExploreOptions = {},
): Exploration<State, Action> {
  const explorer = new Explorer(model, options);
  explorer.advance(Number.POSITIVE_INFINITY);
  return explorer.result();
}

/** An incremental `explore`, for programs that must render or handle interrupts between steps. */
export class Explorer<State, Action> {
  readonly #model: Model<State, Action>;
  readonly #options: ExploreOptions;
  readonly #visited: VisitedSet;
  /** The states of the current BFS level, with consecutive ids from `#levelFirstId`. Each is released once expanded. */
  #level: (State | undefined)[] = [];
  #levelFirstId = 0;
  #indexInLevel = 0;
  #nextLevel: State[] = [];
  #depth = 0;
  #transitions = 0;
  #stoppedBy: Exploration<State, Action>['stoppedBy'] = null;
  #isDone = false;
  #violation: { readonly property: Property<State>; readonly stateId: number } | null = null;
  readonly #reachedGoals = new Map<Goal<State>, number>();
  #unreachedGoals: readonly Goal<State>[];

  constructor(model: Model<State, Action>, options: ExploreOptions = {}) {
    this.#model = model;
    this.#options = options;
    this.#visited = options.exact === true ? new VisitedEncodings() : new VisitedFingerprints();
    this.#unreachedGoals = model.sometimes ?? [];
    for (const state of model.initial()) this.#visit(state, NONE);
    this.#startNextLevel(0);
  }

  /** Expands at most this many more states. Returns true if nothing is left to do. */
  advance(states: number): boolean {
    for (let remaining = states; remaining > 0 && !this.#isDone; remaining--) {
      if (this.#indexInLevel === this.#level.length) this.#startNextLevel(this.#depth + 1);
      if (this.#checkTermination()) break;
      const state = defined(this.#level[this.#indexInLevel], 'the level has a next state');
      this.#level[this.#indexInLevel] = undefined;
      this.#expand(state, this.#levelFirstId + this.#indexInLevel);
      this.#indexInLevel++;
    }
    return this.#isDone;
  }

  progress(): ExploreProgress {
    const waiting = this.#level.length - this.#indexInLevel + this.#nextLevel.length;
    const depth = this.#nextLevel.length > 0 ? this.#depth + 1 : this.#depth;
    return { states: this.#visited.size, transitions: this.#transitions, depth, waiting };
  }

  /** Returns the result so far. */
  result(): Exploration<State, Action> {
    const { states, transitions, depth } = this.progress();
    const goals = this.#model.sometimes ?? [];
    const reached = goals
      .filter((goal) => this.#reachedGoals.has(goal))
      .map((goal) => ({ goal: goal.name, ...this.#buildWalkTo(this.#reachedGoals.get(goal) ?? NONE) }));
    const violation = this.#violation;
    return {
      states,
      transitions,
      depth,
      complete: this.#isDone && this.#stoppedBy === null,
      stoppedBy: this.#stoppedBy,
      violation: violation === null ? null : this.#explain(violation.property, violation.stateId),
      reached,
      unreached: this.#unreachedGoals.map((goal) => goal.name),
      memoryBytes: this.#visited.memoryBytes,
    };
  }

  #startNextLevel(depth: number): void {
    this.#levelFirstId += this.#level.length;
    this.#level = this.#nextLevel;
    this.#nextLevel = [];
    this.#indexInLevel = 0;
    if (this.#level.length > 0) this.#depth = depth;
  }

  #checkTermination(): boolean {
    if (this.#level.length === 0) this.#isDone = true;
    else if (this.#depth >= (this.#options.maxDepth ?? Number.POSITIVE_INFINITY)) this.#stop('maxDepth');
    else if ((this.#levelFirstId + this.#indexInLevel) % PROGRESS_INTERVAL === PROGRESS_INTERVAL - 1) {
      if (this.#options.onProgress?.(this.progress()) === false) this.#stop('onProgress');
    }
    return this.#isDone;
  }

  #stop(reason: NonNullable<Exploration<State, Action>['stoppedBy']>): void {
    this.#stoppedBy ??= reason;
    this.#isDone = true;
  }

  #expand(state: State, stateId: number): void {
    let hasSuccessor = false;
    for (const action of this.#model.actions(state)) {
      const next = this.#model.next(state, action);
      if (next === null) continue;
      this.#transitions++;
      if (this.#visit(next, stateId) !== stateId) hasSuccessor = true;
      if (this.#isDone) return;
    }
    if (!hasSuccessor) this.#check(this.#model.atEnd ?? [], state, stateId);
  }

  /** Returns the state's id. A new state is checked and queued for the next level. */
  #visit(state: State, parent: number): number {
    const existingId = this.#visited.find(this.#encode(state));
    if (existingId !== NONE) return existingId;
    if (this.#visited.size >= (this.#options.maxStates ?? Number.POSITIVE_INFINITY)) {
      this.#stop('maxStates');
      return NONE;
    }
    const stateId = this.#visited.size;
    this.#visited.append(parent);
    this.#nextLevel.push(state);
    this.#check(this.#model.always, state, stateId);
    this.#recordReachedGoals(state, stateId);
    return stateId;
  }

  #check(properties: readonly Property<State>[], state: State, stateId: number): void {
    for (const property of properties) {
      if (this.#violation !== null || property.holds(state)) continue;
      this.#violation = { property, stateId };
      this.#stop('violation');
    }
  }

  #recordReachedGoals(state: State, stateId: number): void {
    for (const goal of this.#unreachedGoals) {
      if (!goal.reached(state)) continue;
      this.#reachedGoals.set(goal, stateId);
      this.#unreachedGoals = this.#unreachedGoals.filter((other) => other !== goal);
    }
  }

  #explain({ name, sentence }: Property<State>, stateId: number): Violation<State, Action> {
    const walk = this.#buildWalkTo(stateId);
    return { property: name, sentence: typeof sentence === 'string' ? sentence : sentence(walk.state), ...walk };
  }

  #encode(state: State): Encoding {
    return this.#model.encode(this.#model.representative?.(state) ?? state);
  }

  /**
   * Reconstructs the path to a state. Only parent ids are stored, so each action is found again by trying the parent's
   * actions in their original order.
   */
  #buildWalkTo(stateId: number): Walk<State, Action> {
    const stateIds: number[] = [];
    for (let id = stateId; id !== NONE; id = this.#visited.getParent(id)) stateIds.unshift(id);
    const hasId = (state: State, wantedId: number) => this.#visited.find(this.#encode(state)) === wantedId;
    const start = this.#model.initial().find((state) => hasId(state, stateIds[0] ?? NONE));
    let state = defined(start, 'a walk begins in an initial state');
    const actions: Action[] = [];
    for (const wantedId of stateIds.slice(1)) {
      let isFound = false;
      for (const action of this.#model.actions(state)) {
        const next = this.#model.next(state, action);
        if (next === null || !hasId(next, wantedId)) continue;
        actions.push(action);
        state = next;
        isFound = true;
        break;
      }
      assert(isFound, 'the actions and transitions of a model are deterministic');
    }
    return { actions, described: actions.map((action) => this.#model.describe(action)), state };
  }
}
