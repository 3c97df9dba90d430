/** Helpers that share an HTTP response among callers, discard an unread response, and parse Retry-After. */
import type { Platform } from '../runtime/runtime.ts';
import { systemRuntime } from '../runtime/system.ts';
import { checkOutcome } from './options.ts';
import { isResilienceError, type Outcome } from './outcome.ts';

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

// ── sharing a response ─────────────────────────────────────────────────────────────────────────────────────────

/** The subset of `Response` that is used here. Every fetch implementation provides it. */
export interface UnreadResponse {
  readonly status: number;
  readonly statusText: string;
  readonly headers: unknown;
  /** Node streams, as in node-fetch, have no `cancel`. */
  readonly body?: { cancel?(): Promise<void> };
  arrayBuffer(): Promise<unknown>;
  clone(): UnreadResponse;
}

type ResponseClass = new (body: unknown, init: object) => object;

/** Properties that the `Response` constructor does not accept, and that are therefore copied separately. */
const EXTRA_PROPERTIES = ['url', 'redirected', 'type'] as const;

/** Whether the value is a response with a body that nobody has begun to read. */
export function isUnreadResponse(value: unknown): value is UnreadResponse {
  if (!isResponse(value)) return false;
  const { bodyUsed } = value as { readonly bodyUsed?: unknown };
  const body = getOriginalBody(value) as { readonly locked?: unknown } | null | undefined;
  return bodyUsed === false && body !== null && body?.locked !== true;
}

/**
 * Buffers the body and returns a factory of unread copies of the response. `clone()` is unsuitable: it would chain one
 * stream per caller, and truncation would go unnoticed until a caller reads the body.
 */
export async function bufferResponse(response: UnreadResponse): Promise<() => unknown> {
  const bytes = await response.arrayBuffer();
  const { status, statusText, headers } = response;
  const descriptors = EXTRA_PROPERTIES.map((name) => [
    name,
    { value: (response as unknown as Record<string, unknown>)[name] },
  ]);
  const properties = Object.fromEntries(descriptors) as PropertyDescriptorMap;
  return () => {
    const copy = new (response.constructor as ResponseClass)(bytes, { status, statusText, headers });
    return Object.defineProperties(copy, properties);
  };
}

// ── discarding a response ──────────────────────────────────────────────────────────────────────────────────────

/**
 * Cancels the unread body of a discarded response, which would otherwise keep its connection open. The response is
 * either the outcome's value or a property of an HTTP client's error.
 */
export function releaseResponse(outcome: Outcome<unknown>): void {
  const response = outcome.ok ? outcome.value : getProperty(outcome.error, 'response');
  for (const body of [response, getProperty(response, 'body'), getProperty(response, 'data')]) releaseBody(body);
}

function releaseBody(body: unknown): void {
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

export function getProperty(subject: unknown, name: string): unknown {
  return typeof subject === 'object' && subject !== null ? (subject as Record<string, unknown>)[name] : undefined;
}

// ── Retry-After ────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Returns the requested retry delay in ms. It comes from a policy error's `retryAfterMs`, or from a response's
 * Retry-After header (RFC 9110, 10.2.3). The response may be the returned value, or attached to the error.
 * If Retry-After is a date, the delay is measured from the response's Date header to avoid clock skew. Browsers hide
 * the Date header from scripts, so the platform's clock is the fallback.
 */
export function retryAfterOf(
  outcome: Outcome<unknown>,
  platform: Pick<Platform, 'unixMs'> = systemRuntime.platform,
): number | undefined {
  checkOutcome(outcome, 'retryAfterOf');
  let subject = outcome.ok ? outcome.value : outcome.error;
  // Applications often wrap their HTTP client's errors, so follow the cause chain.
  for (let depth = 0; depth < MAX_CAUSE_DEPTH; depth++) {
    const afterMs = readRetryAfter(subject, platform);
    const cause = outcome.ok ? undefined : (subject as { cause?: unknown } | null | undefined)?.cause;
    if (afterMs !== undefined || cause === undefined) return afterMs;
    subject = cause;
  }
  return undefined;
}

const MAX_CAUSE_DEPTH = 10;

function readRetryAfter(subject: unknown, platform: Pick<Platform, 'unixMs'>): number | undefined {
  if (isResilienceError(subject)) return subject.retryAfterMs;
  if (typeof subject !== 'object' || subject === null) return undefined;
  const { retryAfterMs, headers, response } = subject as Record<string, unknown>;
  if (typeof retryAfterMs === 'number' && retryAfterMs >= 0) return retryAfterMs;
  const responseHeaders = headers ?? (response as { headers?: unknown } | undefined)?.headers;
  const value = getHeader(responseHeaders, 'retry-after');
  if (value === undefined) return undefined;
  // The standard allows only whole seconds, but real APIs send decimals.
  if (/^(\d+(\.\d*)?|\.\d+)$/.test(value)) return Math.round(Number(value) * 1_000);
  const retryAtMs = parseHttpDate(value);
  if (retryAtMs === undefined) return undefined;
  const sentAtMs = parseHttpDate(getHeader(responseHeaders, 'date') ?? '') ?? platform.unixMs?.();
  return sentAtMs === undefined ? undefined : Math.max(0, retryAtMs - sentAtMs);
}

export function getHeader(headers: unknown, name: string): string | undefined {
  if (typeof headers !== 'object' || headers === null) return undefined;
  const { get } = headers as { get?: unknown };
  const value: unknown =
    typeof get === 'function' ? get.call(headers, name) : (headers as Record<string, unknown>)[name];
  return typeof value === 'string' ? value.trim() : undefined;
}

const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];

/** The three formats that recipients must accept (RFC 9110, 5.6.7): IMF-fixdate, RFC 850, and C's asctime. */
const HTTP_DATE_PATTERNS = [
  /^\w{3}, (?<day>\d\d) (?<month>\w{3}) (?<year>\d{4}) (?<time>\d\d:\d\d:\d\d) GMT$/,
  /^\w{6,9}, (?<day>\d\d)-(?<month>\w{3})-(?<year>\d\d) (?<time>\d\d:\d\d:\d\d) GMT$/,
  /^\w{3} (?<month>\w{3}) (?<day>[ \d]\d) (?<time>\d\d:\d\d:\d\d) (?<year>\d{4})$/,
];

/** Parses an HTTP date to milliseconds since 1970. */
export function parseHttpDate(text: string): number | undefined {
  for (const pattern of HTTP_DATE_PATTERNS) {
    const { day, month = '', year, time = '' } = pattern.exec(text)?.groups ?? {};
    const monthIndex = MONTHS.indexOf(month);
    if (monthIndex === -1) continue;
    const [hours, minutes, seconds] = time.split(':').map(Number);
    // oxlint-disable-next-line no-restricted-globals
    return Date.UTC(toFullYear(Number(year)), monthIndex, Number(day), hours, minutes, seconds);
  }
  return undefined;
}

/** Two digits stand for a year from 1970 to 2069. */
function toFullYear(year: number): number {
  if (year >= 100) return year;
  return year < 70 ? 2_000 + year : 1_900 + year;
}
