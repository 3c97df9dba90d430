/** The outgoing connection to one peer through other members, while the direct one is broken (README.md, steps 2 and 4). */
import type { Socket } from 'node:net';
import type { Connection } from '../connection.ts';
import type { ConnectionHandlers } from '../peer.ts';

/** Route requests may have been sent before a new connection, or this member's late keep-alive, has arrived. */
const QUIET_PERIODS = 0.4;
/** Keep-alives and dial attempts are at most one period apart, plus this process's delays. */
const OVERDUE_PERIODS = 1.25;
/** An attempt gets a period for each relay, and one more for each failure before it, up to this many. */
const MAX_EXTRA_PERIODS = 4;
/** A direct dial gets at most one head start in this time. */
const HEAD_START_INTERVAL_PERIODS = 10;
/** How long a route with several relays waits for a shorter one. */
const SHORTER_ROUTE_PERIODS = 0.1;

export interface TunnelOptions {
  readonly periodMs: number;
  /** Like `Relay.open`, for a stream through these relays to the peer. */
  readonly openStream: (relays: readonly number[], onReady: (stream: Socket) => void) => Socket | null;
  readonly handshake: (stream: Socket, handlers: ConnectionHandlers) => Connection;
  /** Called when the connection opens, with its relays, or with null when the direct one has replaced it. */
  readonly onRouteChange: (relays: readonly number[] | null) => void;
}

/** What the tunnel needs from the `Peer` that owns it. */
export interface TunnelOwner {
  readonly onOpen: () => void;
  readonly onLost: () => void;
  /**
   * Replaces a direct connection that may date from before the peer's restart: a dial older than `staleAfterMs`, or an
   * open connection if `isOpenSuspect`. Returns whether there was one.
   */
  readonly redial: (staleAfterMs: number, isOpenSuspect: boolean) => boolean;
}

type Route = readonly number[];

/** How frames reach the peer: `direct` ─► `relayed` ◄─► `lost`. A new direct connection ends both of the latter. */
type Link =
  | { readonly state: 'direct' }
  | { readonly state: 'relayed'; readonly relays: Route; readonly connection: Connection }
  | { readonly state: 'lost'; readonly relays: Route };

/**
 * The search for a route: `idle` ─► `choosing` the shortest offer ─► `dialling` ─► `idle`. It runs beside the link,
 * which stays until a new connection is open, so a false alarm loses nothing.
 */
type Search =
  | { readonly state: 'idle' }
  | { readonly state: 'choosing'; readonly relays: Route; readonly timer: NodeJS.Timeout }
  | { readonly state: 'dialling'; readonly stream: Socket };

/** The failed attempts since the last connection. Their routes are skipped, until a whole request offers no other. */
const createFailures = () => ({ count: 0, routes: new Set<string>(), skippedRequestId: null as number | null });

export class Tunnel {
  readonly #options: TunnelOptions;
  readonly #owner: TunnelOwner;
  #link: Link = { state: 'direct' };
  #search: Search = { state: 'idle' };
  #failures = createFailures();
  #keepAliveAtMs = -Infinity;
  #quietUntilMs = -Infinity;
  #redialledAtMs = -Infinity;
  #requestedAtMs = -Infinity;

  constructor(options: TunnelOptions, owner: TunnelOwner) {
    this.#options = options;
    this.#owner = owner;
  }

  get connection(): Connection | null {
    return this.#link.state === 'relayed' ? this.#link.connection : null;
  }

  get relays(): readonly number[] {
    return this.#link.state === 'relayed' ? this.#link.relays : [];
  }

  /**
   * Whether a direct connection must prove that it carries large packets, because the last one failed. A peer that holds
   * a tunnel, or asks for one, understands the padding (T6).
   */
  get isDirectLinkSuspect(): boolean {
    return this.#link.state === 'relayed' || performance.now() - this.#requestedAtMs < this.#options.periodMs;
  }

