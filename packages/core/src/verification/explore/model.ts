/** The model that the explorer checks: initial states, the actions enabled in each state, and the properties. */

/**
 * A state encoded as a string or as an array of 32-bit integers or bytes. Two encodings are equal if and only if their
 * states are.
 */
export type Encoding = string | ArrayLike<number>;

/** A named invariant over states. */
export interface Property<State> {
  readonly name: string;
  /** The violation message, written for a reader who does not know the model. */
  readonly sentence: string | ((state: State) => string);
  readonly holds: (state: State) => boolean;
}

/**
 * A kind of state that the exploration must reach. Goals guard against an exploration that passes only because nothing
 * happened.
 */
export interface Goal<State> {
  readonly name: string;
  readonly reached: (state: State) => boolean;
}

/** A system to explore. States are immutable: no function here may change the state that it receives. */
export interface Model<State, Action> {
  initial(): readonly State[];
  /**
   * Returns the actions enabled in this state. Their order must depend only on the state, because the explorer
   * reconstructs counterexamples by trying the actions in order.
   */
  actions(state: State): readonly Action[];
  /** Returns the successor state, or null if the action has no effect in this state. */
  next(state: State, action: Action): State | null;
  encode(state: State): Encoding;
  /**
   * Symmetry reduction: returns a representative of the state's equivalence class. States are equivalent if they differ
   * only by a renaming that preserves the model and its properties. Ideally, all states of a class map to one
   * representative. Mapping them to several is slower but still sound, because the explorer expands the actual states
   * and uses representatives only for deduplication.
   */
  representative?(state: State): State;
  describe(action: Action): string;
  /** Invariants, which must hold in every state. */
  readonly always: readonly Property<State>[];
  /** Goals, each of which must be reached in some state. */
  readonly sometimes?: readonly Goal<State>[];
  /**
   * Properties that must hold in every terminal state. A state is terminal if no action leads to a different state (up
   * to symmetry). The explorer does not look for infinite cycles.
   */
  readonly atEnd?: readonly Property<State>[];
}
