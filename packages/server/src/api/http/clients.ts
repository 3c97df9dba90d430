/** Authenticates clients. Each client gets services that enforce the authenticated user's permissions. */

import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import { ANONYMOUS, type Caller, isCorruptStore } from '@polder/core/kv/internal';
import type { AccessControl, Requester } from '../auth/access.ts';
import type { Services } from '../auth/services.ts';
import { authMethods } from '../etcd/auth.ts';
import { STORE_DAMAGED } from '../grpc/final-status.ts';
import type { GrpcMethod, GrpcMethods } from '../grpc/server.ts';

export interface Client extends Services {
  readonly methods: GrpcMethods;
  /** The error with which this client's requests are rejected, or null if it can be served. */
  readonly rejection: GrpcError | null;
}

/** Maximum cached clients. They are cheap to recreate, so the cache is simply cleared when it is full. */
const MAX_CACHED_CLIENTS = 1_000;
const LOGIN_PATH = '/etcdserverpb.Auth/Authenticate';
/** Answered for anybody, so an outdated token must not prevent it. */
const AUTH_STATUS_PATH = '/etcdserverpb.Auth/AuthStatus';

export class Clients {
  /** The anonymous client, which is used for all requests while authentication is off. */
  readonly anonymous: Client;
  readonly #access: AccessControl | null;
  readonly #createClient: (services: Services) => Client;
  readonly #cache = new Map<string, { readonly caller: Caller; readonly client: Client }>();

  /** If `access` is null, clients are not authenticated. */
  constructor(access: AccessControl | null, services: Services, createMethods: (services: Services) => GrpcMethods) {
    this.#access = access;
    this.#createClient = (clientServices) => ({
      ...clientServices,
      methods: createMethods(clientServices),
      rejection: null,
    });
    this.anonymous = this.#createClient(access?.servicesFor(ANONYMOUS) ?? services);
  }

  /**
   * Authenticates the requester and passes its client to `serve`. This is synchronous in the usual case of a known
   * user.
   */
  authenticate(requester: Requester, serve: (client: Client) => void): void {
    if (this.#access === null) return serve(this.anonymous);
    const isRefused = this.#access.refuses(requester);
    if (requester.path === AUTH_STATUS_PATH && !isRefused) return serve(this.anonymous);
    // A client that is logging in has no identity yet, so its password check is queued by its IP address.
    if (requester.path === LOGIN_PATH && !isRefused) return serve(this.#createLoginClient(this.#access, requester));
    const caller = identify(this.#access, requester);
    if (!(caller instanceof Promise)) return serve(this.#getClient(caller));
    void caller.then(
      (identity) => serve(this.#getClient(identity)),
      (error: unknown) => serve(this.#createRejectingClient(error)),
    );
  }

  #createLoginClient(access: AccessControl, { address }: Requester): Client {
    const loginMethods = authMethods(this.anonymous.store, access.loginServiceFor(address));
    return { ...this.anonymous, methods: new Map([...this.anonymous.methods, ...loginMethods]) };
  }

  /**
   * Returns a client whose calls all fail with this error. Used when authentication could not be completed, not when a
   * password is wrong.
   */
  #createRejectingClient(error: unknown): Client {
    const mappedError = isCorruptStore(error) ? STORE_DAMAGED : error;
    const rejection =
      mappedError instanceof GrpcError ? mappedError : new GrpcError(GrpcCode.internal, 'internal error');
    return { ...this.anonymous, methods: this.rejectingMethods(rejection), rejection };
  }

  /** Returns methods that reject all calls except those in `allowed`. */
  rejectingMethods(rejection: GrpcError, allowed: readonly string[] = []): GrpcMethods {
    const reject = (): never => {
      throw rejection;
    };
    const methods = [...this.anonymous.methods].map(([path, method]): [string, GrpcMethod] => {
      if (allowed.includes(path)) return [path, method];
      const { type } = method;
      return [path, type === 'unary' ? { type, handle: reject } : { type, open: reject }];
    });
    return new Map(methods);
  }

  #getClient(caller: Caller): Client {
    if (caller === ANONYMOUS || this.#access === null) return this.anonymous;
    const cached = this.#cache.get(caller.user);
    if (cached?.caller.since === caller.since) return cached.client;
    const client = this.#createClient(this.#access.servicesFor(caller));
    if (this.#cache.size >= MAX_CACHED_CLIENTS) this.#cache.clear();
    this.#cache.set(caller.user, { caller, client });
    return client;
  }
}

/** Identifies the caller. It never throws synchronously, because it runs in a socket's event handler. */
function identify(access: AccessControl, requester: Requester): Caller | Promise<Caller> {
  try {
    return access.identifyCaller(requester);
  } catch (error) {
    return Promise.reject(error);
  }
}
