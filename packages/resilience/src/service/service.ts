import {
  checkPolicy,
  checkUsage,
  complete,
  type Duration,
  misconfigured,
  oneOf,
  optionalFunction,
  positiveDurationMs,
  shown,
} from '../base/options.ts';
import type { Outcome } from '../base/outcome.ts';
import { failedStatusOf } from '../base/response.ts';
import { isSafeMethod } from '../base/service-error.ts';
import { adaptiveLimit } from '../limits/adaptive-limit.ts';
import type { CallOptions, Work } from '../pipeline/call.ts';
import { FailedResponse } from '../pipeline/context.ts';
import { Pipeline } from '../pipeline/pipeline.ts';
import type { AddsOf, AnyPolicy, Need, NeedsOf, OptionsFor } from '../pipeline/policy.ts';
import { retry } from '../retry/retry.ts';
import type { Runtime } from '../runtime/runtime.ts';
import { timeout } from '../timeout/timeout.ts';
import { copyFetchArguments } from './fetch-arguments.ts';

type Fetch = (input: string | URL | Request, init?: RequestInit) => Promise<Response>;

export interface ServiceOptions<PerCall extends readonly AnyPolicy[] = readonly []> {
  /** For the whole call, with all attempts and waits, until the caller has read the response; null: no limit. Default: 5s. */
  readonly timeout?: Duration | null;
  /** For each attempt until there is a response; null: no limit. Default: two fifths of `timeout`. */
  readonly attemptTimeout?: Duration | null;
  /** The policy that repeats failed calls; null: none. Default: `retry()`. */
  readonly retry?: AnyPolicy | null;
  /**
   * The policy that limits simultaneous calls; null: none. Default: an `adaptiveLimit` that begins at 100 and falls when calls fail. Further
   * calls wait for up to three fifths of `timeout`.
   */
  readonly limit?: AnyPolicy | null;
  /** Further policies around the whole call, from outer to inner, such as `fallback`. Default: none. */
  readonly perCall?: PerCall;
  /** Further policies around each attempt, from outer to inner, such as `breaker`. Default: none. */
  readonly perAttempt?: readonly AnyPolicy[];
  /** Sends the requests of `fetch`. Default: the global `fetch`. */
  readonly fetch?: Fetch;
  /** Time and chance, which all policies share. Default: the system's. */
  readonly runtime?: Runtime;
}

/** @internal */
export const SERVICE_DEFAULTS = {
  timeout: undefined,
  attemptTimeout: undefined,
  retry: undefined,
  limit: undefined,
  perCall: undefined,
  perAttempt: undefined,
  fetch: undefined,
} as const;

/** As for `fetch`. */
export interface ServiceInit extends RequestInit {
  /** Whether the request may be repeated. Default: true for GET, HEAD and OPTIONS. */
  readonly idempotent?: boolean | undefined;
  /** Names the answer, for coalescing and stale caches. */
  readonly key?: string | undefined;
}

type InitFor<Needs extends Need> = [Needs] extends [never]
  ? [init?: ServiceInit]
  : [init: ServiceInit & { readonly [Name in Needs & keyof ServiceInit]-?: NonNullable<ServiceInit[Name]> }];

const TIMEOUT_MS = 5_000;
const ATTEMPT_SHARE = 0.4;
/** Who waits longer has no time left for an attempt, but would still take a place. */
const QUEUE_SHARE = 0.6;

/** A pipeline that knows HTTP: a response with a status from 500 on, or 429, is a failure for each of its policies. */
export class Service<Adds = never, Needs extends Need = never> extends Pipeline<Adds, Needs> {
  readonly #fetch: Fetch;

  constructor(name: string, options: ServiceOptions<readonly AnyPolicy[]> = {}) {
    checkUsage(typeof name === 'string', "service('users', { timeout: '5s' })");
    const given = complete('service', options, SERVICE_DEFAULTS);
    optionalFunction(given.fetch, 'fetch');
    super(name, policiesOf(given));
    // Looked up for each request: tests and monitoring replace it.
    // oxlint-disable-next-line no-restricted-globals
    this.#fetch = given.fetch ?? ((input, init) => fetch(input, init));
  }

