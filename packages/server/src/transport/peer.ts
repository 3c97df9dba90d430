import type { Socket } from 'node:net';
import { assert, toFrameBuffers } from '@polder/core/internal';
import type { Cancel } from '../base/clock.ts';
import { type Connection, type ConnectionOptions, describeUnresponsivePeer } from './connection.ts';
import type { PeerTraffic, TransportCounters } from './counters.ts';
import type { Hello } from './handshake.ts';
import { FailureDetector, KEEP_ALIVE_FRAME } from './keep-alive.ts';
import { FaultyLink } from './link-faults.ts';
import { RateLimitedLogger, type TransportLogger } from './logger.ts';
import { Pacer, RECEIPT_FRAME } from './pacer.ts';
import type { PeerRecord, PeerRecords } from './peer-records.ts';
import type { PeerSockets } from './peer-sockets.ts';
import { Tunnel, type TunnelOptions } from './tunnels/tunnel.ts';

const MIN_BACKOFF_MS = 50;
const MAX_BACKOFF_MS = 1_000;
/**
 * TCP connect timeout. The kernel retransmits a lost SYN only after 1, 3 and 7 s, so a healed network would go
 * unnoticed for seconds. Giving up early avoids that, because a new attempt sends its SYN immediately. This is the
 * longest timeout with which a SYN still leaves every second.
 */
const CONNECT_TIMEOUT_MS = 2_000;

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface ConnectionHandlers {
  readonly onOpen: (hello: Hello) => void;
  readonly onClose: (wasOpen: boolean) => void;
}

export interface PacingOptions {
  readonly electionTimeoutMs: number;
  /** Must return false for a peer whose release sends no receipts. */
  readonly isPaced: (channel: number) => boolean;
}

export interface PeerOptions {
  readonly id: number;
  readonly counters: TransportCounters;
  readonly logger: TransportLogger;
  readonly random: () => number;
  readonly maxQueueBytes: number;
  readonly pacing: PacingOptions | undefined;
  readonly connect: PeerSockets['connect'];
  /** Performs the handshake on a new outgoing connection. */
  readonly handshake: (
    socket: Socket,
    options: ConnectionHandlers & Pick<ConnectionOptions, 'logger' | 'isRelayed' | 'isPadded' | 'onRejected'>,
  ) => Connection;
  /** Null if tunnels are turned off. */
  readonly tunnel: Omit<TunnelOptions, 'handshake'> | null;
  readonly onLinkChange: (isUp: boolean) => void;
  readonly keepAliveMs: number;
  readonly records: PeerRecords;
}

/** The connections to and from one peer. Reconnects with exponential backoff until closed. */
export class Peer {
  readonly id: number;
  /** The fault injectors for the two directions. */
  readonly inboundLink: FaultyLink;
  readonly outboundLink: FaultyLink;
  /**
   * Whether the peer is in this member's configuration. A peer outside the configuration is forgotten when it
   * disconnects.
   */
  isConfigured: boolean;
  readonly record: PeerRecord;
  /** Connection on which this member receives. */
  incomingConnection: Connection | null = null;
  readonly tunnel: Tunnel | null;
  /** When the route discovery last found the peer silent. */
  foundSilentAtMs = -Infinity;
  /** Size of all received frames. */
  bytesReceived = 0;
  #bytesSent = 0;
  #sendFailures = 0;
  readonly #options: PeerOptions;
  #isLinkBroken = false;
  /** The direct connection, on which this member sends unless a tunnel is open. */
  #outgoingConnection: Connection | null = null;
  /**
   * The configured addresses. They are tried round-robin, together with the address that the peer announced. The
   * handshake verifies which member responds.
   */
  #addresses: readonly Address[] = [];
  #announcedAddress: Address | null = null;
  #dialledAddress: Address | undefined;
  #lastDialAtMs = 0;
  #shouldStayConnected = false;
  #consecutiveFailures = 0;
  #retryTimer: NodeJS.Timeout | null = null;
  readonly #failureDetector: FailureDetector;
  #cancelKeepAlive: Cancel | null = null;
  /** Rate-limits the warnings that each connection attempt would repeat. */
  readonly #rateLimitedLogger: RateLimitedLogger;

