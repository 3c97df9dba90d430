/** One operation as a model sees it: its argument and, if known, its result. */
export interface Call {
  readonly f: string;
  readonly key: string;
  readonly argument: unknown;
  /** The result, or undefined if the outcome is unknown, as after a timeout. Then any result is possible. */
  readonly result: unknown;
}

/** What `step` returns if the result is impossible in that state. */
export const IMPOSSIBLE: unique symbol = Symbol('impossible');
/** The type of `IMPOSSIBLE`. */
export type Impossible = typeof IMPOSSIBLE;

/** What is known about a function of a model, whatever its values are. */
export interface FunctionKind {
  /** Whether the function never changes the state. */
  readonly reads: boolean;
  /**
   * Whether the function always changes the state. This informs readers only: no verdict depends on it, and false is
   * always correct.
   */
  readonly changes: boolean;
  /** Whether the answer says more than that the operation happened; for example, it returns a value. */
  readonly answers: boolean;
}

/**
 * The sequential specification of an object: the possible results in each state, and the next state. States are
 * immutable: `step` never changes the state that it receives.
 */
export interface Model<State = unknown> {
  readonly name: string;
  readonly functions: Readonly<Record<string, FunctionKind>>;
  /** Whether each key is an object of its own, so that the operations of different keys can be checked separately. */
  readonly partitioned: boolean;
  initial(): State;
  /**
   * Returns the state of an object that holds this value, as a read would return it, or `IMPOSSIBLE` if none can.
   * Needed only for objects that were not empty at first (`firstValue`).
   */
  holding?(value: unknown): State | Impossible;
  step(state: State, call: Call): State | Impossible;
  /** Returns a value that, as a key of a `Map`, is the same exactly for equal states. */
  identity(state: State): unknown;
  /** Validates the values of a call. Returns the problem as a clause that follows "line 3 ", or null. */
  complaint(call: Call): string | null;
  /**
   * For speed: returns the topics that a call provides, such as the value that it writes. The search places an
   * operation early only if an operation that returns, or one that cannot wait, takes one of its topics. Without this
   * method, or if it returns undefined, every operation is tried.
   */
  gives?(call: Call): readonly unknown[] | undefined;
  /** For speed: returns the topics that a call needs from others, either to be possible or to happen at its place. */
  takes?(call: Call): readonly unknown[];
  /**
   * For speed: whether the operation can just as well happen later while no other operation takes what it gives. That
   * is so if it stays possible with the same effect, or if an operation that `overwrites` would have hidden its effect.
   */
  canWait?(call: Call): boolean;
  /**
   * For speed: whether an operation of unknown outcome can be noticed only in answers that take what it gives. If no
   * answer does, the search leaves it out. This helps with objects that remember every order.
   */
  readonly seenInAnswers?: boolean;
  /** Whether the operation is possible in every state and leaves a state that does not depend on the one before. */
  overwrites?(call: Call): boolean;
}

/** Functions that may change the state and whose answers say only that they happened. */
export const MUTATES: FunctionKind = { reads: false, changes: false, answers: false };
/** Functions that always change the state and whose answers say only that they happened. */
export const EXTENDS: FunctionKind = { reads: false, changes: true, answers: false };
/** Functions that return a value and change nothing. */
export const READS: FunctionKind = { reads: true, changes: false, answers: true };
/** Functions that return a value and may change the state. */
export const TAKES: FunctionKind = { reads: false, changes: false, answers: true };
