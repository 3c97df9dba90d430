import { isIP, type LookupFunction } from 'node:net';
import { addAbortSignal, Duplex } from 'node:stream';
import { nodeError } from '../errors.ts';
import { NotSimulated } from '../not-simulated.ts';
import type { Connection } from './connection.ts';
import { type Context, createDispatcher, type Dispatch, findCallback, type Handle } from './context.ts';
import { lookupError, rejectUnsupportedOptions, systemError, validatePort } from './error.ts';
import { type Endpoint, NO_PORT, toAddressInfo } from './host-names.ts';
import { LOOPBACK_LATENCY_US } from './network.ts';

/** Linux's default idle time before the first keep-alive probe. */
const KEEP_ALIVE_US = 7_200_000_000;
/** How long Node tries each address of a host before it moves on to the next. */
const ATTEMPT_TIMEOUT_MS = 250;

const UNSUPPORTED_OPTIONS = {
  fd: 'simulated sockets have no file descriptors',
  handle: 'simulated sockets have no handles',
  blockList: 'the simulated network blocks no addresses',
};

export interface SocketOptions {
  readonly allowHalfOpen?: boolean | undefined;
  readonly keepAlive?: boolean | undefined;
  readonly keepAliveInitialDelay?: number | undefined;
}

export interface ConnectOptions extends SocketOptions {
  readonly port?: unknown;
  readonly host?: string | null | undefined;
  readonly path?: string | null | undefined;
  readonly family?: number | undefined;
  readonly localAddress?: string | undefined;
  readonly localPort?: number | undefined;
  readonly autoSelectFamily?: boolean | undefined;
  readonly autoSelectFamilyAttemptTimeout?: number | undefined;
  readonly lookup?: LookupFunction | undefined;
  readonly timeout?: number | undefined;
}

/** The `onread` option: received bytes go into the program's buffer and callback, instead of `data` events. */
interface OnRead {
  readonly buffer: Uint8Array | (() => Uint8Array);
  readonly callback: (length: number, buffer: Uint8Array) => unknown;
}

type DoneCallback = (error?: Error | null) => void;

/** Reads the arguments of `connect` and `listen`: options, a port and a host, or a path. */
export function parseConnectArguments<Options extends ConnectOptions>(args: readonly unknown[]): Options {
  const [first, second] = args;
  if (typeof first === 'object' && first !== null) return first as Options;
  if (typeof first === 'string' && !(Number(first) >= 0)) return { path: first } as Options;
  const port = typeof first === 'function' ? undefined : first;
  return { port, ...(typeof second === 'string' && { host: second }) } as Options;
}

/**
 * A simulated connection with the interface of `net.Socket`. Node's real `http` module can run on top of this class.
 */