  /**
   * Works like the global `fetch`. Repeats a GET, HEAD or OPTIONS, and others only if they are `idempotent`; never a request whose body
   * can be sent only once. If the service goes on failing, the last response is returned. Clients that take a `fetch` can have this one.
   */
  readonly fetch = async (input: string | URL | Request, ...[init]: InitFor<Needs>): Promise<Response | Adds> => {
    const request = copyFetchArguments(input, init, ['idempotent', 'key']);
    const { idempotent, key } = (init ?? {}) as ServiceInit;
    const mayRetry = oneOf(idempotent ?? isSafeMethod(request.method), 'idempotent', [true, false]);
    const once = !mayRetry || !request.isReplayable;
    const options: CallOptions = { signal: request.signal, key, idempotent: !once, once };
    const work: Work<Response> = ({ signal }) => this.#fetch(request.input, { ...request.init, signal });
    return await this.run(work, ...([options] as unknown as OptionsFor<Needs>));
  };

  override async run<T>(work: Work<T>, ...options: OptionsFor<Needs>): Promise<T | Adds> {
    try {
      return await super.run(failing(work), ...options);
    } catch (error) {
      if (error instanceof FailedResponse) return error.response as T;
      throw error;
    }
  }

  override async tryRun<T>(work: Work<T>, ...options: OptionsFor<Needs>): Promise<Outcome<T | Adds>> {
    const outcome = await super.tryRun(failing(work), ...options);
    if (outcome.ok || !(outcome.error instanceof FailedResponse)) return outcome;
    const { response, gaveUp } = outcome.error;
    return { ok: true, value: response as T, ...(gaveUp === undefined ? {} : { gaveUp }) };
  }
}

/**
 * Calls a service well, without further options: with a time-out for the call and for each attempt, repetitions within a budget, and a
 * limit that adapts. Make one for each service and keep it.
 */
export function service<const PerCall extends readonly AnyPolicy[] = readonly []>(
  name: string,
  options?: ServiceOptions<PerCall>,
): Service<AddsOf<PerCall[number]>, NeedsOf<PerCall[number]>> {
  return new Service(name, options);
}

function policiesOf(options: ServiceOptions<readonly AnyPolicy[]>): readonly [AnyPolicy, ...AnyPolicy[]] {
  const shared = options.runtime === undefined ? {} : { runtime: options.runtime };
  const limitMs = timeLimit(options.timeout, 'timeout', TIMEOUT_MS);
  const attemptMs = timeLimit(options.attemptTimeout, 'attemptTimeout', limitMs && limitMs * ATTEMPT_SHARE);
  const queueFor = limitMs === null ? {} : { queueFor: limitMs * QUEUE_SHARE };
  for (const option of ['retry', 'limit'] as const)
    if ((options[option] ?? null) !== null) checkPolicy(options[option], option);
  for (const option of ['perCall', 'perAttempt'] as const) {
    const given: unknown = options[option] ?? [];
    if (!Array.isArray(given)) throw misconfigured(`${option} is ${shown(given)}: give a list of policies`);
    for (const policy of given) checkPolicy(policy, option);
  }
  const { retry: again = retry(shared), perCall = [], perAttempt = [] } = options;
  const { limit = adaptiveLimit({ ...shared, ...queueFor, algorithm: 'aimd', initial: 100, queue: 10_000 }) } = options;
  const all: readonly (AnyPolicy | null)[] = [
    ...perCall,
    limitMs === null ? null : timeout({ ...shared, after: limitMs }),
    again,
    ...perAttempt,
    limit,
    attemptMs === null ? null : timeout({ ...shared, name: 'attempt', after: attemptMs, body: false }),
  ];
  return all.filter((policy) => policy !== null) as unknown as readonly [AnyPolicy, ...AnyPolicy[]];
}

function timeLimit(given: Duration | null | undefined, option: string, otherwise: number | null): number | null {
  if (given === undefined) return otherwise;
  return given === null ? null : positiveDurationMs(given, option);
}

/** Throws the responses that are failures, so that each policy sees them as errors. */
function failing<T>(work: Work<T>): Work<T> {
  // The pipeline rejects it.
  if (typeof work !== 'function') return work;
  return async (context) => {
    const value = await work(context);
    const status = failedStatusOf(value);
    if (status === undefined) return value;
    throw new FailedResponse(status, value as object);
  };
}
