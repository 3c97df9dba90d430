import type { Call } from '../models/model.ts';
import type { Configurations } from './configurations.ts';
import { type FrontierSearch, type PendingOp, STEPS_PER_STATE } from './frontier-search.ts';

/**
 * An operation's completion. It is kept as long as the search may still have to rewind and replay it.
 */
interface CompletionRecord {
  readonly type: 'complete' | 'fail' | 'indeterminate';
  readonly operation: PendingOp;
  /** The pending operations just before this completion. `frontierBefore` is the search frontier at that time. */
  readonly pendingBefore: readonly (PendingOp | null)[];
  frontierBefore: Configurations;
}

export type StreamStatus = 'possible' | 'impossible' | 'gaveUp';

/**
 * Checks the linearizability of one object online. An operation may take effect at any time after its invocation, but
 * its result (such as the value read) is known only when the response arrives. At that point the search rewinds to the
 * invocation and replays all later completions. Completions are therefore retained back to the oldest invocation that
 * still awaits a response.
 */
export class ObjectStream {
  readonly #search: FrontierSearch;
  readonly #maxStates: number;
  readonly #maxCompletions: number;
  #completions: CompletionRecord[] = [];
  /** Index of the first retained completion. */
  #firstIndex = 0;
  /**
   * Operations that await a response, oldest first. Each maps to the index of the first completion after its
   * invocation.
   */
  readonly #awaitingResponse = new Map<PendingOp, number>();
  /** Operations that were open for so long that their responses will be ignored. */
  readonly #ignoredOperations = new Set<PendingOp>();
  #checkedAllResponses = true;
  #gaveUp = false;
  /**
   * The step count at which the search gives up. The budget works like a token bucket: each operation adds `maxStates`
   * steps, and the capacity is `maxStates * STEPS_PER_STATE`. With only a per-response limit, many responses just under
   * that limit could add up to minutes.
   */
  #stepLimit: number;

  constructor(search: FrontierSearch, maxStates: number, maxCompletions: number) {
    this.#search = search;
    this.#maxStates = maxStates;
    this.#maxCompletions = maxCompletions;
    this.#stepLimit = maxStates * STEPS_PER_STATE;
  }

  get exploredStates(): number {
    return this.#search.states;
  }

  /** Whether all responses were considered. If not, "possible" only means that no violation was found. */
  get checkedAllResponses(): boolean {
    return this.#checkedAllResponses;
  }

  get status(): StreamStatus {
    if (this.#gaveUp) return 'gaveUp';
    return this.#search.isFrontierEmpty ? 'impossible' : 'possible';
  }

  /** Number of configurations that are kept, as a measure of memory. */
  get retainedConfigurations(): number {
    return this.#completions.reduce(
      (sum, completion) => sum + completion.frontierBefore.count,
      this.#search.frontier.count,
    );
  }

  /** Starts an operation. `hasResult` means that the response carries a result, such as the value read. */
  invoke(call: Call, hasResult: boolean, isReadOnly: boolean): PendingOp {
    if (this.#gaveUp) return { call, action: 0, slot: 0, operation: 0 };
    this.#stepLimit = Math.min(
      this.#stepLimit + this.#maxStates,
      this.#search.steps + this.#maxStates * STEPS_PER_STATE,
    );
    const pending = this.#search.open(call, 0, hasResult && isReadOnly);
    if (hasResult) this.#awaitingResponse.set(pending, this.#firstIndex + this.#completions.length);
    return pending;
  }

