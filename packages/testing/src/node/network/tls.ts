/**
 * TLS without cryptography. For the handshake, each side sends one line of text. Like a real handshake, this costs a
 * round trip, negotiates ALPN, and fails if only one side speaks TLS. After that, bytes travel in plaintext.
 * Certificates are never read and always count as valid.
 */
import type { EventEmitter } from 'node:events';
import * as net from 'node:net';
import { nodeError } from '../errors.ts';
import { NotSimulated } from '../not-simulated.ts';
import { type Context, findCallback, findOptions } from './context.ts';
import { rejectUnsupportedOptions } from './error.ts';
import { createServerClass, matchInstancesOf } from './server.ts';
import { type ConnectOptions, connectSocket, parseConnectArguments, Socket } from './socket.ts';

/** The prefix of a handshake line. Real TLS handshakes also begin with the byte 0x16, so protocol sniffing works. */
const HELLO_PREFIX = '\x16TLS ';

const HANDSHAKE_TIMEOUT_MS = 120_000;

const NO_CERTIFICATES = 'simulated TLS has no certificates or keys';
const UNSUPPORTED_OPTIONS = {
  checkServerIdentity: NO_CERTIFICATES,
  SNICallback: NO_CERTIFICATES,
  pskCallback: NO_CERTIFICATES,
  requestOCSP: NO_CERTIFICATES,
  ALPNCallback: 'simulated TLS chooses from `ALPNProtocols`',
};

export interface TlsOptions extends ConnectOptions {
  readonly isServer?: boolean;
  readonly socket?: unknown;
  readonly servername?: string | undefined;
  readonly ALPNProtocols?: unknown;
  readonly cert?: unknown;
  readonly pfx?: unknown;
  readonly secureContext?: TlsOptions;
  readonly requestCert?: boolean;
  readonly handshakeTimeout?: number | undefined;
  readonly rejectUnauthorized?: boolean;
  readonly checkServerIdentity?: unknown;
}

interface Hello {
  readonly servername?: string | undefined;
  readonly protocols: readonly string[];
  readonly hasCertificate?: boolean;
  /** The server's reason for rejecting the handshake. */
  readonly alert?: string;
}

/** The default `checkServerIdentity`. Passing it explicitly is allowed, because it adds no custom check. */
const checkServerIdentity = (): undefined => undefined;

export class TLSSocket extends Socket {
  readonly encrypted = true;
  authorized = false;
  authorizationError: string | null = null;
  alpnProtocol: string | false | null = null;
  servername: string | false | null = null;
  secureConnecting = true;
  readonly #options: TlsOptions;
  #handshakeBytes = Buffer.alloc(0);

  /** If `plainSocket` is given, the TLS socket takes over its connection. */
  constructor(context: Context, plainSocket: unknown, options: TlsOptions = {}) {
    checkOptions(options);
    if (plainSocket && !(plainSocket instanceof Socket))
      throw new NotSimulated('TLS over a stream', 'it needs a `node:net` socket');
    super(context, plainSocket instanceof Socket ? { ...options, allowHalfOpen: plainSocket.allowHalfOpen } : options);
    this.#options = options;
    if (!(plainSocket instanceof Socket)) {
      this.once('connect', () => this.#sendClientHello());
      return;
    }
    this.once('close', () => plainSocket.destroy());
    plainSocket.once('close', () => this.destroy()).on('error', (error) => this.destroy(error));
    if (plainSocket.pending) plainSocket.once('connect', () => process.nextTick(() => this.#takeOver(plainSocket)));
    else this.#takeOver(plainSocket);
  }

  #takeOver(plainSocket: Socket): void {
    const { connection, unread } = plainSocket.detach();
    if (connection === null || this.destroyed) return connection?.close();
    this.attach(connection);
    this.#sendClientHello();
    // Let the program add its listeners first.
    process.nextTick(() => {
      if (unread !== null) this.receive(unread);
      connection.resume();
    });
  }

  #sendClientHello(): void {
    const { isServer, servername, cert, pfx, secureContext } = this.#options;
    if (isServer === true) return;
    const hasCertificate = Boolean(cert ?? pfx ?? secureContext?.cert ?? secureContext?.pfx);
    this.#sendHello({ servername, protocols: getAlpnProtocols(this.#options), hasCertificate });
  }

  #sendHello(hello: Hello): void {
    this.sendProtocolBytes(Buffer.from(`${HELLO_PREFIX}${JSON.stringify(hello)}\n`));
  }

