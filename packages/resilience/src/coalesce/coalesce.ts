import { withDefaults } from '../base/options.ts';
import type { Outcome } from '../base/outcome.ts';
import { type RequestIdentity } from '../http/request-identity.ts';
import { type CopyOutcome, distinguish, findAudience, findScope, type Scope, shareOutcome } from '../http/sharing.ts';
import { type Call, markAsShared, type Work } from '../pipeline/call.ts';
import { type Context } from '../pipeline/context.ts';
import type { Branch, Frame } from '../pipeline/frame.ts';
import { type PipelinePart, Policy, type PolicyOptions, type ServiceSettings } from '../pipeline/policy.ts';

const MAX_SCOPES = 1_000;

/** A call in flight that all callers with the same key share, as in Go's singleflight. */
interface Flight {
  readonly outcome: Promise<Outcome<unknown>>;
  /** Resolves with a function that creates each caller's own copy of the outcome. */
  readonly outcomeFactory: Promise<CopyOutcome>;
  readonly callers: Callers;
  /** The request of the caller who started the flight. */
  readonly request: RequestIdentity | undefined;
}

/** Aborts a flight when its last caller has aborted. It does not reference the response, which must remain collectable. */
class Callers {
  readonly controller = new AbortController();
  count = 0;

  /**
   * Returns a function that removes the caller. The listener outlives the call, because a caller may also abort while
   * it reads the response body.
   */
  add(signal: AbortSignal): () => void {
    this.count++;
    let hasLeft = false;
    const listener = {
      handleEvent: (): void => {
        if (!hasLeft && --this.count === 0) this.controller.abort(signal.reason);
        hasLeft = true;
      },
    };
    // The signal may be aborted already: the work has started, and may have aborted it synchronously.
    if (signal.aborted) listener.handleEvent();
    else signal.addEventListener('abort', listener);
    return listener.handleEvent;
  }
}

export class Coalesce extends Policy<never, 'key'> {
  /** The flights that callers may join, by key and by what distinguishes their requests. */
  readonly #flights = new Map<string, Map<string, Flight>>();
  /** For whom each key's latest result was meant, unless for its user. A caller waits only for what it is likely to get. */
  readonly #scopes = new Map<string, Scope>();
  #joinedCount = 0;

  constructor(options: PolicyOptions = {}) {
    super('coalesce', withDefaults('coalesce', options, {}));
  }

  /**
   * @internal Creates this policy's pipeline part. It is a `Branch`, which means that it runs the inner policies
   * itself.
   */
  override createPart(_depth: number, service?: ServiceSettings): PipelinePart {
    const ignoresCredentials = service?.ignoresCredentials ?? false;
    const branch: Branch = {
      execute: (inner, work, call, context) => this.#execute(inner, work, call, context, ignoresCredentials),
    };
    return { type: 'branch', branch };
  }

  override inspect(): Readonly<Record<string, unknown>> {
    const flights = [...this.#flights.values()].flatMap((byRequest) => [...byRequest.values()]).filter(isJoinable);
    return { flights: flights.length, joined: this.#joinedCount };
  }

  async #execute(
    inner: Frame,
    work: Work<unknown>,
    call: Call,
    context: Context,
    ignoresCredentials: boolean,
  ): Promise<Outcome<unknown>> {
    const { key, request } = call.options ?? {};
    const runAlone = async (): Promise<Outcome<unknown>> =>
      (await inner.run(work, call.innerOptions(context, context.signal), false)) as Outcome<unknown>;
    if (key === undefined || request?.variant === null) {
      const outcome = await runAlone();
      if (request?.mayChangeResource !== true) return outcome;
      // A later reader must not get a response from before the change. Without a key, it may have changed anything.
      if (key === undefined) this.#flights.clear();
      else this.#flights.delete(key);
      return outcome;
    }
    const scope = this.#scopes.get(key);
    if (scope === 'caller') return this.#learnScope(key, await runAlone(), ignoresCredentials);
    const distinction = distinguish(request) + (scope === 'everybody' ? '' : (request?.sender ?? ''));
    const running = this.#flights.get(key)?.get(distinction);
    const isJoining = running !== undefined && isJoinable(running);
    const flight = isJoining ? running : this.#start(key, distinction, inner, work, call, context, ignoresCredentials);
    const { signal } = context;
    const leave = flight.callers.add(signal);
    if (isJoining) {
      this.#joinedCount++;
      call.reporter.coalesced(key);
      const outcome = await flight.outcome;
      const isIdentified = request !== undefined || flight.request !== undefined;
      if (
        findScope(outcome, ignoresCredentials) === 'caller' ||
        (isIdentified && !findAudience(outcome, flight.request)(request))
      ) {
        leave();
        return runAlone();
      }
    }
    const copyOutcome = await flight.outcomeFactory;
    if (signal.aborted) return { ok: false, error: signal.reason };
    return isJoining ? markAsShared({ ...copyOutcome(signal, false) }) : copyOutcome(signal, true);
  }

  #learnScope(key: string, outcome: Outcome<unknown>, ignoresCredentials: boolean): Outcome<unknown> {
    const scope = findScope(outcome, ignoresCredentials);
    if (scope === 'user') this.#scopes.delete(key);
    else if (this.#scopes.set(key, scope).size > MAX_SCOPES)
      this.#scopes.delete(this.#scopes.keys().next().value as string);
    return outcome;
  }

  /** Starts a flight. It has its own signal, because the first caller may abort while others still wait. */
  #start(
    key: string,
    distinction: string,
    inner: Frame,
    work: Work<unknown>,
    call: Call,
    context: Context,
    ignoresCredentials: boolean,
  ): Flight {
    const callers = new Callers();
    const { signal } = callers.controller;
    // The outcome is shared, so it must depend neither on this caller's deadline nor on its earlier errors.
    const options = { ...call.innerOptions(context, signal), parent: undefined, failure: undefined };
    const outcome = inner.run(work, options, false) as Promise<Outcome<unknown>>;
    const outcomeFactory = outcome.then((result) => {
      this.#learnScope(key, result, ignoresCredentials);
      const byRequest = this.#flights.get(key);
      if (byRequest?.get(distinction) === flight) byRequest.delete(distinction);
      if (byRequest?.size === 0) this.#flights.delete(key);
      return callers.count < 2 ? () => result : shareOutcome(result, callers.count, this.runtime.platform);
    });
    const flight: Flight = { outcome, outcomeFactory, callers, request: options.request };
    this.#flights.set(key, (this.#flights.get(key) ?? new Map<string, Flight>()).set(distinction, flight));
    return flight;
  }
}

/** A new caller must not join work that is being aborted. */
function isJoinable({ callers }: Flight): boolean {
  return !callers.controller.signal.aborted;
}

/**
 * Merges concurrent calls that have the same key into one shared call. The shared call is aborted only when all its
 * callers have aborted.
 *
 * @param options The policy's name and runtime. The key is an option of each call.
 */
export function coalesce(options?: PolicyOptions): Coalesce {
  return new Coalesce(options);
}
