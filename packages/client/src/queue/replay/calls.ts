/**
 * The calls that a handler has made in one attempt. This class enforces the rules for their names, and is the only one that
 * gives the handler an entry of its history (Q14 in SPEC.md). It stores nothing.
 */
import { misuseError } from '../../support/error.ts';
import { FinalError, finalMisuseError } from '../final-error.ts';
import { assertInvariant } from '../invariant.ts';
import {
  type CallName,
  type CallType,
  findEntry,
  findWait,
  type HistoryEntry,
  MAX_CALLS,
  type StoredFailure,
  type Workflow,
} from '../layout/workflows.ts';

const RACE_ADVICE =
  'A wait that has lost a race still takes what arrives. Await it, or use its timeout instead of a race.';

/** A call is open until the handler has got its entry, or an error. */
export interface Call extends CallName {
  readonly type: CallType;
  /** Whether it is certain that no earlier attempt has started the call, or has got further than it. */
  readonly isFresh: boolean;
  readonly result: PromiseWithResolvers<unknown>;
}

/** A failure from the history, which each replay throws at the same call (Q20). */
export class StoredFailureError extends FinalError {}

/** The failure of a call that nobody awaits yet must not end the process. */
export function createCallResult(): Call['result'] {
  const result = Promise.withResolvers<unknown>();
  markHandled(result.promise);
  return { ...result, promise: shieldChains(result.promise) };
}

/**
 * A cancellation also reaches a promise such as `job.sleep(…).then(() => 'late')`, which the handler may await only later, or
 * never. So a promise that `then` derives counts as handled once a stored failure is on its way to it.
 */
function shieldChains<Value>(promise: Promise<Value>): Promise<Value> {
  const then: typeof promise.then = (onFulfilled, onRejected) => {
    const derived = Promise.prototype.then.call(promise, onFulfilled, (error: unknown) => {
      if (error instanceof StoredFailureError) markHandled(derived);
      if (typeof onRejected === 'function') return onRejected(error);
      throw error;
    });
    return shieldChains(derived) as never;
  };
  // oxlint-disable-next-line unicorn/no-thenable -- The object is a promise already.
  return Object.defineProperty(promise, 'then', { value: then, writable: true, configurable: true });
}

function markHandled(promise: Promise<unknown>): void {
  void Promise.prototype.then.call(promise, undefined, () => undefined);
}

export class Calls {
  /** A name has at most one open call. */
  readonly #open = new Map<string, Call>();
  /** The last call with each name. */
  readonly #last = new Map<string, Call>();
  /** The length of the history before this attempt. */
  readonly #replayedCount: number;
  /** The stored steps and waits, and the new ones that this attempt has called. */
  #knownCount: number;
  #isFresh: boolean;
  /** False until the handler has the last entry of earlier attempts. Only a step that new code has added comes before that. */
  #hasCaughtUp: boolean;
  #hasGotCancellation = false;
  #unanswered: HistoryEntry[] = [];

  /** `isRested` says that no earlier attempt can have left a step in progress. */
  constructor({ history, waits }: Workflow, isRested: boolean) {
    this.#replayedCount = history.length;
    this.#knownCount = history.length + waits.length;
    this.#isFresh = isRested;
    this.#hasCaughtUp = history.length === 0;
  }

