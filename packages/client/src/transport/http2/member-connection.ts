/** A connection to one member, with its auth token and its health probes. */
import type { IncomingHttpHeaders } from 'node:http2';
import { BinaryReader } from '@bufbuild/protobuf/wire';
import {
  AuthenticateRequest,
  AuthenticateResponse,
  MemberListRequest,
  MemberListResponse,
  RangeRequest,
  WatchCreateRequest,
  WatchRequest,
} from '../../generated/etcdserverpb/rpc.ts';
import { GrpcClient, runAfterPendingIo } from '../../grpc/client.ts';
import { decodeGrpcMessage, GrpcCode, GrpcError } from '../../grpc/status.ts';
import { LinkedController } from '../../support/linked-controller.ts';
import { RoundTripEstimator } from '../../support/round-trip-estimator.ts';
import { PROBE_AFTER_MS } from '../../support/timing.ts';
import type { Certificates, User } from '../remote/connect-options.ts';
import { classifyFailure, findOtherClusterError, isAuthDisabled } from '../remote/failure.ts';
import { INSTANCE_HEADER, type OwnCluster } from '../remote/own-cluster.ts';
import { CallHistory } from './call-history.ts';
import type { Endpoint } from './endpoints.ts';

const SLOW_CALL_REPORT_MS = 100;
const CONNECT_TIMEOUT_MS = 2_000;
const LOGIN_TIMEOUT_MS = 5_000;
/**
 * Tells the member to reject requests while it has no leader. Otherwise it would accept writes that it cannot commit.
 */
const REQUIRE_LEADER_METADATA = { hasleader: 'true' };
const EMPTY_BYTES = new Uint8Array(0);
const FIRST_KEY = new Uint8Array([0]);
/** A write that begins beside at most this many other calls is serial. A worker's ack may overlap its program's add. */
const MAX_CALLS_BESIDE_SERIAL_WRITE = 2;

/** A read or write of keys that begins, or a response that arrives on a stream. */
export type Traffic = 'serialWrite' | 'concurrentWrite' | 'read' | 'streamed';

type Metadata = Readonly<Record<string, string>>;

export interface MemberCallOptions {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** Metadata to send in addition to the auth token. */
  readonly metadata?: Metadata | undefined;
  /** Called when the socket has taken the request. */
  readonly onSent?: (() => void) | undefined;
}

export interface DialOptions {
  readonly endpoint: Endpoint;
  readonly cluster: OwnCluster;
  /** `{}` trusts Node's CAs, and undefined disables TLS. */
  readonly tls: Certificates | undefined;
  readonly user: User | undefined;
  /** Whether requests fail if the member has no leader. Default: true. */
  readonly needsLeader?: boolean | undefined;
  /** Replaces the login and the health probe, for a service that works without a leader. `probe` throws a GrpcError. */
  readonly leaderless?: {
    readonly metadata: Metadata;
    probe(grpc: GrpcClient, timeoutMs: number): Promise<void>;
  };
  /** Called when the member has no leader or is unresponsive. */
  readonly onUnhealthy: (connection: MemberConnection, reason: string) => void;
  /** Called repeatedly while a slow call waits for its response. */
  readonly onSlowCall?: (connection: MemberConnection) => void;
  readonly onTraffic?: ((traffic: Traffic) => void) | undefined;
  /** The connection whose token is used. Tokens are valid at every member, and a login is expensive. */
  readonly loginFrom?: MemberConnection | undefined;
  /** Ends the handshakes, whose socket would keep the process alive. */
  readonly signal?: AbortSignal;
}

/** Returns the varint of the cluster's id. It is the first field of the header, with which etcd's responses begin. */
function findClusterId(response: Uint8Array): Uint8Array | undefined {
  if (response[0] !== 0x0a || response[1] === 0 || response[2] !== 0x08) return undefined;
  let end = 3;
  while ((response[end] ?? 0) >= 0x80) end++;
  return response.subarray(3, end + 1);
}

