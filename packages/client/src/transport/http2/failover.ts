/** Maintains a connection to one member that has a leader, and fails over when that member fails. */

import { explainTlsFailure } from '../../grpc/reasons.ts';
import { GrpcCode, GrpcError } from '../../grpc/status.ts';
import { FailureStreak } from '../../recovery/recovery.ts';
import { Backoff } from '../../support/backoff.ts';
import type { Clock } from '../../support/clock.ts';
import { ClientError } from '../../support/error.ts';
import type { ConnectionEvent, ConnectOptions, User } from '../remote/connect-options.ts';
import { classifyFailure, summarizeConnectFailures } from '../remote/failure.ts';
import { dialInTurn, openConnection } from './dialer.ts';
import type { Endpoint, Endpoints } from './endpoints.ts';
import type { MemberComparison, MemberComparisonOptions } from './member-comparison.ts';
import type { DialOptions, MemberConnection } from './member-connection.ts';

/**
 * How often the member list is refreshed. If all known members are replaced within this time, the client can no longer
 * reach the cluster.
 */
const DISCOVERY_INTERVAL_MS = 10_000;
/** A cluster of one or two members is likely to grow, and may then lose the only member that this client knows. */
const SMALL_CLUSTER_DISCOVERY_INTERVAL_MS = 1_000;
const DISCOVERY_TIMEOUT_MS = 2_000;
/** A member that failed is dialed again after this time, even if another one's name lookup is still pending. */
const REDIAL_MS = 3_000;

export interface FailoverOptions {
  readonly endpoints: Endpoints;
  readonly clock: Clock;
  readonly tls: ConnectOptions['tls'];
  readonly user: User | undefined;
  readonly onConnection?: (event: ConnectionEvent) => void;
  /** Called if another member is far quicker than the current one. Without it, members are not compared. */
  readonly onSlowMember?: MemberComparisonOptions['onSlowMember'];
  readonly onTraffic?: DialOptions['onTraffic'];
  /** Whether to leave `endpoints` as they are. By default, the addresses in the member list are added. */
  readonly isStatic?: boolean | undefined;
  /** If false, `getConnection` rejects as soon as no member is reachable. Default: true. */
  readonly waitForReady?: boolean | undefined;
  /** Whether to skip members that have no leader. Default: true. */
  readonly needsLeader?: boolean | undefined;
}

interface Waiter {
  readonly resolve: () => void;
  readonly reject: (error: ClientError) => void;
}

export class Failover {
  /** The last connection error of each member, by address. */
  readonly #failures = new Map<string, ClientError>();
  readonly #options: FailoverOptions;
  readonly #closeController = new AbortController();
  readonly #connections = new Set<MemberConnection>();
  readonly #waiters = new Set<Waiter>();
  #current: MemberConnection | null = null;
  #comparison: Promise<MemberComparison> | null = null;
  /** The connection to a slow member that was just left. Its token spares the next connection a login. */
  #abandoned: MemberConnection | undefined;
  #isReconnecting = false;

  constructor(options: FailoverOptions) {
    this.#options = options;
  }

