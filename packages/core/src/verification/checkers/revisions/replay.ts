import { addTo } from '../add-to.ts';
import { canonicalJson, clientOf } from '../history.ts';
import type { Call } from './calls.ts';
import type { KvHistoryResponse, ObservedKeyValue } from './kv-operation.ts';
import { KvState, keyValueMatches, responseMatches } from './kv-state.ts';

/** `states` counts the explored states. The result is `unknown` if that count exceeded the limit at `revision`. */
export type ReplayResult =
  | { readonly type: 'valid'; readonly states: number }
  /** `reason` is the last clause of the message "<operation> answered <response>, but <reason>". */
  | { readonly type: 'invalid'; readonly states: number; readonly reason: string }
  | { readonly type: 'unknown'; readonly states: number; readonly revision: number };

/**
 * A possible state of the store. `usedWrites` lists the indeterminate writes (those of unknown outcome) that were
 * applied to reach this state. The list is sorted, and holds each write's `requestKey`: its request as canonical JSON.
 */
interface CandidateState {
  readonly state: KvState;
  readonly usedWrites: readonly string[];
}

/**
 * Replays a prefix of a history in revision order. The write that created revision r has the sort key 2r, and a read at
 * revision r has 2r + 1, between that write and the next.
 */
export class Replay {
  /** The calls in order of invocation. */
  readonly #calls: readonly Call[];
  readonly #firstRevision: number;
  readonly #maxStates: number;
  readonly #prefixLength: number;
  readonly #writeByRevision = new Map<number, Call>();
  readonly #readsByRevision = new Map<number, Call[]>();
  /**
   * The indeterminate writes, grouped by request. `minSortKeys` has one entry per write, in invocation order: the
   * lowest sort key that the write can have.
   */
  readonly #indeterminateWrites = new Map<string, { readonly call: Call; readonly minSortKeys: number[] }>();
  /** For each revision, the keys that some response reports as modified at that revision. */
  readonly #observedChanges = new Map<number, ObservedKeyValue[]>();
  #lastRevision: number;
  #stateCount = 0;

  constructor(calls: readonly Call[], prefixLength: number, firstRevision: number, maxStates: number) {
    this.#calls = calls;
    this.#prefixLength = prefixLength;
    this.#firstRevision = firstRevision;
    this.#maxStates = maxStates;
    this.#lastRevision = firstRevision;
  }

