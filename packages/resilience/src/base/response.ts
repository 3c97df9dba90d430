import type { Platform } from '../runtime/runtime.ts';
import { systemRuntime } from '../runtime/system.ts';
import { checkOutcome } from './options.ts';
import { isResilienceError, type Outcome } from './outcome.ts';

/** Responses of HTTP clients: reading them for several callers, ending them unread, and when they ask to be called again. */

/**
 * The status if the value is an HTTP response that says that the service failed (from 500 on) or asks for a retry (408, 425, 429): a `Response`
 * of any `fetch`, an answer of undici, or an `IncomingMessage`. Other objects may have a status that means something else.
 */
export function failedStatusOf(value: unknown): number | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  const { status, statusCode } = value as { readonly status?: unknown; readonly statusCode?: unknown };
  const code = isResponse(value) ? status : 'rawHeaders' in value || 'trailers' in value ? statusCode : undefined;
  return typeof code === 'number' && (code >= 500 || code === 408 || code === 425 || code === 429) ? code : undefined;
}

function isResponse(value: unknown): boolean {
  return Object.prototype.toString.call(value) === '[object Response]';
}

// ── for several readers ────────────────────────────────────────────────────────────────────────────────────────

/** What is used of a `Response`, whichever library made it. */
export interface UnreadResponse {
  readonly status: number;
  readonly statusText: string;
  readonly headers: unknown;
  /** Streams of Node, as in node-fetch, have no `cancel`. */
  readonly body?: { cancel?(): Promise<void> };
  arrayBuffer(): Promise<unknown>;
  clone(): UnreadResponse;
}

type ResponseClass = new (body: unknown, init: object) => object;

/** What a response knows of its request. Its constructor does not accept them. */
const ABOUT_THE_REQUEST = ['url', 'redirected', 'type'] as const;

/** Whether the value is a response with a body that nobody has begun to read. */
export function isUnreadResponse(value: unknown): value is UnreadResponse {
  if (!isResponse(value)) return false;
  const { body, bodyUsed } = value as {
    readonly body?: { readonly locked?: unknown } | null;
    readonly bodyUsed?: unknown;
  };
  return bodyUsed === false && body !== null && body?.locked !== true;
}

/**
 * Reads the whole body and returns a function that makes equal, unread responses. Clones would not do: each clone adds a stream
 * behind the last one, and a body that breaks off would only show when it is read.
 */
export async function readForMany(response: UnreadResponse): Promise<() => unknown> {
  const bytes = await response.arrayBuffer();
  const { status, statusText, headers } = response;
  const about = ABOUT_THE_REQUEST.map((name) => [
    name,
    { value: (response as unknown as Record<string, unknown>)[name] },
  ]);
  const properties = Object.fromEntries(about) as PropertyDescriptorMap;
  return () => {
    const copy = new (response.constructor as ResponseClass)(bytes, { status, statusText, headers });
    return Object.defineProperties(copy, properties);
  };
}

// ── of no use any more ─────────────────────────────────────────────────────────────────────────────────────────

/**
 * Ends the unread body of a response that nobody will see, since an unread body keeps its connection open. The response is the value
 * itself or what an HTTP client's error carries.
 */
export function releaseResponse(outcome: Outcome<unknown>): void {
  const response = outcome.ok ? outcome.value : property(outcome.error, 'response');
  for (const body of [response, property(response, 'body'), property(response, 'data')]) release(body);
}

function release(body: unknown): void {
  const { getReader, cancel, pipe, on, destroy } = (body ?? {}) as Record<string, unknown>;
  if (typeof getReader === 'function' && typeof cancel === 'function') {
    // A body that somebody is reading, such as a listener, refuses to be cancelled.
    void Promise.resolve(cancel.call(body)).catch(() => {});
  } else if (typeof pipe === 'function' && typeof on === 'function' && typeof destroy === 'function') {
    // Some streams report their own destruction as an error, which would end the process if nobody listened.
    on.call(body, 'error', () => {});
    destroy.call(body);
  }
}

