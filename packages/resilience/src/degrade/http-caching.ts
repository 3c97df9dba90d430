/** What HTTP lets a private cache keep, and serve after an error: RFC 9111, and `stale-if-error` of RFC 5861. */
import { getHeader, parseHttpDate } from '../base/response.ts';
import { getHttpStatus } from '../base/service-error.ts';
import { listSelectingHeaders, type SelectingHeaders } from '../base/vary.ts';
import type { RequestIdentity } from '../pipeline/call.ts';

/** Statuses that deny the caller the resource, or say that it is gone. */
const REVOKING_STATUSES = new Set([401, 403, 404, 410]);
/** The cacheable statuses below 400 (RFC 9110, 15.1), except 206, which holds only a part. */
const REPRESENTING_STATUSES = new Set([200, 203, 204, 300, 301, 308]);

/** The limits on the use of a stored result. */
export interface UseLimits {
  /** How long after it was stored the result may replace a failure. */
  readonly usableForMs: number;
  readonly selectingHeaders: SelectingHeaders;
  /** The response's ETag, or else its Last-Modified. */
  readonly validator: string | undefined;
}

export type CacheAction =
  | { readonly type: 'store'; readonly limits: UseLimits }
  /** A 304 renews the stored result that has this validator. */
  | { readonly type: 'confirm'; readonly validator: string | undefined }
  /** The response outdates the stored result, but must not be kept itself. */
  | { readonly type: 'discard' }
  | { readonly type: 'none' };

const NO_LIMITS: UseLimits = { usableForMs: Infinity, selectingHeaders: [], validator: undefined };

export function isRevoking(status: number | undefined): boolean {
  return status !== undefined && REVOKING_STATUSES.has(status);
}

/** Decides what a successful result does to the cache. A value without an HTTP status is always stored. */
export function decideCacheAction(value: unknown, request: RequestIdentity | undefined): CacheAction {
  const status = getHttpStatus(value);
  if (status === undefined || status < 200) return { type: 'store', limits: NO_LIMITS };
  const { headers } = value as { readonly headers?: unknown };
  const validator = getHeader(headers, 'etag') ?? getHeader(headers, 'last-modified');
  if (status === 304) return { type: 'confirm', validator };
  if (!REPRESENTING_STATUSES.has(status)) return { type: 'none' };
  const selectingHeaders = listSelectingHeaders(value, request);
  const usableForMs = getUsableForMs(headers);
  const isForbidden = parseCacheControl(request?.getHeader('cache-control')).has('no-store');
  if (isForbidden || usableForMs <= 0 || selectingHeaders === null) return { type: 'discard' };
  return { type: 'store', limits: { usableForMs, selectingHeaders, validator } };
}

/** Without a directive, the cache's own `maxAge` decides, as the configuration that RFC 9111, 4.2.4 allows for. */
function getUsableForMs(headers: unknown): number {
  const directives = parseCacheControl(getHeader(headers, 'cache-control'));
  // With an argument, `no-cache` concerns only the header fields that it names.
  if (directives.has('no-store') || directives.get('no-cache') === '') return 0;
  const lifetimeMs = directives.has('max-age') ? parseSecondsToMs(directives.get('max-age')) : measureExpires(headers);
  const freshForMs = lifetimeMs - parseSecondsToMs(getHeader(headers, 'age'));
  if (directives.has('must-revalidate')) return freshForMs;
  return directives.has('stale-if-error') ? freshForMs + parseSecondsToMs(directives.get('stale-if-error')) : Infinity;
}

/** Returns the time from a response's Date to its Expires, so that only the server's clock matters. */
function measureExpires(headers: unknown): number {
  const [dateMs, expiresMs] = ['date', 'expires'].map((name) => parseHttpDate(getHeader(headers, name) ?? ''));
  return dateMs === undefined || expiresMs === undefined ? 0 : expiresMs - dateMs;
}

/** Returns each directive's argument, which is empty if it has none. */
function parseCacheControl(text = ''): Map<string, string> {
  const matches = text.toLowerCase().matchAll(/([\w-]+)(?:=(?:"([^"]*)"|([^\s,]*)))?/g);
  return new Map(Array.from(matches, ([, name = '', quoted, token]) => [name, quoted ?? token ?? '']));
}

function parseSecondsToMs(text = ''): number {
  return /^\d+$/.test(text) ? Number(text) * 1_000 : 0;
}
