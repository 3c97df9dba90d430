/** A three-way merge of sessions as JSON, so that a request undoes no change of a parallel one. */
import { isDeepStrictEqual } from 'node:util';

type Fields = Readonly<Record<string, unknown>>;

/** express-session recomputes `originalMaxAge` from two readings of the clock, so it drifts without being changed. */
const MAX_AGE_DRIFT_MS = 1_000;

/** express-session replaces the cookie's object when it loads a session, so its identity means nothing. */
const COOKIE_PATH = toPath('', 'cookie');

/** The nested objects of a session, by path. They tell a change within an object from the assignment of another one. */
export type ObjectsByPath = ReadonlyMap<string, object>;

export function listObjects(parent: object, parentPath = '', objects = new Map<string, object>()): ObjectsByPath {
  for (const [name, value] of Object.entries(parent)) {
    const path = toPath(parentPath, name);
    if (!isRecord(value) || 'toJSON' in value || path === COOKIE_PATH) continue;
    listObjects(value, path, objects.set(path, value));
  }
  return objects;
}

function toPath(parentPath: string, name: string): string {
  return parentPath + JSON.stringify(name);
}

/** The identities of the nested objects, which JSON does not show. */
interface Identities {
  /** Whether the request still has the object at this path that it had at first. */
  readonly isKept: (path: string) => boolean;
  /** Whether another request has assigned an object to this path meanwhile. */
  readonly isReplaced: (path: string) => boolean;
}

/**
 * Applies a request's changes to the stored session.
 *
 * @param base The session as the request has loaded it, or as the request had it at its last save.
 * @param own The session as the request has it now. It is returned itself if nobody else has changed anything.
 * @param stored The latest save.
 */
export function mergeSession(base: Fields, own: Fields, stored: Fields, identities: Identities): Fields {
  if (isDeepStrictEqual(base, stored)) return own;
  const isKept = (path: string): boolean => path === COOKIE_PATH || identities.isKept(path);
  const merged = mergeFields(base, own, stored, '', { ...identities, isKept });
  const { cookie } = merged;
  if (!isRecord(cookie)) return merged;
  // Each request renews `expires`, so only `originalMaxAge` shows who has changed the lifetime.
  const isChangedByOthers = hasSameMaxAge(base, own) && !hasSameMaxAge(base, stored);
  const lifetime = isChangedByOthers ? renewLifetime(getLifetime(stored)) : getLifetime(own);
  return { ...merged, cookie: { ...cookie, ...lifetime } };
}

function mergeFields(base: Fields, own: Fields, stored: Fields, path: string, identities: Identities): Fields {
  const names = new Set([...Object.keys(stored), ...Object.keys(own)]);
  const entries = [...names].map((name) => [
    name,
    mergeValue(getField(base, name), getField(own, name), getField(stored, name), toPath(path, name), identities),
  ]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

/** Undefined stands for an absent field. */
function mergeValue(base: unknown, own: unknown, stored: unknown, path: string, identities: Identities): unknown {
  if (isDeepStrictEqual(base, own)) return stored;
  // An assigned object is one value. Mixed with another, it could give one tenant the role from the other.
  if (!isRecord(own) || !isRecord(base) || !identities.isKept(path)) return own;
  // A change ends with its object: `user.isVerified` must neither undo `delete session.user` nor verify the next user.
  return isRecord(stored) && !identities.isReplaced(path) ? mergeFields(base, own, stored, path, identities) : stored;
}

interface Lifetime {
  readonly originalMaxAge: unknown;
  readonly expires: unknown;
}

function getLifetime({ cookie }: Fields): Lifetime {
  const { originalMaxAge, expires } = isRecord(cookie) ? cookie : ({} as Fields);
  return { originalMaxAge, expires };
}

function renewLifetime(lifetime: Lifetime): Lifetime {
  const { originalMaxAge } = lifetime;
  if (typeof originalMaxAge !== 'number') return lifetime;
  return { originalMaxAge, expires: new Date(Date.now() + originalMaxAge).toISOString() };
}

function hasSameMaxAge(first: Fields, second: Fields): boolean {
  const firstMs = getLifetime(first).originalMaxAge;
  const secondMs = getLifetime(second).originalMaxAge;
  if (typeof firstMs !== 'number' || typeof secondMs !== 'number')
    return typeof firstMs !== 'number' && typeof secondMs !== 'number';
  return Math.abs(firstMs - secondMs) < MAX_AGE_DRIFT_MS;
}

/** A field may be named `constructor` or `__proto__`. */
function getField(fields: Fields, name: string): unknown {
  return Object.hasOwn(fields, name) ? fields[name] : undefined;
}

function isRecord(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