  /** Handles the return of an operation. `completedCall` is its call including the result. */
  complete(pending: PendingOp, completedCall: Call): void {
    if (this.#ignoredOperations.delete(pending)) return;
    const startIndex = this.#awaitingResponse.get(pending);
    this.#awaitingResponse.delete(pending);
    if (startIndex !== undefined && !this.#gaveUp) {
      this.#search.setResponse(pending, completedCall);
      const canSkipReplay = !this.#hasLaterPendingResponse(startIndex) && this.#search.isReadValidEverywhere(pending);
      if (!canSkipReplay && !this.#replay(startIndex - this.#firstIndex)) {
        this.#gaveUp = true;
        return;
      }
    }
    this.#handleCompletion('complete', pending);
  }

  markFailed(pending: PendingOp): void {
    if (this.#ignoredOperations.delete(pending)) return;
    this.#awaitingResponse.delete(pending);
    this.#handleCompletion('fail', pending);
  }

  markIndeterminate(pending: PendingOp): void {
    if (this.#ignoredOperations.delete(pending)) return;
    this.#awaitingResponse.delete(pending);
    this.#handleCompletion('indeterminate', pending);
  }

  #handleCompletion(type: CompletionRecord['type'], operation: PendingOp): void {
    if (this.status !== 'possible') return;
    if (this.#awaitingResponse.size > 0) {
      const { frontier, pending: inProgress } = this.#search;
      this.#completions.push({ type, operation, pendingBefore: [...inProgress], frontierBefore: frontier.copy() });
    }
    if (!this.#apply(type, operation)) this.#gaveUp = true;
    if (this.status !== 'possible') return;
    this.#search.release(operation);
    this.#collectGarbage();
  }

  #apply(type: CompletionRecord['type'], pending: PendingOp): boolean {
    if (this.#search.steps > this.#stepLimit) return false;
    switch (type) {
      case 'complete':
        return this.#search.complete(pending, this.#maxStates, this.#stepLimit - this.#search.steps);
      case 'fail':
        this.#search.markFailed(pending);
        return true;
      case 'indeterminate':
        this.#search.markIndeterminate(pending);
        return true;
    }
  }

  /**
   * Whether an operation invoked after `startIndex` still awaits its response. If so, the replay cannot be skipped.
   * That response will cause a rewind, and the saved frontier must then reflect the current operation's result.
   */
  #hasLaterPendingResponse(startIndex: number): boolean {
    for (const invokedAt of this.#awaitingResponse.values()) if (invokedAt > startIndex) return true;
    return false;
  }

  /** Replays the completions from index `from`, with the new response. */
  #replay(from: number): boolean {
    const { pending } = this.#search;
    const toReplay = this.#completions.slice(from);
    for (const completion of toReplay)
      if (completion.type === 'indeterminate') this.#search.undoMarkIndeterminate(completion.operation);
    for (const [i, completion] of toReplay.entries()) {
      this.#search.seek(completion.pendingBefore, i === 0 ? completion.frontierBefore : null);
      if (i > 0) completion.frontierBefore = this.#search.frontier.copy();
      if (!this.#apply(completion.type, completion.operation)) return false;
      if (this.#search.isFrontierEmpty) return true;
    }
    this.#search.seek(pending, null);
    return true;
  }

  #collectGarbage(): void {
    const oldestNeededIndex =
      this.#awaitingResponse.values().next().value ?? this.#firstIndex + this.#completions.length;
    const discardableCount = oldestNeededIndex - this.#firstIndex;
    // Removing the prefix copies the rest, so it is done only when the prefix is at least half of the array.
    if (discardableCount > 0 && discardableCount * 2 >= this.#completions.length) {
      this.#completions = this.#completions.slice(discardableCount);
      this.#firstIndex = oldestNeededIndex;
    }
    if (this.#search.needsCollection) {
      const frontiers = this.#completions.map((completion) => completion.frontierBefore);
      this.#search.collectGarbage(frontiers, this.#retainedOperations());
    }
    const [expiredOperation] =
      this.#firstIndex + this.#completions.length - oldestNeededIndex > this.#maxCompletions
        ? this.#awaitingResponse.keys()
        : [];
    if (expiredOperation === undefined) return;
    this.markIndeterminate(expiredOperation);
    this.#ignoredOperations.add(expiredOperation);
    this.#checkedAllResponses = false;
  }

  *#retainedOperations(): Iterable<PendingOp> {
    for (const { operation, pendingBefore } of this.#completions) {
      yield operation;
      for (const each of pendingBefore) if (each !== null) yield each;
    }
  }
}