  /** The last error of each member, by address. */
  get lastErrors(): Map<string, string> {
    const { endpoints } = this.#options;
    return new Map(
      endpoints
        .inDialOrder()
        .map(({ address }) => [address, this.#failures.get(address)?.message ?? 'no response yet']),
    );
  }

  /** The failure that best explains why there is no connection. */
  get connectFailure(): ClientError | null {
    // Configured addresses come first. Behind a proxy, the advertised ones may never have been reachable.
    return summarizeConnectFailures(
      this.#options.endpoints.all.flatMap(({ address }) => this.#failures.get(address) ?? []),
    );
  }

  /** The current connection, or null if none is usable. */
  get usableConnection(): MemberConnection | null {
    return this.#current?.isUsable === true ? this.#current : null;
  }

  /**
   * Waits for a connection. If `signal` is aborted first, rejects with its reason. Also rejects if the credentials are
   * wrong, or if TLS fails with every member and has never worked.
   */
  async getConnection(signal: AbortSignal): Promise<MemberConnection> {
    for (;;) {
      if (signal.aborted) throw signal.reason;
      const { usableConnection } = this;
      if (usableConnection !== null) return usableConnection;
      void this.#reconnect();
      await this.#waitForConnection(signal);
    }
  }

  /** Begins to connect in the background, unless there is a connection. */
  preconnect(): void {
    if (this.usableConnection === null) void this.#reconnect();
  }

  /** Sends new requests to another member. Requests in flight may still complete on the old connection. */
  failOver(connection: MemberConnection, reason: string): void {
    // The client has already failed over from this connection.
    if (this.#current !== connection) return;
    this.#current = null;
    connection.retire();
    this.#options.endpoints.onFailed(connection.endpoint);
    this.#emitConnectionEvent('down', connection.endpoint, reason);
    void this.#reconnect();
  }

  /** Fails over from a slow member. With `endsCalls`, its calls and watches fail, so that they continue elsewhere. */
  leave({ address }: Endpoint, reason: string, endsCalls: boolean): void {
    for (const connection of this.#connections) {
      if (connection.endpoint.address !== address) continue;
      if (connection === this.#current) this.#abandoned = connection;
      this.failOver(connection, reason);
      if (endsCalls) connection.close();
    }
  }

  /** Replaces a healthy connection once the new one is open, so that no call waits or fails. It never rejects. */
  async moveTo(endpoint: Endpoint, reason: string): Promise<void> {
    const previous = this.#current;
    if (previous === null || previous.endpoint.address === endpoint.address) return;
    const connection = await this.open(endpoint, previous).catch(() => null);
    if (connection === null || this.#current !== previous) return connection?.close();
    this.#emitConnectionEvent('down', previous.endpoint, reason);
    previous.isReplaced = true;
    this.#setCurrent(connection);
  }

  /** Calls `query` for each member, on a dedicated connection. Returns the outcomes by address, and none rejects. */
  queryEachMember<T>(query: (connection: MemberConnection) => Promise<T>): [string, Promise<T | ClientError>][] {
    return this.#options.endpoints.inDialOrder().map((endpoint) => [
      endpoint.address,
      this.open(endpoint)
        .then((connection) => query(connection).finally(() => connection.close()))
        .catch(toConnectError),
    ]);
  }

  close(): void {
    this.#closeController.abort();
    for (const connection of this.#connections) connection.close();
    this.#connections.clear();
    this.#current = null;
  }

  #waitForConnection(signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const settle = (settlePromise: () => void): void => {
        this.#waiters.delete(waiter);
        signal.removeEventListener('abort', onAbort);
        settlePromise();
      };
      const waiter: Waiter = {
        resolve: () => settle(resolve),
        reject: (error) => settle(() => reject(error)),
      };
      const onAbort = (): void => waiter.resolve();
      signal.addEventListener('abort', onAbort, { once: true });
      this.#waiters.add(waiter);
    });
  }