  protected override isReady(): boolean {
    return !this.secureConnecting;
  }

  protected override receive(bytes: Buffer): boolean {
    if (!this.secureConnecting) return super.receive(bytes);
    this.#handshakeBytes = Buffer.concat([this.#handshakeBytes, bytes]);
    const prefix = this.#handshakeBytes.toString('latin1', 0, HELLO_PREFIX.length);
    if (!HELLO_PREFIX.startsWith(prefix)) {
      const isHttp = /^(?:GET|POST|HEAD|PUT) /.test(prefix);
      return this.#fail(isHttp ? 'HTTP_REQUEST' : 'WRONG_VERSION_NUMBER', 'the peer does not speak TLS');
    }
    const end = this.#handshakeBytes.indexOf('\n');
    if (end < 0) return true;
    const hello: Hello = JSON.parse(this.#handshakeBytes.toString('utf8', HELLO_PREFIX.length, end));
    if (!(this.#options.isServer === true ? this.#onClientHello(hello) : this.#onServerHello(hello))) return false;
    this.secureConnecting = false;
    this.emit('secure');
    if (this.#options.isServer !== true) this.emit('secureConnect');
    this.flushDeferredWrite();
    const rest = this.#handshakeBytes.subarray(end + 1);
    return rest.length === 0 || super.receive(rest);
  }

  #onClientHello({ servername, protocols, hasCertificate = false }: Hello): boolean {
    const { requestCert = false, rejectUnauthorized = true } = this.#options;
    const supported = getAlpnProtocols(this.#options);
    const chosen = supported.find((protocol) => protocols.includes(protocol));
    const reject = (alert: string, code: string, reason: string): boolean => {
      this.#sendHello({ protocols: [], alert });
      return this.#fail(code, reason);
    };
    if (chosen === undefined && supported.length > 0 && protocols.length > 0) {
      return reject('TLSV1_ALERT_NO_APPLICATION_PROTOCOL', 'NO_APPLICATION_PROTOCOL', 'no common ALPN protocol');
    }
    if (requestCert && rejectUnauthorized && !hasCertificate) {
      return reject(
        'TLSV13_ALERT_CERTIFICATE_REQUIRED',
        'PEER_DID_NOT_RETURN_A_CERTIFICATE',
        'the client has no certificate',
      );
    }
    this.authorized = requestCert && hasCertificate;
    this.alpnProtocol = chosen ?? false;
    this.servername = servername || false;
    this.#sendHello({ protocols: chosen === undefined ? [] : [chosen] });
    return true;
  }

  #onServerHello({ protocols, alert }: Hello): boolean {
    if (alert !== undefined) return this.#fail(alert, 'the server rejected it');
    this.authorized = true;
    this.alpnProtocol = protocols[0] ?? false;
    this.servername = this.#options.servername || false;
    return true;
  }

  #fail(code: string, reason: string): false {
    this.destroy(nodeError(`ERR_SSL_${code}`, `The TLS handshake failed: ${reason}`));
    return false;
  }

  protected override receiveEnd(): void {
    if (!this.secureConnecting) return super.receiveEnd();
    const message = 'Client network socket disconnected before secure TLS connection was established';
    this.destroy(nodeError('ECONNRESET', this.#options.isServer === true ? 'socket hang up' : message));
  }

  getProtocol(): string {
    return 'TLSv1.3';
  }

  getCipher(): object {
    return { name: 'TLS_AES_256_GCM_SHA384', standardName: 'TLS_AES_256_GCM_SHA384', version: 'TLSv1.3' };
  }

  getSession(): undefined {}

  isSessionReused(): boolean {
    return false;
  }

  disableRenegotiation(): void {}
}

const CERTIFICATE_METHODS = ['getCertificate', 'getPeerCertificate', 'getPeerX509Certificate', 'getX509Certificate'];
const KEY_METHODS = ['exportKeyingMaterial', 'getFinished', 'getPeerFinished', 'getEphemeralKeyInfo', 'renegotiate'];
for (const name of [...CERTIFICATE_METHODS, ...KEY_METHODS]) {
  const value = (): never => {
    throw new NotSimulated(`TLSSocket.${name}`, NO_CERTIFICATES);
  };
  Object.defineProperty(TLSSocket.prototype, name, { value, writable: true, configurable: true });
}

function checkOptions(options: TlsOptions): void {
  const isDefault = options.checkServerIdentity === checkServerIdentity;
  rejectUnsupportedOptions('TLS', isDefault ? { ...options, checkServerIdentity: null } : options, UNSUPPORTED_OPTIONS);
}

function getAlpnProtocols({ ALPNProtocols = [] }: TlsOptions): string[] {
  if (Array.isArray(ALPNProtocols)) return ALPNProtocols.map(String);
  throw new NotSimulated('The option `ALPNProtocols` as bytes', 'simulated TLS takes a list of names');
}

/** Implements `tls.connect`. */
export function connectTls(context: Context, ...args: readonly unknown[]): TLSSocket {
  const options = { ...parseConnectArguments<TlsOptions>(args), ...findOptions<TlsOptions>(args), isServer: false };
  const socket = new TLSSocket(context, options.socket, options);
  const onSecure = findCallback(args);
  if (onSecure !== undefined) socket.once('secureConnect', onSecure);
  return options.socket ? socket : connectSocket(socket, [options]);
}

/**
 * Makes a server perform the handshake on each connection and then emit `secureConnection`. Removes and returns the
 * existing `connection` listeners, which must not see raw sockets.
 */
export function enableTls(server: EventEmitter, context: Context, options: TlsOptions): ((socket: Socket) => void)[] {
  checkOptions(options);
  const previousListeners = server.listeners('connection') as ((socket: Socket) => void)[];
  server.removeAllListeners('connection').on('connection', (raw: Socket) => {
    const socket = Object.assign(new TLSSocket(context, raw, { ...options, isServer: true }), { server });
    const onError = (error: Error): void => void server.emit('tlsClientError', error, socket);
    const onTimeout = (): void => onError(nodeError('ERR_TLS_HANDSHAKE_TIMEOUT', 'TLS handshake timeout'));
    socket.setTimeout(options.handshakeTimeout ?? HANDSHAKE_TIMEOUT_MS, onTimeout).on('error', onError);
    socket.once('secure', () => server.emit('secureConnection', socket.setTimeout(0, onTimeout).off('error', onError)));
  });
  Object.assign(server, { setSecureContext: () => {}, addContext: () => {} });
  return previousListeners;
}

/** Returns the simulated `node:tls`. */
export function createTlsModule(context: Context): Record<string, unknown> {
  const ProcessTlsSocket = class extends TLSSocket {
    constructor(plainSocket?: unknown, options?: TlsOptions) {
      super(context, plainSocket, options);
    }
  };
  const Server = createServerClass(net.Server, context, (server, args) => {
    const options = findOptions<TlsOptions>(args);
    Reflect.apply(net.Server, server, [options]);
    enableTls(server, context, options);
    const onSecure = findCallback(args);
    if (onSecure !== undefined) server.on('secureConnection', onSecure);
  });
  return {
    Server,
    TLSSocket: matchInstancesOf(Object.defineProperty(ProcessTlsSocket, 'name', { value: 'TLSSocket' }), TLSSocket),
    checkServerIdentity,
    connect: (...args: readonly unknown[]) => connectTls(context, ...args),
    createSecureContext: ({ cert, pfx }: TlsOptions = {}) => ({ cert, pfx, context: {} }),
    createServer: (...args: readonly unknown[]) => new Server(...args),
  };
}