  constructor(options: PeerOptions, isConfigured: boolean) {
    this.id = options.id;
    this.isConfigured = isConfigured;
    this.#options = options;
    this.inboundLink = new FaultyLink(options.random);
    this.outboundLink = new FaultyLink(options.random);
    this.#rateLimitedLogger = new RateLimitedLogger(options.logger);
    const { connect, handshake, onLinkChange, records, keepAliveMs } = options;
    this.record = records.get(options.id);
    this.#failureDetector = new FailureDetector(() => (records.clock.nowMs() - this.record.heardAtMs) / keepAliveMs);
    this.tunnel =
      options.tunnel &&
      new Tunnel(
        {
          ...options.tunnel,
          handshake: (stream, handlers) => {
            const socket = connect(this.#addresses[0] as Address, stream);
            return handshake(socket, { ...handlers, logger: this.#rateLimitedLogger, isRelayed: true });
          },
        },
        {
          onOpen: () => this.#onTunnelOpen(),
          onLost: () => onLinkChange(false),
          redial: (staleAfterMs, isOpenSuspect) => this.#redial(staleAfterMs, isOpenSuspect),
        },
      );
  }

  /** Called when bytes have arrived on the incoming connection. */
  onHeard(): void {
    this.record.heardAtMs = this.#options.records.clock.nowMs();
  }

  /** Whether the peer was found silent, and has not been heard since. */
  get isSilent(): boolean {
    return this.foundSilentAtMs > this.record.heardAtMs;
  }

  /** Whether direct connections work in both directions, as far as this side knows. */
  get isNeighbour(): boolean {
    const incoming = this.incomingConnection;
    return this.directAddress !== undefined && incoming?.isOpen === true && !incoming.isRelayed && !this.isSilent;
  }

  /** The address of the direct outgoing connection, if that is open. The handshake has verified who listens there. */
  get directAddress(): Address | undefined {
    return this.#outgoingConnection?.isOpen === true ? this.#dialledAddress : undefined;
  }

  /** The IP address behind `directAddress`. */
  get directIp(): string | undefined {
    return this.#outgoingConnection?.remoteHost;
  }

  /** Whether an injected fault prevents direct connections, as a broken cable would. */
  get isLinkBroken(): boolean {
    return this.#isLinkBroken;
  }

  set isLinkBroken(isBroken: boolean) {
    this.#isLinkBroken = isBroken;
    if (!isBroken) return;
    this.#outgoingConnection?.close();
    if (this.incomingConnection?.isRelayed === false) this.incomingConnection.close();
  }

  get #sendingConnection(): Connection | null {
    return this.tunnel?.connection ?? this.#outgoingConnection;
  }

  /** Whether both directions work, as far as this side knows. */
  get reachable(): boolean {
    const isBlocked = this.inboundLink.fault.type === 'block' || this.outboundLink.fault.type === 'block';
    return this.#sendingConnection?.isOpen === true && this.incomingConnection?.isOpen === true && !isBlocked;
  }

  /** Whether a keep-alive or other data has recently arrived on the incoming connection. */
  get isAlive(): boolean {
    return this.#failureDetector.isAlive(this.incomingConnection);
  }

  get traffic(): PeerTraffic {
    const { id: peer, reachable, bytesReceived } = this;
    const relays = (reachable && this.tunnel?.relays) || [];
    return { peer, reachable, relays, bytesReceived, bytesSent: this.#bytesSent, sendFailures: this.#sendFailures };
  }

  /** The hosts from the configuration, without duplicates. */
  get hosts(): readonly string[] {
    return [...new Set(this.#addresses.map(({ host }) => host))];
  }

  /** Sets the addresses. Reconnects immediately if the first address has changed and is not the one in use. */
  setAddresses(addresses: readonly Address[]): void {
    const [oldAddress, newAddress] = [this.#addresses[0], addresses[0]];
    this.#addresses = addresses;
    if (
      isSameAddress(oldAddress, newAddress) ||
      (this.#outgoingConnection !== null && isSameAddress(this.#dialledAddress, newAddress))
    )
      return;
    this.#consecutiveFailures = 0;
    if (this.#outgoingConnection !== null) this.#outgoingConnection.close();
    else if (this.#shouldStayConnected) this.#dial();
  }

  /**
   * Adds the address that the peer announced when it connected. The peer is evidently up, so this skips the backoff.
   */
  onAddressAnnounced(address: Address): void {
    this.#announcedAddress = address;
    if (this.#retryTimer !== null) this.#dial();
  }

  /** Connects to the peer, and keeps reconnecting until `close`. */
  startDialling(): void {
    if (this.#shouldStayConnected) return;
    this.#shouldStayConnected = true;
    this.onHeard();
    this.tunnel?.onKeepAliveDue();
    this.#scheduleKeepAlive();
    this.#dial();
  }

  /** Called when the peer has sent a keep-alive. */
  onKeepAlive(): void {
    this.#failureDetector.armedConnection = this.incomingConnection;
  }

  /** Drops both connections to an unresponsive peer. Only a new connection can show whether the peer is back. */
  reconnect(): void {
    this.incomingConnection?.close();
    this.#outgoingConnection?.close();
    this.tunnel?.connection?.close();
  }

  writeKeepAlive(frame = KEEP_ALIVE_FRAME): void {
    const connection = this.#sendingConnection;
    // Route requests must not pile up behind a peer that reads nothing.
    if (connection?.isOpen === true && connection.queuedBytes <= this.#options.maxQueueBytes) connection.write(frame);
  }

  transmit(frame: Uint8Array, channel: number): void {
    const { counters, maxQueueBytes } = this.#options;
    const connection = this.#sendingConnection;
    if (connection === null || !connection.isOpen) {
      counters.droppedDisconnected++;
      this.#sendFailures++;
      return;
    }
    // Drop the new frame, because the queued ones are in order and may still be useful.
    if (connection.queuedBytes + frame.length > maxQueueBytes) return this.#countOverflow();
    const buffers = toFrameBuffers(channel, frame);
    const pacer = this.#findPacer(connection, channel);
    if (pacer === null) this.#write(connection, buffers);
    else pacer.send(buffers);
  }

  /** Returns how much a channel could send without waiting. That is unlimited unless it is paced. */
  getFreeBytes(channel: number): number {
    const connection = this.#sendingConnection;
    // A pacer starts from the round trip of the handshake.
    if (connection?.isOpen !== true) return Infinity;
    return this.#findPacer(connection, channel)?.freeBytes ?? Infinity;
  }

  #findPacer(connection: Connection, channel: number): Pacer | null {
    const { pacing, maxQueueBytes } = this.#options;
    if (pacing?.isPaced(channel) !== true) return null;
    connection.pacer ??= new Pacer({
      electionTimeoutMs: pacing.electionTimeoutMs,
      roundTripMs: connection.openingMs / 2,
      maxBytes: maxQueueBytes,
      nowMs: () => performance.now(),
      write: (buffers) => this.#write(connection, buffers),
      requestReceipt: () => connection.write(RECEIPT_FRAME),
      onDropped: () => this.#countOverflow(),
    });
    return connection.pacer;
  }

  #countOverflow(): void {
    this.#options.counters.droppedQueueFull++;
    this.#sendFailures++;
  }

  #write(connection: Connection, buffers: readonly Uint8Array[]): void {
    const { counters } = this.#options;
    counters.framesSent++;
    for (const piece of buffers) {
      counters.bytesSent += piece.length;
      this.#bytesSent += piece.length;
      connection.write(piece);
    }
  }

  /** Sends the queued frames immediately, instead of at the end of the tick. */
  flush(): void {
    this.#sendingConnection?.flush();
  }

  /** Stops connecting. Frames that were already written are still sent. */
  close(): void {
    this.#shouldStayConnected = false;
    if (this.#retryTimer !== null) clearTimeout(this.#retryTimer);
    this.#cancelKeepAlive?.();
    if (this.#outgoingConnection?.isOpen === true) this.#outgoingConnection.flushAndClose();
    else this.#outgoingConnection?.close();
    this.tunnel?.close();
    this.inboundLink.close();
    this.outboundLink.close();
  }

  #scheduleKeepAlive(): void {
    this.#cancelKeepAlive = this.#options.records.clock.after(this.#options.keepAliveMs, () => this.#sendKeepAlive());
  }

  #sendKeepAlive(): void {
    this.#scheduleKeepAlive();
    this.tunnel?.onKeepAliveDue();
    this.writeKeepAlive();
    if (!this.#failureDetector.checkForTimeout(this.incomingConnection)) return;
    this.#rateLimitedLogger.warn({ peer: this.id }, `peer connection cut: ${describeUnresponsivePeer(this.id)}`);
    this.reconnect();
  }

  #redial(staleAfterMs: number, isOpenSuspect: boolean): boolean {
    const connection = this.#outgoingConnection;
    const isStale =
      connection?.isOpen === true ? isOpenSuspect : performance.now() - this.#lastDialAtMs >= staleAfterMs;
    if (!isStale || this.#isLinkBroken) return false;
    this.#consecutiveFailures = 0;
    if (connection === null) this.#dial();
    else connection.close();
    return true;
  }

  #onTunnelOpen(): void {
    // The peer has just dropped the direct connection, but a broken link cannot say so.
    if (this.#outgoingConnection?.isOpen === true) this.#outgoingConnection.close();
    // The peer's own tunnel is about to arrive, so its dead connection must not take this one down.
    this.#failureDetector.postpone();
    this.writeKeepAlive();
    this.#options.onLinkChange(true);
  }

  #dial(): void {
    if (this.#retryTimer !== null) clearTimeout(this.#retryTimer);
    this.#retryTimer = null;
    if (!this.#shouldStayConnected) return;
    assert(this.#outgoingConnection === null, 'one outgoing connection per peer');
    if (this.#isLinkBroken) {
      this.#retryTimer = setTimeout(() => this.#dial(), MAX_BACKOFF_MS);
      return;
    }
    const address = this.#nextAddress();
    if (address === undefined) return;
    this.#dialledAddress = address;
    const { counters, logger, connect, handshake, onLinkChange, id } = this.#options;
    const onOpen = (): void => {
      this.#consecutiveFailures = 0;
      this.#rateLimitedLogger.clear();
      counters.connectionsMade++;
      logger.info({ peer: id }, 'peer connected');
      this.tunnel?.onDirectConnection();
      // The first keep-alive arms the peer's failure detector, so that the peer notices even an immediate network
      // failure.
      this.writeKeepAlive();
      onLinkChange(true);
    };
    const handlers = {
      onOpen,
      onRejected: () => this.tunnel?.onDirectRejection(),
      onClose: (wasOpen: boolean) => this.#onClosed(wasOpen),
    };
    const socket = connect(address);
    this.#lastDialAtMs = performance.now();
    const isPadded = this.tunnel?.isDirectLinkSuspect ?? false;
    this.#outgoingConnection = handshake(socket, { ...handlers, isPadded, logger: this.#rateLimitedLogger });
    // Start the timeout after the DNS lookup, which may be slow.
    socket.once('connectionAttempt', () => {
      const timer = setTimeout(() => {
        counters.handshakeTimeouts++;
        this.#rateLimitedLogger.warn({ peer: id }, `no connection: ${describeUnresponsivePeer(id)}`);
        socket.destroy();
      }, CONNECT_TIMEOUT_MS);
      for (const event of ['connect', 'close']) socket.once(event, () => clearTimeout(timer));
    });
  }

  #nextAddress(): Address | undefined {
    const addresses = this.#announcedAddress === null ? this.#addresses : [...this.#addresses, this.#announcedAddress];
    return addresses[this.#consecutiveFailures % Math.max(1, addresses.length)];
  }

  #onClosed(wasOpen: boolean): void {
    this.#outgoingConnection = null;
    const { counters, logger, onLinkChange, random, id } = this.#options;
    if (wasOpen) {
      counters.connectionsLost++;
      logger.info({ peer: id }, 'peer connection lost');
      if (this.#sendingConnection === null) onLinkChange(false);
    } else counters.connectionsFailed++;
    if (!this.#shouldStayConnected) return;
    const backoffCapMs = Math.min(MAX_BACKOFF_MS, MIN_BACKOFF_MS * 2 ** Math.min(this.#consecutiveFailures, 10));
    this.#consecutiveFailures++;
    // Exponential backoff with jitter, so that members do not reconnect in lockstep. The delay is measured from the
    // start of the last attempt.
    const delayMs = Math.floor(backoffCapMs * (0.5 + random() / 2)) - (performance.now() - this.#lastDialAtMs);
    this.#retryTimer = setTimeout(() => this.#dial(), Math.max(MIN_BACKOFF_MS, delayMs));
  }
}

function isSameAddress(a: Address | undefined, b: Address | undefined): boolean {
  return a?.host === b?.host && a?.port === b?.port;
}