  async #reconnect(): Promise<void> {
    if (this.#isReconnecting || this.#closeController.signal.aborted) return;
    this.#isReconnecting = true;
    const backoff = new Backoff(this.#options.clock);
    const failures = new FailureStreak(this.#options.clock);
    while (!this.#closeController.signal.aborted) {
      const connection = await this.#dialAny();
      this.#abandoned = undefined;
      if (connection !== null) {
        this.#setCurrent(connection);
        break;
      }
      const permanentError = this.#findPermanentFailure();
      const { connectFailure } = this;
      if (permanentError !== null) for (const { reject } of this.#waiters) reject(permanentError);
      else if (connectFailure !== null && this.#waiters.size > 0 && this.#options.endpoints.hasConnected)
        failures.report(connectFailure);
      await backoff.wait(this.#closeController.signal, true);
    }
    this.#isReconnecting = false;
  }

  /**
   * Members that report no leader are redialed, because they may elect one at any time. Waiting for an unresponsive
   * member to time out would take seconds, and a short lease could expire meanwhile.
   */
  #dialAny(): Promise<MemberConnection | null> {
    const { endpoints, clock } = this.#options;
    let winner: MemberConnection | undefined;
    const dial = async (endpoint: Endpoint): Promise<MemberConnection> => {
      const connection = await this.#dial(endpoint);
      winner ??= connection;
      if (connection !== winner) connection.close();
      return winner;
    };
    const shouldRedial = ({ address }: Endpoint, sinceFailureMs: number): boolean =>
      !this.#closeController.signal.aborted &&
      (sinceFailureMs >= REDIAL_MS || this.#failures.get(address)?.code === 'NoLeader');
    return dialInTurn(endpoints.inDialOrder(), dial, clock, shouldRedial).catch(() => null);
  }

  async #dial(endpoint: Endpoint): Promise<MemberConnection> {
    const { endpoints } = this.#options;
    try {
      const connection = await this.open(endpoint, this.#abandoned);
      this.#failures.delete(endpoint.address);
      return connection;
    } catch (error) {
      endpoints.onFailed(endpoint);
      this.#failures.set(endpoint.address, toConnectError(error));
      throw error;
    }
  }

  /** Opens a connection that the caller must close. */
  open(endpoint: Endpoint, loginFrom?: MemberConnection): Promise<MemberConnection> {
    const { tls, user, needsLeader, onTraffic } = this.#options;
    const { cluster } = this.#options.endpoints;
    const onUnhealthy = (connection: MemberConnection, reason: string): void => this.failOver(connection, reason);
    const onSlowCall = (connection: MemberConnection): void => this.#onSlowCall(connection);
    const callbacks = { onUnhealthy, onSlowCall, onTraffic };
    const { signal } = this.#closeController;
    return openConnection(tls, { endpoint, cluster, user, needsLeader, loginFrom, signal, ...callbacks });
  }

  #onSlowCall(connection: MemberConnection): void {
    const { clock, endpoints, onSlowMember } = this.#options;
    if (onSlowMember === undefined || connection !== this.#current || endpoints.all.length === 1) return;
    const options = {
      clock,
      endpoints,
      onSlowMember,
      closeSignal: this.#closeController.signal,
      open: this.open.bind(this),
    };
    this.#comparison ??= import('./member-comparison.ts').then((module) => new module.MemberComparison(options));
    // If the module cannot be loaded, as after a deployment has replaced it, the client merely stays.
    this.#comparison.then(
      (comparison) => comparison.onSlowCall(connection),
      () => undefined,
    );
  }

  #setCurrent(connection: MemberConnection): void {
    if (this.#closeController.signal.aborted) return connection.close();
    const { endpoints } = this.#options;
    const { endpoint } = connection;
    endpoints.onConnected(endpoint);
    // A previous connection is still current here if it has reached its stream limit, or after `moveTo`.
    this.#current?.retire();
    this.#current = connection;
    this.#connections.add(connection);
    void this.#discoverMembers(connection);
    connection.onClosed((reason) => {
      this.#connections.delete(connection);
      this.failOver(connection, reason?.message ?? 'the connection was closed');
    });
    this.#emitConnectionEvent('up', endpoint);
    for (const { resolve } of this.#waiters) resolve();
  }

  /**
   * Refreshes the member list periodically, because members may be replaced while the connection lasts. The request
   * doubles as a heartbeat: it keeps NAT routers from dropping an idle connection, and it detects a dead connection.
   * Otherwise the next write would discover the failure, and its outcome would be unknown.
   */
  async #discoverMembers(connection: MemberConnection): Promise<void> {
    const { endpoints, clock, isStatic } = this.#options;
    while (this.#current === connection) {
      if (isStatic !== true) endpoints.setDiscovered(connection.addresses);
      const isSmall = isStatic !== true && [1, 2].includes(connection.addresses.length);
      const intervalMs = isSmall ? SMALL_CLUSTER_DISCOVERY_INTERVAL_MS : DISCOVERY_INTERVAL_MS;
      await clock.sleep(intervalMs, this.#closeController.signal, true);
      if (this.#current !== connection) return;
      await connection.probe(DISCOVERY_TIMEOUT_MS).catch((error: Error) => this.failOver(connection, error.message));
    }
  }

  /** Returns the error that no retry can fix, or null if a later attempt may succeed. */
  #findPermanentFailure(): ClientError | null {
    const failures = [...this.#failures.values()];
    const authFailure = failures.find(({ code }) => code === 'Unauthenticated');
    if (authFailure !== undefined) return authFailure;
    // A member that reports `NoLeader` is reachable, and an election may soon succeed. So is one that is slow to respond.
    const isAnyMemberReachable = failures.some(
      ({ code, cause }) =>
        code === 'NoLeader' || (cause instanceof GrpcError && cause.code === GrpcCode.deadlineExceeded),
    );
    if (this.#options.waitForReady === false && !isAnyMemberReachable) return this.connectFailure;
    if (this.#options.endpoints.hasConnected) return null;
    const isDefiniteTlsFailure = ({ code, cause }: ClientError): boolean =>
      code === 'NotTrusted' && !(cause instanceof GrpcError && cause.mayBeCertificateRejection);
    return failures.every(isDefiniteTlsFailure) ? (failures[0] ?? null) : null;
  }

  #emitConnectionEvent(type: ConnectionEvent['type'], { address }: Endpoint, reason?: string): void {
    if (this.#closeController.signal.aborted) return;
    this.#options.onConnection?.({ type, endpoint: address, ...(reason === undefined ? {} : { reason }) });
  }
}

/** Classifies the error of a failed attempt to connect. */
export function toConnectError(error: unknown): ClientError {
  const details = { cause: error };
  // Anything but a `GrpcError` was thrown by the user's `tls` callback.
  if (!(error instanceof GrpcError)) return new ClientError('NotTrusted', 'notApplied', String(error), details);
  const { code, text } = classifyFailure(error);
  if (explainTlsFailure(error.cause) !== null || error.mayBeCertificateRejection)
    return new ClientError('NotTrusted', 'notApplied', text, details);
  if (code === 'NoLeader' || code === 'Unauthenticated') return new ClientError(code, 'notApplied', text, details);
  return new ClientError('NoAnswer', 'notApplied', text, details);
}
