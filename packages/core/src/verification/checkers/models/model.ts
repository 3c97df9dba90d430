/** One operation as a model sees it: its argument and, if known, its result. */
export interface Call {
  /** The function's name, such as `read` or `write`, as in Jepsen. */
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

/** Properties of a model's function that do not depend on its argument or result. */
export interface FunctionKind {
  /** Whether the function never changes the state. */
  readonly reads: boolean;
  /**
   * Whether the function always changes the state. Informational only: no verdict depends on it, so false is always
   * safe.
   */
  readonly changes: boolean;
  /** Whether the response carries information beyond success, such as a value. */
  readonly answers: boolean;
}

/**
 * The sequential specification of an object: the possible results in each state, and the next state. States are
 * immutable: `step` never changes the state that it receives.
 */
export interface Model<State = unknown> {
  readonly name: string;
  readonly functions: Readonly<Record<string, FunctionKind>>;
  /** Whether each key is an independent object, so that the operations of different keys can be checked separately. */
  readonly partitioned: boolean;
  initial(): State;
  /**
   * Returns the state of an object that holds `value`, given in the form that a read returns. Returns `IMPOSSIBLE` if
   * there is no such state. Needed only for objects that do not start empty (the option `firstValue`).
   */
  holding?(value: unknown): State | Impossible;
  step(state: State, call: Call): State | Impossible;
  /** Returns a `Map` key for the state. Two keys are equal if and only if their states are equal. */
  identity(state: State): unknown;
  /**
   * Validates the values of a call. Returns null if they are valid. Otherwise returns a phrase such as "writes no
   * value", which is appended to a location such as "line 3".
   */
  complaint(call: Call): string | null;
  /**
   * Optimization hint: returns the tokens that a call produces. A *dependency token* is any value that expresses a dependency
   * between calls. For example, a write of 5 produces the token 5, and a read that returns 5 consumes it.
   * The search linearizes an operation early only if a consumer of one of its tokens is about to return or cannot be
   * postponed. If this method is missing or returns undefined, every operation is tried.
   */
  gives?(call: Call): readonly unknown[] | undefined;
  /**
   * Optimization hint: returns the tokens that a call consumes. These are the tokens that affect its result or its
   * position in the order.
   */
  takes?(call: Call): readonly unknown[];
  /**
   * Optimization hint: whether the operation can be postponed until another operation consumes its tokens. Postponing
   * is safe if the operation stays legal and keeps the same effect. It is also safe if an overwrite (see `overwrites`)
   * would have hidden the effect anyway.
   */
  canWait?(call: Call): boolean;
  /**
   * Optimization hint: set this if an operation can be observed only through responses that consume its tokens. The
   * search then omits operations of unknown outcome that no response has observed. This helps with objects such as
   * logs, whose state records the order of operations.
   */
  readonly seenInAnswers?: boolean;
  /**
   * Whether the operation is a blind write: it is legal in every state, and its effect does not depend on the previous
   * state.
   */
  overwrites?(call: Call): boolean;
}

/** Functions that may change the state and return no value. */
export const MUTATES: FunctionKind = { reads: false, changes: false, answers: false };
/** Functions that always change the state and return no value. */
export const ALWAYS_MUTATES: FunctionKind = { reads: false, changes: true, answers: false };
/** Functions that return a value and change nothing. */
export const READS: FunctionKind = { reads: true, changes: false, answers: true };
/** Functions that return a value and may change the state. */
export const MUTATES_AND_RETURNS: FunctionKind = { reads: false, changes: false, answers: true };