  /** Called when this member begins to dial the peer, and each time its keep-alive is due. */
  onKeepAliveDue(): void {
    if (this.#isKeepAliveLate()) this.#beQuiet();
    this.#keepAliveAtMs = performance.now();
  }

  /** Called when the peer says that it does not hear this member. `relays` is empty if it said so directly. */
  onRouteRequest(requestId: number, relays: readonly number[]): void {
    // The peer's silence is this member's own fault if its keep-alives were late (T1).
    if (this.#isKeepAliveLate() || performance.now() < this.#quietUntilMs) return;
    this.#requestedAtMs = performance.now();
    if (this.#redialFirst(relays.length === 0) || relays.length === 0 || this.#search.state === 'dialling') return;
    const failures = this.#failures;
    if ((failures.skippedRequestId ?? requestId) !== requestId) failures.routes.clear();
    failures.skippedRequestId = failures.routes.has(relays.join()) ? requestId : null;
    if (failures.skippedRequestId === null) this.#offer(relays);
  }

  /** A rejection proves that the link works, at least until the next attempt is due (T1). */
  onDirectRejection(): void {
    this.#beQuiet(OVERDUE_PERIODS);
  }

  onDirectConnection(): void {
    this.#becomeConnected({ state: 'direct' });
  }

  /** Ends the tunnel without `onLost`. Frames that were already written are still sent. */
  close(): void {
    this.#abandonSearch();
    if (this.#link.state !== 'relayed') return;
    const { relays, connection } = this.#link;
    this.#link = { state: 'lost', relays };
    connection.flush();
    connection.close();
  }

  /**
   * A peer that lost its power has left connections that TCP will not end for seconds, so a new direct one gets a head
   * start (T1). Only the peer's own word, which no other member can forge, closes an open connection (T2).
   */
  #redialFirst(isFromPeer: boolean): boolean {
    const nowMs = performance.now();
    const { periodMs } = this.#options;
    if (this.#link.state !== 'direct' || nowMs - this.#redialledAtMs < HEAD_START_INTERVAL_PERIODS * periodMs)
      return false;
    if (!this.#owner.redial(QUIET_PERIODS * periodMs, isFromPeer)) return false;
    this.#redialledAtMs = nowMs;
    this.#beQuiet();
    return true;
  }

  #isKeepAliveLate(): boolean {
    return performance.now() - this.#keepAliveAtMs > OVERDUE_PERIODS * this.#options.periodMs;
  }

  #beQuiet(periods = QUIET_PERIODS): void {
    this.#quietUntilMs = performance.now() + periods * this.#options.periodMs;
  }

  #becomeConnected(link: Link): void {
    const [before, after = null] = [this.#link, link].map((each) => (each.state === 'direct' ? null : each.relays));
    this.close();
    this.#link = link;
    this.#failures = createFailures();
    this.#beQuiet();
    if (before?.join() !== after?.join()) this.#options.onRouteChange(after);
  }

  #abandonSearch(): void {
    const search = this.#search;
    this.#search = { state: 'idle' };
    if (search.state === 'choosing') clearTimeout(search.timer);
    if (search.state === 'dialling') search.stream.destroy();
  }

  #offer(relays: Route): void {
    if (this.#search.state === 'choosing' && relays.length >= this.#search.relays.length) return;
    this.#abandonSearch();
    if (relays.length === 1) return this.#dial(relays);
    const timer = setTimeout(() => this.#dial(relays), SHORTER_ROUTE_PERIODS * this.#options.periodMs);
    this.#search = { state: 'choosing', relays, timer };
  }

  #dial(relays: Route): void {
    const { periodMs, openStream, handshake } = this.#options;
    /** Returns whether this attempt was still the current one. */
    const endAttempt = (): boolean => {
      clearTimeout(timer);
      const isCurrent = this.#search.state === 'dialling' && this.#search.stream === stream;
      if (isCurrent) this.#search = { state: 'idle' };
      return isCurrent;
    };
    const stream = openStream(relays, (readyStream) => {
      const connection = handshake(readyStream, {
        onOpen: () => {
          if (!endAttempt()) return;
          this.#becomeConnected({ state: 'relayed', relays, connection });
          this.#owner.onOpen();
        },
        onClose: () => {
          readyStream.destroy();
          if (this.connection !== connection) return;
          this.#link = { state: 'lost', relays };
          this.#owner.onLost();
        },
      });
    });
    this.#search = stream === null ? { state: 'idle' } : { state: 'dialling', stream };
    if (stream === null) return;
    const periods = relays.length + Math.min(this.#failures.count, MAX_EXTRA_PERIODS);
    const timer = setTimeout(() => stream.destroy(), periods * periodMs);
    stream.once('close', () => {
      if (!endAttempt()) return;
      this.#failures.count++;
      this.#failures.routes.add(relays.join());
    });
  }
}
