import { isTransient, type Outcome, type RetryBudget, type Runtime, retry, type TimerHandle } from '@polder/resilience';
import {
  type BalancedRequest,
  copyFetchArguments,
  type FetchArguments,
  isSafeMethod,
  isTimeout,
  noteIfUploadFailed,
  scheduleInSteps,
  watchBody,
} from '@polder/resilience/internal';
import { argumentTypeError, ClientError, misuseError, redactAddress } from '../support/error.ts';
import type { BackendCall, CallResult } from './backend-call.ts';
import { type Backends, EXPLAIN_NO_BACKEND, parseBackendUrl, startCall } from './backends.ts';

/** The options of `fetch`, and whether the request may be retried. */
export interface BalancedInit extends RequestInit {
  /** Whether the request is safe to retry. Default: true for GET, HEAD and OPTIONS. */
  readonly idempotent?: boolean | undefined;
}

export interface FetchOptions {
  /** Timeout for the response headers of each attempt. */
  readonly timeoutMs: number | null;
  readonly fetch: typeof fetch;
  readonly runtime: Runtime;
  readonly budget: RetryBudget;
}

/** Too Early and Too Many Requests: the backend rejected the request without processing it. */
const NOT_PROCESSED_STATUSES = new Set([425, 429]);
/** The backoff is short, because each attempt goes to another backend. */
export const RETRY_OPTIONS = { baseDelay: 10, maxDelay: 250, maxRetries: 2 } as const;
const USAGE = "api.fetch('/users/7', { method: 'DELETE' })";

/** One request and its retries. Each attempt goes to a different backend. */
export class BalancedCall implements BalancedRequest {
  instance: string | undefined;
  readonly #backends: Backends;
  readonly #options: FetchOptions;
  readonly #arguments: FetchArguments;
  readonly #url: URL;
  /** The scheme of the caller's URL, or null if the caller gave only a path. */
  readonly #protocol: string | null;
  readonly #isIdempotent: boolean;
  readonly #triedAddresses = new Set<string>();

  constructor(backends: Backends, options: FetchOptions, input: string | URL | Request, init: BalancedInit) {
    if (typeof input !== 'string' && !(input instanceof URL) && !(input instanceof Request)) {
      throw argumentTypeError('The first argument of fetch', input, 'a path, a URL or a Request', USAGE);
    }
    if (typeof init !== 'object') throw argumentTypeError('The second argument of fetch', init, 'an object', USAGE);
    this.#backends = backends;
    this.#options = options;
    this.#arguments = copyFetchArguments(input, init, ['idempotent']);
    const url = input instanceof Request ? input.url : String(input);
    this.#protocol = URL.parse(url)?.protocol ?? null;
    this.#url = new URL(url, 'http://backend');
    this.#isIdempotent = init.idempotent ?? isSafeMethod(this.#arguments.method);
  }

  async run(): Promise<Response> {
    const { runtime, budget } = this.#options;
    const { signal } = this.#arguments;
    await this.#backends.ready(signal);
    const policy = retry({
      ...RETRY_OPTIONS,
      runtime,
      budget,
      idempotent: this.#isIdempotent,
      on: (outcome) => this.canFailOver(outcome),
      // One backend's Retry-After header does not apply to the next backend.
      retryAfter: () => undefined,
    });
    const outcome = await policy.tryRun((context) => this.attempt(context.signal), { signal });
    if (outcome.ok) return outcome.value;
    // Throw the underlying `fetch` error, because callers do not expect retry budget errors.
    const { code, cause } = Object(outcome.error) as { readonly code?: unknown; readonly cause?: unknown };
    throw code === 'BUDGET_EXHAUSTED' ? cause : outcome.error;
  }

  /**
   * Whether to try another backend. A thrown error needs no idempotency check here: the retry policy itself retries an
   * interrupted request only if it is idempotent.
   */
  canFailOver(outcome: Outcome<unknown>): boolean {
    if (
      !this.#arguments.isReplayable ||
      !isTransient(outcome) ||
      this.#backends.addresses.every((address) => this.#triedAddresses.has(address))
    )
      return false;
    // A status such as 503 does not prove that nothing happened. It may come from a proxy that lost the connection, or from
    // a handler that stopped half-way.
    const { status } = Object(outcome.ok ? outcome.value : outcome.error) as { readonly status?: number };
    return this.#isIdempotent || status === undefined || NOT_PROCESSED_STATUSES.has(status);
  }

