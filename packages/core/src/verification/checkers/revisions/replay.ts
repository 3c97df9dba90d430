import { addTo } from '../add-to.ts';
import { canonical, clientOf } from '../history.ts';
import type { Call } from './calls.ts';
import type { KeySeen, KvAnswered } from './kv-operation.ts';
import { KvState, keyMatches, matches } from './kv-state.ts';

export type ReplayResult =
  | { readonly type: 'valid'; readonly states: number }
  /** `reason` completes the sentence "… answered X, but". */
  | { readonly type: 'invalid'; readonly states: number; readonly why: string }
  | { readonly type: 'unknown'; readonly states: number; readonly revision: number };

/** A possible state of the store. `used` lists the writes of unknown outcome that led to it, as sorted request keys. */
interface CandidateState {
  readonly state: KvState;
  readonly used: readonly string[];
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
  readonly #end: number;
  readonly #writers = new Map<number, Call>();
  readonly #readers = new Map<number, Call[]>();
  /**
   * Writes of unknown outcome, grouped by request. `notBefore` lists the lowest possible sort key of each write, in
   * invocation order.
   */
  readonly #unknown = new Map<string, { readonly call: Call; readonly notBefore: number[] }>();
  /** For each revision, the keys that some response reports as modified at that revision. */
  readonly #changed = new Map<number, KeySeen[]>();
  #lastRevision: number;
  #states = 0;

  constructor(calls: readonly Call[], end: number, firstRevision: number, maxStates: number) {
    this.#calls = calls;
    this.#end = end;
    this.#firstRevision = firstRevision;
    this.#maxStates = maxStates;
    this.#lastRevision = firstRevision;
  }

