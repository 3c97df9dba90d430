/** Authenticates clients by token, password or certificate. */
import { randomBytes } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import { ANONYMOUS, type Caller } from '@polder/core/kv/internal';
import { decodeStrictUtf8 } from '../../base/unicode.ts';
import type { Exposition } from '../../metrics/exposition.ts';
import { unwrapResponse } from '../../store/kv-errors.ts';
import type { Authorizer, KvHost, MemberStore } from '../../store/member-store.ts';
import type { LoginService } from '../etcd/auth.ts';
import { etcdError } from '../etcd/errors.ts';
import type { Claims, JsonWebTokens } from './json-web-tokens.ts';
import { PasswordHasher } from './passwords.ts';
import { guardServices, type Services } from './services.ts';
import { type GuardedHost, isAlwaysOpen, StartGuard } from './start-guard.ts';
import { hashToken, type Tokens } from './tokens.ts';

/** Services without permission checks, for use by this process itself. */
export interface MemberServices extends Services {
  readonly store: MemberStore;
}

/** The parts of a request that are used to authenticate its sender. */
export interface Requester {
  readonly headers: IncomingHttpHeaders;
  /** The gRPC method path (even for calls through the JSON gateway), or else the HTTP path. */
  readonly path: string;
  /** Remote address of the connection. */
  readonly address: string;
  /** Whether the connection comes from the member's own machine. */
  readonly isLocal: boolean;
  /** Common name in the client's certificate, if certificates identify users. */
  readonly certificateName: string | null;
}

/**
 * The caller identity for an unknown token. It has no permissions: `since` must match the log index at which the
 * user's password was set, and that index is never 0.
 */
const UNKNOWN_CALLER: Caller = { user: '?', since: 0 };
const LEADERLESS_CATCH_UP_MS = 2_000;
/**
 * Timeout of a password check. Passwords are checked sequentially, so a hundred concurrent logins take several seconds.
 */
const PASSWORD_TIMEOUT_MS = 30_000;
const HEALTH_SERVICE = '/grpc.health.v1.Health/';
/** Clients take etcd's words "not capable" as proof that nothing was executed, and try another member. */
export const LOCAL_ONLY_MESSAGE =
  'This member is not capable of serving other machines until logins are enabled (etcdctl auth enable, on its machine), ' +
  'client certificates are required (--trusted-ca-file), or trustNetwork (--trust-network) is set';
const TOKEN_BYTES = 24;
/** Maximum number of ways to split `name:password`. There can be several, because names may contain colons. */
const MAX_CREDENTIAL_SPLITS = 4;

export class AccessControl {
  readonly #host: GuardedHost & Pick<KvHost, 'nowUs'>;
  readonly #services: MemberServices;
  readonly #tokens: Tokens;
  readonly #webTokens: JsonWebTokens | null;
  readonly #passwords: PasswordHasher;
  readonly #startGuard: StartGuard;
  readonly #authorizer: Authorizer = { findAuthError: (...args) => this.#startGuard.users.findAuthError(...args) };

  /** If `webTokens` is null, logins are replicated through the log and kept in `tokens`. */
  constructor(
    host: GuardedHost & Pick<KvHost, 'nowUs'>,
    services: MemberServices,
    tokens: Tokens,
    webTokens: JsonWebTokens | null = null,
    passwords = new PasswordHasher(),
  ) {
    this.#host = host;
    this.#services = services;
    this.#tokens = tokens;
    this.#webTokens = webTokens;
    this.#passwords = passwords;
    this.#startGuard = new StartGuard(host);
    // Tokens from the replayed log may have expired long ago, so accept only tokens issued after startup.
    tokens.clear();
    const lastIndexAtStartup = host.status().lastIndex;
    tokens.onUsersChanged = () => {
      this.#startGuard.onUsersChanged();
      // As in etcd, no token outlives "auth disable".
      if (!host.machine.auth.enabled) tokens.clear();
      return host.machine.appliedIndex() > lastIndexAtStartup;
    };
  }

  /**
   * Identifies the caller by token, HTTP Basic credentials or certificate. The result is synchronous except in three
   * cases: the member has just started, the token may be newer than the member's state, or a password must be checked.
   * If the caller cannot be determined, throws a GrpcError (`unavailable`, `resourceExhausted` or `deadlineExceeded`).
   */
  identifyCaller(requester: Requester): Caller | Promise<Caller> {
    const startupWait = this.#startGuard.waitUntilReady(requester.path);
    return startupWait === null ? this.#identify(requester) : startupWait.then(() => this.#identify(requester));
  }

