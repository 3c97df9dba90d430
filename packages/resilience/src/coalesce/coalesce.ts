import { withDefaults } from '../base/options.ts';
import type { Outcome } from '../base/outcome.ts';
import { bufferResponse, isUnreadResponse } from '../base/response.ts';
import { listSelectingHeaders, matchesSelectingHeaders } from '../base/vary.ts';
import { type Call, markAsShared, type RequestIdentity, type Work } from '../pipeline/call.ts';
import { type Context, FailedResponse } from '../pipeline/context.ts';
import type { Branch, Frame } from '../pipeline/frame.ts';
import { type PipelinePart, Policy, type PolicyOptions } from '../pipeline/policy.ts';

/** A call in flight that all callers with the same key share, as in Go's singleflight. */
interface Flight {
  /** Resolves with a function that creates each caller's own copy of the outcome. */
  readonly outcomeFactory: Promise<() => Outcome<unknown>>;
  readonly callers: Callers;
  /** The request of the caller who started the flight. */
  readonly request: RequestIdentity | undefined;
}

/** Aborts a flight when its last caller has aborted. It does not reference the response, which must remain collectable. */
class Callers {
  readonly controller = new AbortController();
  count = 0;

  /** The listener outlives the call, because a caller may also abort while it reads the response body. */
  add(signal: AbortSignal): void {
    this.count++;
    const listener = {
      handleEvent: (): void => {
        if (--this.count === 0) this.controller.abort(signal.reason);
      },
    };
    // The signal may be aborted already: the work has started, and may have aborted it synchronously.
    if (signal.aborted) listener.handleEvent();
    else signal.addEventListener('abort', listener);
  }
}

export class Coalesce extends Policy<never, 'key'> {
  /** The flights that callers may join, by key and by what distinguishes their requests. */
  readonly #flights = new Map<string, Map<string, Flight>>();
  #joinedCount = 0;

  constructor(options: PolicyOptions = {}) {
    super('coalesce', withDefaults('coalesce', options, {}));
  }

  /**
   * @internal Creates this policy's pipeline part. It is a `Branch`, which means that it runs the inner policies
   * itself.
   */
  override createPart(): PipelinePart {
    const branch: Branch = { execute: (inner, work, call, context) => this.#execute(inner, work, call, context) };
    return { type: 'branch', branch };
  }

  override inspect(): Readonly<Record<string, unknown>> {
    const flights = [...this.#flights.values()].flatMap((byRequest) => [...byRequest.values()]).filter(isJoinable);
    return { flights: flights.length, joined: this.#joinedCount };
  }

  async #execute(inner: Frame, work: Work<unknown>, call: Call, context: Context): Promise<Outcome<unknown>> {
    const { key, request } = call.options ?? {};
    const runAlone = async (): Promise<Outcome<unknown>> =>
      (await inner.run(work, call.innerOptions(context, context.signal), false)) as Outcome<unknown>;
    if (key === undefined) return runAlone();
    if (request?.variant === null) {
      const outcome = await runAlone();
      // A later reader must not get a response from before the change.
      if (request.mayChangeResource) this.#flights.delete(key);
      return outcome;
    }
    const distinction = distinguish(request);
    const running = this.#flights.get(key)?.get(distinction);
    const isJoining = running !== undefined && isJoinable(running);
    const flight = isJoining ? running : this.#start(key, distinction, inner, work, call, context);
    flight.callers.add(context.signal);
    if (!isJoining) return (await flight.outcomeFactory)();
    this.#joinedCount++;
    call.reporter.coalesced(key);
    const outcome = (await flight.outcomeFactory)();
    const mayVary = outcome.ok && request !== undefined;
    if (mayVary && !matchesSelectingHeaders(listSelectingHeaders(outcome.value, flight.request), request))
      return runAlone();
    return markAsShared({ ...outcome });
  }

  /** Starts a flight. It has its own signal, because the first caller may abort while others still wait. */
  #start(key: string, distinction: string, inner: Frame, work: Work<unknown>, call: Call, context: Context): Flight {
    const callers = new Callers();
    const { signal } = callers.controller;
    // The outcome is shared, so it must depend neither on this caller's deadline nor on its earlier errors.
    const options = { ...call.innerOptions(context, signal), parent: undefined, failure: undefined };
    const outcomeFactory = inner.run(work, options, false).then((outcome) => {
      const byRequest = this.#flights.get(key);
      if (byRequest?.get(distinction) === flight) byRequest.delete(distinction);
      if (byRequest?.size === 0) this.#flights.delete(key);
      return shareOutcome(callers.count, outcome as Outcome<unknown>);
    });
    const flight: Flight = { outcomeFactory, callers, request: options.request };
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

/** Request headers that can turn a response into a 206, 304 or 412, which is of no use to other callers. */
const CONDITION_HEADERS = [
  'range',
  'if-range',
  'if-match',
  'if-none-match',
  'if-modified-since',
  'if-unmodified-since',
];

/** Requests with one key share a flight only if this is equal too. */
function distinguish(request: RequestIdentity | undefined): string {
  if (request === undefined) return '';
  const parts = [request.variant ?? '', ...CONDITION_HEADERS.map((name) => request.getHeader(name) ?? '')];
  return parts.every((part) => part === '') ? '' : JSON.stringify(parts);
}

/**
 * Returns a function that gives each caller the outcome. If the value is an HTTP response, each caller gets its own
 * copy.
 */
async function shareOutcome(callerCount: number, outcome: Outcome<unknown>): Promise<() => Outcome<unknown>> {
  const failure = !outcome.ok && outcome.error instanceof FailedResponse ? outcome.error : null;
  const response = outcome.ok ? outcome.value : failure?.response;
  if (callerCount < 2 || !isUnreadResponse(response)) return () => outcome;
  try {
    const copyResponse = await bufferResponse(response);
    if (failure === null) return () => ({ ...outcome, value: copyResponse() });
    return () => ({ ok: false, error: failure.withResponse(copyResponse() as object) });
  } catch (error) {
    return () => ({ ok: false, error });
  }
}
