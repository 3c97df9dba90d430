import { withDefaults } from '../base/options.ts';
import type { Outcome } from '../base/outcome.ts';
import { bufferResponse, isUnreadResponse } from '../base/response.ts';
import type { Call, CallOptions, Work } from '../pipeline/call.ts';
import { type Context, FailedResponse } from '../pipeline/context.ts';
import type { Branch, Frame } from '../pipeline/frame.ts';
import { type PipelinePart, Policy, type PolicyOptions } from '../pipeline/policy.ts';

/** A call in flight that all callers with the same key share, as in Go's singleflight. */
interface Flight {
  /** Resolves with a function that creates each caller's own copy of the outcome. */
  readonly outcomeFactory: Promise<() => Outcome<unknown>>;
  readonly controller: AbortController;
  callerCount: number;
}

export class Coalesce extends Policy<never, 'key'> {
  readonly #flights = new Map<string, Flight>();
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
    return { flights: this.#flights.size, joined: this.#joinedCount };
  }

  async #execute(inner: Frame, work: Work<unknown>, call: Call, context: Context): Promise<Outcome<unknown>> {
    const key = getFlightKey(call.options);
    if (key === undefined) {
      return (await inner.run(work, call.innerOptions(context, context.signal), false)) as Outcome<unknown>;
    }
    const flight = this.#flights.get(key) ?? this.#start(key, inner, work, call, context);
    if (flight.callerCount++ > 0) {
      this.#joinedCount++;
      call.reporter.coalesced(call.options?.key as string);
    }
    // The abort listener outlives the call, because a caller may also abort while it reads the response body.
    const { signal } = context;
    const listener = { handleEvent: () => this.#detachCaller(key, flight, signal.reason) };
    // The signal may be aborted already: the work was started above, and may have aborted it synchronously.
    if (signal.aborted) listener.handleEvent();
    else signal.addEventListener('abort', listener);
    const copyOutcome = await flight.outcomeFactory;
    return copyOutcome();
  }

  /** Starts a flight. It has its own signal, because the first caller may abort while others still wait. */
  #start(key: string, inner: Frame, work: Work<unknown>, call: Call, context: Context): Flight {
    const controller = new AbortController();
    // The outcome is shared, so it must depend neither on this caller's deadline nor on its earlier errors.
    const options = { ...call.innerOptions(context, controller.signal), parent: undefined, failure: undefined };
    const outcomeFactory = inner.run(work, options, false).then((outcome) => {
      this.#remove(key, flight);
      return shareOutcome(flight.callerCount, outcome as Outcome<unknown>);
    });
    const flight: Flight = { outcomeFactory, controller, callerCount: 0 };
    this.#flights.set(key, flight);
    return flight;
  }

  #detachCaller(key: string, flight: Flight, reason: unknown): void {
    if (--flight.callerCount > 0) return;
    // A new caller must not join work that is being aborted.
    this.#remove(key, flight);
    flight.controller.abort(reason);
  }

  #remove(key: string, flight: Flight): void {
    if (this.#flights.get(key) === flight) this.#flights.delete(key);
  }
}

/**
 * Merges concurrent calls that have the same key into one shared call. The shared call is aborted only when all its
 * callers have aborted.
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

/** Returns undefined for a call that shares no flight. */
function getFlightKey({ key, request }: CallOptions = {}): string | undefined {
  if (request === undefined) return key;
  if (request.variant === null) return undefined;
  const distinctions = [request.variant, ...CONDITION_HEADERS.map((name) => request.getHeader(name) ?? '')];
  return distinctions.every((each) => each === '') ? key : `\0${JSON.stringify([key, distinctions])}`;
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