export class Socket extends Duplex {
  connecting = false;
  /** The idle time in milliseconds after which `timeout` is emitted. 0 disables it. */
  declare timeout: number | undefined;
  bytesRead = 0;
  readonly #context: Context;
  #dispatch: Dispatch = (event) => event();
  #connection: Connection | null = null;
  /** A write that is deferred until the socket is ready. */
  #deferredWrite: (() => void) | null = null;
  /** The callback of the write in progress. */
  #writeCallback: DoneCallback | null = null;
  #sentBytes = 0;
  #keepAliveUs = 0;
  #isReferenced = true;
  #hasReceivedEnd = false;
  /** Whether any traffic on this socket has been reported to the tracer. */
  #hasReportedTraffic = false;
  #lastActivityUs = 0;
  #cancelIdleTimer: (() => void) | null = null;
  #cancelConnectTimer: (() => void) | null = null;
  readonly #handle: Handle = {
    keepsAlive: () => {
      const isReading = this.#connection?.isReading === true && !this.#hasReceivedEnd;
      return this.#isReferenced && (this.connecting || isReading || this.#writeCallback !== null);
    },
    closeResource: () => this.#connection?.close(),
    // Node's `http` module adds a parser to its sockets.
    freeNativeResources: () => (this as { readonly parser?: { close(): void } | null }).parser?.close(),
  };

  constructor(context: Context, options: SocketOptions = {}) {
    rejectUnsupportedOptions('a socket', options, UNSUPPORTED_OPTIONS);
    const { allowHalfOpen = false, keepAlive, keepAliveInitialDelay } = options;
    const optionNames = ['highWaterMark', 'readableHighWaterMark', 'writableHighWaterMark'];
    const streamOptions = Object.fromEntries(optionNames.map((name) => [name, Reflect.get(options, name)]));
    // As in `net.Socket`, destroy the stream when it ends. Emit `close` manually, because that event needs the
    // `hadError` argument.
    super({ ...streamOptions, allowHalfOpen, autoDestroy: true, emitClose: false, decodeStrings: true });
    this.#context = context;
    if (keepAlive === true) this.setKeepAlive(true, keepAliveInitialDelay);
    const onread: Partial<OnRead> | undefined = Reflect.get(options, 'onread');
    if (onread?.buffer !== undefined && typeof onread.callback === 'function') this.#installOnRead(onread as OnRead);
    // Attach the signal only after `super`: an already aborted signal destroys the socket synchronously, and `_destroy`
    // needs the socket's fields to be initialized.
    const signal: AbortSignal | undefined = Reflect.get(options, 'signal');
    if (signal) addAbortSignal(signal, this);
  }

  // ── Opening ─────────────────────────────────────────────────────────────────────────────────────────────────────

  connect(...args: readonly unknown[]): this {
    const options = parseConnectArguments(args);
    if (options.port === undefined && !options.path) {
      throw nodeError('ERR_MISSING_ARGS', 'The "options" or "port" or "path" argument must be specified', TypeError);
    }
    const port = options.path ? NO_PORT : validatePort(options.port);
    const { localAddress } = options;
    if (localAddress && !['0.0.0.0', '::', '127.0.0.1', '::1', this.#context.network.address].includes(localAddress)) {
      throw new NotSimulated(`The option \`localAddress\` with ${localAddress}`, 'a member has only one address');
    }
    if (this.destroyed) {
      (this as unknown as { _undestroy(): void })._undestroy();
      this.#connection = null;
      this.#hasReceivedEnd = false;
      this.bytesRead = 0;
      this.#sentBytes = 0;
    }
    const onConnect = findCallback(args);
    if (onConnect !== undefined) this.once('connect', onConnect);
    this.connecting = true;
    this.#registerHandle();
    if (options.path) this.#tryAddresses([{ address: options.path, port }], options, []);
    else this.#resolveAndConnect(options, port);
    return this;
  }

  #resolveAndConnect(options: ConnectOptions, port: number): void {
    const { network, isClient = false } = this.#context;
    const host = options.host || 'localhost';
    const onResolved = (error: Error | null, addresses: readonly string[]): void => {
      const [first] = addresses;
      if (isIP(host) === 0) process.nextTick(() => this.emit('lookup', error, first, first && isIP(first), host));
      if (error !== null) return this.#setConnectTimer(LOOPBACK_LATENCY_US, () => this.destroy(error));
      const targets = addresses
        .slice(0, options.autoSelectFamily === false ? 1 : undefined)
        .map((address) => ({ address, port }));
      if (this.connecting) this.#tryAddresses(targets, options, []);
    };
    // Node tries both addresses of `localhost`.
    const preferListening = (addresses: readonly string[]): readonly string[] => {
      if (host !== 'localhost' || options.family || !addresses.includes('127.0.0.1')) return addresses;
      const localAddresses = ['127.0.0.1', '::1', ...(isClient ? [network.address] : [])];
      const listeningAddress = localAddresses.find((address) => network.isListening({ address, port }));
      return listeningAddress === undefined ? addresses : [listeningAddress];
    };
    if (options.lookup !== undefined && isIP(host) === 0) {
      return options.lookup(host, { family: options.family, all: true }, (error, found) => {
        const addresses = typeof found === 'string' ? [found] : (found ?? []).map(({ address }) => address);
        onResolved(error ?? null, preferListening(addresses));
      });
    }
    const addresses = preferListening(network.lookup(host, options.family));
    onResolved(addresses.length === 0 ? lookupError(host) : null, addresses);
  }

  /** Tries the addresses one after the other, as Node's `autoSelectFamily` does. */
  #tryAddresses(
    [target, ...otherTargets]: readonly Endpoint[],
    options: ConnectOptions,
    errors: readonly Error[],
  ): void {
    if (target === undefined) {
      const [first] = errors as readonly NodeJS.ErrnoException[];
      return void this.destroy(
        errors.length === 1 ? first : Object.assign(new AggregateError(errors), { code: first?.code }),
      );
    }
    const tryNext = (error: Error): void => {
      this.#cancelConnectTimer?.();
      this.#connection?.close();
      this.#tryAddresses(otherTargets, options, [...errors, error]);
    };
    process.nextTick(() => {
      if (this.connecting) this.emit('connectionAttempt', target.address, target.port, isIP(target.address));
    });
    try {
      this.#useConnection(this.#context.network.connect(target, options.localPort), tryNext);
      if (otherTargets.length > 0)
        this.#setConnectTimer(1_000 * (options.autoSelectFamilyAttemptTimeout ?? ATTEMPT_TIMEOUT_MS), () =>
          tryNext(systemError('connect', 'ETIMEDOUT', target)),
        );
    } catch (error) {
      this.#setConnectTimer(LOOPBACK_LATENCY_US, () => tryNext(error as Error));
    }
  }

  #setConnectTimer(afterUs: number, action: () => void): void {
    this.#cancelConnectTimer = this.#context.host.setTimer(afterUs, () => this.#dispatch(action));
  }

  /** Attaches this socket to an open connection, such as one that a server has accepted. */
  attach(connection: Connection): void {
    this.#registerHandle();
    this.#useConnection(connection, (error) => this.destroy(error));
  }

  /** Detaches the open connection and returns it with any unread data, for use by another socket. */
  detach(): { readonly connection: Connection | null; readonly unread: Buffer | null } {
    const connection = this.#connection;
    this.#connection = null;
    this.setTimeout(0);
    return { connection, unread: this.removeAllListeners('data').read() };
  }

  #registerHandle(): void {
    this.#dispatch = createDispatcher(this.#context);
    this.#context.handles.add(this.#handle);
    this.#restartIdleTimer();
  }

  #useConnection(connection: Connection, onConnectError: (error: Error) => void): void {
    this.#connection = connection;
    this.#applyKeepAlive();
    connection.events = {
      onOpen: () =>
        this.#dispatch(() => {
          this.#cancelConnectTimer?.();
          this.connecting = false;
          this.#restartIdleTimer();
          this.emit('connect');
          this.flushDeferredWrite();
          this.emit('ready');
        }),
      onData: (bytes) =>
        this.#dispatch(() => {
          this.#restartIdleTimer();
          return this.receive(bytes);
        }),
      onEnd: () => {
        this.#hasReceivedEnd = true;
        this.#dispatch(() => this.receiveEnd());
      },
      onError: (error) => this.#dispatch(() => (this.connecting ? onConnectError(error) : void this.destroy(error))),
    };
  }

  // ── Hooks for the TLS subclass ──────────────────────────────────────────────────────────────────────────────────

  protected receive(bytes: Buffer): boolean {
    this.#report('receive', { data: bytes, offset: this.bytesRead });
    this.bytesRead += bytes.length;
    return this.push(bytes);
  }

  protected receiveEnd(): void {
    this.push(null);
    // As in `net.Socket`, trigger a read so that the socket closes even if nothing consumes it.
    this.read(0);
  }

  /** Whether writes may be sent. A subclass must call `flushDeferredWrite` when this becomes true. */
  protected isReady(): boolean {
    return !this.connecting && this.#connection !== null;
  }

  protected flushDeferredWrite(): void {
    const deferredWrite = this.#deferredWrite;
    this.#deferredWrite = null;
    deferredWrite?.();
  }

  /** Sends protocol bytes, such as a handshake, that are not the program's data. */
  protected sendProtocolBytes(bytes: Buffer): void {
    this.#connection?.write(bytes, () => {});
  }

  // ── The stream ──────────────────────────────────────────────────────────────────────────────────────────────────

  #installOnRead({ buffer, callback }: OnRead): void {
    const emit = this.emit.bind(this);
    // As Node does, ask for each buffer before its data arrives.
    const nextBuffer = (): Uint8Array => (typeof buffer === 'function' ? buffer() : buffer);
    let target = nextBuffer();
    const deliver = (chunk: Buffer): boolean => {
      let rest = chunk;
      while (rest.length > 0 && !this.isPaused() && !this.destroyed) {
        const length = rest.copy(target);
        rest = rest.subarray(length);
        if (callback.call(this, length, target) === false) this.pause();
        target = nextBuffer();
      }
      if (rest.length > 0) this.unshift(rest);
      return true;
    };
    this.emit = (event: string, ...args: unknown[]) =>
      event === 'data' ? deliver(args[0] as Buffer) : emit(event, ...args);
    this.on('data', () => {});
  }

  override _read(): void {
    this.#connection?.resume();
  }

  override write(chunk: unknown, ...rest: unknown[]): boolean {
    if (this.allowHalfOpen || !this.readableEnded || !this.writableEnded) {
      return super.write(chunk, ...(rest as []));
    }
    const error = nodeError('EPIPE', 'This socket has been ended by the other party');
    process.nextTick(() => findCallback<DoneCallback>(rest)?.(error));
    this.destroy(error);
    return false;
  }

  override _write(chunk: Buffer, encoding: BufferEncoding, done: DoneCallback): void {
    if (!this.#context.handles.has(this.#handle)) return done(nodeError('ERR_SOCKET_CLOSED', 'Socket is closed'));
    if (this.#writeCallback === null) this.#report('send', { data: chunk, offset: this.#sentBytes });
    this.#writeCallback = done;
    if (!this.isReady()) {
      this.#deferredWrite = () => this._write(chunk, encoding, done);
      return;
    }
    this.#restartIdleTimer();
    let isAsync = false;
    const finish = (): void => {
      this.#writeCallback = null;
      this.#sentBytes += chunk.length;
      this.#restartIdleTimer();
      done();
    };
    this.#connection?.write(chunk, () => (isAsync ? this.#dispatch(finish) : finish()));
    isAsync = true;
  }

  override _final(done: DoneCallback): void {
    if (!this.isReady() && this.#context.handles.has(this.#handle)) {
      this.#deferredWrite = () => this._final(done);
      return;
    }
    this.#connection?.end();
    done();
  }

  override _destroy(error: Error | null, done: DoneCallback): void {
    const { host, handles } = this.#context;
    const closedBeforeConnect = [
      'ERR_SOCKET_CLOSED_BEFORE_CONNECTION',
      'Socket closed before the connection was established',
    ] as const;
    if (this.#hasReportedTraffic || error)
      this.#report('close', error ? { error: Object(error).code ?? error.name } : {});
    const [writeCallback, wasConnecting] = [this.#writeCallback, this.connecting];
    this.connecting = false;
    this.#writeCallback = null;
    this.#deferredWrite = null;
    this.#cancelIdleTimer?.();
    this.#cancelIdleTimer = null;
    this.#cancelConnectTimer?.();
    this.#connection?.close();
    done(error);
    writeCallback?.(wasConnecting ? nodeError(...closedBeforeConnect) : (error ?? systemError('write', 'ECANCELED')));
    // Node closes the handle in a later phase of the event loop, so promises settle between `error` and `close`.
    host.setTimer(0, () =>
      this.#dispatch(() => {
        if (this.destroyed) handles.delete(this.#handle);
        this.emit('close', error !== null && error !== undefined);
      }),
    );
  }

  /**
   * Reports socket actions to the tracer. Sockets used by Node's HTTP are skipped, because HTTP messages are reported
   * separately.
   */
  #report(
    action: 'send' | 'receive' | 'close',
    details: { readonly data?: Buffer; readonly offset?: number; readonly error?: string },
  ): void {
    if (this.#connection === null || Reflect.get(this, 'parser') || Reflect.get(this, '_httpMessage')) return;
    const reportAction = this.#context.host.createCallSiteReporter();
    if (reportAction === null || this.#context.network.hostNames.isQuiet(this.#connection.peer)) return;
    this.#hasReportedTraffic = true;
    const { peer, local, remote } = this.#connection;
    const endpoints = [`${this.#context.host.member}:${local.port}`, `${peer}:${remote.port}`];
    const route = (action === 'receive' ? endpoints.reverse() : endpoints).join(' ');
    reportAction({ type: 'socket', action, peer: `member ${peer}`, route, ...details });
  }

  destroySoon(): void {
    if (this.writable) this.end();
    if (this.writableFinished) this.destroy();
    else this.once('finish', () => this.destroy());
  }

  resetAndDestroy(): this {
    if (this.connecting) return this.once('connect', () => this.resetAndDestroy());
    if (this.#connection === null) return this.destroy(nodeError('ERR_SOCKET_CLOSED', 'Socket is closed'));
    this.#connection.reset();
    return this.destroy();
  }

  // ── Time ────────────────────────────────────────────────────────────────────────────────────────────────────────

  setTimeout(ms: number, onTimeout?: () => void): this {
    if (this.destroyed) return this;
    if (typeof ms !== 'number')
      throw nodeError('ERR_INVALID_ARG_TYPE', 'The "msecs" argument must be of type number.', TypeError);
    if (!(ms >= 0 && Number.isFinite(ms)))
      throw nodeError('ERR_OUT_OF_RANGE', 'The value of "msecs" is out of range.', RangeError);
    this.timeout = ms;
    if (onTimeout !== undefined && ms === 0) this.off('timeout', onTimeout);
    else if (onTimeout !== undefined) this.once('timeout', onTimeout);
    this.#cancelIdleTimer?.();
    this.#cancelIdleTimer = null;
    this.#restartIdleTimer();
    return this;
  }

  #restartIdleTimer(): void {
    this.#lastActivityUs = this.#context.host.nowUs();
    if (this.#cancelIdleTimer === null && this.timeout && !this.destroyed) this.#startIdleTimer();
  }

  #startIdleTimer(): void {
    const { host } = this.#context;
    const remainingUs = (): number => this.#lastActivityUs + 1_000 * Math.ceil(this.timeout ?? 0) - host.nowUs();
    this.#cancelIdleTimer = host.setTimer(
      remainingUs(),
      () => {
        this.#cancelIdleTimer = null;
        if (remainingUs() > 0) this.#startIdleTimer();
        else this.#dispatch(() => this.emit('timeout'));
      },
      () => false,
    );
  }

  setKeepAlive(enable: unknown = false, delayMs = 0): this {
    const seconds = Math.trunc(delayMs / 1_000);
    this.#keepAliveUs = enable ? seconds * 1_000_000 || this.#keepAliveUs || KEEP_ALIVE_US : 0;
    this.#applyKeepAlive();
    return this;
  }

  #applyKeepAlive(): void {
    // The local kernel always responds, so loopback needs no keep-alive.
    if (this.#connection?.peer !== this.#context.host.member) this.#connection?.setKeepAlive(this.#keepAliveUs);
  }

  /** Does nothing, because simulated connections have no Nagle algorithm. */
  setNoDelay(): this {
    return this;
  }

  ref(): this {
    this.#isReferenced = true;
    return this;
  }

  unref(): this {
    this.#isReferenced = false;
    return this;
  }

  // ── Properties ──────────────────────────────────────────────────────────────────────────────────────────────────

  #getAddress(side: 'local' | 'remote'): Partial<ReturnType<typeof toAddressInfo>> {
    const endpoint = this.#connection?.[side];
    const isKnown = side === 'local' ? !this.destroyed : this.#connection?.isEstablished === true;
    return endpoint === undefined || endpoint.port === NO_PORT || !isKnown ? {} : toAddressInfo(endpoint);
  }

  address(): object {
    return this.#getAddress('local');
  }

  get localAddress(): string | undefined {
    return this.#getAddress('local').address;
  }

  get localPort(): number | undefined {
    return this.#getAddress('local').port;
  }

  get localFamily(): string | undefined {
    return this.#getAddress('local').family;
  }

  get remoteAddress(): string | undefined {
    return this.#getAddress('remote').address;
  }

  get remotePort(): number | undefined {
    return this.#getAddress('remote').port;
  }

  get remoteFamily(): string | undefined {
    return this.#getAddress('remote').family;
  }

  get bytesWritten(): number {
    return this.#sentBytes + this.writableLength;
  }

  get bufferSize(): number {
    return this.writableLength;
  }

  get pending(): boolean {
    return this.#connection === null || this.connecting || this.destroyed;
  }

  get readyState(): string {
    if (this.connecting) return 'opening';
    if (this.readable) return this.writable ? 'open' : 'readOnly';
    return this.writable ? 'writeOnly' : 'closed';
  }
}

/** Applies the timeout option to a new socket and connects it, as `net.connect` does. */
export function connectSocket<SocketType extends Socket>(socket: SocketType, args: readonly unknown[]): SocketType {
  if (socket.destroyed) return socket;
  const { timeout } = parseConnectArguments(args);
  if (timeout) socket.setTimeout(timeout);
  return socket.connect(...args);
}