export class MemberConnection {
  readonly endpoint: Endpoint;
  /** The cluster's client addresses. */
  addresses: readonly string[] = [];
  /** How long it took to open this connection, with the name lookup and the login. */
  openingMs = 0;
  isReplaced = false;
  readonly reportsSending = true;
  readonly history = new CallHistory();
  readonly #grpc: GrpcClient;
  readonly #options: DialOptions;
  readonly #anonymousMetadata: Metadata;
  /** Measured with member lists, which a member returns without asking its peers. */
  readonly #roundTrips = new RoundTripEstimator();
  /** The own cluster's id, once a response has carried it. It stays encoded, because every response is compared with it. */
  #encodedClusterId: Uint8Array | undefined;
  #login: Promise<Metadata> | null = null;
  #healthCheck: Promise<string | null> | null = null;
  #isRetired = false;
  #slowCallCount = 0;
  #slowCallTimer: NodeJS.Timeout | undefined;

  private constructor(grpc: GrpcClient, options: DialOptions) {
    this.endpoint = options.endpoint;
    this.#grpc = grpc;
    this.#options = options;
    this.#anonymousMetadata =
      options.leaderless?.metadata ?? (options.needsLeader === false ? {} : REQUIRE_LEADER_METADATA);
    if (options.loginFrom !== undefined) this.#login = options.loginFrom.#login;
    grpc.common = options.cluster;
    grpc.checkHeaders = (headers) => this.#checkHeaders(headers);
    grpc.unref();
  }

  /** Connects, logs in, and checks that the member has a leader. Throws a GrpcError. */
  static async open(dialOptions: DialOptions): Promise<MemberConnection> {
    const { endpoint, user, tls, leaderless } = dialOptions;
    const startMs = performance.now();
    const connection = new MemberConnection(
      await GrpcClient.connect(endpoint.host, endpoint.port, CONNECT_TIMEOUT_MS, tls, dialOptions.signal),
      dialOptions,
    );
    try {
      if (!leaderless && (endpoint.isAdvertised || user !== undefined))
        await connection.#checkCluster(CONNECT_TIMEOUT_MS);
      connection.#login ??= connection.#logIn();
      const isAnonymous = !leaderless && user === undefined;
      await Promise.all([
        connection.refreshMembers(CONNECT_TIMEOUT_MS),
        // etcd serves its member list without authentication.
        isAnonymous ? connection.readFirstKey(CONNECT_TIMEOUT_MS, true) : null,
      ]);
      connection.openingMs = performance.now() - startMs;
      return connection;
    } catch (cause) {
      const error = connection.#explain(cause);
      const code = error instanceof GrpcError ? classifyFailure(error).code : null;
      try {
        // These errors end the client's loops, so they count only if they come from its own cluster.
        if (code === 'Unauthenticated' || code === 'Misused') await connection.#checkCluster(CONNECT_TIMEOUT_MS);
      } finally {
        connection.close();
      }
      throw error;
    }
  }

  get isPolder(): boolean {
    return this.#options.cluster.isPolder;
  }

  get isUsable(): boolean {
    return !this.#grpc.closed && !this.#grpc.isFull && !this.#isRetired;
  }

  /** The time after which a response is later than this link explains. */
  get responseTimeoutMs(): number {
    return this.#roundTrips.timeoutMs;
  }

  onClosed(listener: (reason: Error | null) => void): void {
    this.#grpc.onClosed(listener);
  }

