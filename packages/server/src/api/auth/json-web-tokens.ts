/**
 * Signed login tokens, with the same settings, algorithms and claims as etcd's `--auth-token jwt,…`. Each member
 * verifies them locally, so they need no log entry and survive restarts.
 */
import { readFileSync } from 'node:fs';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import { PolderError } from '@polder/core/internal';
import { parseDuration } from '@polder/resilience/duration/internal';
import { loadSigningKeys, type SigningKeys } from './signing-keys.ts';

/** The claims of a token. */
export interface Claims {
  readonly username: string;
  /** etcd's revision of users and roles at the time of the login. */
  readonly revision: number;
}

/** The validity period, as Unix times in seconds. */
interface ValidityPeriod {
  readonly exp?: number;
  readonly nbf?: number;
}

const OPTIONS = ['sign-method', 'priv-key', 'pub-key', 'ttl'];
/** etcd's default. */
const DEFAULT_TTL = '5m';
/**
 * Size of the cache of verified tokens. Clients send a token with every request, and verifying the token costs more
 * than serving the request.
 */
const MAX_CACHED_TOKENS = 1_000;

/**
 * Parses the value of `--auth-token`. Returns null for `simple`, which is the default. Calls `warn` if the key is weak.
 * Throws `InvalidOptions`.
 */
export function parseTokenSetting(
  setting = 'simple',
  warn: (message: string) => void = () => {},
): JsonWebTokens | null {
  const [kind, ...pairs] = setting.split(',');
  if (kind === 'simple' && pairs.length === 0) return null;
  if (kind !== 'jwt') throw invalidSettingError('it must be "simple", or begin with "jwt,"');
  const settings = new Map<string, string>();
  for (const pair of pairs) {
    const [name = '', value = '', ...rest] = pair.split('=');
    if (!OPTIONS.includes(name))
      throw invalidSettingError(`"${name}" is unknown. Valid options after "jwt" are ${OPTIONS.join(', ')}`);
    if (value === '' || rest.length > 0 || settings.has(name))
      throw invalidSettingError(`${name} needs one value, as in ${name}=…`);
    settings.set(name, value);
  }
  const method = settings.get('sign-method');
  if (method === undefined) throw invalidSettingError('sign-method is missing. Specify one, such as sign-method=RS256');
  const ttlMs = Math.round(parseDuration(settings.get('ttl') ?? DEFAULT_TTL)) || 0;
  if (ttlMs < 1_000) throw invalidSettingError('ttl must be a duration of at least 1s, such as 5m');
  const [privateKey, publicKey] = ['priv-key', 'pub-key'].map((name) => readKey(name, settings.get(name)));
  try {
    const keys = loadSigningKeys(method, privateKey ?? null, publicKey ?? null);
    if (keys.weakness !== null)
      warn(formatWeakKeyWarning(method, settings.get('priv-key') ?? settings.get('pub-key'), keys.weakness));
    return new JsonWebTokens(method, keys, ttlMs);
  } catch (cause) {
    throw invalidSettingError(cause instanceof Error ? cause.message : String(cause), cause);
  }
}

export class JsonWebTokens {
  readonly #method: string;
  readonly #keys: SigningKeys;
  readonly #ttlMs: number;
  /** Claims of tokens with a valid signature. */
  readonly #verifiedTokens = new Map<string, Claims & ValidityPeriod>();

  constructor(method: string, keys: SigningKeys, ttlMs: number) {
    this.#method = method;
    this.#keys = keys;
    this.#ttlMs = ttlMs;
  }

  /** Throws etcd's error if this member has only the public key. */
  issue({ username, revision }: Claims): string {
    const { sign } = this.#keys;
    if (sign === null) throw new GrpcError(GrpcCode.unknown, 'auth: token signing attempted with verify-only key');
    const exp = Math.floor((Date.now() + this.#ttlMs) / 1_000);
    const signingInput = [
      { alg: this.#method, typ: 'JWT' },
      { username, revision, exp },
    ]
      .map(encodeSegment)
      .join('.');
    return `${signingInput}.${sign(Buffer.from(signingInput)).toString('base64url')}`;
  }

  /** Returns null if the token is not valid now. */
  verifyClaims(token: string): Claims | null {
    const claims = this.#verifiedTokens.get(token) ?? this.#verify(token);
    if (claims === null) return null;
    const { exp = Number.POSITIVE_INFINITY, nbf = 0 } = claims;
    const nowSeconds = Date.now() / 1_000;
    return nbf <= nowSeconds && nowSeconds < exp ? claims : null;
  }

  #verify(token: string): (Claims & ValidityPeriod) | null {
    const [header = '', payload = '', signature = '', ...rest] = token.split('.');
    const headerFields = decodeSegment(header);
    // Never let the token choose its algorithm. Otherwise anybody could sign a token with the public key, or with `none`.
    if (rest.length > 0 || headerFields?.['alg'] !== this.#method) return null;
    // No extension is supported, so a token with a critical one is invalid (RFC 7515 §4.1.11).
    if ('crit' in headerFields) return null;
    if (!this.#keys.verify(Buffer.from(`${header}.${payload}`), Buffer.from(signature, 'base64url'))) return null;
    const claims = decodeSegment(payload);
    if (claims === null || !hasValidClaims(claims)) return null;
    if (this.#verifiedTokens.size >= MAX_CACHED_TOKENS) this.#verifiedTokens.clear();
    this.#verifiedTokens.set(token, claims);
    return claims;
  }
}

function hasValidClaims(
  claims: Readonly<Record<string, unknown>>,
): claims is Record<string, unknown> & Claims & ValidityPeriod {
  const { username, revision, exp, nbf } = claims;
  const isTime = (value: unknown): boolean => value === undefined || typeof value === 'number';
  return typeof username === 'string' && typeof revision === 'number' && isTime(exp) && isTime(nbf);
}

function encodeSegment(part: object): string {
  return Buffer.from(JSON.stringify(part)).toString('base64url');
}

function decodeSegment(part: string): Readonly<Record<string, unknown>> | null {
  try {
    const value: unknown = JSON.parse(Buffer.from(part, 'base64url').toString());
    return typeof value === 'object' ? (value as Record<string, unknown> | null) : null;
  } catch {
    return null;
  }
}

function readKey(name: string, path: string | undefined): Buffer | null {
  if (path === undefined) return null;
  try {
    return readFileSync(path);
  } catch (cause) {
    const { code = 'unreadable' } = cause as NodeJS.ErrnoException;
    throw invalidSettingError(`cannot read ${name} ${path} (${code})`, cause);
  }
}

function formatWeakKeyWarning(method: string, path: string | undefined, weakness: string): string {
  const advice = method.startsWith('HS')
    ? 'Generate a new key for all members, for example with "openssl rand -out FILE 64".'
    : 'Generate a larger key for all members.';
  return `The key of authToken (--auth-token) in ${path} is weak: ${weakness}. Anyone who obtains it can log in as root. ${advice}`;
}

function invalidSettingError(reason: string, cause?: unknown): PolderError {
  const message = `authToken (--auth-token) is not valid: ${reason}. The member was not started.`;
  return new PolderError('InvalidOptions', message, cause === undefined ? undefined : { cause });
}
