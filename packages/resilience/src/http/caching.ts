/** What HTTP lets a private cache keep, and serve after an error: RFC 9111, and `stale-if-error` of RFC 5861. */
import { asFields } from '../base/fields.ts';
import type { Outcome } from '../base/outcome.ts';
import { getErrorStatus, getHttpStatus } from './client-errors.ts';
import { getHeader, getLifetimeMs, parseCacheControl, parseSecondsToMs } from './headers.ts';
import type { RequestIdentity } from './request-identity.ts';
import { getOriginalBody, isResponse, isUnreadResponse } from './response.ts';
import { type CreateResponse, describeResponse, SharedResponse } from './shared-response.ts';
import { type Audience, findAudience, findScope, isPublic } from './sharing.ts';

/** The cacheable statuses below 400 (RFC 9110, 15.1), except 206, which holds only a part. */
const REPRESENTING_STATUSES = new Set([200, 203, 204, 300, 301, 308]);

/** The limits on the use of a stored result. */
export interface UseLimits {
  /** How long after it was stored the result may replace a failure. */
  readonly usableForMs: number;
  readonly audience: Audience;
  /** The response's ETag, or else its Last-Modified. */
  readonly validator: string | undefined;
}

export type CacheAction =
  | { readonly type: 'store'; readonly limits: UseLimits; readonly isPublic: boolean }
  /** A 304 renews the stored result that has this validator. */
  | { readonly type: 'confirm'; readonly validator: string | undefined }
  /** The response outdates the stored result, but must not be kept itself. */
  | { readonly type: 'discard' }
  | { readonly type: 'none' };

/** Returns a stored result that has the given age. For a response, each call returns a new copy. */
export type Replay = (ageMs: number) => unknown;

/** A result whose body has to be read before it can be stored. */
export interface Recording {
  /** Resolves with null if the body is a stream, or too long to keep. */
  readonly replay: Promise<Replay | null>;
  /** Whether `copy` works before `replay` has resolved. */
  readonly canStream: boolean;
  /** Returns the result for the caller. */
  copy(): unknown;
}

/** Returns whose stored results an outcome revokes: it may deny its caller the resource, or say that it is gone. */
export function findRevoked(outcome: Outcome<unknown>): 'own' | 'all' | null {
  const subject = outcome.ok ? outcome.value : outcome.error;
  const status = subject instanceof Error ? getErrorStatus(subject, subject.message) : getHttpStatus(subject);
  if (status === 401 || status === 403) return 'own';
  return status === 404 || status === 410 ? 'all' : null;
}

/** Prepares a result for storage. A `Recording` takes over the body, so the caller must get its `copy`. */
export function record(value: unknown): Replay | Recording {
  if (isResponse(value) && getOriginalBody(value) === null) return createReplay(describeResponse(value), null);
  if (!isUnreadResponse(value)) return () => value;
  const shared = new SharedResponse(value);
  const replay = shared.buffer().then(() => (shared.bytes ? createReplay(shared.createResponse, shared.bytes) : null));
  return { replay, canStream: shared.canStream, copy: () => shared.copyForRequester() };
}

function createReplay(createResponse: CreateResponse, bytes: ArrayBufferLike | null): Replay {
  return (ageMs) => {
    const response = createResponse(bytes?.slice(0) ?? null);
    const { headers } = response as { headers: { set(name: string, value: string): void; delete(name: string): void } };
    for (const name of ['set-cookie', ...listUncachedFields(headers)]) headers.delete(name);
    headers.set('age', String(Math.floor((parseSecondsToMs(getHeader(headers, 'age')) + ageMs) / 1_000)));
    return Object.assign(response, { degraded: 'stale' });
  };
}

/** Returns the header fields that `no-cache` names (RFC 9111, 5.2.2.4). */
function listUncachedFields(headers: unknown): string[] {
  return (
    parseCacheControl(getHeader(headers, 'cache-control'))
      .get('no-cache')
      ?.match(/[\w.-]+/g) ?? []
  );
}

/** Decides what a successful result does to the cache. A value without an HTTP status is stored unless it sets a cookie. */
export function decideCacheAction(
  value: unknown,
  request: RequestIdentity | undefined,
  ignoresCredentials: boolean,
): CacheAction {
  const status = getHttpStatus(value);
  const audience = findAudience({ ok: true, value }, request);
  const isForOneRequest = findScope({ ok: true, value }, ignoresCredentials) === 'caller';
  if (status === undefined || status < 200)
    return isForOneRequest
      ? { type: 'discard' }
      : { type: 'store', limits: { usableForMs: Infinity, audience, validator: undefined }, isPublic: false };
  const { headers } = value as { readonly headers?: unknown };
  const validator = getHeader(headers, 'etag') ?? getHeader(headers, 'last-modified');
  if (status === 304) return { type: 'confirm', validator };
  if (!REPRESENTING_STATUSES.has(status)) return { type: 'none' };
  const directives = parseCacheControl(getHeader(headers, 'cache-control'));
  const usableForMs = getUsableForMs(headers, directives);
  // Only a `Response` can be copied without some of its fields.
  const hasUncachedField = !isResponse(value) && listUncachedFields(headers).some((name) => name in asFields(headers));
  if (request?.forbidsStoring || isForOneRequest || usableForMs <= 0 || hasUncachedField || !audience(request))
    return { type: 'discard' };
  return { type: 'store', limits: { usableForMs, audience, validator }, isPublic: isPublic(value) };
}

/** Without a directive, the cache's own `maxAge` decides, as the configuration that RFC 9111, 4.2.4 allows for. */
function getUsableForMs(headers: unknown, directives: ReadonlyMap<string, string>): number {
  // With an argument, `no-cache` concerns only the header fields that it names.
  if (directives.has('no-store') || directives.get('no-cache') === '') return 0;
  const freshForMs = getLifetimeMs(headers, directives) - parseSecondsToMs(getHeader(headers, 'age'));
  if (directives.has('must-revalidate')) return freshForMs;
  return directives.has('stale-if-error') ? freshForMs + parseSecondsToMs(directives.get('stale-if-error')) : Infinity;
}