  /** Sends a unary request. A read (`isRead`) is safe to retry, so it fails as soon as the member looks unhealthy. */
  async call(
    method: string,
    message: Uint8Array,
    { timeoutMs, signal, metadata: extraMetadata, onSent }: MemberCallOptions,
    isRead: boolean,
  ): Promise<Uint8Array> {
    const login = this.#getAuthMetadata();
    const metadata = extraMetadata === undefined ? await login : { ...extraMetadata, ...(await login) };
    const isSerial = this.#grpc.callsInProgress <= MAX_CALLS_BESIDE_SERIAL_WRITE;
    // Leases are renewed in the background, also by a client that does nothing else.
    if (method.startsWith('/etcdserverpb.KV/'))
      this.#options.onTraffic?.(isRead ? 'read' : isSerial ? 'serialWrite' : 'concurrentWrite');
    const attemptController = new LinkedController(signal);
    let unhealthyReason: string | null = null;
    let isAnswered = false;
    const checkHealth = async (): Promise<void> => {
      unhealthyReason = await this.#checkHealth();
      if (unhealthyReason !== null && isRead) attemptController.abort();
      if (unhealthyReason === null && !isAnswered) timer = setTimeout(onProbeDue, PROBE_AFTER_MS).unref();
    };
    const startMs = performance.now();
    let isSlow = false;
    const onSlow = (): void => {
      if (!isSlow && this.#slowCallCount++ === 0) this.#reportSlowCalls();
      isSlow = true;
    };
    const onProbeDue = (): void => {
      this.history.record(performance.now() - startMs, performance.now());
      onSlow();
      void checkHealth();
    };
    let timer = setTimeout(onProbeDue, PROBE_AFTER_MS).unref();
    // So short a timer wakes the process even after it was cleared, so a healthy connection sets none.
    const slowTimer = this.history.spell === null ? undefined : setTimeout(onSlow, this.history.slowMs).unref();
    try {
      const response = await this.#grpc.call(method, message, {
        timeoutMs,
        signal: attemptController.signal,
        metadata,
        onSent,
      });
      if (method.startsWith('/etcdserverpb.')) this.#checkResponder(response);
      return response;
    } catch (error) {
      // Drop the rejected token, unless another call has already replaced it by logging in again.
      if (error instanceof GrpcError && classifyFailure(error).remedy === 'newLogin' && login === this.#login)
        this.invalidateToken();
      if (unhealthyReason === null || signal?.aborted === true || !attemptController.signal.aborted)
        throw this.#explain(error);
      throw new GrpcError(GrpcCode.unavailable, unhealthyReason, { cause: error });
    } finally {
      isAnswered = true;
      if (isSlow && --this.#slowCallCount === 0) clearTimeout(this.#slowCallTimer);
      clearTimeout(timer);
      clearTimeout(slowTimer);
      const endMs = performance.now();
      this.history.record(endMs - startMs, endMs);
      attemptController.release();
      this.#closeIfDrained();
    }
  }

  /** An HTTP/2 proxy chooses a backend for each request, so any response may come from another cluster. */
  #checkResponder(response: Uint8Array): void {
    const id = findClusterId(response);
    if (id === undefined || id.every((byte, index) => byte === this.#encodedClusterId?.[index])) return;
    const clusterId = BigInt(new BinaryReader(id).uint64());
    const error = this.#options.cluster.checkResponder(this.endpoint.address, { clusterId });
    if (error !== undefined) throw this.#onOtherCluster(error);
    this.#encodedClusterId = Uint8Array.from(id);
  }

  /** A member leaves its `instanceId` out of the response to a request that names it. */
  #checkHeaders({
    [INSTANCE_HEADER]: instanceId,
    'grpc-message': message,
  }: IncomingHttpHeaders): GrpcError | undefined {
    if (instanceId === undefined && message === undefined) return undefined;
    const { address } = this.endpoint;
    const error =
      findOtherClusterError(address, decodeGrpcMessage(String(message))) ??
      this.#options.cluster.checkResponder(address, { instanceId: instanceId as string | undefined });
    return error && this.#onOtherCluster(error);
  }

