/**
 * Chooses the member for register requests. The client stays with one ready member until that fails. Connections to the
 * others stay open, because a session may have to look for the member that has its writes.
 */
import { StatusResponse } from '../generated/polder/registers/v1/registers.ts';
import type { GrpcClient } from '../grpc/client.ts';
import { GrpcCode, GrpcError } from '../grpc/status.ts';
import { waitAtMost } from '../support/deadline.ts';
import { ClientError } from '../support/error.ts';
import { SLOW_CALL_MS, SLOW_FACTOR } from '../transport/http2/call-history.ts';
import { dialInTurn, openConnection } from '../transport/http2/dialer.ts';
import type { Endpoint } from '../transport/http2/endpoints.ts';
import { type FailoverOptions, toConnectError } from '../transport/http2/failover.ts';
import type { MemberConnection } from '../transport/http2/member-connection.ts';
import type { OwnCluster } from '../transport/remote/own-cluster.ts';
import { type CallEnvironment, type MemberSource, SERVICE } from './member-source.ts';

const PROBE_TIMEOUT_MS = 2_000;
/** A connection that was idle for this long is probed first, because a write on a dead one has an unknown outcome. */
const IDLE_MS = 10_000;
/** The pause between two searches for a member with a majority. */
const MAJORITY_SEARCH_PAUSE_MS = 1_000;
/** For this long after a search has failed, calls do not wait for the next one. */
const MAJORITY_SEARCH_MEMORY_MS = 30_000;
/** While calls are slow, their member is asked this often whether it is the cause. */
const SLOW_CHECK_INTERVAL_MS = 1_000;

type MembersOptions = Pick<FailoverOptions, 'endpoints' | 'tls' | 'user'> & CallEnvironment;

interface MemberReport extends Pick<StatusResponse, 'isInMinority' | 'isSlow'> {
  readonly clockOffsetMs: number;
  readonly roundTripMs: number;
}

export class RegisterMembers implements MemberSource {
  readonly #options: MembersOptions;
  readonly #connections = new Map<string, MemberConnection>();
  readonly #dials = new Map<string, Promise<MemberConnection>>();
  /**
   * Each member's last status, by address. `clockOffsetMs` is its wall clock minus this process's monotonic clock. Latency
   * only lowers that estimate.
   */
  readonly #reports = new Map<string, MemberReport>();
  #current: MemberConnection | null = null;
  #lastUsedMs = 0;
  #nextSlowCheckMs = 0;
  /** The search for the next current member, which all waiting calls share. */
  #search: Promise<MemberConnection> | null = null;
  #majoritySearch: Promise<void> | null = null;
  /** The last result of `findMajority`. */
  #majority = { connection: null as MemberConnection | null, atMs: Number.NEGATIVE_INFINITY };

  constructor(options: MembersOptions) {
    this.#options = options;
    options.closeSignal.addEventListener('abort', () => {
      for (const connection of this.#connections.values()) connection.close();
    });
  }

  current(tried: ReadonlySet<string>): MemberConnection | null {
    const current = this.#current;
    const nowMs = this.#options.clock.monotonicMs();
    if (current?.isUsable !== true || tried.has(current.endpoint.address) || nowMs > this.#lastUsedMs + IDLE_MS)
      return null;
    this.#lastUsedMs = nowMs;
    return current;
  }

  find(tried: ReadonlySet<string>): Promise<MemberConnection> {
    if (tried.size > 0) return this.#findAmongOthers(tried);
    this.#search ??= this.#findAmongOthers(new Set()).finally(() => {
      this.#search = null;
    });
    return this.#search;
  }