function property(subject: unknown, name: string): unknown {
  return typeof subject === 'object' && subject !== null ? (subject as Record<string, unknown>)[name] : undefined;
}

// ── Retry-After ────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * How long the other side asked to be left alone, in ms: a policy's `retryAfterMs`, or HTTP's Retry-After of a response, returned or
 * carried by the error (RFC 9110, 10.2.3). A date is compared with the response's own Date, so that our clock need not be right. Only a
 * response without one is compared with the platform's clock; browsers hide that header from scripts.
 */
export function retryAfterOf(
  outcome: Outcome<unknown>,
  platform: Pick<Platform, 'unixMs'> = systemRuntime.platform,
): number | undefined {
  checkOutcome(outcome, 'retryAfterOf');
  let subject = outcome.ok ? outcome.value : outcome.error;
  // Programs wrap the errors of their clients.
  for (let link = 0; link < MAX_LINKS; link++) {
    const afterMs = retryAfterOfLink(subject, platform);
    const cause = outcome.ok ? undefined : (subject as { cause?: unknown } | null | undefined)?.cause;
    if (afterMs !== undefined || cause === undefined) return afterMs;
    subject = cause;
  }
  return undefined;
}

/** More causes than any program wraps. */
const MAX_LINKS = 10;

function retryAfterOfLink(subject: unknown, platform: Pick<Platform, 'unixMs'>): number | undefined {
  if (isResilienceError(subject)) return subject.retryAfterMs;
  if (typeof subject !== 'object' || subject === null) return undefined;
  const { retryAfterMs, headers, response } = subject as Record<string, unknown>;
  if (typeof retryAfterMs === 'number' && retryAfterMs >= 0) return retryAfterMs;
  const source = headers ?? (response as { headers?: unknown } | undefined)?.headers;
  const value = header(source, 'retry-after');
  if (value === undefined) return undefined;
  if (/^\d+$/.test(value)) return Number(value) * 1_000;
  const then = httpDateMs(value);
  if (then === undefined) return undefined;
  const sent = httpDateMs(header(source, 'date') ?? '') ?? platform.unixMs?.();
  return sent === undefined ? undefined : Math.max(0, then - sent);
}

function header(headers: unknown, name: string): string | undefined {
  if (typeof headers !== 'object' || headers === null) return undefined;
  const { get } = headers as { get?: unknown };
  const value: unknown =
    typeof get === 'function' ? get.call(headers, name) : (headers as Record<string, unknown>)[name];
  return typeof value === 'string' ? value.trim() : undefined;
}

const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];

/** The three forms that recipients must accept (RFC 9110, 5.6.7): today's, that of RFC 850, and that of C's asctime. */
const HTTP_DATES = [
  /^\w{3}, (?<day>\d\d) (?<month>\w{3}) (?<year>\d{4}) (?<time>\d\d:\d\d:\d\d) GMT$/,
  /^\w{6,9}, (?<day>\d\d)-(?<month>\w{3})-(?<year>\d\d) (?<time>\d\d:\d\d:\d\d) GMT$/,
  /^\w{3} (?<month>\w{3}) (?<day>[ \d]\d) (?<time>\d\d:\d\d:\d\d) (?<year>\d{4})$/,
];

/** Milliseconds since 1970. No clock is read. */
function httpDateMs(text: string): number | undefined {
  for (const form of HTTP_DATES) {
    const { day, month = '', year, time = '' } = form.exec(text)?.groups ?? {};
    const monthIndex = MONTHS.indexOf(month);
    if (monthIndex === -1) continue;
    const [hours, minutes, seconds] = time.split(':').map(Number);
    // oxlint-disable-next-line no-restricted-globals
    return Date.UTC(fullYear(Number(year)), monthIndex, Number(day), hours, minutes, seconds);
  }
  return undefined;
}

/** Two digits stand for a year from 1970 to 2069. */
function fullYear(year: number): number {
  if (year >= 100) return year;
  return year < 70 ? 2_000 + year : 1_900 + year;
}
