/** The outgoing connection to one peer through other members, while the direct one is broken (README.md, steps 2 and 4). */
import type { Socket } from 'node:net';
import type { Connection } from '../connection.ts';
import type { ConnectionHandlers } from '../peer.ts';

/** Route requests may have been sent before a new connection, or this member's late keep-alive, has arrived. */
const QUIET_PERIODS = 0.5;
/** An attempt gets a period for each relay, and one more for each failure before it, up to this many. */
const MAX_EXTRA_PERIODS = 4;
/** A direct connection that breaks again within this time has relapsed. */
const RELAPSE_PERIODS = 10;
const MIN_HOLD_PERIODS = 2;
const MAX_HOLD_PERIODS = 64;

export interface TunnelOptions {
  readonly periodMs: number;
  /** Like `Relay.open`, for a stream through these relays to the peer. */
  readonly openStream: (relays: readonly number[], onReady: (stream: Socket) => void) => Socket | null;
  readonly handshake: (stream: Socket, handlers: ConnectionHandlers) => Connection;
  /** Called when the connection opens, with its relays, or with null when the direct one has replaced it. */
  readonly onRouteChange: (relays: readonly number[] | null) => void;
}

/** What the tunnel tells its peer. */
export interface TunnelEvents {
  readonly onOpen: () => void;
  readonly onLost: () => void;
}

export class Tunnel {
  readonly #options: TunnelOptions;
  readonly #events: TunnelEvents;
  #current: { readonly relays: readonly number[]; readonly connection: Connection } | null = null;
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
  #linkBackAtMs = -Infinity;
  #holdPeriods = 0;
  #holdUntilMs = -Infinity;

  constructor(options: TunnelOptions, events: TunnelEvents) {
    this.#options = options;
    this.#events = events;
  }

  get connection(): Connection | null {
    return this.#current?.connection ?? null;
  }

  get relays(): readonly number[] {
    return this.#current?.relays ?? [];
  }

  /** Whether direct dialling must wait, because the link has relapsed and the tunnel works. */
  get holdsDirectDial(): boolean {
    return this.#current !== null && performance.now() < this.#holdUntilMs;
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
    this.#holdUntilMs = -Infinity;
    if (relays.length === 0 || this.#attempt !== null) return;
    if (this.#skippedRequestId !== null && this.#skippedRequestId !== requestId) this.#failedRoutes.clear();
    this.#skippedRequestId = this.#failedRoutes.has(relays.join()) ? requestId : null;
    if (this.#skippedRequestId === null) this.#dial(relays);
  }

  onDirectConnection(): void {
    this.close();
    this.#onConnected();
    if (this.#reportedRoute === null) return;
    this.#reportedRoute = null;
    this.#linkBackAtMs = performance.now();
    this.#options.onRouteChange(null);
  }

  /** Ends the tunnel without `onLost`. Frames that were already written are still sent. */
  close(): void {
    this.#attempt?.destroy();
    this.#attempt = null;
    this.connection?.flush();
    this.connection?.close();
    this.#current = null;
  }

  #isKeepAliveLate(): boolean {
    return performance.now() - this.#keepAliveAtMs > (1 + QUIET_PERIODS / 2) * this.#options.periodMs;
  }

  #beQuiet(): void {
    this.#quietUntilMs = performance.now() + QUIET_PERIODS * this.#options.periodMs;
  }

  #onConnected(): void {
    this.#beQuiet();
    this.#consecutiveFailures = 0;
    this.#failedRoutes.clear();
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
          this.#events.onLost();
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
    if (this.#reportedRoute === null) this.#holdIfRelapsed();
    if (this.#reportedRoute !== relays.join()) this.#options.onRouteChange(relays);
    this.#reportedRoute = relays.join();
    this.#events.onOpen();
  }

  #holdIfRelapsed(): void {
    const nowMs = performance.now();
    const { periodMs } = this.#options;
    const hasRelapsed = nowMs - this.#linkBackAtMs < RELAPSE_PERIODS * periodMs;
    this.#holdPeriods = hasRelapsed ? Math.min(MAX_HOLD_PERIODS, Math.max(MIN_HOLD_PERIODS, 2 * this.#holdPeriods)) : 0;
    this.#holdUntilMs = nowMs + this.#holdPeriods * periodMs;
  }
}