  async findMajority(minority: MemberConnection, waitMs: number): Promise<MemberConnection | null> {
    const { clock } = this.#options;
    const { connection, atMs } = this.#majority;
    const ageMs = clock.monotonicMs() - atMs;
    if (connection?.isUsable === true && connection !== minority && ageMs < IDLE_MS) return connection;
    if (connection !== null || ageMs >= MAJORITY_SEARCH_PAUSE_MS)
      this.#majoritySearch ??= this.#searchMajority(minority.endpoint);
    if (connection === null && ageMs < MAJORITY_SEARCH_MEMORY_MS) return null;
    await waitAtMost(this.#options, { timeoutMs: waitMs }, this.#majoritySearch);
    if (this.#majoritySearch !== null) this.#majority = { connection: null, atMs: clock.monotonicMs() };
    return this.#majority.connection;
  }

  async #searchMajority(minority: Endpoint): Promise<void> {
    const connection = await this.#findOther(minority, ({ isInMinority }) => !isInMinority);
    this.#majority = { connection, atMs: this.#options.clock.monotonicMs() };
    this.#majoritySearch = null;
  }

  /** Asks all other members at once, and resolves with the first whose report is suitable. */
  #findOther(excluded: Endpoint, isSuitable: (report: MemberReport) => boolean): Promise<MemberConnection | null> {
    const others = this.#options.endpoints.inDialOrder().filter(({ address }) => address !== excluded.address);
    const attempts = others.map(async (endpoint) => {
      const connection = await this.#dial(endpoint);
      return isSuitable(this.#reports.get(endpoint.address) as MemberReport) ? connection : Promise.reject();
    });
    return Promise.any(attempts).catch(() => null);
  }

  toMemberTime({ endpoint }: MemberConnection, monotonicMs: number): bigint {
    return BigInt(Math.ceil(monotonicMs + (this.#reports.get(endpoint.address)?.clockOffsetMs as number)));
  }

  leave(connection: MemberConnection): void {
    if (this.#majority.connection === connection) this.#majority.atMs = Number.NEGATIVE_INFINITY;
    if (this.#current !== connection) return;
    this.#current = null;
    this.#options.endpoints.onFailed(connection.endpoint);
  }

  /** No read of a register waits for the disk, so only the member itself can tell that it is slow. */
  onAttemptEnded(connection: MemberConnection, durationMs: number): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (durationMs <= SLOW_CALL_MS || connection !== this.#current || nowMs < this.#nextSlowCheckMs) return;
    this.#nextSlowCheckMs = nowMs + SLOW_CHECK_INTERVAL_MS;
    this.#leaveIfSlow(connection, durationMs).catch(() => undefined);
  }

  async #leaveIfSlow(connection: MemberConnection, durationMs: number): Promise<void> {
    if (this.#options.endpoints.all.length === 1 || this.#options.closeSignal.aborted) return;
    await this.#dial(connection.endpoint);
    if (this.#reports.get(connection.endpoint.address)?.isSlow !== true) return;
    const isQuick = ({ isSlow, isInMinority, roundTripMs }: MemberReport): boolean =>
      !isSlow && !isInMinority && SLOW_FACTOR * roundTripMs < durationMs;
    const quick = await this.#findOther(connection.endpoint, isQuick);
    if (quick === null || this.#current !== connection) return;
    this.leave(connection);
    this.#current = quick;
  }

  async #findAmongOthers(tried: ReadonlySet<string>): Promise<MemberConnection> {
    const { endpoints, clock } = this.#options;
    const rank = ({ address }: Endpoint): number => (address === this.#current?.endpoint.address ? 0 : 1);
    const candidates = endpoints
      .inDialOrder()
      .filter(({ address }) => !tried.has(address))
      .toSorted((a, b) => rank(a) - rank(b));
    const connection = await dialInTurn(candidates, (endpoint) => this.#dial(endpoint), clock).catch(
      ({ errors }: AggregateError) => Promise.reject(toDialError(candidates, errors)),
    );
    if (this.#current?.isUsable !== true || !tried.has(this.#current.endpoint.address)) {
      this.#current = connection;
      this.#lastUsedMs = clock.monotonicMs();
    }
    return connection;
  }

  #dial(endpoint: Endpoint): Promise<MemberConnection> {
    const { address } = endpoint;
    const dial = this.#dials.get(address) ?? this.#openOrProbe(endpoint).finally(() => this.#dials.delete(address));
    this.#dials.set(address, dial);
    return dial;
  }

  async #openOrProbe(endpoint: Endpoint): Promise<MemberConnection> {
    const known = this.#connections.get(endpoint.address);
    if (
      known?.isUsable === true &&
      (await known.refreshMembers(PROBE_TIMEOUT_MS).then(
        () => true,
        () => false,
      ))
    )
      return known;
    known?.retire();
    const { endpoints, tls, user, clock, closeSignal } = this.#options;
    // A login would need the leader, so each request carries the password.
    const credentials = user && Buffer.from(`${user.name}:${user.password}`).toString('base64');
    const connection = await openConnection(tls, {
      endpoint,
      cluster: endpoints.cluster,
      user: undefined,
      leaderless: {
        metadata: credentials === undefined ? {} : { authorization: `Basic ${credentials}` },
        probe: async (grpc, timeoutMs) => {
          const sentAtMs = clock.monotonicMs();
          const { wallMs, isInMinority, isSlow } = await checkReady(grpc, endpoint, endpoints.cluster, timeoutMs);
          const nowMs = clock.monotonicMs();
          const times = { clockOffsetMs: Number(wallMs) - nowMs, roundTripMs: nowMs - sentAtMs };
          this.#reports.set(endpoint.address, { ...times, isInMinority, isSlow });
        },
      },
      onUnhealthy: (unhealthy) => this.leave(unhealthy),
    });
    endpoints.hasConnected = true;
    this.#connections.set(endpoint.address, connection);
    if (closeSignal.aborted) connection.close();
    return connection;
  }
}

function toDialError(endpoints: readonly Endpoint[], causes: readonly unknown[]): ClientError {
  const cause = causes.find((each) => each instanceof GrpcError && each.code === GrpcCode.unimplemented);
  if (cause !== undefined) {
    const message = 'This cluster has no registers: only Polder serves them. With etcd, use get and put.';
    return new ClientError('Misused', 'notApplied', message, { cause });
  }
  const errors = causes.map(toConnectError);
  const reasons = errors.map(({ message }, i) => `\n${endpoints[i]?.address}: ${message}`).join('');
  const code = errors.find((error) => error.code === 'NotTrusted')?.code ?? 'NoAnswer';
  return new ClientError(code, 'notApplied', `No member is ready to serve the registers.${reasons}`, {
    cause: causes[0],
  });
}

/** Sends no credentials, because the address may lead to another cluster. */
async function checkReady(
  grpc: GrpcClient,
  { address }: Endpoint,
  cluster: OwnCluster,
  timeoutMs: number,
): Promise<StatusResponse> {
  const status = StatusResponse.decode(await grpc.call(`${SERVICE}/Status`, new Uint8Array(0), { timeoutMs }));
  const reason = cluster.checkResponder(address, status)?.message ?? status.notReady ?? status.failure;
  if (reason !== undefined) throw new GrpcError(GrpcCode.unavailable, reason, { neverSent: true });
  return status;
}