  get open(): Call[] {
    return [...this.#open.values()];
  }

  get hasWaited(): boolean {
    return [...this.#last.values()].some(({ type }) => type !== 'step');
  }

  /** Returns the stored failures with this code that the handler has got since its last call. */
  listUnanswered(code: StoredFailure['code']): HistoryEntry[] {
    return this.#unanswered.filter(({ failure }) => failure?.code === code);
  }

  hasCalled({ name, turn = 0 }: CallName): boolean {
    const last = this.#last.get(name);
    return last !== undefined && turn <= (last.turn ?? 0);
  }

  /** Opens a call, or throws if it breaks a rule. */
  add(workflow: Workflow, name: string, type: CallType, result: Call['result']): Call {
    const last = this.#last.get(name);
    this.#checkName(name, type, last);
    const call = {
      name,
      type,
      turn: last && (last.turn ?? 0) + 1,
      isFresh: this.#isFresh && this.#hasCaughtUp,
      result,
    };
    const stored = findEntry(workflow, call) ?? findWait(workflow, call);
    if (stored?.type !== undefined && stored.type !== type)
      throw misuseError(`"${name}" began as ${stored.type}, and is now a ${type}. Use a new name.`);
    if (findEntry(workflow, call) === undefined) this.checkCancellationReached(workflow);
    if (stored === undefined && type !== 'continue' && ++this.#knownCount > MAX_CALLS) {
      const problem = `A job may have at most ${MAX_CALLS} steps and waits, and "${name}" is one more`;
      throw finalMisuseError(`${problem}. Call job.continue before that, or add a job for each item.`);
    }
    this.#last.set(name, call);
    this.#open.set(name, call);
    this.#unanswered = [];
    return call;
  }

  /** New code that passes by the calls which got `Cancelled` would go on as if nobody had cancelled the job (Q21). */
  checkCancellationReached({ history }: Workflow): void {
    const missed = this.#hasGotCancellation ? undefined : history.find(isCancelled);
    if (missed === undefined) return;
    const problem = `The job was cancelled at "${missed.name}", but its new code does something else before that call, or without it`;
    throw finalMisuseError(`${problem}. Retry it with the earlier code, so that it can undo its steps, or discard it.`);
  }

  /** Ends a call with an error that is not in the history. */
  reject(call: Call, error: unknown): void {
    if (this.#open.get(call.name) === call) this.#open.delete(call.name);
    call.result.reject(error);
  }

  /** Leaves the open waits unsettled for ever, because the handler has ended without them. */
  abandonWaits(): void {
    for (const { name, type } of this.open) if (type !== 'step' && type !== 'continue') this.#open.delete(name);
  }

  /** Settles the open call whose entry comes first in the history. Returns false if no open call has an entry. */
  handOver(workflow: Workflow): boolean {
    const { history } = workflow;
    const index = history.findIndex(({ name, turn }) => this.#open.has(name) && this.#open.get(name)?.turn === turn);
    const entry = history[index];
    if (entry === undefined) return false;
    const call = this.#open.get(entry.name) as Call;
    assertInvariant((entry.type ?? call.type) === call.type, 'Q14: no call gets the entry of another type');
    this.#open.delete(call.name);
    // No earlier attempt has seen this entry, so none has made the calls that follow it.
    this.#isFresh ||= index >= this.#replayedCount;
    this.#hasCaughtUp ||= index === this.#replayedCount - 1;
    if (entry.failure === undefined) call.result.resolve(structuredClone(entry.value));
    else call.result.reject(toError(entry, entry.failure));
    if (entry.failure !== undefined) this.#unanswered.push(entry);
    this.#hasGotCancellation ||= isCancelled(entry);
    // A cancellation ends all blocked calls before any `catch` runs, so that the first one finds none of them open (Q21).
    if (isCancelled(entry) && isCancelled(history[index + 1])) this.handOver(workflow);
    return true;
  }

  #checkName(name: string, type: CallType, last: Call | undefined): void {
    for (const other of this.#open.values()) {
      if (other.type === 'continue') throw misuseError(`"${name}" follows job.continue. Return what that returns.`);
      if (type === 'continue' && (other.type === 'receive' || other.type === 'fanOut'))
        throw misuseError(`job.continue was called while "${other.name}" is open. ${RACE_ADVICE}`);
    }
    if (last === undefined) return;
    if (last.type !== type || (type !== 'receive' && type !== 'continue'))
      throw misuseError(`The step "${name}" is used twice. In a loop, put the item's id into the name.`);
    if (this.#open.has(name)) throw misuseError(`"${name}" is received twice at once. ${RACE_ADVICE}`);
  }
}

function isCancelled(entry: HistoryEntry | undefined): boolean {
  return entry?.failure?.code === 'Cancelled';
}

function toError(
  { type, value = [] }: HistoryEntry,
  { code, message, missingChildren = [] }: StoredFailure,
): StoredFailureError {
  const error = new StoredFailureError(code, 'unknown', message);
  if (type !== 'fanOut') return error;
  const results: unknown[] = structuredClone(value as unknown[]);
  for (const index of missingChildren) results[index] = undefined;
  return Object.assign(error, { results });
}