  async attempt(signal: AbortSignal): Promise<Response> {
    if (this.#triedAddresses.size === 0) await this.#backends.ready(signal);
    const backend =
      startCall(this.#backends, (address) => !this.#triedAddresses.has(address)) ??
      startCall(this.#backends, () => true);
    if (backend === null) throw noBackendError(this.#backends, this.#triedAddresses.size > 0);
    this.#triedAddresses.add(backend.address);
    const instance = redactAddress(backend.address);
    this.instance = instance;
    const headerTimeout = this.#startTimeout(instance);
    try {
      const response = await this.#send(
        backend.address,
        headerTimeout === null ? signal : AbortSignal.any([signal, headerTimeout.signal]),
      );
      this.#judgeResponse(backend, response, signal);
      return response;
    } catch (error) {
      noteIfUploadFailed(error, this.#arguments.init);
      backend.end(judgeError(error, signal));
      if (error instanceof Error && !signal.aborted) Reflect.set(error, 'instance', instance);
      throw error;
    } finally {
      headerTimeout?.timer.cancel();
    }
  }

  #judgeResponse(backend: BackendCall, response: Response, signal: AbortSignal): void {
    if (isTransient({ ok: true, value: response })) return backend.end('failed');
    const body = watchBody(response, this.#options.runtime.platform);
    if (body === null) return backend.end('succeeded');
    backend.onHeaders();
    body.onReading((isReading) => (isReading ? backend.waitForBody() : backend.stopWaiting()));
    body.onVerdict((failure) => backend.report(failure === null ? 'succeeded' : judgeError(failure.error, signal)));
  }

  #send(address: string, signal: AbortSignal): Promise<Response> {
    const url = parseBackendUrl(address, this.#protocol ?? undefined);
    if (this.#protocol === 'https:' && url.protocol !== 'https:') {
      throw misuseError(
        `The URL requires https, but the backend is ${redactAddress(address)}. Register it with https://, or pass only a path.`,
      );
    }
    url.pathname = url.pathname.replace(/\/$/, '') + this.#url.pathname;
    url.search = this.#url.search;
    const { input, init } = this.#arguments;
    return this.#options.fetch(input instanceof Request ? new Request(url, input) : url, { ...init, signal });
  }

  #startTimeout(instance: string): { readonly signal: AbortSignal; readonly timer: TimerHandle } | null {
    const { timeoutMs, runtime } = this.#options;
    if (timeoutMs === null) return null;
    const headerTimeout = new AbortController();
    return {
      signal: headerTimeout.signal,
      timer: scheduleInSteps(runtime.platform, timeoutMs, () =>
        headerTimeout.abort(headerTimeoutError(instance, timeoutMs)),
      ),
    };
  }
}

/** A caller's time limit counts against the backend like the balancer's own. Any other abort does not. */
function judgeError(error: unknown, signal: AbortSignal): CallResult {
  const isFailure = signal.aborted ? isTimeout(signal.reason) : isTransient({ ok: false, error });
  return isFailure ? 'failed' : 'ignored';
}

/** It has the class and name of the timeouts of `fetch`, and the code of a policy's. */
function headerTimeoutError(instance: string, timeoutMs: number): Error {
  const message = `The instance ${instance} sent no headers within ${timeoutMs} ms. The request may have been executed. To wait longer, raise the balancer's option timeout.`;
  return Object.defineProperty(new DOMException(message, 'TimeoutError'), 'code', { value: 'TIMEOUT' });
}

function noBackendError(backends: Backends, hasTriedAnyBackend: boolean): ClientError {
  if (hasTriedAnyBackend)
    return new ClientError('NoAnswer', 'unknown', 'The call failed, and no other backend is available for a retry.');
  return new ClientError('NoAnswer', 'notApplied', backends[EXPLAIN_NO_BACKEND]());
}
