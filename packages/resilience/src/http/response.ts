/** Recognizes the responses of HTTP clients, and discards unread ones. */
import { asFields } from '../base/fields.ts';
import type { GiveUpReason, Outcome } from '../base/outcome.ts';

/**
 * Returns the status if the value is an HTTP response with 5xx, 408, 425 or 429. Only a fetch `Response`, an undici
 * response or an `IncomingMessage` counts, because `status` may mean something else on other objects.
 */
export function getFailedStatus(value: unknown): number | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  const { status, statusCode } = value as { readonly status?: unknown; readonly statusCode?: unknown };
  const code = isResponse(value) ? status : 'rawHeaders' in value || 'trailers' in value ? statusCode : undefined;
  return typeof code === 'number' && (code >= 500 || code === 408 || code === 425 || code === 429) ? code : undefined;
}

export function isResponse(value: unknown): value is object {
  return (value as { readonly [Symbol.toStringTag]?: unknown } | null | undefined)?.[Symbol.toStringTag] === 'Response';
}

/** Returns the `body` of a result. For a response, it bypasses `watchBody`, which creates a stream at first access. */
export function getOriginalBody(result: object): unknown {
  const isOverridden = isResponse(result) && 'body' in Object.getPrototypeOf(result);
  return Reflect.get(isOverridden ? Object.getPrototypeOf(result) : result, 'body', result);
}

/** Whether the value is a response with a body that nobody has begun to read. */
export function isUnreadResponse(value: unknown): boolean {
  if (!isResponse(value)) return false;
  const { bodyUsed } = value as { readonly bodyUsed?: unknown };
  const body = getOriginalBody(value) as { readonly locked?: unknown } | null | undefined;
  return bodyUsed === false && body !== null && body?.locked !== true;
}

/**
 * Cancels the unread body of a discarded response, which would otherwise keep its connection open. The response is
 * either the outcome's value or a property of an HTTP client's error.
 */
export function releaseResponse(outcome: Outcome<unknown>): void {
  const response = getResponse(outcome);
  if (isResponse(response)) return releaseBody(asFields(response)['body']);
  for (const body of [response, asFields(response)['body'], asFields(response)['data']]) releaseBody(body);
}

export function releaseBody(body: unknown): void {
  const { getReader, cancel, pipe, on, destroy } = (body ?? {}) as Record<string, unknown>;
  if (typeof getReader === 'function' && typeof cancel === 'function') {
    // `cancel` rejects if somebody, such as a listener, is reading the body.
    void Promise.resolve(cancel.call(body)).catch(() => {});
  } else if (typeof pipe === 'function' && typeof on === 'function' && typeof destroy === 'function') {
    // Some streams emit an error when destroyed. Without a listener, that error would crash the process.
    on.call(body, 'error', () => {});
    destroy.call(body);
  }
}

export function getResponse(outcome: Outcome<unknown>): unknown {
  return outcome.ok ? outcome.value : asFields(outcome.error)['response'];
}

/** Wraps a response that counts as a failure. The caller still gets the response if no attempt succeeds. */
export class FailedResponse extends Error {
  override readonly name = 'FailedResponse';
  readonly status: number;
  readonly headers: unknown;
  readonly response: object;
  /** Set by the retry policy that gave up on this response. */
  retryStopReason: GiveUpReason | undefined = undefined;

  constructor(status: number, response: object) {
    super(`HTTP ${status}`);
    this.status = status;
    this.headers = (response as { readonly headers?: unknown }).headers;
    this.response = response;
  }

  withResponse(response: object): FailedResponse {
    return Object.assign(new FailedResponse(this.status, response), { retryStopReason: this.retryStopReason });
  }
}

/**
 * Finds the readable stream in a result. The stream may be the result itself (`node:http`), its `body` (`fetch`,
 * `undici`) or its `data` (axios). Duplex streams such as sockets do not count, because they outlive the call that
 * opened them.
 */
export function findBodyStream(result: unknown): object | null {
  if (typeof result !== 'object' || result === null) return null;
  const body = getOriginalBody(result);
  // The body of node-fetch is a duplex stream, and reading its `data` prints a warning.
  if (isResponse(result))
    return asFields(body)['pipe'] !== undefined || isReadOnlyStream(body) ? (body as object) : null;
  return [result, body, asFields(result)['data']].find(isReadOnlyStream) ?? null;
}

function isReadOnlyStream(value: unknown): value is object {
  if (typeof value !== 'object' || value === null || 'write' in value) return false;
  return 'getReader' in value || Symbol.asyncIterator in value;
}