  /** Whether other machines are served. Without any credential, whoever reached the port would have all rights. */
  get servesOtherMachines(): boolean {
    const { trustNetwork, certificates } = this.#host.options;
    return (
      trustNetwork === true || this.#startGuard.hasSeenLogins || certificates.clients?.requiresCertificates === true
    );
  }

  /** Whether this member refuses the requester, whoever it is. */
  refuses({ isLocal, path }: Requester): boolean {
    return !isLocal && !this.servesOtherMachines && !path.startsWith(HEALTH_SERVICE);
  }

  #identify(requester: Requester): Caller | Promise<Caller> {
    if (this.refuses(requester)) throw new GrpcError(GrpcCode.unavailable, LOCAL_ONLY_MESSAGE);
    const { headers, certificateName } = requester;
    // As in etcd, HTTP headers may carry gRPC metadata under other names.
    const authHeader = [
      headers['token'],
      headers['grpc-metadata-token'],
      headers.authorization,
      headers['grpc-metadata-authorization'],
    ].find((each) => typeof each === 'string' && each !== '') as string | undefined;
    if (authHeader === undefined)
      return certificateName === null ? ANONYMOUS : this.#identifyByCertificate(certificateName);
    const [, scheme = '', credentials = authHeader] = /^(basic|bearer) +(.*)$/i.exec(authHeader) ?? [];
    if (scheme.toLowerCase() === 'basic') return this.#identifyByPassword(credentials, requester);
    if (this.#webTokens !== null)
      return this.#identifyByClaims(this.#webTokens.verifyClaims(credentials), requester.path);
    return this.#tokens.findCaller(this.#host.nowUs(), credentials) ?? this.#catchUpAndCheckToken(credentials);
  }

