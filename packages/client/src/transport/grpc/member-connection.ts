/** One connection to one member: its login, and the question whether a silent member still lives. */
import {
  AuthenticateRequest,
  AuthenticateResponse,
  MemberListRequest,
  MemberListResponse,
  RangeRequest,
  WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from '../../generated/etcdserverpb/rpc.ts';
import { GrpcClient } from '../../grpc/client.ts';
import { GrpcCode, GrpcError } from '../../grpc/status.ts';
import { LinkedController } from '../../support/linked-controller.ts';
import type { Certificates, User } from '../remote/connect-options.ts';
import { classifyFailure, isAuthDisabled } from '../remote/failure.ts';
import type { Endpoint } from './endpoints.ts';

/** Time without an answer after which the client asks whether the member still lives, and time for that answer. */
const PROBE_AFTER_MS = 1_000;
const CONNECT_TIMEOUT_MS = 2_000;
const LOGIN_TIMEOUT_MS = 5_000;
/** Every call asks for a leader. Otherwise a member without one accepts writes that nobody will ever confirm. */
const NEEDS_LEADER = { hasleader: 'true' };
const NONE = new Uint8Array(0);
const FIRST_KEY = new Uint8Array([0]);

type Metadata = Readonly<Record<string, string>>;

export interface CallLimits {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** Sent besides the login. */
  readonly metadata?: Metadata | undefined;
}

export interface DialOptions {
  readonly endpoint: Endpoint;
  /** `{}` trusts Node's CAs; undefined: without TLS. */
  readonly tls: Certificates | undefined;
  readonly user: User | undefined;
  /** Default: true. */
  readonly needsLeader?: boolean | undefined;
  /** Called when the member has no leader, or gives no sign of life. */
  readonly onUnhealthy: (connection: MemberConnection, reason: string) => void;
}

export class MemberConnection {
  readonly endpoint: Endpoint;
  /** 0n if this user may not know it. */
  clusterId = 0n;
  /** The cluster's client addresses. */
  addresses: readonly string[] = [];
  readonly #grpc: GrpcClient;
  readonly #options: DialOptions;
  readonly #anonymous: Metadata;
  #login: Promise<Metadata> | null = null;
  #healthCheck: Promise<string | null> | null = null;
  #isRetired = false;

  private constructor(grpc: GrpcClient, options: DialOptions) {
    this.endpoint = options.endpoint;
    this.#grpc = grpc;
    this.#options = options;
    this.#anonymous = options.needsLeader === false ? {} : NEEDS_LEADER;
    grpc.unref();
  }

  /** Connects, logs in, and checks that the member has a leader. Throws a GrpcError. */
  static async open(dialed: DialOptions): Promise<MemberConnection> {
    const { endpoint, tls } = dialed;
    const connection = new MemberConnection(
      await GrpcClient.connect(endpoint.host, endpoint.port, CONNECT_TIMEOUT_MS, tls),
      dialed,
    );
    try {
      if (endpoint.clusterId !== null) await connection.#checkCluster(endpoint.clusterId);
      await connection.refresh(CONNECT_TIMEOUT_MS);
      if (dialed.user === undefined) await connection.#checkAccess();
      return connection;
    } catch (error) {
      connection.close();
      throw error;
    }
  }

  get isUsable(): boolean {
    return !this.#grpc.closed && !this.#grpc.isFull && !this.#isRetired;
  }

  onClosed(listener: (reason: Error | null) => void): void {
    this.#grpc.onClosed(listener);
  }

  /** `isRead`: the call may be repeated, so it fails as soon as the member is in trouble. */
  async call(
    method: string,
    message: Uint8Array,
    { timeoutMs, signal, metadata: own }: CallLimits,
    isRead: boolean,
  ): Promise<Uint8Array> {
    const login = this.#metadata();
    const metadata = own === undefined ? await login : { ...own, ...(await login) };
    const attempt = new LinkedController(signal);
    let problem: string | null = null;
    let isAnswered = false;
    const checkHealth = async (): Promise<void> => {
      problem = await this.#checkHealth();
      if (problem !== null && isRead) attempt.abort();
      if (problem === null && !isAnswered) timer = setTimeout(onSilent, PROBE_AFTER_MS).unref();
    };
    const onSilent = (): void => void checkHealth();
    let timer = setTimeout(onSilent, PROBE_AFTER_MS).unref();
    try {
      return await this.#grpc.call(method, message, { timeoutMs, signal: attempt.signal, metadata });
    } catch (error) {
      // Another call may have logged in again meanwhile.
      if (error instanceof GrpcError && classifyFailure(error).remedy === 'newLogin' && login === this.#login)
        this.invalidateToken();
      if (problem === null || signal?.aborted === true || !attempt.signal.aborted) throw error;
      throw new GrpcError(GrpcCode.unavailable, problem, { cause: error });
    } finally {
      isAnswered = true;
      clearTimeout(timer);
      attempt.release();
      this.#closeIfDone();
    }
  }

  async *stream(method: string, message: Uint8Array, signal: AbortSignal): AsyncGenerator<Uint8Array, void, void> {
    const metadata = await this.#metadata();
    if (this.#grpc.isFull) {
      throw new GrpcError(GrpcCode.unavailable, 'the server accepts no more streams', { neverSent: true });
    }
    try {
      yield* this.#grpc.stream(method, message, { signal, metadata });
    } finally {
      this.#closeIfDone();
    }
  }

  /** The next call logs in again. */
  invalidateToken(): void {
    this.#login = null;
  }

  /** Asks for the member list, which only a member with a leader answers. */
  async refresh(timeoutMs: number, isRetry = false): Promise<void> {
    try {
      const request = MemberListRequest.encode({ linearizable: false }).finish();
      const metadata = await this.#metadata();
      const answer = await this.#grpc.call('/etcdserverpb.Cluster/MemberList', request, { timeoutMs, metadata });
      const { header, members } = MemberListResponse.decode(answer);
      this.clusterId = header?.clusterId ?? 0n;
      this.addresses = members.flatMap(({ clientURLs }) => clientURLs);
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      const { code, remedy } = classifyFailure(error);
      // A member that refuses to list the members has a leader too.
      if (code === 'PermissionDenied') return;
      if (remedy !== 'newLogin' || this.#options.user === undefined || isRetry) throw error;
      // The login has expired, or somebody has just changed the user.
      this.invalidateToken();
      await this.refresh(timeoutMs, true);
    }
  }

  /**
   * Throws unless the member belongs to this cluster. A stranger must not get the password, and the question must not
   * need one: the answer to a watch names the cluster even if it refuses the watch.
   */
  async #checkCluster(clusterId: bigint): Promise<void> {
    const value = { ...WatchCreateRequest.decode(NONE), key: FIRST_KEY };
    const request = WatchRequest.encode({ requestUnion: { $case: 'createRequest', value } }).finish();
    const limit = new AbortController();
    const timer = setTimeout(() => limit.abort(), CONNECT_TIMEOUT_MS);
    let [text, cause]: [string, unknown] = ['it does not say which cluster it belongs to', undefined];
    try {
      for await (const answer of this.#grpc.stream('/etcdserverpb.Watch/Watch', request, { signal: limit.signal })) {
        if (WatchResponse.decode(answer).header?.clusterId === clusterId) return;
        text = 'it belongs to another cluster';
        break;
      }
    } catch (error) {
      [text, cause] = [(error as Error).message, error];
    } finally {
      clearTimeout(timer);
    }
    // Not with the code of a stranger's refusal, which would look as if the user were wrong.
    throw new GrpcError(GrpcCode.unavailable, text, { neverSent: true, cause });
  }

  /** etcd tells its members to everybody. Only reading a key shows whether it asks for a user. */
  async #checkAccess(): Promise<void> {
    const request = RangeRequest.encode({ ...RangeRequest.decode(NONE), key: FIRST_KEY, serializable: true }).finish();
    const limits = { timeoutMs: CONNECT_TIMEOUT_MS, metadata: this.#anonymous };
    await this.#grpc.call('/etcdserverpb.KV/Range', request, limits).catch((error: unknown) => {
      // The server knows the user from the certificate of this client.
      if (!(error instanceof GrpcError && classifyFailure(error).code === 'PermissionDenied')) throw error;
    });
  }

  /** Accepts no more calls. Those in progress may end. */
  retire(): void {
    this.#isRetired = true;
    this.#closeIfDone();
  }

  close(): void {
    void this.#grpc.close();
  }

  #closeIfDone(): void {
    if (this.#isRetired && this.#grpc.callsInProgress === 0) this.close();
  }

  /** Returns null if the member lives and has a leader. */
  #checkHealth(): Promise<string | null> {
    this.#healthCheck ??= this.#probe().finally(() => {
      this.#healthCheck = null;
    });
    return this.#healthCheck;
  }

  async #probe(): Promise<string | null> {
    const before = this.#grpc.bytesReceived;
    try {
      await this.refresh(PROBE_AFTER_MS);
      return null;
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      // If this process was busy, it first reads what has arrived meanwhile.
      await new Promise((resolve) => setImmediate(resolve));
      // A long answer to another call may delay this one.
      if (error.code === GrpcCode.deadlineExceeded && this.#grpc.bytesReceived > before) return null;
      const isSilent = error.code === GrpcCode.deadlineExceeded;
      const reason = isSilent ? 'the member gives no sign of life' : error.message;
      this.#options.onUnhealthy(this, reason);
      return reason;
    }
  }

  #metadata(): Promise<Metadata> {
    this.#login ??= this.#logIn();
    return this.#login;
  }

  async #logIn(): Promise<Metadata> {
    const { user } = this.#options;
    if (user === undefined) return this.#anonymous;
    const request = AuthenticateRequest.encode({ name: user.name, password: user.password }).finish();
    const limits = { timeoutMs: LOGIN_TIMEOUT_MS, metadata: this.#anonymous };
    try {
      const answer = await this.#grpc.call('/etcdserverpb.Auth/Authenticate', request, limits);
      return { ...this.#anonymous, token: AuthenticateResponse.decode(answer).token };
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      if (isAuthDisabled(error)) return this.#anonymous;
      this.#login = null;
      // The call that needed this login was not sent.
      if (classifyFailure(error).isRejected) throw error;
      throw new GrpcError(error.code, error.message, { neverSent: true, cause: error });
    }
  }
}