  #onOtherCluster(error: GrpcError): GrpcError {
    this.#options.onUnhealthy(this, error.message);
    return error;
  }

  /** Servers blame the token for a certificate whose user is unknown. Without a login, no token can be stale. */
  #explain(error: unknown): unknown {
    const { user, leaderless } = this.#options;
    if (user || leaderless || !(error instanceof GrpcError) || error.code !== GrpcCode.unauthenticated) return error;
    return new GrpcError(error.code, `authentication failed (${error.message})`, { cause: error });
  }

  #reportSlowCalls(): void {
    this.#slowCallTimer = setTimeout(() => this.#reportSlowCalls(), SLOW_CALL_REPORT_MS).unref();
    this.#options.onSlowCall?.(this);
  }

  async *stream(method: string, message: Uint8Array, signal: AbortSignal): AsyncGenerator<Uint8Array, void, void> {
    const metadata = await this.#getAuthMetadata();
    if (this.#grpc.isFull) {
      throw new GrpcError(GrpcCode.unavailable, 'the server accepts no more streams', { neverSent: true });
    }
    try {
      for await (const response of this.#grpc.stream(method, message, { signal, metadata })) {
        this.#checkResponder(response);
        this.#options.onTraffic?.('streamed');
        yield response;
      }
    } finally {
      this.#closeIfDrained();
    }
  }

  /** Drops the auth token, so that the next request logs in again. */
  invalidateToken(): void {
    this.#login = null;
  }

  /**
   * Fetches the member list. The request doubles as a health probe, because it succeeds only if the member has a
   * leader.
   */
  async refreshMembers(timeoutMs: number, isRetry = false): Promise<void> {
    if (this.#options.leaderless) return this.#options.leaderless.probe(this.#grpc, timeoutMs);
    try {
      const request = MemberListRequest.encode({ linearizable: false }).finish();
      const metadata = await this.#getAuthMetadata();
      const sentAtMs = performance.now();
      const response = await this.#grpc.call('/etcdserverpb.Cluster/MemberList', request, { timeoutMs, metadata });
      // Anything beyond the timeout was a pause of this process.
      this.#roundTrips.addSample(Math.min(timeoutMs, performance.now() - sentAtMs));
      this.#checkResponder(response);
      this.addresses = MemberListResponse.decode(response).members.flatMap(({ clientURLs }) => clientURLs);
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      const { code, remedy } = classifyFailure(error);
      // A permission error counts as healthy: a member without a leader would have rejected the request earlier.
      if (code === 'PermissionDenied') return;
      if (remedy !== 'newLogin' || this.#options.user === undefined || isRetry) throw error;
      // The token has expired, or the user has just been modified.
      this.invalidateToken();
      await this.refreshMembers(timeoutMs, true);
    }
  }

  /**
   * Throws if the client knows its cluster, and the member does not show that it belongs to it. The check must not log
   * in, because that could reveal the password to another cluster. Instead it opens a watch: the response carries the
   * cluster id even if the watch is rejected.
   */
  async #checkCluster(timeoutMs: number): Promise<void> {
    if (!this.#options.cluster.isKnown) return;
    const value = { ...WatchCreateRequest.decode(EMPTY_BYTES), key: FIRST_KEY };
    const request = WatchRequest.encode({ requestUnion: { $case: 'createRequest', value } }).finish();
    const timeoutController = new AbortController();
    const timer = setTimeout(() => runAfterPendingIo(() => timeoutController.abort()), timeoutMs);
    let [reason, cause]: [string, unknown] = ['it does not say which cluster it belongs to', undefined];
    try {
      for await (const response of this.#grpc.stream('/etcdserverpb.Watch/Watch', request, {
        signal: timeoutController.signal,
      })) {
        this.#checkResponder(response);
        // etcd's own proxy leaves the id out. Only a configured address can lead to it.
        if (this.#encodedClusterId !== undefined || !this.endpoint.isAdvertised) return;
        break;
      }
    } catch (error) {
      if (error instanceof GrpcError && classifyFailure(error).code === 'NoLeader') throw error;
      [reason, cause] = [(error as Error).message, error];
    } finally {
      clearTimeout(timer);
    }
    // Report UNAVAILABLE. Another cluster's status code could falsely suggest that the credentials are invalid.
    throw new GrpcError(GrpcCode.unavailable, reason, { neverSent: true, cause });
  }

  /** Throws if the member does not answer a read, or if it requires a login. */
  async readFirstKey(timeoutMs: number, serializable: boolean): Promise<void> {
    const request = RangeRequest.encode({
      ...RangeRequest.decode(EMPTY_BYTES),
      key: FIRST_KEY,
      countOnly: true,
      serializable,
    }).finish();
    const callOptions = { timeoutMs, metadata: await this.#getAuthMetadata() };
    try {
      await this.#grpc.call('/etcdserverpb.KV/Range', request, callOptions);
    } catch (error) {
      // A permission error means that the server has identified the user, perhaps by the client certificate.
      if (!(error instanceof GrpcError && classifyFailure(error).code === 'PermissionDenied')) throw error;
    } finally {
      this.#closeIfDrained();
    }
  }

  /** Stops accepting requests, and closes the connection when those in flight have completed. */
  retire(): void {
    this.#isRetired = true;
    this.#closeIfDrained();
  }

  close(): void {
    void this.#grpc.close();
  }

  #closeIfDrained(): void {
    if (this.#isRetired && this.#grpc.callsInProgress === 0) this.close();
  }

  /**
   * Resolves with the reason why the member is unhealthy, or null if it is healthy. Concurrent callers share one probe.
   */
  #checkHealth(): Promise<string | null> {
    this.#healthCheck ??= this.probe(PROBE_AFTER_MS).finally(() => {
      this.#healthCheck = null;
    });
    return this.#healthCheck;
  }

  /** Refreshes the member list. If the member is unhealthy, calls `onUnhealthy` and resolves with the reason. */
  async probe(minTimeoutMs: number): Promise<string | null> {
    const bytesBeforeProbe = this.#grpc.bytesReceived;
    try {
      await this.refreshMembers(Math.max(minTimeoutMs, this.responseTimeoutMs));
      return null;
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      // If the event loop was blocked, first read the data that has arrived meanwhile.
      await new Promise((resolve) => setImmediate(resolve));
      // A large response to another request may have delayed the probe.
      if (error.code === GrpcCode.deadlineExceeded && this.#grpc.bytesReceived > bytesBeforeProbe) return null;
      const isUnresponsive = error.code === GrpcCode.deadlineExceeded;
      const reason = isUnresponsive ? 'the member is unresponsive' : error.message;
      this.#options.onUnhealthy(this, reason);
      return reason;
    }
  }

  #getAuthMetadata(): Promise<Metadata> {
    this.#login ??= this.#logInAgain();
    return this.#login;
  }

  /** The token may have been rejected because a proxy now leads to another cluster. */
  async #logInAgain(): Promise<Metadata> {
    if (this.#options.leaderless) return this.#anonymousMetadata;
    await this.#checkCluster(LOGIN_TIMEOUT_MS).catch((error: unknown) => {
      this.#login = null;
      throw error;
    });
    return this.#logIn();
  }

  async #logIn(): Promise<Metadata> {
    const { user } = this.#options;
    if (user === undefined) return this.#anonymousMetadata;
    const request = AuthenticateRequest.encode({ name: user.name, password: user.password }).finish();
    const callOptions = { timeoutMs: LOGIN_TIMEOUT_MS, metadata: this.#anonymousMetadata };
    try {
      const response = await this.#grpc.call('/etcdserverpb.Auth/Authenticate', request, callOptions);
      this.#checkResponder(response);
      return { ...this.#anonymousMetadata, token: AuthenticateResponse.decode(response).token };
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      if (isAuthDisabled(error)) return this.#anonymousMetadata;
      this.#login = null;
      // The request that needed this login was never sent, so the error must say that it had no effect. A rejection
      // already says so. Any other error is marked `neverSent`.
      if (classifyFailure(error).isRejected) throw error;
      throw new GrpcError(error.code, error.message, { neverSent: true, cause: error });
    }
  }
}
