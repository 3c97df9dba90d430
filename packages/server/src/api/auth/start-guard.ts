/**
 * Holds client requests until a restarted member has caught up (host/catch-up.ts). Until then, the member cannot
 * authorize requests safely: its state may date from before authentication was enabled.
 * The leaderless registers do not depend on the replicated state. Register requests therefore wait only until the user
 * accounts are known, or until the leader reports that authentication is off.
 */
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import { equalBytes, mayVote, type Network, utf8 } from '@polder/core/internal';
import { CHANNELS } from '../../base/channels.ts';
import { reportFailedWrite } from '../../storage/disk/small-files.ts';
import type { KvHost, KvMachine } from '../../store/member-store.ts';
import { AuthCache } from './auth-cache.ts';

export type GuardedHost = Pick<
  KvHost,
  'machine' | 'options' | 'status' | 'requests' | 'catchUp' | 'links' | 'internalEvents' | 'onStopped'
>;

/** A member that finds no leader within this time after startup serves registers anyway. */
const SERVE_ALONE_AFTER_MS = 1_000;
/** How long a request is held before its client is told to try another member. */
const MAX_WAIT_MS = 2_000;
/**
 * A request that arrives during startup may be held until the member's uptime reaches this value. It exceeds
 * `MAX_WAIT_MS` because the whole cluster may have restarted and must first elect a leader.
 */
const STARTUP_WAIT_MS = 6_000;
/** Maximum wait for status requests. It is short because operators need the status most when the member is stuck. */
const STATUS_WAIT_MS = 500;
const POLL_INTERVAL_MS = 100;
/**
 * How long to trust the leader's "authentication is off" response. It expires because authentication may be enabled
 * later.
 */
const AUTH_OFF_TTL_MS = 500;
const [AUTH_STATE_QUERY, AUTH_OFF_REPLY] = [utf8('?'), utf8('off')];

/**
 * Paths that the guard never rejects, except for etcd's status at a joining member. They either report the member's
 * status, or consult a quorum anyway (login).
 */
const ALWAYS_OPEN_PATHS =
  /^\/(health$|(livez|readyz)(\/\w+)?$|metrics$|version$|grpc\.(health|reflection)\.|etcdserverpb\.(Maintenance\/Status|Auth\/Authenticate)$|polder\/(registers\/)?status$|polder\.registers\.v1\.Registers\/Status$)/;
/** The always-open paths whose responses depend on the replicated state. */
const STATUS_PATHS = /^\/(etcdserverpb\.Maintenance\/Status|polder\/status)$/;
const ETCD_STATUS_PATH = '/etcdserverpb.Maintenance/Status';
/** This message tells clients that nothing was executed, so they fail over to the next member. */
const NO_LEADER_MESSAGE = 'etcdserver: no leader';
/** Paths of the register API. A partitioned member serves them, using its auth cache for authorization. */
const REGISTER_PATHS = /^\/polder(\/registers\/|\.registers\.)/;
/**
 * The route that removes injected link faults. It must stay reachable, because those faults may be what isolates the
 * member.
 */
const LINK_FAULTS_PATH = '/polder/links';

/** Paths of the watch API. They are held until catch-up, because a watch would report replayed changes as new. */
const WATCH_PATHS = /^\/(etcdserverpb\.Watch\/Watch|v3(alpha|beta)?\/watch)$/;

/** Returns whether `path` is served to everybody at any time. */
export function isAlwaysOpen(path: string): boolean {
  return ALWAYS_OPEN_PATHS.test(path);
}

export class StartGuard {
  readonly #host: GuardedHost;
  readonly #cache: AuthCache;
  readonly #startedMs = performance.now();
  readonly #channel: Network;
  #authOffUntilMs = 0;
  #hasSeenLogins = false;