  /** Checks a signed token's claims against the users that this member knows. */
  #identifyByClaims(claims: Claims | null, path: string): Caller | Promise<Caller> {
    if (claims === null) return UNKNOWN_CALLER;
    const { auth } = this.#startGuard.users;
    // The token is newer than this member's state, so catch up first.
    if (claims.revision > auth.revision) return this.#catchUpAndCheckClaims(claims, path);
    if (!auth.enabled) return ANONYMOUS;
    if (claims.revision === auth.revision) {
      return { user: claims.username, since: auth.user(claims.username)?.since ?? 0 };
    }
    // Users or roles have changed since the login. As in etcd, the client must log in again.
    return isAlwaysOpen(path) ? UNKNOWN_CALLER : Promise.reject(etcdError('authOldRevision'));
  }

  async #catchUpAndCheckClaims(claims: Claims, path: string): Promise<Caller> {
    await this.#catchUp();
    // As in etcd, a token from another issuer may name a future revision.
    const revision = Math.min(claims.revision, this.#startGuard.users.auth.revision);
    return this.#identifyByClaims({ ...claims, revision }, path);
  }

  #identifyByCertificate(name: string): Caller | Promise<Caller> {
    const { auth } = this.#startGuard.users;
    if (!auth.enabled) return ANONYMOUS;
    const user = auth.user(name);
    if (user !== undefined) return { user: name, since: user.since };
    // Another member may have added this user a moment ago.
    return this.#catchUp().then(() => ({ user: name, since: this.#startGuard.users.auth.user(name)?.since ?? 0 }));
  }

  /** Checks passwords against this member's own state, so that an administrator can log in even without a quorum. */
  async #identifyByPassword(encoded: string, requester: Requester): Promise<Caller> {
    const { auth } = this.#startGuard.users;
    if (!auth.enabled) return ANONYMOUS;
    const text = decodeStrictUtf8(Buffer.from(encoded, 'base64'));
    if (text === null) return UNKNOWN_CALLER;
    const signal = AbortSignal.timeout(PASSWORD_TIMEOUT_MS);
    for (const [name, password] of this.#splitCredentials(text)) {
      // Read the user before checking, because the password may change meanwhile.
      const user = auth.user(name);
      const isValid = await this.#checkPassword(name, password, signal, requester.address);
      if (isValid && user !== undefined) return { user: name, since: user.since };
    }
    return UNKNOWN_CALLER;
  }

  /**
   * Returns the candidate name and password pairs: `a:b:c` is user `a` with password `b:c`, or user `a:b` with password
   * `c`. Always returns at least one, because checking an unknown user must take as long as checking a known one.
   */
  #splitCredentials(text: string): [name: string, password: string][] {
    const colons = [...text.matchAll(/:/g)].map(({ index }) => index);
    const splits = colons.map((index): [string, string] => [text.slice(0, index), text.slice(index + 1)]);
    const existingUserSplits = splits.filter(([name]) => this.#startGuard.users.auth.user(name) !== undefined);
    return existingUserSplits.length === 0
      ? [splits[0] ?? [text, '']]
      : existingUserSplits.slice(0, MAX_CREDENTIAL_SPLITS);
  }

  #checkPassword(name: string, password: string, signal: AbortSignal, address: string): Promise<boolean> {
    const user = this.#startGuard.users.auth.user(name);
    // Each (address, user) pair has its own queue, so a brute-force attack mainly delays the attacker. All unknown
    // users at one address share a queue.
    const queueKey = `${address} ${user === undefined ? '' : name}`;
    return this.#passwords.matches(user?.password ?? null, password, signal, queueKey);
  }

  async #catchUpAndCheckToken(token: string): Promise<Caller> {
    await this.#catchUp();
    return this.#tokens.findCaller(this.#host.nowUs(), token) ?? UNKNOWN_CALLER;
  }

  /**
   * Waits for a linearizable read barrier, so that this member's state is up to date. Ignores failures. With a leader
   * it waits as long as any read, or else a slow member would reject every new token.
   */
  #catchUp(): Promise<void> {
    const options = this.#host.status().leader === 0 ? { timeoutMs: LEADERLESS_CATCH_UP_MS } : {};
    return this.#services.store.readBarrier(options).catch(() => undefined);
  }

  servicesFor(caller: Caller): Services {
    return guardServices(this.#services.store.forClient(caller, this.#authorizer), this.#services);
  }

  writeMetrics(out: Exposition): void {
    out.gauge(
      'polder_password_checks_waiting',
      'Number of queued password checks.',
      this.#passwords.queue.waitingCount,
    );
  }

  /** Sets the callback that gets a log message when the queue of password checks is full. */
  setOverloadListener(onFull: (message: string) => void): void {
    this.#passwords.queue.onFull = onFull;
  }

  hashPassword(password: string, signal: AbortSignal): Promise<Uint8Array> {
    return this.#passwords.hash(password, signal);
  }

  /** Returns a login service for clients at `address`. Logins are queued fairly by address. */
  loginServiceFor(address: string): LoginService {
    return {
      hashPassword: (...args) => this.hashPassword(...args),
      logIn: (...args) => this.logIn(...args, address),
    };
  }

  /**
   * Resolves with a token that all members accept. A simple (non-JWT) token expires separately on each member, after
   * going unused there for the token TTL. Throws etcd's errors.
   */
  async logIn(name: string, password: string, signal: AbortSignal, address = ''): Promise<string> {
    const { store } = this.#services;
    for (;;) {
      // Catch up before every attempt: repairing a damaged store empties the state machine, and authentication then
      // appears to be disabled.
      await store.readBarrier({ signal });
      this.#startGuard.onCaughtUp();
      const { auth } = this.#host.machine;
      if (!auth.enabled) throw etcdError('authNotEnabled');
      // If the password changes during the check, the token gets the old revision and is invalid.
      const { revision } = auth;
      const user = auth.user(name);
      const isValid = await this.#checkPassword(name, password, signal, address);
      if (isValid && user !== undefined) {
        if (this.#webTokens !== null) return this.#webTokens.issue({ username: name, revision });
        const token = randomBytes(TOKEN_BYTES).toString('base64url');
        const command = { do: 'letIn', user: name, since: user.since, token: hashToken(token) } as const;
        const { result } = await store.propose({ type: 'auth', command }, { signal });
        if (result.type !== 'error' || result.code !== 'authFailed') {
          unwrapResponse(result, 'auth');
          return token;
        }
      }
      // As in etcd, retry if the password was changed during the check.
      if (this.#host.machine.auth.user(name)?.since === user?.since) throw etcdError('authFailed');
    }
  }
}
