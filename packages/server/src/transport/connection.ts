/**
 * Either end of a TCP connection between two members. It can close from any of its states:
 *
 * preamble ──► hello ──► open ──► closed
 */
import type { Socket } from 'node:net';
import { FrameReader, MAX_FRAME_BYTES, type ReadResult } from '@polder/core/internal';
import { CHANNELS } from '../base/channels.ts';
import type { TransportCounters } from './counters.ts';
import {
  ANY_MEMBER,
  checkHello,
  checkVersion,
  decodeHello,
  decodeRejection,
  encodeHelloAndGreeting,
  encodeRejection,
  type HandshakeExpectation,
  type HandshakeRejection,
  type Hello,
  MAX_HANDSHAKE_FRAME_BYTES,
  PREAMBLE_BYTES,
  padHandshake,
  readPreambleVersion,
} from './handshake.ts';
import type { TransportLogger } from './logger.ts';
import { type Pacer, RECEIPT_FRAME } from './pacer.ts';

export const HANDSHAKE_TIMEOUT_MS = 5_000;
const TLS_HANDSHAKE_RECORD_TYPE = 0x16;

export interface ConnectionOptions {
  readonly socket: Socket;
  /** Returns why the socket's TLS handshake has failed, or null if the error has another cause. */
  readonly explainFailure?: (error: unknown) => string | null;
  /**
   * Whether this side opened the connection. The dialling side sends its hello first, and then frames; the accepting
   * side answers only with receipts.
   */
  readonly isOutbound: boolean;
  /** Whether this side opened the connection through a tunnel. */
  readonly isRelayed?: boolean;
  /** Whether the handshake must fail on a link that loses large packets. */
  readonly isPadded?: boolean;
  readonly localHello: Omit<Hello, 'to'>;
  /** The admission data that this side sends in a frame right after its hello. */
  readonly greeting?: Uint8Array;
  readonly expectation: HandshakeExpectation;
  /** The member that was dialled, or `ANY_MEMBER` for a probe, which only asks who is listening. 0 if inbound. */
  readonly to: number;
  readonly counters: TransportCounters;
  readonly logger: TransportLogger;
  readonly onOpen: (hello: Hello) => void;
  readonly onFrame: (hello: Hello, channel: number, payload: Uint8Array) => void;
  /** Called whenever bytes arrive. */
  readonly onRead?: () => void;
  /** Called when the other side rejects the handshake. */
  readonly onRejected?: (rejection: HandshakeRejection) => void;
  /** Returns whether a member may connect by this route. If not, its connection is closed without a reason. */
  readonly accepts?: (member: number, isRelayed: boolean) => boolean;
  /** Called if the first frame is a tunnel request. Returns whether the callee has taken over the socket. */
  readonly onTunnelRequest?: (request: Uint8Array) => boolean;
  /** Called once, whatever ended the connection. `wasOpen` says whether the handshake had succeeded. */
  readonly onClose: (wasOpen: boolean) => void;
}

export class Connection {
  /** Whether the connection runs through other members. */
  isRelayed: boolean;
  /** How long connecting and the handshake took. That is at least two round trips. */
  openingMs = 0;
  #startedAtMs = 0;
  /** Set by the sender with its first paced frame. It gets this connection's receipts. */
  pacer: Pacer | null = null;
  readonly #options: ConnectionOptions;
  readonly #reader = new FrameReader(MAX_HANDSHAKE_FRAME_BYTES);
  readonly #preamble = new Uint8Array(PREAMBLE_BYTES);
  #preambleBytesRead = 0;
  #peerHello: Hello | null = null;
  /** An inbound hello whose validation is deferred, because a greeting frame may follow it. */
  #pendingHello: Hello | null = null;
  #isClosed = false;
  #handshakeTimer: NodeJS.Timeout | undefined;

