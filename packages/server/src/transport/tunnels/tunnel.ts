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

export class Tunnel {
  readonly #options: TunnelOptions;
  readonly #owner: TunnelOwner;
  #current: { readonly relays: readonly number[]; readonly connection: Connection } | null = null;
  /** The shortest route offered so far, until it is dialled. */
  #candidate: { readonly relays: readonly number[]; readonly timer: NodeJS.Timeout } | null = null;
  /** The stream of the attempt in progress. */
  #attempt: Socket | null = null;
  #consecutiveFailures = 0;
  /** Routes that have failed are skipped, until a whole request has offered no other. */
  readonly #failedRoutes = new Set<string>();
  #skippedRequestId: number | null = null;
  /** The route that was last reported, until the direct link is back. */
  #reportedRoute: string | null = null;
  #keepAliveAtMs = -Infinity;
  #quietUntilMs = -Infinity;
  #redialledAtMs = -Infinity;
  #requestedAtMs = -Infinity;

  constructor(options: TunnelOptions, owner: TunnelOwner) {
    this.#options = options;
    this.#owner = owner;
  }

  get connection(): Connection | null {
    return this.#current?.connection ?? null;
  }

  get relays(): readonly number[] {
    return this.#current?.relays ?? [];
  }

  /**
   * Whether a direct connection must prove that it carries large packets, because the last one failed. A peer that holds
   * a tunnel, or asks for one, understands the padding (T6).
   */
  get isDirectLinkSuspect(): boolean {
    return this.#current !== null || performance.now() - this.#requestedAtMs < this.#options.periodMs;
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
    if (this.#redialFirst(relays.length === 0) || relays.length === 0 || this.#attempt !== null) return;
    if (this.#skippedRequestId !== null && this.#skippedRequestId !== requestId) this.#failedRoutes.clear();
    this.#skippedRequestId = this.#failedRoutes.has(relays.join()) ? requestId : null;
    if (this.#skippedRequestId === null) this.#offer(relays);
  }

  /** A rejection proves that the link works, at least until the next attempt is due (T1). */
  onDirectRejection(): void {
    this.#beQuiet(OVERDUE_PERIODS);
  }

  onDirectConnection(): void {
    this.close();
    this.#onConnected();
    if (this.#reportedRoute === null) return;
    this.#reportedRoute = null;
    this.#options.onRouteChange(null);
  }

  /** Ends the tunnel without `onLost`. Frames that were already written are still sent. */
  close(): void {
    this.#dropCandidate();
    this.#attempt?.destroy();
    this.#attempt = null;
    this.connection?.flush();
    this.connection?.close();
    this.#current = null;
  }

  /**
   * A peer that lost its power has left connections that TCP will not end for seconds, so a new direct one gets a head
   * start (T1). Only the peer's own word, which no other member can forge, closes an open connection (T2).
   */
  #redialFirst(isFromPeer: boolean): boolean {
    const nowMs = performance.now();
    const { periodMs } = this.#options;
    if (this.#reportedRoute !== null || nowMs - this.#redialledAtMs < HEAD_START_INTERVAL_PERIODS * periodMs)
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

  #onConnected(): void {
    this.#beQuiet();
    this.#consecutiveFailures = 0;
    this.#failedRoutes.clear();
  }

  #offer(relays: readonly number[]): void {
    if (relays.length >= (this.#candidate?.relays.length ?? Infinity)) return;
    this.#dropCandidate();
    if (relays.length === 1) return this.#dial(relays);
    const dial = (): void => {
      this.#candidate = null;
      this.#dial(relays);
    };
    this.#candidate = { relays, timer: setTimeout(dial, SHORTER_ROUTE_PERIODS * this.#options.periodMs) };
  }

  #dropCandidate(): void {
    clearTimeout(this.#candidate?.timer);
    this.#candidate = null;
  }

  /** Any earlier connection stays until the new one is open, so a false alarm loses nothing. */
  #dial(relays: readonly number[]): void {
    const { periodMs, openStream, handshake } = this.#options;
    const stream = openStream(relays, (readyStream) => {
      const connection = handshake(readyStream, {
        onOpen: () => {
          clearTimeout(timer);
          if (this.#attempt === stream) this.#onOpen(relays, connection);
        },
        onClose: () => {
          readyStream.destroy();
          if (this.connection !== connection) return;
          this.#current = null;
          this.#owner.onLost();
        },
      });
    });
    if (stream === null) return;
    this.#attempt = stream;
    const timer = setTimeout(() => stream.destroy(), (relays.length + this.#consecutiveFailures) * periodMs);
    stream.once('close', () => {
      clearTimeout(timer);
      if (this.#attempt !== stream) return;
      this.#attempt = null;
      this.#consecutiveFailures = Math.min(this.#consecutiveFailures + 1, MAX_EXTRA_PERIODS);
      this.#failedRoutes.add(relays.join());
    });
  }

  #onOpen(relays: readonly number[], connection: Connection): void {
    this.#attempt = null;
    this.close();
    this.#current = { relays, connection };
    this.#onConnected();
    if (this.#reportedRoute !== relays.join()) this.#options.onRouteChange(relays);
    this.#reportedRoute = relays.join();
    this.#owner.onOpen();
  }
}