  run(): ReplayResult {
    const why = this.#indexCalls();
    if (why !== null) return { type: 'invalid', states: 0, why };
    let possible: CandidateState[] = [{ state: new KvState(this.#firstRevision), used: [] }];
    for (let revision = this.#firstRevision; revision <= this.#lastRevision; revision++) {
      if (revision > this.#firstRevision) {
        const next = this.#next(possible, revision);
        if (this.#states > this.#maxStates) return { type: 'unknown', states: this.#states, revision };
        if (next.length === 0) return this.#invalid(this.#explainMissingWrite(possible, revision));
        possible = next;
      }
      const seen = possible.filter(({ state }) => this.#findMismatch(state) === null);
      if (seen.length === 0) return this.#invalid(this.#explainReadMismatch(possible, revision));
      possible = seen;
    }
    return { type: 'valid', states: this.#states };
  }

  #invalid(why: string): ReplayResult {
    return { type: 'invalid', states: this.#states, why };
  }

  /** Gives each call its sort key. Returns a violation that follows from the sort keys alone, or null. */
  #indexCalls(): string | null {
    const returns = this.#calls
      .filter((call) => this.#hasReturned(call))
      .sort((a, b) => a.operation.completedAt - b.operation.completedAt);
    let [next, latest] = [0, 0];
    let latestCall: Call | undefined;
    for (const call of this.#calls) {
      const { invokedAt } = call.operation;
      if (invokedAt >= this.#end) break;
      for (
        let done = returns[next];
        done !== undefined && done.operation.completedAt < invokedAt;
        done = returns[++next]
      ) {
        if (getSortKey(done) > latest) [latest, latestCall] = [getSortKey(done), done];
      }
      if (!this.#hasReturned(call)) {
        if (call.mayWrite) this.#addUnknown(call, latest);
        continue;
      }
      const why = this.#indexCall(call) ?? (mayBeStale(call) ? null : explainStaleness(call, latest, latestCall));
      if (why !== null) return why;
    }
    return null;
  }

  #hasReturned(call: Call): boolean {
    return call.answered !== null && call.operation.completedAt < this.#end;
  }

  #addUnknown(call: Call, notBefore: number): void {
    const same = this.#unknown.get(call.name);
    if (same === undefined) this.#unknown.set(call.name, { call, notBefore: [notBefore] });
    else same.notBefore.push(notBefore);
  }

  #indexCall(call: Call): string | null {
    const revision = call.answered?.revision ?? 0;
    this.#lastRevision = Math.max(this.#lastRevision, revision);
    this.#collectChanges(call.answered ?? {});
    const minRevision = this.#firstRevision + (call.didWrite ? 1 : 0);
    if (revision < minRevision) return `the revisions of this store begin with ${this.#firstRevision}`;
    if (!call.didWrite) {
      addTo(this.#readers, revision, call);
      return null;
    }
    const other = this.#writers.get(revision);
    if (other !== undefined) return `revision ${revision} is claimed by two writes, this and ${describeCall(other)}`;
    this.#writers.set(revision, call);
    return null;
  }

  #collectChanges({ kvs = [], responses = [] }: KvAnswered): void {
    for (const seen of kvs) {
      if (seen.modRevision !== undefined) addTo(this.#changed, seen.modRevision, seen);
    }
    for (const response of responses) this.#collectChanges(response);
  }

  /** Returns the possible states at a revision, given those at the previous one. */
  #next(possible: readonly CandidateState[], revision: number): CandidateState[] {
    const writer = this.#writers.get(revision);
    if (writer === undefined) return this.#tryUnknownWrites(possible, revision);
    const next: CandidateState[] = [];
    for (const { state, used } of possible) {
      this.#states++;
      const { state: after, answer, changed } = state.apply(writer.asked);
      if (changed && matches(writer.answered ?? {}, answer)) next.push({ state: after, used });
    }
    return next;
  }

  /**
   * Finds which write of unknown outcome may have created a revision that no other write claims. Writes with the same
   * request are interchangeable.
   */
  #tryUnknownWrites(possible: readonly CandidateState[], revision: number): CandidateState[] {
    const next = new Map<string, CandidateState>();
    for (const { state, used } of possible) {
      for (const [name, { call, notBefore }] of this.#unknown) {
        const uses = used.filter((other) => other === name).length;
        const earliest = notBefore[uses];
        if (earliest === undefined || earliest > 2 * revision) continue;
        if (++this.#states > this.#maxStates) return [...next.values()];
        const { state: after, changed } = state.apply(call.asked);
        if (!changed || !this.#matchesObservedChanges(after, revision)) continue;
        const all = [...used, name].sort();
        next.set(`${all.join('\n')}\n${after.identity}`, { state: after, used: all });
      }
    }
    return [...next.values()];
  }

  #matchesObservedChanges(state: KvState, revision: number): boolean {
    return (this.#changed.get(revision) ?? []).every((seen) => {
      const key = state.seen(seen.key);
      return key?.modRevision === revision && keyMatches(seen, key);
    });
  }

  /** Returns a call at the state's revision whose response does not match the state, or null. */
  #findMismatch(state: KvState): { call: Call; right: KvAnswered } | null {
    for (const call of this.#readers.get(state.revision) ?? []) {
      const { answer, changed } = state.apply(call.asked);
      if (changed || !matches(call.answered ?? {}, answer)) return { call, right: answer };
    }
    return null;
  }

  #explainMissingWrite(possible: readonly CandidateState[], revision: number): string {
    const writer = this.#writers.get(revision);
    if (writer === undefined) return `no write can have made revision ${revision} as it was seen`;
    const [only] = possible;
    const right = possible.length === 1 && only !== undefined ? only.state.apply(writer.asked) : null;
    if (right === null) return `${describeCall(writer)} cannot have made revision ${revision}`;
    if (!right.changed) return `${describeCall(writer)} would have changed nothing at revision ${revision}`;
    return `${describeCall(writer)} at revision ${revision} should have answered ${canonical(right.answer)}`;
  }

  #explainReadMismatch(possible: readonly CandidateState[], revision: number): string {
    const [only] = possible;
    const mismatch = possible.length === 1 && only !== undefined ? this.#findMismatch(only.state) : null;
    if (mismatch === null)
      return `no possible state of the store at revision ${revision} explains all responses at that revision`;
    return `${describeCall(mismatch.call)} at revision ${revision} should have answered ${canonical(mismatch.right)}`;
  }
}

function getSortKey({ answered, didWrite }: Call): number {
  return 2 * (answered?.revision ?? 0) + (didWrite ? 0 : 1);
}

/** A serializable read may be stale. */
function mayBeStale({ asked }: Call): boolean {
  return asked.f === 'range' && asked.serializable === true;
}

function explainStaleness(call: Call, latest: number, latestCall: Call | undefined): string | null {
  if (latestCall === undefined || getSortKey(call) >= latest) return null;
  return `${describeCall(latestCall)} had returned at revision ${latestCall.answered?.revision} before that began`;
}

function describeCall({ operation }: Call): string {
  return `process ${clientOf(operation)}'s ${operation.f} of event ${operation.invokeIndex}`;
}