  constructor(options: ConnectionOptions) {
    this.#options = options;
    this.isRelayed = options.isRelayed ?? false;
    const { socket } = options;
    const reason =
      options.isOutbound && options.to !== ANY_MEMBER ? describeUnresponsivePeer(options.to) : 'no handshake in time';
    afterLookup(socket, () => {
      this.#startedAtMs = performance.now();
      this.#handshakeTimer = setTimeout(() => this.#abort('handshakeTimeouts', reason), HANDSHAKE_TIMEOUT_MS);
    });
    socket.setNoDelay(true);
    socket.on('data', (chunk: Uint8Array) => this.#onData(chunk));
    // 'close' follows every error.
    socket.on('error', (error) => this.#onError(error));
    socket.on('close', () => this.#onClose());
    if (options.isOutbound) this.#sendHello(options.to, true);
  }

  get isOpen(): boolean {
    return this.#peerHello !== null && !this.#isClosed;
  }

  get remoteHost(): string | undefined {
    return this.#options.socket.remoteAddress;
  }

  get queuedBytes(): number {
    return this.#options.socket.writableLength;
  }

  get bytesRead(): number {
    return this.#options.socket.bytesRead;
  }

  write(bytes: Uint8Array): void {
    const { socket } = this.#options;
    // Cork the socket, so that all frames of one tick leave in one system call.
    if (socket.writableCorked === 0) {
      socket.cork();
      process.nextTick(() => this.flush());
    }
    socket.write(bytes);
  }

  /** Sends what was written in this tick. */
  flush(): void {
    const { socket } = this.#options;
    if (socket.writableCorked > 0) socket.uncork();
  }

  close(): void {
    this.#destroy();
  }

  /** Closes the connection after everything written has been sent. */
  flushAndClose(): void {
    const { socket } = this.#options;
    this.pacer?.drain();
    socket.end(() => socket.destroy());
  }

  #sendHello(to: number, includeGreeting: boolean): void {
    const { socket, localHello, greeting = null, isRelayed, isPadded } = this.#options;
    const handshake = encodeHelloAndGreeting({ ...localHello, to }, includeGreeting ? greeting : null, isRelayed);
    socket.write(isPadded === true ? padHandshake(handshake) : handshake);
  }

  #onError(error: Error): void {
    const { logger, to, explainFailure } = this.#options;
    const reason = explainFailure?.(error) ?? null;
    if (reason === null) logger.debug({ peer: to, error: error.message }, 'peer connection error');
    else logger.warn({ peer: to }, `no connection to ${to === ANY_MEMBER ? 'a peer' : `member ${to}`}: ${reason}`);
  }

  #onData(chunk: Uint8Array): void {
    if (this.#isClosed) return;
    this.#options.onRead?.();
    this.#options.counters.bytesReceived += chunk.length;
    let rest = chunk;
    if (this.#preambleBytesRead < PREAMBLE_BYTES) {
      const bytesToCopy = Math.min(PREAMBLE_BYTES - this.#preambleBytesRead, chunk.length);
      this.#preamble.set(chunk.subarray(0, bytesToCopy), this.#preambleBytesRead);
      this.#preambleBytesRead += bytesToCopy;
      rest = chunk.subarray(bytesToCopy);
      if (this.#preambleBytesRead < PREAMBLE_BYTES) return;
      const version = readPreambleVersion(this.#preamble);
      if (version === null) {
        const speaksTls = this.#preamble[0] === TLS_HANDSHAKE_RECORD_TYPE;
        const hint = speaksTls
          ? '; it uses TLS and this member does not: give all members the same peer secret, or peer certificates'
          : '';
        return this.#abort('garbage', `the other side does not speak the peer protocol${hint}`);
      }
      const rejection = checkVersion(version);
      if (rejection !== null) return this.#reject(rejection);
    }
    this.#reader.push(rest, (result) => {
      if (!this.#isClosed) this.#onReadResult(result);
    });
    if (!this.#isClosed) this.#completeHandshake(null);
  }

  #onReadResult(result: ReadResult): void {
    if (result.type === 'fault') {
      const counter = result.fault === 'empty' ? 'garbage' : result.fault;
      return this.#abort(counter, `invalid frame: ${result.fault}`);
    }
    if (result.channel === CHANNELS.greetings && this.#pendingHello !== null)
      return this.#completeHandshake(result.payload);
    this.#completeHandshake(null);
    if (this.#isClosed) return;
    if (this.#peerHello === null) return this.#onHandshake(result.channel, result.payload);
    if (result.channel === CHANNELS.receipt)
      return this.#options.isOutbound ? this.pacer?.onReceipt() : this.write(RECEIPT_FRAME);
    const isControlFrame = result.channel === CHANNELS.hello || result.channel === CHANNELS.rejection;
    // Frames flow only from the dialling side to the accepting side. The exception is a probe, which gets a greeting.
    const mayReceive = !this.#options.isOutbound || this.#options.to === ANY_MEMBER;
    if (!mayReceive || isControlFrame) return this.#abort('garbage', 'unexpected frame');
    this.#options.onFrame(this.#peerHello, result.channel, result.payload);
  }

  #onHandshake(channel: number, payload: Uint8Array): void {
    const { isOutbound, counters, logger, to, accepts } = this.#options;
    if (!isOutbound && channel === CHANNELS.padding) return;
    if (!isOutbound && channel === CHANNELS.tunnel) return this.#handOver(payload);
    try {
      if (isOutbound && channel === CHANNELS.rejection) {
        const rejection = decodeRejection(payload);
        counters.refusedByPeer++;
        logger.warn({ peer: to, code: rejection.code }, `rejected by member ${to}: ${rejection.message}`);
        this.#options.onRejected?.(rejection);
        return this.#destroy();
      }
      if (!isOutbound) this.isRelayed = channel === CHANNELS.relayedHello;
      if (channel !== CHANNELS.hello && (isOutbound || !this.isRelayed))
        return this.#abort('garbage', 'the first frame is not a hello');
      const hello = decodeHello(payload);
      if (isOutbound) this.#checkHello(hello, null);
      else if (accepts?.(hello.member, this.isRelayed) === false) this.#destroy();
      else this.#pendingHello = hello;
    } catch (error) {
      if (!(error instanceof Error && 'code' in error && error.code === 'MalformedBytes')) throw error;
      this.#abort('garbage', error.message);
    }
  }

  #handOver(tunnelRequest: Uint8Array): void {
    clearTimeout(this.#handshakeTimer);
    this.#isClosed = true;
    if (this.#options.onTunnelRequest?.(tunnelRequest) !== true) this.#destroy();
  }

  #completeHandshake(greeting: Uint8Array | null): void {
    const pendingHello = this.#pendingHello;
    this.#pendingHello = null;
    if (pendingHello !== null) this.#checkHello(pendingHello, greeting);
  }

  #checkHello(hello: Hello, greeting: Uint8Array | null): void {
    const { isOutbound, expectation, onOpen } = this.#options;
    const rejection = checkHello(hello, expectation, greeting);
    if (rejection !== null) return this.#reject(rejection);
    clearTimeout(this.#handshakeTimer);
    this.#peerHello = hello;
    this.openingMs = performance.now() - this.#startedAtMs;
    this.#reader.maxBytes = MAX_FRAME_BYTES;
    if (!isOutbound) this.#sendHello(hello.member, hello.to === ANY_MEMBER);
    onOpen(hello);
  }

  /** Rejects the handshake and closes the connection. On an inbound connection, the peer is first sent the reason. */
  #reject(rejection: HandshakeRejection): void {
    const { counters, logger, isOutbound, socket } = this.#options;
    counters[rejection.code]++;
    const level = rejection.isAlreadyLogged === true ? 'debug' : 'warn';
    logger[level]({ code: rejection.code, remote: remoteAddress(socket) }, `peer rejected: ${rejection.message}`);
    this.#isClosed = true;
    if (isOutbound) socket.destroy();
    else socket.end(encodeRejection(rejection), () => socket.destroy());
  }

  #abort(counter: 'garbage' | 'oversize' | 'checksum' | 'handshakeTimeouts', reason: string): void {
    const { counters, logger, socket } = this.#options;
    counters[counter]++;
    logger.warn({ counter, remote: remoteAddress(socket) }, `peer connection cut: ${reason}`);
    this.#destroy();
  }

  #destroy(): void {
    this.#isClosed = true;
    this.#options.socket.destroy();
  }

  #onClose(): void {
    clearTimeout(this.#handshakeTimer);
    this.#isClosed = true;
    this.#options.onClose(this.#peerHello !== null);
  }
}

/** Calls back once a new socket's name lookup is over. That may be slow, and has a time limit of its own. */
export function afterLookup(socket: Socket, callback: () => void): void {
  if (socket.connecting) socket.once('connectionAttempt', callback);
  else callback();
}

export function describeUnresponsivePeer(member: number): string {
  return `member ${member} is silent`;
}

function remoteAddress(socket: Socket): string {
  return `${socket.remoteAddress ?? '?'}:${socket.remotePort ?? 0}`;
}
