import { checkArgument, FUNCTION, STRING } from '../../../base/argument-checks.ts';
import type { Completion, Json } from '../protocol.ts';

/**
 * An operation that a client wants to perform, as it appears in a history. As in Jepsen, `f` is the function name, such
 * as `read`.
 */
export interface ClientOperation {
  readonly f: string;
  readonly key: string;
  readonly value: Json;
}

/** The next step of an operation: send another request, or complete. */
export type Step<Request> =
  /**
   * Sends a request. `changes` says whether the request may change state. If so, a missing response leaves the outcome
   * unknown.
   */
  | { readonly type: 'ask'; readonly request: Request; readonly changes: boolean }
  | { readonly type: 'done'; readonly completion: Completion; readonly value: Json };

/** The helpers that a workload can use to choose an operation. */
export interface WorkloadContext {
  /** Returns a random integer from 0 to `bound` - 1. */
  readonly draw: (bound: number) => number;
  /** Returns a number that no other operation of the run gets. */
  readonly fresh: () => number;
  /** Returns the client's last successful operation on a key, or null. */
  readonly known: (key: string) => { readonly f: string; readonly value: Json } | null;
  /** Returns the client's last successful operation on any key, or null. */
  readonly last: () => { readonly key: string; readonly f: string; readonly value: Json } | null;
}

/** Defines which operations clients perform, and how each operation maps to one or more requests. */
export interface Workload<Request> {
  readonly name: string;
  /** The name of the checker model, such as `register`. The model defines the semantics of the operations. */
  readonly model: string;
  /** Names of operations that are left out of the history, because no checker model supports them. */
  readonly unrecorded?: ReadonlySet<string>;
  /** Chooses the client's next operation. */
  begin(context: WorkloadContext): ClientOperation;
  /**
   * Given the responses so far, returns the operation's next request or its result. Only the last request may change
   * state.
   */
  next(operation: ClientOperation, responses: readonly Json[]): Step<Request>;
}

/** Ends an operation with this value. */
export function done(
  value: Json,
  completion: Completion = 'ok',
): { type: 'done'; completion: Completion; value: Json } {
  return { type: 'done', completion, value };
}

/**
 * Creates a workload that sends each operation unchanged, as a single request. Use it for protocols that accept
 * operations directly.
 *
 * @param name Identifies the workload in messages, such as those about a trace that does not fit.
 * @param model The name of the model against which the history is checked, such as `register` or `queue`, or `none`.
 * @param begin Returns a client's next operation as `{ f, key, value }`. Take random numbers from its argument, so that
 *   a seed reproduces the run.
 * @param isRead Whether an operation is read-only. An unanswered read counts as failed, not as unknown. Default:
 *   whether `f` is `read`.
 */
export function directWorkload(
  name: string,
  model: string,
  begin: (context: WorkloadContext) => ClientOperation,
  isRead: (operation: ClientOperation) => boolean = (intent) => intent.f === 'read',
): Workload<ClientOperation> {
  const usage = "directWorkload('tickets', 'none', () => ({ f: 'take', key: '', value: null }))";
  checkArgument(STRING, name, 'name', usage);
  checkArgument(STRING, model, 'model', usage);
  checkArgument(FUNCTION, begin, 'begin', usage);
  checkArgument(FUNCTION, isRead, 'isRead', usage);
  return {
    name,
    model,
    begin,
    next: (operation, responses) =>
      responses.length === 0
        ? { type: 'ask', request: operation, changes: !isRead(operation) }
        : done(responses[0] ?? null),
  };
}