  constructor(host: GuardedHost) {
    this.#host = host;
    this.#cache = new AuthCache(host.options.dataDirectory ?? null);
    this.#channel = host.links.openChannel(CHANNELS.authState, (from, _, frame) => this.#onFrame(from, frame));
    host.requests
      .waitUntil(() => this.isCaughtUp)
      .then(
        () => this.onCaughtUp(),
        () => undefined,
      );
    // Installing a snapshot can change the users without any auth entry being applied. The cache must follow such
    // changes, because it holds the only copy of the users while a damaged store is being repaired.
    host.internalEvents.on('applied', () => {
      if (!this.#cache.isUpToDate(host.machine.auth)) this.onUsersChanged();
    });
    void this.#pollLeader();
  }

  /** Whether a majority has confirmed this member's state since its start. */
  get isCaughtUp(): boolean {
    return this.#host.catchUp.isDone;
  }

  /** Called when a majority has confirmed this member's state. */
  onCaughtUp(): void {
    this.onUsersChanged();
  }

  /** Called after each entry that may have changed the users. */
  onUsersChanged(): void {
    const { machine } = this.#host;
    this.#hasSeenLogins ||= this.isCaughtUp && machine.auth.enabled;
    // During log replay, the cached users may be newer than the state machine's. Do not overwrite them.
    if (!this.isCaughtUp && this.#cache.getUsersIfNewerThan(machine.auth) !== null) return;
    try {
      this.#cache.save(machine.auth);
    } catch (error) {
      reportFailedWrite(
        this.#host,
        error,
        'cannot store the users; after a restart this member may reject all clients until it reaches its peers',
      );
    }
  }

  /** Whether logins are enabled, or have been since this member caught up. A replay of the past does not count. */
  get hasSeenLogins(): boolean {
    return this.#hasSeenLogins || this.users.auth.enabled;
  }

  /** The newest users that this member knows, from its state or from the cache. */
  get users(): Pick<KvMachine, 'auth' | 'findAuthError'> {
    const { machine } = this.#host;
    const cached = this.isCaughtUp ? null : this.#cache.getUsersIfNewerThan(machine.auth);
    return cached === null || cached === 'unreadable' ? machine : cached;
  }

  /**
   * Returns null if `path` can be served now, or else a promise that resolves once it can be served. After a few
   * seconds, the promise rejects with the GrpcError `unavailable`.
   */
  waitUntilReady(path: string): Promise<void> | null {
    if (this.isCaughtUp || this.#canServe(path)) return null;
    // A joining member's store is empty or partly filled, so clients would see the cluster's revision fall.
    if (path === ETCD_STATUS_PATH && !mayVote(this.#host.status().configuration, this.#host.options.self.id))
      return this.#pollUntilReady(path);
    if (isAlwaysOpen(path)) return STATUS_PATHS.test(path) ? this.#host.catchUp.waitAtStartup(STATUS_WAIT_MS) : null;
    return this.#pollUntilReady(path);
  }

  async #pollUntilReady(path: string): Promise<void> {
    const deadlineMs = Math.max(performance.now() + MAX_WAIT_MS, this.#startedMs + STARTUP_WAIT_MS);
    while (!this.#canServe(path)) {
      if (performance.now() > deadlineMs || this.#host.catchUp.isLeaderOverdue)
        throw new GrpcError(GrpcCode.unavailable, NO_LEADER_MESSAGE);
      await this.#host.catchUp.nextPoll();
    }
  }

  #canServe(path: string): boolean {
    const nowMs = performance.now();
    const needsState = path !== LINK_FAULTS_PATH && !REGISTER_PATHS.test(path);
    if (this.isCaughtUp || (!needsState && nowMs < this.#authOffUntilMs)) return true;
    const { isLeaderOverdue, state } = this.#host.catchUp;
    const mayServe = needsState
      ? state === 'alone'
      : isLeaderOverdue || nowMs >= this.#startedMs + SERVE_ALONE_AFTER_MS;
    return mayServe && this.#canServeAlone(path);
  }

  /**
   * Returns whether an isolated member may serve `path`. The member relies on the latest users it knows of, just as it
   * would if it had not restarted.
   */
  #canServeAlone(path: string): boolean {
    const { machine, options } = this.#host;
    const { leader, configuration, registered } = this.#host.status();
    // Keep link faults removable even if a leader is known: the member may hear the leader but be unable to send to it.
    if ((leader !== 0 && path !== LINK_FAULTS_PATH) || WATCH_PATHS.test(path)) return false;
    // A joining member has no vote until it has caught up.
    if (!mayVote(configuration, options.self.id)) return false;
    // An empty directory may belong to a new cluster, or to a member that has lost its disk and so its users.
    if (!registered && path !== LINK_FAULTS_PATH) return false;
    if (this.#cache.getUsersIfNewerThan(machine.auth) === 'unreadable') return false;
    return !this.users.auth.enabled || path === LINK_FAULTS_PATH || REGISTER_PATHS.test(path);
  }

  /**
   * Repeatedly asks the leader whether authentication is off. If so, register requests need not wait for the log
   * replay.
   */
  async #pollLeader(): Promise<void> {
    const { self } = this.#host.options;
    while (!this.isCaughtUp) {
      const isClosed = await this.#host.requests
        .waitUntil(({ leader }) => leader !== 0)
        .then(
          () => false,
          () => true,
        );
      if (isClosed) return;
      const { leader } = this.#host.status();
      if (leader !== 0 && leader !== self.id) this.#channel.send(leader, AUTH_STATE_QUERY);
      await sleep(POLL_INTERVAL_MS, undefined, { ref: false });
    }
  }

  #onFrame(from: number, frame: Uint8Array): void {
    const { leader, role } = this.#host.status();
    if (equalBytes(frame, AUTH_STATE_QUERY)) {
      const isAuthOff = this.isCaughtUp && role === 'leader' && !this.#host.machine.auth.enabled;
      if (isAuthOff) this.#channel.send(from, AUTH_OFF_REPLY);
    } else if (equalBytes(frame, AUTH_OFF_REPLY) && from === leader) {
      this.#authOffUntilMs = performance.now() + AUTH_OFF_TTL_MS;
    }
  }
}