  run(): ReplayResult {
    const reason = this.#indexCalls();
    if (reason !== null) return { type: 'invalid', states: 0, reason };
    let candidates: CandidateState[] = [{ state: new KvState(this.#firstRevision), usedWrites: [] }];
    for (let revision = this.#firstRevision; revision <= this.#lastRevision; revision++) {
      if (revision > this.#firstRevision) {
        const next = this.#advance(candidates, revision);
        if (this.#stateCount > this.#maxStates) return { type: 'unknown', states: this.#stateCount, revision };
        if (next.length === 0) return this.#invalid(this.#explainMissingWrite(candidates, revision));
        candidates = next;
      }
      const matchingCandidates = candidates.filter(({ state }) => this.#findMismatch(state) === null);
      if (matchingCandidates.length === 0) return this.#invalid(this.#explainReadMismatch(candidates, revision));
      candidates = matchingCandidates;
    }
    return { type: 'valid', states: this.#stateCount };
  }

  #invalid(reason: string): ReplayResult {
    return { type: 'invalid', states: this.#stateCount, reason };
  }

  /** Indexes the calls by revision. Returns a violation that needs no replay, such as a stale read, or null. */
  #indexCalls(): string | null {
    const returnedCalls = this.#calls
      .filter((call) => this.#hasReturned(call))
      .sort((a, b) => a.operation.completedAt - b.operation.completedAt);
    let [nextReturnIndex, maxSortKey] = [0, 0];
    let latestCall: Call | undefined;
    for (const call of this.#calls) {
      const { invokedAt } = call.operation;
      if (invokedAt >= this.#prefixLength) break;
      for (
        let returnedCall = returnedCalls[nextReturnIndex];
        returnedCall !== undefined && returnedCall.operation.completedAt < invokedAt;
        returnedCall = returnedCalls[++nextReturnIndex]
      ) {
        if (getSortKey(returnedCall) > maxSortKey) [maxSortKey, latestCall] = [getSortKey(returnedCall), returnedCall];
      }
      if (!this.#hasReturned(call)) {
        if (call.mayWrite) this.#addIndeterminateWrite(call, maxSortKey);
        continue;
      }
      const reason =
        this.#indexCall(call) ?? (mayBeStale(call) ? null : explainStaleness(call, maxSortKey, latestCall));
      if (reason !== null) return reason;
    }
    return null;
  }

  #hasReturned(call: Call): boolean {
    return call.response !== null && call.operation.completedAt < this.#prefixLength;
  }

  #addIndeterminateWrite(call: Call, minSortKey: number): void {
    const group = this.#indeterminateWrites.get(call.requestKey);
    if (group === undefined) this.#indeterminateWrites.set(call.requestKey, { call, minSortKeys: [minSortKey] });
    else group.minSortKeys.push(minSortKey);
  }

  #indexCall(call: Call): string | null {
    const revision = call.response?.revision ?? 0;
    this.#lastRevision = Math.max(this.#lastRevision, revision);
    this.#collectChanges(call.response ?? {});
    const minRevision = this.#firstRevision + (call.didWrite ? 1 : 0);
    if (revision < minRevision) return `the revisions of this store begin with ${this.#firstRevision}`;
    if (!call.didWrite) {
      addTo(this.#readsByRevision, revision, call);
      return null;
    }
    const other = this.#writeByRevision.get(revision);
    if (other !== undefined) return `revision ${revision} is claimed by two writes, this and ${describeCall(other)}`;
    this.#writeByRevision.set(revision, call);
    return null;
  }

  #collectChanges({ kvs = [], responses = [] }: KvHistoryResponse): void {
    for (const keyValue of kvs) {
      if (keyValue.modRevision !== undefined) addTo(this.#observedChanges, keyValue.modRevision, keyValue);
    }
    for (const response of responses) this.#collectChanges(response);
  }

  /** Returns the possible states at a revision, given those at the previous one. */
  #advance(candidates: readonly CandidateState[], revision: number): CandidateState[] {
    const writer = this.#writeByRevision.get(revision);
    if (writer === undefined) return this.#tryIndeterminateWrites(candidates, revision);
    const next: CandidateState[] = [];
    for (const { state, usedWrites } of candidates) {
      this.#stateCount++;
      const { state: nextState, response, changed } = state.apply(writer.request);
      if (changed && responseMatches(writer.response ?? {}, response)) next.push({ state: nextState, usedWrites });
    }
    return next;
  }

  /**
   * Handles a revision that no successful write claims, by trying each indeterminate write as its creator. Writes
   * with the same request are interchangeable.
   */
  #tryIndeterminateWrites(candidates: readonly CandidateState[], revision: number): CandidateState[] {
    const next = new Map<string, CandidateState>();
    for (const { state, usedWrites } of candidates) {
      for (const [requestKey, { call, minSortKeys }] of this.#indeterminateWrites) {
        const useCount = usedWrites.filter((other) => other === requestKey).length;
        const minSortKey = minSortKeys[useCount];
        if (minSortKey === undefined || minSortKey > 2 * revision) continue;
        if (++this.#stateCount > this.#maxStates) return [...next.values()];
        const { state: nextState, changed } = state.apply(call.request);
        if (!changed || !this.#matchesObservedChanges(nextState, revision)) continue;
        const nextUsed = [...usedWrites, requestKey].sort();
        next.set(`${nextUsed.join('\n')}\n${nextState.canonicalKey}`, { state: nextState, usedWrites: nextUsed });
      }
    }
    return [...next.values()];
  }

  #matchesObservedChanges(state: KvState, revision: number): boolean {
    return (this.#observedChanges.get(revision) ?? []).every((observedPair) => {
      const version = state.getVersion(observedPair.key);
      return version?.modRevision === revision && keyValueMatches(observedPair, version);
    });
  }

  /** Returns a call at the state's revision whose response does not match the state, or null. */
  #findMismatch(state: KvState): { call: Call; expected: KvHistoryResponse } | null {
    for (const call of this.#readsByRevision.get(state.revision) ?? []) {
      const { response, changed } = state.apply(call.request);
      if (changed || !responseMatches(call.response ?? {}, response)) return { call, expected: response };
    }
    return null;
  }

  #explainMissingWrite(candidates: readonly CandidateState[], revision: number): string {
    const writer = this.#writeByRevision.get(revision);
    if (writer === undefined) return `no write can have made revision ${revision} as it was seen`;
    const [candidate] = candidates;
    const expected = candidates.length === 1 && candidate !== undefined ? candidate.state.apply(writer.request) : null;
    if (expected === null) return `${describeCall(writer)} cannot have made revision ${revision}`;
    if (!expected.changed) return `${describeCall(writer)} would have changed nothing at revision ${revision}`;
    return `${describeCall(writer)} at revision ${revision} should have answered ${canonicalJson(expected.response)}`;
  }

  #explainReadMismatch(candidates: readonly CandidateState[], revision: number): string {
    const [candidate] = candidates;
    const mismatch = candidates.length === 1 && candidate !== undefined ? this.#findMismatch(candidate.state) : null;
    if (mismatch === null)
      return `no possible state of the store at revision ${revision} explains all responses at that revision`;
    return `${describeCall(mismatch.call)} at revision ${revision} should have answered ${canonicalJson(mismatch.expected)}`;
  }
}

function getSortKey({ response, didWrite }: Call): number {
  return 2 * (response?.revision ?? 0) + (didWrite ? 0 : 1);
}

/** A serializable read may be stale. */
function mayBeStale({ request }: Call): boolean {
  return request.f === 'range' && request.serializable === true;
}

function explainStaleness(call: Call, maxSortKey: number, latestCall: Call | undefined): string | null {
  if (latestCall === undefined || getSortKey(call) >= maxSortKey) return null;
  return `${describeCall(latestCall)} had returned at revision ${latestCall.response?.revision} before that began`;
}

function describeCall({ operation }: Call): string {
  return `process ${clientOf(operation)}'s ${operation.f} of event ${operation.invokeIndex}`;
}
